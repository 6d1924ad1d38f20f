//! The only place in the broker that reads a clock.

use std::time::{Instant, SystemTime, UNIX_EPOCH};
use strobe_promql::{ClockReading, Deadline};

/// Reads the monotonic clock.
#[expect(clippy::disallowed_methods, reason = "the one place where the clock is read")]
pub fn monotonic() -> Instant {
    Instant::now()
}

/// Milliseconds since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "the one place where the clock is read")]
pub fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Nanoseconds since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "the one place where the clock is read")]
pub fn wall_ns() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}

/// Seconds since the Unix epoch.
pub fn wall_s() -> u64 {
    u64::try_from(wall_ms() / 1000).unwrap_or(0)
}

/// Returns the milliseconds that have passed on the monotonic clock.
pub fn elapsed_ms(since: Instant) -> u64 {
    u64::try_from(monotonic().saturating_duration_since(since).as_millis()).unwrap_or(u64::MAX)
}

/// Calls `work` with a deadline that is `timeout_ms` from now.
pub fn with_deadline<T>(timeout_ms: u64, work: impl FnOnce(Deadline<'_>) -> T) -> T {
    let started_at = monotonic();
    work(Deadline::new(&|| ClockReading::Elapsed(elapsed_ms(started_at)), timeout_ms))
}

/// Sleeps until `at`. Unlike parking, this cannot be cut short.
#[expect(clippy::disallowed_methods, reason = "the one place where a thread sleeps")]
pub fn sleep_until(at: Instant) {
    let left = at.saturating_duration_since(monotonic());
    if !left.is_zero() {
        std::thread::sleep(left);
    }
}

/// A smaller step of the wall clock leaves the newest samples within the usual windows of rules.
pub const CLOCK_STEP_MS_MIN: i64 = 45_000;
