//! How long an agent was without an acknowledgement while it made rows.

use std::time::{Duration, Instant};

/// The gaps between one agent's acknowledgements.
#[derive(Clone, Debug, Default)]
pub struct AckGaps {
    /// The longest time between two acknowledgements.
    pub longest: Duration,
    /// The end and the length of the first [`GAPS_MAX`] gaps that were clearly longer than a tick.
    pub long: Vec<(Instant, Duration)>,
}

impl AckGaps {
    /// Records an acknowledgement that arrived at `now`, `gap` after the one before.
    pub(crate) fn add(&mut self, now: Instant, gap: Duration, interval: Duration) {
        self.longest = self.longest.max(gap);
        if interval + interval / 5 < gap && self.long.len() < GAPS_MAX {
            self.long.push((now, gap));
        }
    }
}

/// Long gaps kept of each agent.
pub(crate) const GAPS_MAX: usize = 4096;
