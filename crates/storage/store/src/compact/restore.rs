//! Makes minutes again for times that have raw samples but no minutes: see [`super::spare`].
//!
//! It goes back a day at a time from where minutes begin, so they stay complete from the horizon on. The hours have
//! counted these samples already. So the new files are marked as restored, and do not count as late.

use super::level::{HOURS, MINUTES, step_end};
use super::spare::RetentionLimits;
use crate::TimeRange;
use crate::state::StoreState;
use std::sync::atomic::Ordering;
use strobe_journal::free_bytes;

/// Returns the next windows to restore, if minutes are wanted now. The range excludes its start.
pub(super) fn due_windows(shared: &StoreState, now_ms: i64) -> Option<TimeRange> {
    let limits = RetentionLimits::of(shared);
    let are_wanted =
        !limits.may_lack_minutes(shared) || shared.spare.awaits_minutes.load(Ordering::Relaxed);
    if !are_wanted || shared.expiry.is_suspended() {
        return None;
    }
    next_windows(shared, now_ms)
}

/// Returns the newest windows that lack minutes, if those can be made and would be kept. The range excludes its start.
pub(super) fn next_windows(shared: &StoreState, now_ms: i64) -> Option<TimeRange> {
    let (config, horizon) = (shared.config(), shared.horizon());
    if horizon.raw_ms >= horizon.minutes_ms || shared.redis_history.get().is_some() {
        return None;
    }

    // Adopted segments are never rolled up again, so the horizon cannot go back over them.
    let segments = shared.segments();
    let earlier = || segments.iter().filter(|segment| segment.first_ms < horizon.minutes_ms);
    if earlier().any(|segment| segment.origin != 0) {
        return None;
    }

    let raw = || earlier().filter(|segment| segment.step_ms == 0);
    let newest_ms = raw().map(|segment| segment.last_ms).max()?;
    let end_ms = step_end(newest_ms.min(horizon.minutes_ms - 1), MINUTES.window_ms);
    let whole_from_ms =
        step_end(horizon.raw_ms.max(end_ms - HOURS.window_ms + 1) - 1, MINUTES.window_ms);
    let start_ms = HOURS.window_start(end_ms).max(whole_from_ms);

    // Minutes that are about to expire, or that the size cap would remove, would be made again and again.
    let expired_ms = shared.expiry.clamp_ms(now_ms).saturating_sub(config.minute_retention_ms);
    if start_ms >= end_ms || end_ms - MINUTES.window_ms <= expired_ms {
        return None;
    }
    let counts = shared.counts();
    let is_under_cap =
        counts.segment_bytes.saturating_add(counts.wal_bytes.min(config.bytes_max / 2))
            < config.bytes_max - config.bytes_max / HEADROOM_SHARE;
    let has_free_space =
        free_bytes(&config.dir).is_ok_and(|free| free > config.free_bytes_min.saturating_mul(2));
    (is_under_cap && has_free_space).then_some(TimeRange::new(start_ms, end_ms))
}

/// Returns from when minutes are complete, once the windows after `start_ms` have them again.
pub(super) fn horizon_after(shared: &StoreState, start_ms: i64) -> i64 {
    if shared.segments().iter().any(|segment| segment.step_ms == 0 && segment.first_ms <= start_ms)
    {
        return start_ms + 1;
    }

    // Nothing is missing before the first sample. A later horizon would hide the older minutes of other brokers.
    let expired_ms = start_ms.saturating_sub(shared.config().minute_retention_ms).max(0);
    let whole_from_ms = step_end(shared.horizon().raw_ms.max(expired_ms) - 1, MINUTES.window_ms);
    whole_from_ms.min(start_ms) + 1
}

/// Minutes are restored only while this part of the size cap is unused. That is more than the cap removes at once.
const HEADROOM_SHARE: u64 = 8;

impl crate::Store {}
