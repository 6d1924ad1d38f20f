//! Which stores one query reads from Redis, and how far back their levels reach.

use super::extent::{ExpiryTimes, StoreExtent};
use super::lineage::CopyPoint;
use super::stores::{KnownStores, LineageKey};
use crate::TimeRange;
use crate::compact::horizon::RetentionHorizon;
use crate::compact::level::MINUTES;
use crate::segment::Segment;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Who else answers a query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum OtherReaders {
    /// The brokers of these stores have. All that they do not answer for is read here.
    Answered(Arc<BTreeSet<u64>>),
    /// Only what this broker answers for is read here.
    AllOthers,
}

/// What the mirror had read from Redis at one moment.
#[derive(Clone, Debug)]
pub(super) struct RedisView {
    pub(super) store_id: u64,
    pub(super) lineage: LineageKey,
    pub(super) copies: BTreeMap<u64, CopyPoint>,
    /// Series up to this time may be unknown, because the catalog has not been read since the start.
    pub(super) unread_until_ms: i64,
    /// The stores' progress when their hosts were last read.
    pub(super) catalog_stores: KnownStores,
    pub(super) stores: Arc<KnownStores>,
    /// For stores that have published no extent.
    pub(super) assumed: StoreExtent,
    pub(super) expiry: ExpiryTimes,
}

/// What the rollups of a foreign store add to this directory's data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ForeignRollups {
    /// Anything. Queries are planned with its horizon.
    Needed,
    /// It is the original of this restored copy. Only late samples in segments after this one are new.
    AfterSegment(u64),
}

/// The stores in Redis as one query sees them.
#[derive(Debug)]
pub(super) struct VisibleStores {
    pub(super) stores: Arc<KnownStores>,
    /// The stores whose segments this directory has or had: its own, and the adopted ones.
    held: BTreeSet<u64>,
    /// The stores that this broker answers for.
    family: BTreeSet<u64>,
    /// The stores that others answer for; `None` for all.
    skipped: Option<BTreeSet<u64>>,
    view: RedisView,
}

impl VisibleStores {
    /// `segments` are this directory's. Once they are handed over, another broker answers for them.
    pub(super) fn new(
        view: RedisView,
        segments: &[Arc<Segment>],
        is_handed_over: bool,
        others: &OtherReaders,
    ) -> Self {
        let stores = Arc::clone(&view.stores);
        let mut held = adopted_stores(segments);
        held.insert(view.store_id);
        let mut family = stores.family(&held, view.lineage);

        // A running relative is part of no family, so `answered` can overlap with this one only in stopped
        // stores. Those are left to the peer, which reads them in any case.
        let mut skipped = match others {
            OtherReaders::Answered(answered) => Some(stores.answered_by(answered)),
            OtherReaders::AllOthers => None,
        };
        if let Some(skipped) = &mut skipped {
            family.retain(|store| !skipped.contains(store));
        }

        if is_handed_over && !segments.is_empty() {
            held.clear();
            let family = std::mem::take(&mut family);
            if let Some(skipped) = &mut skipped {
                skipped.extend(family);
            }
        }

        Self { stores, held, family, skipped, view }
    }

    /// Returns whether the catalog has been read since the start, as far as a query from `start_ms` cares.
    pub(super) fn has_catalog(&self, start_ms: i64) -> bool {
        self.view.unread_until_ms < start_ms || self.view.unread_until_ms == i64::MIN
    }

    /// Returns whether a foreign store with samples from `start_ms` on has written since its hosts were read.
    pub(super) fn has_unread_hosts(&self, start_ms: i64) -> bool {
        let is_unread = |store: u64| {
            let read = self.view.catalog_stores.of(store).map(|of| of.segments);
            self.stores
                .of(store)
                .is_some_and(|of| start_ms <= of.last_ms && read != Some(of.segments))
        };
        self.stores.ids().any(|store| self.is_foreign(store) && is_unread(store))
    }

    /// Without this distinction, a restored store would give up its own raw samples wherever Redis has only
    /// rollups of them.
    pub(super) fn rollups_of(&self, store: u64, range: TimeRange) -> ForeignRollups {
        let Some(copy) = self.view.copies.get(&store) else { return ForeignRollups::Needed };
        if self.stores.details(store).is_some_and(|details| details.newest_raw <= copy.segment) {
            return ForeignRollups::AfterSegment(u64::MAX);
        }

        // The original has rolled up the last window of the backup after it.
        let shared_until_ms = copy.last_ms.saturating_sub(MINUTES.window_ms);
        let raw_ms = self.horizon_of(store).map_or(i64::MAX, |horizon| horizon.raw_ms);
        if range.end_ms.min(raw_ms) <= shared_until_ms {
            ForeignRollups::AfterSegment(copy.segment)
        } else {
            ForeignRollups::Needed
        }
    }

    pub(super) fn is_held(&self, store: u64) -> bool {
        self.held.contains(&store)
    }

    /// Returns whether a store is read from Redis alone.
    pub(super) fn is_foreign(&self, store: u64) -> bool {
        let is_unanswered = self.skipped.as_ref().is_some_and(|skipped| !skipped.contains(&store));
        !self.is_held(store) && (self.is_relative(store) || is_unanswered)
    }

    pub(super) fn is_relative(&self, store: u64) -> bool {
        self.family.contains(&store)
    }

    /// Returns the end of the foreign stores' newest block.
    pub(super) fn foreign_last_ms(&self) -> i64 {
        let foreign = self.stores.ids().filter(|store| self.is_foreign(*store));
        let ends = foreign.filter_map(|store| Some(self.stores.of(store)?.last_ms));
        ends.max().unwrap_or(i64::MIN)
    }

    /// Returns from when a store's levels are complete in Redis, or `None` if it has announced nothing.
    pub(super) fn horizon_of(&self, store: u64) -> Option<RetentionHorizon> {
        // Segments that were adopted before there was a Redis are described by the store that copied them.
        let written = self.stores.of(store);
        let written = written.or_else(|| self.stores.of(self.stores.adopter_of(store)?))?;
        let extent = written.details.as_ref().map_or(self.view.assumed, |details| details.extent);
        Some(extent.horizon(written.last_ms, self.view.expiry))
    }

    /// Returns the horizon of a store whose entry is lost or has not been read yet.
    pub(super) fn assumed_horizon(&self) -> RetentionHorizon {
        self.view.assumed.horizon(i64::MAX, self.view.expiry)
    }

    /// Returns from when the held stores are complete in Redis.
    pub(super) fn held_horizon(&self) -> RetentionHorizon {
        let none = RetentionHorizon { raw_ms: i64::MAX, minutes_ms: i64::MAX };
        let each = self.held.iter().map(|store| self.horizon_of(*store).unwrap_or(none));
        each.reduce(RetentionHorizon::latest).unwrap_or(none)
    }
}

impl RetentionHorizon {
    /// Nothing has been removed.
    pub(crate) const NONE: Self = Self { raw_ms: i64::MIN, minutes_ms: i64::MIN };

    /// Returns from when each level is complete in both.
    pub(crate) fn latest(self, other: Self) -> Self {
        let minutes_ms = self.minutes_ms.max(other.minutes_ms);
        Self { raw_ms: self.raw_ms.max(other.raw_ms), minutes_ms }
    }
}

/// Returns the origins of the segments that this directory has adopted.
pub(super) fn adopted_stores(segments: &[Arc<Segment>]) -> BTreeSet<u64> {
    segments.iter().map(|segment| segment.origin).filter(|origin| *origin != 0).collect()
}
