//! What a simulated broker and its writers share during one turn.

use crate::disk::SimDisk;
use std::time::Instant;
use strobe_wire::random::SeededRandom;

/// The clocks of one turn, and what determines how long its work takes.
pub(crate) struct TurnContext<'a> {
    pub(crate) now: Instant,
    pub(crate) now_ms: i64,
    pub(crate) disk: &'a SimDisk,
    /// How long the disk takes, at most.
    pub(crate) work_ms: u64,
    pub(crate) rng: &'a mut SeededRandom,
}
