//! The clocks. The library reads them in a call that logs or flushes, and in the collector's loop.

#![expect(
    clippy::disallowed_methods,
    reason = "this is the one place that reads the clock and sleeps"
)]

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

#[inline]
pub(crate) fn wall_ns() -> i64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_epoch.as_nanos()).unwrap_or(i64::MAX)
}

pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Polls until `is_done` or the timeout, and returns which it was. Unlike a condition variable, this is safe in a
/// signal handler.
pub(crate) fn wait_until(timeout: Duration, mut is_done: impl FnMut() -> bool) -> bool {
    let start = now();
    let mut pause = Duration::from_micros(50);
    while !is_done() {
        let Some(left) = timeout.checked_sub(now() - start) else { return false };
        std::thread::sleep(pause.min(left));
        pause = (2 * pause).min(PAUSE_MAX);
    }
    true
}

const PAUSE_MAX: Duration = Duration::from_millis(2);
