//! Waiting for a real process or thread to get somewhere.

use std::time::{Duration, Instant};

/// How long a test waits for any condition. Only a failing test waits this long, so it allows for a very busy machine.
///
/// It says nothing about speed: a test that asserts how long something took must run alone (`.config/nextest.toml`).
pub const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// Calls `probe` until it succeeds, and returns its value. Its error says what it found instead.
///
/// # Panics
/// After [`WAIT_LIMIT`], with the last error.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "real processes need real time to pass")]
pub fn poll_until<T>(mut probe: impl FnMut() -> Result<T, String>) -> T {
    let started_at = Instant::now();
    loop {
        let found = match probe() {
            Ok(value) => return value,
            Err(found) => found,
        };
        let waited = started_at.elapsed();
        assert!(waited < WAIT_LIMIT, "not within {WAIT_LIMIT:?}: {found:.3000}");

        // What is quick is seen at once, and a long wait leaves the CPU to the programs under test.
        std::thread::sleep((waited / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

/// Waits until `is_ready` holds, and returns the seconds that it took.
///
/// # Panics
/// After [`WAIT_LIMIT`], with `what`.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "real processes need real time to pass")]
pub fn wait(what: &str, mut is_ready: impl FnMut() -> bool) -> f64 {
    let started_at = Instant::now();
    poll_until(|| is_ready().then_some(()).ok_or_else(|| what.to_owned()));
    started_at.elapsed().as_secs_f64()
}

const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(100);
