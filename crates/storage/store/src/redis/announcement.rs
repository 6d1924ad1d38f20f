//! Keeps this store's entry in the list of stores up to date. [`super::stores`] describes the list.

use super::extent::{ExpiryTimes, StoreExtent, block_life_max_ms};
use super::link::RedisLink;
use super::mirror::RedisMirror;
use super::mirror_tasks::UnsentSegment;
use super::stores::{StoreDetails, StoreProgress};
use super::visibility::adopted_stores;
use crate::TimeRange;
use crate::segment::{FooterEntry, Segment};
use redis::RedisResult;
use std::sync::atomic::Ordering;

impl RedisMirror {
    /// Announces that a segment's blocks are about to be written.
    pub(super) fn announce_segment(
        &mut self,
        link: &mut RedisLink,
        segment: &Segment,
        entries: &[FooterEntry],
        now_ms: i64,
    ) -> RedisResult<()> {
        let mut details = self.details();
        if segment.step_ms == 0 {
            details.newest_raw = details.newest_raw.max(segment.number);
        }

        // By the clock that sets the times to live, or blocks that are kept would be announced as lost for good.
        // After a real stop, readers count from the wall clock, and so must this.
        let is_confirmed = self
            .shared
            .redis_history
            .get()
            .is_some_and(|it| it.is_jump_confirmed.load(Ordering::Relaxed));
        let trusted_ms = if is_confirmed { now_ms } else { self.shared.expiry.clamp_ms(now_ms) };
        let expiry = ExpiryTimes::at(trusted_ms, self.config.raw_ms, &self.shared.config());
        for entry in entries {
            let span = TimeRange::new(entry.first_ms, entry.last_ms);
            details.extent.note_block(segment.step_ms, span, expiry);
        }
        self.announce(link, segment.last_ms, details, now_ms)
    }

    /// Announces a new broker id, newly adopted stores, and segments that were removed unsent.
    pub(super) fn announce_changes(
        &mut self,
        link: &mut RedisLink,
        now_ms: i64,
    ) -> RedisResult<()> {
        let mut details = self.details();
        let segments = self.shared.segments();
        let is_gone = |unsent: &&UnsentSegment| segments.iter().all(|s| s.number != unsent.number);
        for gone in self.unsent.iter().filter(is_gone) {
            details.extent.note_lost(gone.step_ms, gone.last_ms);
        }

        // A store without an entry has no blocks in Redis, so there is nothing to describe yet.
        let is_outdated = |own: &StoreProgress| {
            own.broker != self.broker() || own.details.as_ref() != Some(&details)
        };
        if self.marks.stores.of(self.store_id.id).is_some_and(is_outdated) {
            self.announce(link, i64::MIN, details, now_ms)?;
        }
        Ok(())
    }

    /// Returns this broker's id. After a restart that is the id listed in Redis, until the control plane
    /// has heard from the other brokers.
    pub(super) fn broker(&self) -> u64 {
        match self.fence.epochs.broker() {
            0 => self.marks.stores.of(self.store_id.id).map_or(0, |written| written.broker),
            broker => broker,
        }
    }

    fn details(&self) -> StoreDetails {
        let extent = match self.marks.stores.of(self.store_id.id) {
            Some(StoreProgress { details: Some(details), .. }) => details.extent,
            Some(_) => StoreExtent::assumed_from(self.first_stored_ms()),
            None => StoreExtent::starting_at(self.shared.horizon()),
        };

        // Without details, the marks tell how far it has written.
        let marked = || self.marks.shards.iter().map(|(raw, _)| *raw).max().unwrap_or(0);
        let known = self.marks.stores.details(self.store_id.id);
        let newest_raw = known.map_or_else(marked, |details| details.newest_raw);
        let adopted = adopted_stores(&self.shared.segments());
        StoreDetails { lineage: self.lineage.id, newest_raw, extent, adopted }
    }

    /// Returns a time before which this directory never had samples.
    fn first_stored_ms(&self) -> i64 {
        if self.shared.removed_ms() != i64::MIN {
            return i64::MIN;
        }
        self.shared.segments().iter().map(|segment| segment.first_ms).min().unwrap_or(i64::MAX)
    }

    fn announce(
        &mut self,
        link: &mut RedisLink,
        last_ms: i64,
        details: StoreDetails,
        now_ms: i64,
    ) -> RedisResult<()> {
        let known = self.marks.stores.of(self.store_id.id);
        let written = StoreProgress {
            last_ms: known.map_or(last_ms, |written| written.last_ms.max(last_ms)),
            broker: self.broker(),
            segments: known.map_or(0, |written| written.segments) + 1,
            details: Some(details),
        };

        let expiry_ms = self.shared.expiry.expiry_ms(now_ms);
        let gone_ms =
            expiry_ms.saturating_sub(block_life_max_ms(&self.config, &self.shared.config()));
        let ttl_s = self.catalog.ttl_s();
        let writes =
            self.marks.stores.announce(&self.keys, self.store_id.id, written, gone_ms, ttl_s);
        self.fence.send(link, writes)?;

        if let Some(redis_history) = self.shared.redis_history.get() {
            redis_history.set_stores(&self.marks.stores);
        }
        Ok(())
    }
}
