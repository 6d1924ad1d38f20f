//! Decides whether a query needs Redis, and which blocks it fetches through [`super::history`].

use super::foreign::ForeignStore;
use super::history::IndexListing;
use super::keys::{BlockAddress, SegmentName};
use super::listing::{RedisListing, SourceListing};
use super::query_stats::ListingKey;
use super::stores::KnownStores;
use super::visibility::{VisibleStores, adopted_stores};
use crate::compact::horizon::{ResolutionFloors, RetentionHorizon};
use crate::read::selected_part::SelectedPart;
use crate::{Store, StoreError, TimeRange};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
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

/// How far a store has announced itself in Redis.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AnnouncedStore {
    /// Its id there.
    pub store: u64,
    /// As [`Store::redis_announcements`].
    pub announcements: u64,
    /// Whether these name every store that it has adopted segments of.
    pub names_adopted: bool,
}

impl Store {
    /// Returns how far this store has announced itself, if it uses a Redis.
    #[must_use]
    pub fn announced_in_redis(&self) -> Option<AnnouncedStore> {
        let redis_history = self.shared.redis_history.get()?;
        let (store, stores) = (redis_history.store_id, redis_history.stores());
        let named =
            stores.details(store).map(|details| details.adopted.clone()).unwrap_or_default();
        Some(AnnouncedStore {
            store,
            announcements: stores.of(store).map_or(0, |written| written.segments),
            names_adopted: adopted_stores(&self.shared.segments()).is_subset(&named),
        })
    }

    /// Tells the other brokers whether this one is being drained. As long as it runs, they then do not
    /// recover its log from Redis.
    pub fn set_leaving(&self, is_leaving: bool) {
        if let Some(redis_history) = self.shared.redis_history.get() {
            redis_history.is_leaving.store(is_leaving, Ordering::Relaxed);
        }
    }

    /// Names the cluster's members, so that the mirror looks after the blocks of a removed one at once.
    pub fn note_members(&self, ids: Vec<u64>) {
        if let Some(redis_history) = self.shared.redis_history.get() {
            *redis_history.members.lock().unwrap_or_else(PoisonError::into_inner) = ids;
        }
    }

    /// Makes queries warn until the mirror has read what a member, which nobody asks any more, wrote last.
    pub fn note_member_left(&self, now_ms: i64) {
        if let Some(redis_history) = self.shared.redis_history.get() {
            redis_history.member_left_ms.store(now_ms, Ordering::Relaxed);
        }
    }

    /// Sets the wall time, by which the next queries judge which hosts are late and what has expired in Redis. The mirror
    /// sets the latter too, but only once a second, and only while it reaches Redis' primary.
    pub fn note_wall_time(&self, now_ms: i64) {
        strobe_wire::sync::lock(&self.shared.late_hosts.clock).now_ms = now_ms;
        if let Some(redis_history) = self.shared.redis_history.get() {
            redis_history.set_seen(now_ms);
        }
    }

    /// Returns this store's id in Redis, if it uses one.
    #[must_use]
    pub fn redis_store_id(&self) -> Option<u64> {
        self.shared.redis_history.get().map(|redis_history| redis_history.store_id)
    }

    /// Returns how often this store has announced new blocks in Redis.
    #[must_use]
    pub fn redis_announcements(&self) -> u64 {
        let Some(redis_history) = self.shared.redis_history.get() else { return 0 };
        redis_history.stores().of(redis_history.store_id).map_or(0, |written| written.segments)
    }

    /// Returns whether queries here find another store's blocks, up to that count of its announcements.
    #[must_use]
    pub fn reads_store(&self, store: u64, announcements: u64) -> ArchiveVisibility {
        let Some(redis_history) = self.shared.redis_history.get() else {
            return ArchiveVisibility::Never;
        };
        let has =
            |stores: &KnownStores| stores.of(store).is_some_and(|of| announcements <= of.segments);
        if has(&redis_history.catalog_stores.lock().unwrap_or_else(PoisonError::into_inner)) {
            return ArchiveVisibility::Now;
        }

        // This makes the mirror read the catalog at its next pass, without the usual pause.
        redis_history.awaited.store(true, Ordering::Relaxed);
        if redis_history.stores().of(store).is_some() {
            ArchiveVisibility::Soon
        } else {
            ArchiveVisibility::Never
        }
    }

    /// Describes what an answer lacks when this broker does not respond.
    #[must_use]
    pub fn missing_of(&self, broker: u64) -> String {
        let there = self.shared.redis_history.get();
        match there.and_then(|redis_history| redis_history.stores().of_broker(broker)) {
            None => "data stored only on it is missing".to_owned(),
            Some(last_ms) => format!(
                "data that it has not written to Redis (latest write: {}) is missing",
                strobe_wire::utc::rfc3339(last_ms)
            ),
        }
    }

