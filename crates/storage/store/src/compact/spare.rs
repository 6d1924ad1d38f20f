//! Decides which files stay beyond the raw retention, if that is only a minimum.
//!
//! A raw file that is older than the minimum is *spare*. It stays for as long as minutes would, while there is room,
//! and is the first to go. Where minutes take about as much space as the raw samples do, as for series at 15 s, it is
//! the minutes that go, and [`super::restore`] makes them again if the raw samples ever have to.

use super::horizon::RetentionHorizon;
use super::level::{HOURS, MINUTES};
use crate::segment::Segment;
use crate::state::StoreState;
use crate::{HeldRetention, Store, StoreConfig, TimeRange};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use strobe_wire::sync::lock;

/// The limits of a store at one moment.
#[derive(Clone, Debug)]
pub(crate) struct RetentionLimits {
    pub(crate) config: Arc<StoreConfig>,
    /// Whether raw samples may outlast their retention.
    pub(super) keeps_spare: bool,
}

/// Since when a store has raw samples.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RawHistory {
    pub from_ms: i64,
    /// Whether it once had older ones.
    pub has_expired: bool,
    /// Where the rollups of those begin, unless a Redis may have older ones.
    pub rollups_from_ms: Option<i64>,
}

impl Store {
    /// Returns the retentions that are set.
    #[must_use]
    pub fn retention(&self) -> HeldRetention {
        let config = self.shared.config.read().unwrap_or_else(PoisonError::into_inner);
        HeldRetention::of(&config, config.is_raw_retention_minimum)
    }

    /// Keeps samples for at least these times, whatever is set now or later. The size cap still applies.
    pub fn hold_retention(&self, held: HeldRetention) {
        *lock(&self.shared.spare.held) = held;
    }

    /// Says whether no query reads this store together with others. Only then may it be without minutes, because a
    /// query reads the same level from all stores.
    pub fn set_standalone(&self, is_standalone: bool) {
        self.shared.spare.is_standalone.store(is_standalone, Ordering::Relaxed);
    }

    /// Says whether a broker of version 0.1.3 may read its rollups. Those then lack the resets of counters.
    pub fn set_older_peers(&self, has_older_peers: bool) {
        self.shared.spare.has_older_peers.store(has_older_peers, Ordering::Relaxed);
    }

    /// Returns what [`Self::set_older_peers`] was last given.
    #[must_use]
    pub fn has_older_peers(&self) -> bool {
        self.shared.spare.has_older_peers.load(Ordering::Relaxed)
    }

    /// Has so many bytes of spare files removed, for the sake of the disk that holds this store's copy.
    pub fn note_copy_shortfall(&self, bytes: u64) {
        self.shared.spare.copy_shortfall_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Returns how long raw samples stay while there is room.
    #[must_use]
    pub fn raw_age_max_ms(&self) -> i64 {
        RetentionLimits::as_set(&self.shared).kept_ms(0)
    }

    /// Returns `None` until samples have been sealed.
    #[must_use]
    pub fn raw_history(&self) -> Option<RawHistory> {
        let from_ms = self.levels_from(TimeRange::new(i64::MIN, i64::MAX), None).raw_ms;
        let segments = self.segments();
        if from_ms != i64::MIN {
            let oldest_ms = segments.iter().map(|segment| segment.first_ms).min();
            let rollups_from_ms =
                oldest_ms.filter(|ms| *ms < from_ms && self.shared.redis_history.get().is_none());
            return Some(RawHistory { from_ms, has_expired: true, rollups_from_ms });
        }
        let first = segments.iter().find(|segment| segment.step_ms == 0)?;
        Some(RawHistory { from_ms: first.first_ms, has_expired: false, rollups_from_ms: None })
    }
}

impl RetentionLimits {
    /// Returns the limits by which samples are removed now.
    pub(crate) fn of(shared: &StoreState) -> Self {
        let Self { config, keeps_spare } = Self::as_set(shared);
        let own = HeldRetention::of(&config, keeps_spare);
        let kept = own.or(*lock(&shared.spare.held));
        if kept == own {
            return Self { config, keeps_spare };
        }
        let config = StoreConfig {
            raw_retention_ms: kept.raw_ms,
            minute_retention_ms: kept.minutes_ms,
            hour_retention_ms: kept.hours_ms,
            ..StoreConfig::clone(&config)
        };
        let keeps_spare = kept.is_minimum && shared.redis_history.get().is_none();
        Self { config: Arc::new(config), keeps_spare }
    }

