//! What this feature's threads publish.

use std::time::Instant;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};

#[derive(Debug)]
pub(super) struct CopyProgress {
    /// Since when a copy should be made.
    pub(super) wanted_at: Instant,
    /// Whether the configured durability is `wal+peer`.
    pub(super) is_peer_wanted: bool,
    /// When the partner last had all of each WAL.
    pub(super) wal_current_at: [Option<Instant>; 2],
    pub(super) files_current_at: Option<Instant>,
    pub(super) missing_bytes: u64,
    pub(super) link_problem: Option<String>,
    pub(super) history_problem: Option<String>,
    pub(super) recovery_problem: Option<String>,
    pub(super) key_problem: Option<String>,
    pub(super) repaired_files: u64,
    pub(super) damaged_files: u64,
}

impl CopyProgress {
    pub(super) fn new() -> Self {
        Self {
            wanted_at: monotonic(),
            is_peer_wanted: false,
            wal_current_at: [None; 2],
            files_current_at: None,
            missing_bytes: 0,
            link_problem: None,
            history_problem: None,
            recovery_problem: None,
            key_problem: None,
            repaired_files: 0,
            damaged_files: 0,
        }
    }

    /// Returns the wall time up to which both WALs have been sent.
    pub(super) fn wal_current_ms(&self) -> Option<i64> {
        Some(wall_ms().saturating_sub_unsigned(elapsed_ms(self.wal_current_at.into_iter().min()??)))
    }

    pub(super) fn wal_lag_s(&self) -> u64 {
        self.age_s(self.wal_current_at.into_iter().min().flatten())
    }

    pub(super) fn age_s(&self, current_at: Option<Instant>) -> u64 {
        elapsed_ms(current_at.map_or(self.wanted_at, |at| at.max(self.wanted_at))) / 1000
    }
}
