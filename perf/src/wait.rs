//! Waiting for a measured program to get somewhere.

use crate::run;
use std::io;
use std::time::Duration;

/// Waits until `holds` is true.
pub(crate) fn wait_until(what: &str, holds: impl FnMut() -> bool) -> io::Result<()> {
    let waited = time_until(POLL_EVERY, holds);
    let timeout = || io::Error::other(format!("timed out after {WAIT_MAX:?} waiting until {what}"));
    waited.map(drop).ok_or_else(timeout)
}

/// Asks `holds` at this interval, and returns how long it took to become true, or `None` after a timeout.
pub(crate) fn time_until(interval: Duration, mut holds: impl FnMut() -> bool) -> Option<Duration> {
    let started_at = run::now();
    while !holds() {
        if run::now() > started_at + WAIT_MAX {
            return None;
        }
        run::sleep_until(run::now() + interval);
    }
    Some(run::now() - started_at)
}

pub(crate) const POLL_EVERY: Duration = Duration::from_millis(100);
const WAIT_MAX: Duration = Duration::from_secs(180);
