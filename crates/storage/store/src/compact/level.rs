//! The two rollup levels, and how they divide time into steps and windows.

use crate::segment::Segment;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A rollup's input step, its own step, and the window that one job covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RollupLevel {
    pub(crate) input_step_ms: u32,
    pub(crate) step_ms: u32,
    pub(crate) window_ms: i64,
}

/// The rollup windows of one store that were read. Read the newest file first: it replaces the others.
#[derive(Debug, Default)]
pub(crate) struct MergedWindows(BTreeSet<(u64, i64)>);

impl RollupLevel {
    /// Start of the window that a sample belongs to.
    pub(crate) fn window_start(self, time_ms: i64) -> i64 {
        // A window includes its end and excludes its start.
        (time_ms - 1).div_euclid(self.window_ms) * self.window_ms
    }

    /// Returns the number of the newest of this store's own segments that went into this level.
    pub(crate) fn through(self, segments: &[Arc<Segment>]) -> u64 {
        let own = segments.iter().filter(|s| s.origin == 0 && s.step_ms == self.step_ms);
        own.map(|segment| segment.through).max().unwrap_or(0)
    }

    /// Returns this store's own input segments that no job of this level has seen.
    pub(crate) fn unseen_inputs(
        self,
        segments: &[Arc<Segment>],
    ) -> impl Iterator<Item = &Arc<Segment>> + Clone {
        let through = self.through(segments);
        let own = segments.iter().filter(move |s| s.origin == 0 && s.step_ms == self.input_step_ms);
        own.filter(move |segment| segment.is_newer_than(through))
    }
}

impl MergedWindows {
    /// Records a section's window, and returns whether it is new.
    pub(crate) fn insert(&mut self, schema: u64, window_ms: i64) -> bool {
        self.0.insert((schema, window_ms))
    }
}

/// Returns the time of the rollup row that a sample belongs to.
pub(crate) fn step_end(time_ms: i64, step_ms: i64) -> i64 {
    ((time_ms - 1).div_euclid(step_ms) + 1) * step_ms
}

/// Minutes out of raw samples.
pub(crate) const MINUTES: RollupLevel =
    RollupLevel { input_step_ms: 0, step_ms: 60_000, window_ms: 3_600_000 };
/// Hours out of minutes.
pub(crate) const HOURS: RollupLevel =
    RollupLevel { input_step_ms: 60_000, step_ms: 3_600_000, window_ms: 86_400_000 };
/// The steps of the levels, from fine to coarse.
pub(crate) const STEPS_MS: [u32; 3] = [0, MINUTES.step_ms, HOURS.step_ms];
