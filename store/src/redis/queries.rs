//! Decides whether a query needs Redis, and which blocks it fetches through [`super::archive`].

use super::archive::{IndexListing, RedisArchive};
use super::keys::BlockAddress;
use super::listing::ArchiveListing;
use super::query_stats::ListingKey;
use super::stores::{KnownStores, StoreFilter};
use crate::compact::horizon::ResolutionFloors;
use crate::read::selected_part::SelectedPart;
use crate::{Store, StoreError, TimeRange};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

/// Whether queries find what another store has written to Redis.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ArchiveVisibility {
    /// Queries find its data.
    Now,
    /// Its newest hosts and series are about to be read.
    Soon,
    /// This store uses no Redis, or a different one.
    Never,
}

impl Store {
    /// Returns this store's id in Redis, if it uses one.
    #[must_use]
    pub fn redis_store_id(&self) -> Option<u64> {
        self.shared.archive.get().map(|archive| archive.store_id)
    }

    /// Returns how often this store has announced new blocks in Redis.
    #[must_use]
    pub fn redis_announcements(&self) -> u64 {
        let announcements = |archive: &RedisArchive| archive.stores().of(archive.store_id);
        self.shared.archive.get().and_then(announcements).map_or(0, |written| written.segments)
    }

    /// Returns whether queries here find another store's blocks, up to that count of its announcements.
    #[must_use]
    pub fn reads_store(&self, store: u64, announcements: u64) -> ArchiveVisibility {
        let Some(archive) = self.shared.archive.get() else { return ArchiveVisibility::Never };
        let has =
            |stores: &KnownStores| stores.of(store).is_some_and(|of| announcements <= of.segments);
        if has(&archive.catalog_stores.lock().unwrap_or_else(PoisonError::into_inner)) {
            return ArchiveVisibility::Now;
        }

        // This makes the mirror read the catalog at its next pass, without the usual pause.
        archive.awaited.store(true, Ordering::Relaxed);
        if archive.stores().of(store).is_some() {
            ArchiveVisibility::Soon
        } else {
            ArchiveVisibility::Never
        }
    }

    /// Returns whether `store` is this store or a predecessor of it, whose rollups duplicate the local
    /// ones.
    pub(crate) fn is_ours(&self, store: u64) -> bool {
        self.shared.archive.get().is_none_or(|archive| {
            let its_broker = archive.stores().of(store).map_or(0, |written| written.broker);
            let me = archive.broker.load(Ordering::Relaxed);
            store == archive.store_id || its_broker == 0 || its_broker == me
        })
    }

    /// Describes what an answer lacks when this broker does not respond.
    #[must_use]
    pub fn missing_of(&self, broker: u64) -> String {
        let there = self.shared.archive.get();
        match there.and_then(|archive| archive.stores().of_broker(broker)) {
            None => "what only it has stored is missing".to_owned(),
            Some(last_ms) => format!(
                "what it stored and has not written to Redis (its newest there: {}) is missing",
                strobe_wire::utc::rfc3339(last_ms)
            ),
        }
    }

    /// Returns whether a query from `start_ms` on needs neither rollups nor Redis, given the stores whose
    /// brokers have `answered` it themselves.
    #[doc(hidden)]
    #[must_use]
    pub fn has_all_from(&self, start_ms: i64, answered: BTreeSet<u64>) -> bool {
        let archived_ms = self.shared.archive.get().map_or(i64::MIN, |archive| {
            let skips_all_others = self.query.as_ref().is_some_and(|query| query.is_for_peer());
            let skipped = StoreFilter { answered: Arc::new(answered), skips_all_others };
            archive
                .elsewhere_ms()
                .max(archive.stores().last_readable_ms(&skipped, archive.store_id))
        });
        archived_ms.max(self.shared.removed_ms()).max(self.shared.horizon().raw_ms) < start_ms
    }

