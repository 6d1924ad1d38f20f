//! Finds the blocks of one source across segments, and tells which of them replace others.

use super::format::FooterEntry;
use super::reader::{OpenSegment, Segment};
use super::sample_times::SampleTimes;
use crate::block::{Block, BlockData};
use crate::{StoreError, TimeRange};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A block, with its segment held open.
#[derive(Clone, Debug)]
pub(crate) struct StoredBlock {
    pub(crate) segment: Arc<Segment>,
    pub(crate) entry: FooterEntry,
    loaded: Arc<OpenSegment>,
}

/// The blocks to look for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockSearch {
    pub(crate) source: u128,
    /// `None` for all of the source's.
    pub(crate) schema: Option<u64>,
    /// `None` for the segments of all stores, 0 for this one's own.
    pub(crate) origin: Option<u64>,
    pub(crate) step_ms: u32,
    pub(crate) bounds: TimeRange,
}

impl BlockSearch {
    /// Returns the blocks in `segments`, the newest segment's first.
    pub(crate) fn run(self, segments: &[Arc<Segment>]) -> Result<Vec<StoredBlock>, StoreError> {
        let Self { source, schema, origin, step_ms, bounds } = self;
        let mut found = Vec::new();
        for segment in segments.iter().filter(|segment| segment.step_ms == step_ms) {
            let is_foreign = origin.is_some_and(|origin| origin != segment.origin);
            if is_foreign || !bounds.overlaps(segment.first_ms, segment.last_ms) {
                continue;
            }

            let loaded = segment.loaded()?;
            let block = |entry: &FooterEntry| StoredBlock::new(segment, &loaded, *entry);
            match schema {
                Some(schema) => found.extend(loaded.blocks(source, schema, bounds).map(block)),
                None => found.extend(loaded.blocks_of_source(source, bounds).map(block)),
            }
        }

        found.sort_by_key(|block| Reverse(block.segment.number));
        Ok(found)
    }
}

impl StoredBlock {
    /// Whether reading it may take a round trip to the archive.
    pub(crate) fn is_evicted(&self) -> bool {
        self.loaded.file.is_evicted()
    }

    pub(crate) fn new(
        segment: &Arc<Segment>,
        loaded: &Arc<OpenSegment>,
        entry: FooterEntry,
    ) -> Self {
        Self { segment: Arc::clone(segment), entry, loaded: Arc::clone(loaded) }
    }

    pub(crate) fn verified_bytes(&self) -> Result<Vec<u8>, StoreError> {
        self.loaded
            .verified_block(&self.entry)
            .ok_or_else(|| self.corrupt("the block is damaged".to_owned()))
    }

    /// Opens what [`Self::verified_bytes`] has returned.
    pub(crate) fn open<'a>(&self, bytes: &'a [u8]) -> Result<Block<'a>, StoreError> {
        Block::open(BlockData::Memory(bytes)).map_err(|why| self.corrupt(why))
    }

    pub(crate) fn corrupt(&self, why: impl std::fmt::Display) -> StoreError {
        let why = why.to_string();
        StoreError::Corrupt { path: self.segment.path.clone(), offset: self.entry.offset, why }
    }

    pub(crate) fn data(&self) -> BlockData<'_> {
        BlockData::File(&self.loaded.file, self.entry.offset, self.entry.length)
    }

    /// Returns the times of the samples that a rollup block counts, if they are stored and intact.
    pub(crate) fn sample_times(&self) -> Option<SampleTimes> {
        self.loaded.sample_times(&self.entry)
    }

    /// As [`Self::sample_times`], for one series.
    pub(crate) fn column_times(&self, column: usize) -> Option<Vec<i64>> {
        self.loaded.column_times(&self.entry, column)
    }
}

/// Puts raw blocks into the order in which they were written, so that the first value of a time comes first.
pub(crate) fn sort_oldest_first(blocks: &mut [StoredBlock]) {
    blocks.sort_by_key(|block| block.segment.number);
}

/// Drops the rollup blocks that a newer one of the same store, section and window replaces. The newest go first.
pub(crate) fn retain_current(blocks: &mut Vec<StoredBlock>, window_of: impl Fn(i64) -> i64) {
    let mut seen = BTreeSet::new();
    blocks.retain(|StoredBlock { segment, entry, .. }| {
        seen.insert((segment.origin, entry.schema, window_of(entry.first_ms)))
    });
}
