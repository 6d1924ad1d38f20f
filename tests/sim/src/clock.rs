//! A machine's clocks: a monotonic one with a speed of its own, and a wall clock that may be set wrong.

use std::time::{Duration, Instant};

/// Converts the world's time, in microseconds since the run began, to a machine's clocks.
#[derive(Clone, Debug)]
pub(crate) struct SimClock {
    start: Instant,
    /// The monotonic clock's speed, in thousandths of the world's.
    rate: u64,
    ahead_us: u64,
    /// How wrong its wall clock is.
    pub(crate) skew_ns: i64,
}

impl SimClock {
    pub(crate) fn new(start: Instant, rate: u64, ahead_us: u64) -> Self {
        Self { start, rate, ahead_us, skew_ns: 0 }
    }

    /// The monotonic clock's reading at world time `now_us`.
    pub(crate) fn at(&self, now_us: u64) -> Instant {
        self.start + Duration::from_micros(self.ahead_us + now_us * self.rate / 1_000)
    }

    /// The first world time at which the monotonic clock shows `at`.
    pub(crate) fn world_us(&self, at: Instant) -> u64 {
        // Rounded up: a machine woken just before its deadline would find nothing due.
        let shown = at.saturating_duration_since(self.start + Duration::from_micros(self.ahead_us));
        let shown_us = u64::try_from(shown.as_nanos().div_ceil(1_000)).expect("a bounded run");
        (shown_us * 1_000).div_ceil(self.rate)
    }

    /// Monotonic nanoseconds since the machine booted.
    pub(crate) fn boottime_ns(&self, now_us: u64) -> u64 {
        1 + now_us * self.rate
    }

    /// The wall clock, which runs at the world's speed but may be skewed.
    pub(crate) fn wall_ns(&self, now_us: u64, base_ns: i64) -> i64 {
        base_ns + self.skew_ns + 1_000 * i64::try_from(now_us).expect("a bounded run")
    }

    pub(crate) fn wall_ms(&self, now_us: u64, base_ns: i64) -> i64 {
        self.wall_ns(now_us, base_ns).div_euclid(1_000_000)
    }
}
