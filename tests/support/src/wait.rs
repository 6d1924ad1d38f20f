//! Waiting for a real process or thread to get somewhere.

use std::time::{Duration, Instant};

/// Calls `probe` until it succeeds, and returns its value. Its error says what it found instead.
///
/// # Panics
/// After `seconds`, with the last error.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "real processes need real time to pass")]
pub fn poll_until<T>(seconds: u64, mut probe: impl FnMut() -> Result<T, String>) -> T {
    let started_at = Instant::now();
    loop {
        let found = match probe() {
            Ok(value) => return value,
            Err(found) => found,
        };
        let waited = started_at.elapsed();
        assert!(waited < Duration::from_secs(seconds), "not within {seconds} s: {found:.3000}");

        // What is quick is seen at once, and a long wait leaves the CPU to the programs under test.
        std::thread::sleep((waited / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

/// Waits until `is_ready` holds, and returns the seconds that it took.
///
/// # Panics
/// After `seconds`, with `what`.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "real processes need real time to pass")]
pub fn wait(what: &str, seconds: u64, mut is_ready: impl FnMut() -> bool) -> f64 {
    let started_at = Instant::now();
    poll_until(seconds, || is_ready().then_some(()).ok_or_else(|| what.to_owned()));
    started_at.elapsed().as_secs_f64()
}

const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(100);
