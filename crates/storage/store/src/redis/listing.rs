//! The result of looking up one source and time range in the index in Redis.

use super::foreign::ForeignStore;
use super::keys::BlockAddress;
use crate::TimeRange;
use crate::compact::horizon::ResolutionFloors;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A source's blocks in a time range that Redis has and the local directory lacks.
#[derive(Debug)]
pub(crate) struct SourceListing {
    /// Those of this store and of the stores that it has adopted.
    pub(super) held: Arc<RedisListing>,
    /// Those of each other store that the query reads.
    pub(crate) foreign: Vec<ForeignStore>,
}

/// Blocks in Redis that are read together.
#[derive(Debug)]
pub(crate) struct RedisListing {
    /// From when raw samples and minutes are complete in Redis.
    pub(crate) floors: ResolutionFloors,
    /// Each block's step and address.
    pub(super) addresses: Vec<(u32, BlockAddress)>,
}

impl RedisListing {
    /// Returns whether a rollup overlaps the range that its step answers.
    pub(crate) fn has_rollups_in(&self, range_of_step: &dyn Fn(u32) -> TimeRange) -> bool {
        self.addresses.iter().any(|(step_ms, at)| {
            let range = range_of_step(*step_ms);
            *step_ms != 0 && !range.is_empty() && range.overlaps(at.first_ms, at.last_ms)
        })
    }

    /// Splits the listing by store.
    pub(crate) fn by_store(&self) -> BTreeMap<u64, Self> {
        let mut by_store: BTreeMap<u64, Self> = BTreeMap::new();
        for (step, address) in &self.addresses {
            let new = || Self { floors: self.floors, addresses: Vec::new() };
            by_store.entry(address.store).or_insert_with(new).addresses.push((*step, *address));
        }

        // The newest segment goes first, since its rollup of a window replaces older ones.
        by_store
            .values_mut()
            .for_each(|from_redis| from_redis.addresses.sort_by_key(|(_, p)| Reverse(p.segment)));
        by_store
    }
}
