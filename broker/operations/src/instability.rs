//! Counts a broker's crashes and its cluster's changes of leader. Each is over in seconds, too soon for any other finding.

use super::expiry_guard::{load, save};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::path::{Path, PathBuf};
use strobe_journal::disk::remove_or_log;

/// A file that exists while the broker runs. If a start finds it, the run before has crashed.
#[derive(Debug)]
pub struct RunningMark(PathBuf);

/// The times at which something has happened lately, the oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RecentEvents(Vec<i64>);

/// The changes of leader that this broker has seen since its start. A rolling upgrade therefore clears them.
#[derive(Debug, Default)]
pub(crate) struct LeaderChanges {
    last_leader: Option<u64>,
    pub(crate) events: RecentEvents,
}

impl RunningMark {
    /// Records a crash of the last run, and marks this one. The directory must be locked.
    pub fn set(dir: &Path, now_ms: i64) -> Self {
        let path = dir.join(RUNNING_FILE);
        let recorded = if path.exists() {
            let mut crashes = RecentEvents::crashes(dir);
            crashes.add(now_ms);
            log::warn!("the last run did not stop cleanly: it was killed, or crashed");
            save(dir, CRASHES_FILE, &crashes)
        } else {
            File::create(&path).map(drop)
        };

        // A broker with a full disk has to start all the same.
        if let Err(why) = recorded {
            log::warn!("cannot keep count of crashes in {}: {why}", dir.display());
        }
        Self(path)
    }
}

impl Drop for RunningMark {
    fn drop(&mut self) {
        remove_or_log(&self.0, "the next start counts this stop as a crash");
    }
}

impl RecentEvents {
    /// Loads the times of the starts that have followed a crash.
    pub(crate) fn crashes(dir: &Path) -> Self {
        load(dir, CRASHES_FILE).unwrap_or_default()
    }

    pub(crate) fn count_last_hour(&self, now_ms: i64) -> usize {
        self.0.iter().filter(|at_ms| now_ms.abs_diff(**at_ms) < HOUR_MS).count()
    }

    fn add(&mut self, now_ms: i64) {
        self.0.push(now_ms);
        self.0.drain(..self.0.len().saturating_sub(EVENTS_MAX));
    }
}

impl LeaderChanges {
    /// An election that the same broker wins again is no change.
    pub(crate) fn observe(&mut self, leader: u64, now_ms: i64) {
        if self.last_leader.replace(leader).is_some_and(|last| last != leader) {
            self.events.add(now_ms);
        }
    }
}

/// This many in an hour are a finding. One or two may be a power cut, or an operator's test.
pub(crate) const CRASHES_MIN: usize = 3;
/// Likewise. It is more than a rolling restart of 7 brokers shows to any of them.
pub(crate) const LEADER_CHANGES_MIN: usize = 8;
const RUNNING_FILE: &str = "running";
const CRASHES_FILE: &str = "crashes";
const EVENTS_MAX: usize = 1000;
const HOUR_MS: u64 = 3_600_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_leader_counts_and_only_for_an_hour() {
        let mut changes = LeaderChanges::default();
        for (leader, minute) in [(1, 0), (1, 1), (2, 2), (2, 3), (1, 30)] {
            changes.observe(leader, minute * 60_000);
        }
        let counts = [30, 62, 90].map(|minute| changes.events.count_last_hour(minute * 60_000));
        assert_eq!(counts, [2, 1, 0]);
    }
}
