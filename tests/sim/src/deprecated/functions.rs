//! Released functions, each in terms of the one that is to be used instead.

use crate::{FleetKeys, RunPlan};

/// Runs an outage of `cut_ms`. Returns the longest delay of live rows and the time to send the spools, in ms.
///
/// # Panics
/// An invariant is violated.
#[deprecated = "use `run_outage`"]
#[must_use]
pub fn cut(plan: &RunPlan, keys: &FleetKeys, cut_ms: u64) -> (u64, u64) {
    let recovery = crate::run_outage(plan, keys, cut_ms);
    (recovery.live_delay_ms_max, recovery.replay_ms)
}