    /// Returns the limits that apply once no earlier retention is held.
    pub(super) fn as_set(shared: &StoreState) -> Self {
        let config = shared.config.read().unwrap_or_else(PoisonError::into_inner);

        // A Redis can be attached at run time, and its space costs money.
        let keeps_spare = config.is_raw_retention_minimum && shared.redis_history.get().is_none();
        Self { config: Arc::clone(&config), keeps_spare }
    }

    /// Returns how long segments of this step stay at most. Raw samples have step 0.
    pub(super) fn kept_ms(&self, step_ms: u32) -> i64 {
        let StoreConfig { raw_retention_ms, minute_retention_ms, hour_retention_ms, .. } =
            *self.config;
        match step_ms {
            0 if self.keeps_spare => raw_retention_ms.max(minute_retention_ms),
            0 => raw_retention_ms,
            // A window that starts before the finer levels reads hours to its end, so they must not go first.
            step if step == HOURS.step_ms => {
                hour_retention_ms.max(minute_retention_ms).max(raw_retention_ms)
            }
            _ => minute_retention_ms,
        }
    }

    pub(super) fn is_spare(&self, segment: &Segment, now_ms: i64) -> bool {
        let is_old = segment.last_ms < now_ms.saturating_sub(self.config.raw_retention_ms);
        self.keeps_spare && segment.step_ms == 0 && is_old
    }

    /// Returns whether the store may be without minutes where it has raw samples.
    pub(super) fn may_lack_minutes(&self, shared: &StoreState) -> bool {
        self.keeps_spare && shared.spare.is_standalone.load(Ordering::Relaxed)
    }

    /// Returns how much has to go until a store of `store_bytes` has room for spare files.
    pub(super) fn excess_bytes(&self, store_bytes: u64) -> u64 {
        // A disk whose size cannot be read is no reason to remove anything.
        let on_disk = strobe_journal::disk::quarter_shortfall_bytes(&self.config.dir).unwrap_or(0);
        store_bytes.saturating_sub(self.config.bytes_max / 2).max(on_disk)
    }
}

/// Returns whether these minutes could all be made again from raw samples that take little more space than they.
pub(super) fn are_minutes_wasteful(
    minutes: &[&Arc<Segment>],
    segments: &[Arc<Segment>],
    horizon: RetentionHorizon,
) -> bool {
    // Adopted segments are never rolled up again.
    if horizon.raw_ms > horizon.minutes_ms || segments.iter().any(|segment| segment.origin != 0) {
        return false;
    }

    // Late samples stretch a file back into times that have no minutes anyway.
    let ends = minutes.iter().flat_map(|segment| [segment.first_ms, segment.last_ms]);
    let span = TimeRange::spanning(ends);
    let start_ms = span.start_ms.saturating_sub(MINUTES.step_ms.into()).max(horizon.minutes_ms);
    let span = TimeRange::new(start_ms, span.end_ms);

    let raw = segments.iter().filter(|segment| segment.step_ms == 0);
    let raw_bytes: u64 = raw.map(|segment| bytes_within(segment, span)).sum();
    let minute_bytes: u64 = minutes.iter().map(|segment| segment.bytes).sum();
    raw_bytes <= minute_bytes + minute_bytes / SAVING_SHARE_MIN
}

/// Estimates how much of a file is for a time.
fn bytes_within(segment: &Segment, range: TimeRange) -> u64 {
    let length = |first_ms: i64, last_ms: i64| {
        u128::try_from(i128::from(last_ms) - i128::from(first_ms) + 1).unwrap_or(0)
    };
    let shared = length(segment.first_ms.max(range.start_ms), segment.last_ms.min(range.end_ms));
    let bytes =
        u128::from(segment.bytes) * shared / length(segment.first_ms, segment.last_ms).max(1);
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// Minutes are kept beside raw samples only if those are larger by more than this part of them.
const SAVING_SHARE_MIN: u64 = 4;