    /// Warns if a query from `start_ms` on may miss hosts and series that only Redis knows.
    pub(crate) fn warn_if_catalog_unread(&self, start_ms: i64) {
        let (Some(archive), Some(query)) = (self.shared.archive.get(), &self.query) else {
            return;
        };
        if !archive.has_catalog.load(Ordering::Relaxed) && start_ms <= archive.elsewhere_ms() {
            query.warn(format!(
                "Redis at {} was not read since the start: hosts and samples that are only there \
                 are missing",
                archive.target.address
            ));
        }
    }

    /// Lists the blocks that only Redis has. Returns `None` if there can be none, or if Redis is
    /// unavailable.
    pub(crate) fn list_archived(
        &self,
        part: &SelectedPart,
        bounds: TimeRange,
    ) -> Option<Arc<ArchiveListing>> {
        let archive = self.shared.archive.get()?;
        let query = self.query.as_deref()?;
        let (source, answered) = (part.source.id, Arc::clone(&part.answered));

        // A range that starts after everything that only Redis can have needs no round trip.
        let skipped = StoreFilter { answered, skips_all_others: query.is_for_peer() };
        let theirs = archive.stores().last_readable_ms(&skipped, archive.store_id);
        let known = if skipped.skips_all_others { i64::MIN } else { theirs };
        if archive.elsewhere_ms().max(self.shared.removed_ms()).max(known) < bounds.start_ms {
            return None;
        }

        // A source's series are scanned in batches, which all need the same listing.
        let key = ListingKey { source, bounds, answered: Arc::clone(&skipped.answered) };
        if let Some(found) = query.cached_listing(&key) {
            return Some(found);
        }

        // The last two answers are not blocks to read: they give the floors.
        let mut listed = archive.list(query, source, bounds)?;
        let first = |listed: Option<IndexListing>| {
            listed.and_then(|l| l.addresses.first().map(|p| p.first_ms)).unwrap_or(i64::MAX)
        };
        let minutes_ms = first(listed.pop());
        let raw_ms = first(listed.pop());

        // A block whose segment is still here is read from the disk instead.
        let here: BTreeSet<u64> =
            self.shared.segments().iter().filter_map(|segment| segment.number()).collect();
        let is_here = |p: &BlockAddress| p.store == archive.store_id && here.contains(&p.segment);
        let overlaps = |p: &BlockAddress| bounds.overlaps(p.first_ms, p.last_ms);
        let mut addresses = Vec::new();
        for IndexListing { step_ms, addresses: found } in listed {
            let is_read = |p: &BlockAddress| !skipped.skips(p.store, archive.store_id);
            let found = found.into_iter().filter(|p| overlaps(p) && is_read(p) && !is_here(p));
            addresses.extend(found.map(|address| (step_ms, address)));
        }

        let archived =
            Arc::new(ArchiveListing { floors: ResolutionFloors { raw_ms, minutes_ms }, addresses });
        query.cache_listing(key, &archived);
        Some(archived)
    }

    /// Calls `visit` with the schema id and bytes of each wanted block, and the range that it answers.
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub(crate) fn visit_archived(
        &self,
        source: u128,
        archived: &ArchiveListing,
        wanted: &dyn Fn(u64) -> bool,
        range_of_step: &dyn Fn(u32) -> TimeRange,
        visit: &mut dyn FnMut(u64, &[u8], TimeRange) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (Some(archive), Some(query)) = (self.shared.archive.get(), &self.query) else {
            return Ok(());
        };

        let needed = |(step, address): &&(u32, BlockAddress)| {
            let part = range_of_step(*step);
            wanted(address.schema)
                && !part.is_empty()
                && part.overlaps(address.first_ms, address.last_ms)
        };
        let addresses: Vec<(u32, BlockAddress)> =
            archived.addresses.iter().filter(needed).copied().collect();
        archive.blocks(query, source, &addresses, &mut |address, bytes, step| {
            visit(address.schema, bytes, range_of_step(step))
        })
    }

    /// Returns whether this store is mirrored to Redis.
    #[must_use]
    pub fn has_redis(&self) -> bool {
        self.shared.archive.get().is_some()
    }
}
