//! From when Redis has all raw samples, and all minutes, of one store.
//!
//! This is the counterpart of [`crate::compact::horizon`]. Blocks go on expiring after their writer has
//! gone, so the writer publishes two times for each level, and a reader derives the horizon from its clock.

use super::config::RedisConfig;
use crate::compact::horizon::RetentionHorizon;
use crate::compact::level::{HOURS, MINUTES, step_end};
use crate::{StoreConfig, TimeRange};

/// How far one store's raw samples and minutes reach back in Redis.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct StoreExtent {
    pub(super) raw: LevelExtent,
    pub(super) minutes: LevelExtent,
}

/// How far one level reaches back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LevelExtent {
    /// Some earlier data never reached Redis at this level; `i64::MIN` if all did.
    pub(super) complete_from_ms: i64,
    /// The earliest data that did. Until it expires, nothing has.
    pub(super) first_ms: i64,
}

/// For each level, the time before which its blocks may have expired in Redis.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExpiryTimes {
    /// The wall time from which the others are counted.
    pub(super) now_ms: i64,
    pub(super) raw_ms: i64,
    pub(super) minutes_ms: i64,
    pub(super) hours_ms: i64,
}

impl StoreExtent {
    /// Returns the extent of a store that starts to write, and has already removed what is before `local`.
    pub(super) fn starting_at(local: RetentionHorizon) -> Self {
        let level = |complete_from_ms| LevelExtent { complete_from_ms, first_ms: i64::MAX };
        Self { raw: level(local.raw_ms), minutes: level(local.minutes_ms) }
    }

    /// Returns the extent of a store that did not publish one, and has no data before `first_ms`.
    pub(super) fn assumed_from(first_ms: i64) -> Self {
        let level = LevelExtent { complete_from_ms: i64::MIN, first_ms };
        Self { raw: level, minutes: level }
    }

    /// Records a block of this step that is due to be written.
    pub(super) fn note_block(&mut self, step_ms: u32, span: TimeRange, expiry: ExpiryTimes) {
        // A rollup also shows that finer data existed, which may have been removed before it was copied.
        // Hours only speak for raw samples where the more precise minutes are gone too.
        if step_ms != HOURS.step_ms || span.end_ms < expiry.minutes_ms {
            self.raw.note(span, expiry.raw_ms, MINUTES.step_ms);
        }
        if step_ms != 0 {
            self.minutes.note(span, expiry.minutes_ms, HOURS.step_ms);
        }
    }

    /// Records that a segment of this step, which ended at `last_ms`, was removed before it was copied.
    pub(super) fn note_lost(&mut self, step_ms: u32, last_ms: i64) {
        match step_ms {
            0 => self.raw.lose_through(last_ms, MINUTES.step_ms),
            step if step == MINUTES.step_ms => self.minutes.lose_through(last_ms, HOURS.step_ms),
            _ => {}
        }
    }

    /// Returns from when each level is complete, for a store whose data ends at `last_ms`.
    pub(super) fn horizon(self, last_ms: i64, expiry: ExpiryTimes) -> RetentionHorizon {
        RetentionHorizon {
            raw_ms: self.raw.horizon_ms(expiry.raw_ms, last_ms, MINUTES.step_ms),
            minutes_ms: self.minutes.horizon_ms(expiry.minutes_ms, last_ms, HOURS.step_ms),
        }
    }
}

impl LevelExtent {
    fn note(&mut self, span: TimeRange, expiry_ms: i64, next_step_ms: u32) {
        if span.end_ms < expiry_ms {
            self.lose_through(span.end_ms, next_step_ms);
        } else {
            self.first_ms = self.first_ms.min(span.start_ms);
        }
    }

    fn lose_through(&mut self, last_ms: i64, next_step_ms: u32) {
        self.complete_from_ms = self.complete_from_ms.max(after_step(last_ms, next_step_ms));
    }

    fn horizon_ms(self, expiry_ms: i64, last_ms: i64, next_step_ms: u32) -> i64 {
        if expiry_ms <= self.first_ms || last_ms == i64::MIN {
            return self.complete_from_ms;
        }
        self.complete_from_ms.max(after_step(expiry_ms.min(last_ms), next_step_ms))
    }
}

impl ExpiryTimes {
    /// `raw_keep_ms` is [`RedisConfig::raw_ms`]. Rollups are kept as long as on the disk.
    pub(super) fn at(now_ms: i64, raw_keep_ms: i64, store: &StoreConfig) -> Self {
        let before = |keep_ms: i64| now_ms.saturating_sub(keep_ms).saturating_add(TTL_UNIT_MS);
        Self {
            now_ms,
            raw_ms: before(raw_keep_ms),
            minutes_ms: before(store.minute_retention_ms),
            hours_ms: before(store.hour_retention_ms),
        }
    }

    pub(super) fn of_step(self, step_ms: u32) -> i64 {
        match step_ms {
            0 => self.raw_ms,
            step if step == HOURS.step_ms => self.hours_ms,
            _ => self.minutes_ms,
        }
    }
}

/// Returns the longest time that a block stays in Redis, jitter included.
pub(super) fn block_life_max_ms(redis: &RedisConfig, store: &StoreConfig) -> i64 {
    let keep_ms = redis.raw_ms.max(store.minute_retention_ms).max(store.hour_retention_ms);
    keep_ms.saturating_add(keep_ms / 20)
}

/// Returns the first time after the rollup row that contains `time_ms`. A horizon never splits a row.
fn after_step(time_ms: i64, step_ms: u32) -> i64 {
    step_end(time_ms, i64::from(step_ms)) + 1
}

/// Times to live are whole seconds, rounded down.
const TTL_UNIT_MS: i64 = 1_000;

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 86_400_000;
    const COMPLETE: RetentionHorizon = RetentionHorizon { raw_ms: i64::MIN, minutes_ms: i64::MIN };

    fn on_day(day: i64) -> ExpiryTimes {
        ExpiryTimes::at(day * DAY_MS, 7 * DAY_MS, &StoreConfig::at(std::path::PathBuf::new()))
    }

    #[test]
    fn the_horizon_follows_the_clock_from_the_first_block_to_the_last() {
        let mut extent = StoreExtent::starting_at(COMPLETE);
        extent.note_block(0, TimeRange::new(100 * DAY_MS, 103 * DAY_MS), on_day(103));
        let raw_ms = |day| extent.horizon(103 * DAY_MS, on_day(day)).raw_ms;

        assert_eq!(raw_ms(106), i64::MIN);
        assert_eq!(raw_ms(108), 101 * DAY_MS + 60_001);
        assert_eq!(raw_ms(150), 103 * DAY_MS + 1);
    }

    #[test]
    fn a_block_that_is_too_old_for_redis_raises_the_horizon_to_its_end() {
        let mut extent = StoreExtent::starting_at(COMPLETE);
        extent.note_block(0, TimeRange::new(80 * DAY_MS, 80 * DAY_MS + 5), on_day(100));

        let horizon = extent.horizon(100 * DAY_MS, on_day(100));
        assert_eq!(horizon, RetentionHorizon { raw_ms: 80 * DAY_MS + 60_001, ..COMPLETE });
    }
}