    /// Returns whether a query from `start_ms` on needs neither rollups nor Redis, given the stores whose
    /// brokers have `answered` it themselves.
    #[must_use]
    pub fn has_all_from(&self, start_ms: i64, answered: BTreeSet<u64>) -> bool {
        let visible = self.visible_stores(&self.other_readers(Arc::new(answered)));
        let in_redis_ms =
            self.shared.redis_history.get().zip(visible).map_or(
                i64::MIN,
                |(redis_history, visible)| {
                    redis_history.elsewhere_ms().max(visible.foreign_last_ms())
                },
            );
        in_redis_ms.max(self.shared.removed_ms()).max(self.shared.horizon().raw_ms) < start_ms
    }

    /// Warns if a query from `start_ms` on may miss hosts and series that only Redis knows.
    pub(crate) fn warn_if_catalog_unread(&self, start_ms: i64) {
        let (Some(redis_history), Some(query)) = (self.shared.redis_history.get(), &self.query)
        else {
            return;
        };
        let member_left_ms = redis_history.member_left_ms.load(Ordering::Relaxed);
        if start_ms < member_left_ms {
            query.warn(format!(
                "a broker has left the cluster, and Redis at {} has not been read since: the last samples \
                 that it wrote there may be missing",
                redis_history.target.address
            ));
        }

        let answered = self.peer_parts.as_ref().map(|parts| parts.answered());
        let others = self.other_readers(Arc::new(answered.unwrap_or_default()));
        let Some(visible) = self.visible_stores(&others) else { return };

        if !visible.has_catalog(start_ms) {
            query.warn(format!(
                "Redis at {} has not been read since startup: hosts and samples stored only there are \
                 missing",
                redis_history.target.address
            ));
        } else if visible.has_unread_hosts(start_ms) {
            redis_history.awaited.store(true, Ordering::Relaxed);
            query.warn(format!(
                "another store's newest series are being read from Redis at {}, and may be missing",
                redis_history.target.address
            ));
        }

        let cut_ms =
            redis_history.catalog_cut_ms.load(Ordering::Relaxed).min(visible.foreign_last_ms());
        if cut_ms != i64::MIN && start_ms <= cut_ms {
            query.warn(format!(
                "a host has more series sets in Redis at {} than can be loaded: series that ended long \
                 ago may be missing",
                redis_history.target.address
            ));
        }
    }

    /// Lists the blocks of this store and of adopted ones that only Redis has. Returns `None` if there can
    /// be none, or if Redis is unavailable.
    pub(crate) fn list_in_redis(
        &self,
        part: &SelectedPart,
        bounds: TimeRange,
    ) -> Option<Arc<RedisListing>> {
        // The horizon also covers what a broker had removed before it handed its segments over.
        let removed_ms = self.shared.removed_ms().max(self.shared.horizon().raw_ms);
        if self.shared.redis_history.get()?.elsewhere_ms().max(removed_ms) < bounds.start_ms {
            return None;
        }
        self.list_source(part, bounds).map(|listed| Arc::clone(&listed.held))
    }

    /// Lists the blocks of the stores that are read from Redis alone. Returns `None` if there can be none,
    /// or if Redis is unavailable.
    pub(crate) fn list_foreign(
        &self,
        part: &SelectedPart,
        bounds: TimeRange,
    ) -> Option<Arc<SourceListing>> {
        let last_ms = self.stores_for(part)?.foreign_last_ms();
        if self.shared.redis_history.get()?.elsewhere_ms().max(last_ms) < bounds.start_ms {
            return None;
        }
        self.list_source(part, bounds)
    }

    fn stores_for(&self, part: &SelectedPart) -> Option<Arc<VisibleStores>> {
        // Every scan comes through here, also without a Redis.
        self.shared.redis_history.get()?;
        self.visible_stores(&self.other_readers(Arc::clone(&part.answered)))
    }

