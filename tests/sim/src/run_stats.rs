//! Counts of what happened in a run.

use std::collections::BTreeMap;
use std::fmt;

/// Event counts by name, and a digest of the traffic. Two runs with equal stats are the same run.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct RunStats {
    counts: BTreeMap<&'static str, u64>,
    /// A hash of the time, the ends and the length of every datagram.
    pub digest: u64,
    /// The virtual time that the run took.
    pub simulated_ms: u64,
}

impl RunStats {
    /// How often the event `what` happened.
    #[must_use]
    pub fn of(&self, what: &str) -> u64 {
        self.counts.get(what).copied().unwrap_or(0)
    }

    /// Everything that was counted, by name.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.counts.iter().map(|(&what, &count)| (what, count))
    }

    /// Adds the stats of another run.
    pub fn add(&mut self, other: &Self) {
        for (what, count) in &other.counts {
            *self.counts.entry(what).or_default() += count;
        }

        // With XOR, the sum does not depend on the order in which the runs finish.
        self.digest ^= other.digest;
        self.simulated_ms += other.simulated_ms;
    }

    pub(crate) fn count(&mut self, what: &'static str, more: u64) {
        *self.counts.entry(what).or_default() += more;
    }
}

impl fmt::Debug for RunStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} s", self.simulated_ms / 1_000)?;
        for (what, count) in &self.counts {
            write!(f, ", {count} {what}")?;
        }
        write!(f, ", digest {:016x}", self.digest)
    }
}

/// The names of the counts that are faults.
pub const TROUBLES: &[&str] = &[
    "agents restarted",
    "brokers killed",
    "machines stopped",
    "deaths at the disk",
    "full disks",
    "low disks",
    "slow disks",
    "failed syncs",
    "failed directories",
    "failed control syncs",
    "clock steps",
    "partitions",
    "clogged links",
    "bad networks",
];