    fn list_source(&self, part: &SelectedPart, bounds: TimeRange) -> Option<Arc<SourceListing>> {
        let (redis_history, query) = (self.shared.redis_history.get()?, self.query.as_deref()?);
        let source = part.source.id;

        // A source's series are scanned in batches, which all need the same listing.
        let key = ListingKey { source, bounds, answered: Arc::clone(&part.answered) };
        if let Some(found) = query.cached_listing(&key) {
            return Some(found);
        }

        let mut addresses = Vec::new();
        for IndexListing { step_ms, addresses: found } in
            redis_history.list(query, source, bounds)?
        {
            let found = found.into_iter().filter(|at| bounds.overlaps(at.first_ms, at.last_ms));
            addresses.extend(found.map(|address| (step_ms, address)));
        }

        // A block may be in two indexes.
        addresses.sort_by_key(|(step, at)| (*step, at.first_ms, at.store, at.segment, at.offset));
        addresses.dedup();

        let visible = self.stores_for(part)?;
        let mut foreign = BTreeMap::new();
        for (step_ms, address) in addresses.extract_if(.., |(_, at)| visible.is_foreign(at.store)) {
            let new = || self.foreign_store(&visible, address.store, bounds);
            foreign.entry(address.store).or_insert_with(new).add(step_ms, address);
        }

        // A block whose segment is still here is read from the disk instead. Of two rollups of a window, the
        // newer one has to come first.
        let here = self.segments_in_redis(redis_history.store_id);
        addresses.retain(|(_, at)| {
            visible.is_held(at.store)
                && !here.contains(&SegmentName { store: at.store, number: at.segment })
        });
        addresses.sort_by_key(|(step_ms, at)| Reverse(at.segment * u64::from(*step_ms != 0)));

        // Redis only matters for levels of which retention has removed something here.
        let (local, there) = (self.horizon(), visible.held_horizon());
        let floor = |local_ms, there_ms| if local_ms == i64::MIN { i64::MAX } else { there_ms };
        let floors = ResolutionFloors {
            raw_ms: floor(local.raw_ms, there.raw_ms),
            minutes_ms: floor(local.minutes_ms, there.minutes_ms),
        };

        let held = Arc::new(RedisListing { floors, addresses });
        let listed = Arc::new(SourceListing { held, foreign: foreign.into_values().collect() });
        query.cache_listing(key, &listed);
        Some(listed)
    }

    fn foreign_store(
        &self,
        visible: &VisibleStores,
        store: u64,
        bounds: TimeRange,
    ) -> ForeignStore {
        let RetentionHorizon { raw_ms, minutes_ms } =
            visible.horizon_of(store).unwrap_or_else(|| {
                // The query was planned without this store, and may take its rollups for raw samples.
                let assumed = visible.assumed_horizon();
                if bounds.start_ms < assumed.raw_ms {
                    self.note(UNLISTED_STORE.to_owned());
                }
                assumed
            });

        ForeignStore {
            lineage: visible.stores.lineage_of(store),
            is_relative: visible.is_relative(store),
            rollups: visible.rollups_of(store, bounds),
            floors: ResolutionFloors { raw_ms, minutes_ms: minutes_ms.min(raw_ms) },
            sections: BTreeMap::new(),
        }
    }

    /// Returns the store and number under which each local segment may be in Redis.
    fn segments_in_redis(&self, me: u64) -> BTreeSet<SegmentName> {
        let mut names = BTreeSet::new();
        for segment in self.segments().iter() {
            names.insert(SegmentName::of(segment, me));

            // An older version copied adopted segments under their local numbers.
            names.insert(SegmentName { store: me, number: segment.number });
        }
        names
    }

    /// Calls `visit` with each of these blocks of one step that can be fetched.
    pub(crate) fn fetch_from_redis(
        &self,
        source: u128,
        step_ms: u32,
        addresses: impl Iterator<Item = BlockAddress>,
        visit: &mut dyn FnMut(&BlockAddress, &[u8]),
    ) -> Result<(), StoreError> {
        let (Some(redis_history), Some(query)) = (self.shared.redis_history.get(), &self.query)
        else {
            return Ok(());
        };

        let addresses: Vec<_> = addresses.map(|address| (step_ms, address)).collect();
        let expiry = redis_history.expiry_times(&self.shared.config());
        redis_history.blocks(query, source, &addresses, expiry, &mut |address, bytes, _| {
            visit(address, bytes);
            Ok(())
        })
    }

    /// Calls `visit` with the schema id and bytes of each wanted block, and the range that it answers.
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub(crate) fn visit_in_redis(
        &self,
        source: u128,
        from_redis: &RedisListing,
        wanted: &dyn Fn(u64) -> bool,
        range_of_step: &dyn Fn(u32) -> TimeRange,
        visit: &mut dyn FnMut(u64, &[u8], TimeRange) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (Some(redis_history), Some(query)) = (self.shared.redis_history.get(), &self.query)
        else {
            return Ok(());
        };

        let needed = |(step, address): &&(u32, BlockAddress)| {
            let part = range_of_step(*step);
            wanted(address.schema)
                && !part.is_empty()
                && part.overlaps(address.first_ms, address.last_ms)
        };
        let addresses: Vec<(u32, BlockAddress)> =
            from_redis.addresses.iter().filter(needed).copied().collect();
        let expiry = redis_history.expiry_times(&self.shared.config());
        redis_history.blocks(query, source, &addresses, expiry, &mut |address, bytes, step| {
            visit(address.schema, bytes, range_of_step(step))
        })
    }

    /// Returns whether this store is mirrored to Redis.
    #[must_use]
    pub fn has_redis(&self) -> bool {
        self.shared.redis_history.get().is_some()
    }
}

const UNLISTED_STORE: &str = "Redis has blocks from a store that it does not list: results older than broker.redis_retention may \
     be approximate";
