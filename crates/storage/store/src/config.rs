//! Where a store is and what it may use.

use crate::compact::level::HOURS;
use std::path::PathBuf;

/// A store's directory and limits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreConfig {
    /// Its directory; made if absent.
    pub dir: PathBuf,
    /// How long raw samples are kept.
    pub raw_retention_ms: i64,
    /// Whether older raw samples stay while there is room.
    pub is_raw_retention_minimum: bool,
    /// How long 1 min rollups are kept.
    pub minute_retention_ms: i64,
    /// How long 1 h rollups are kept.
    pub hour_retention_ms: i64,
    /// Hard cap of all segment files and the WAL; history is thinned from its old end.
    pub bytes_max: u64,
    /// A WAL file is closed at this size, and removed once its rows are sealed.
    pub wal_file_bytes: u64,
    /// Free space of the file system under which nothing more is accepted.
    pub free_bytes_min: u64,
    /// Memory for unsealed rows; exceeding it starts a seal early. The caches of blocks may use 1.5 times as much.
    /// Unless it is below the default, it grows to 768 bytes for each active remote-write series.
    pub head_bytes_max: usize,
    /// The memory that the process may use, or `None` for all that is available. It is read only at the opening.
    pub memory_bytes: Option<u64>,
}

impl StoreConfig {
    /// Returns the longest retention of any level.
    pub(crate) fn age_max_ms(&self) -> i64 {
        self.raw_retention_ms.max(self.minute_retention_ms).max(self.hour_retention_ms)
    }

    /// The store of a default installation in `dir`: 7 days raw, 90 days of minutes, 2 years of hours.
    #[must_use]
    pub fn at(dir: PathBuf) -> Self {
        const DAY_MS: i64 = 86_400_000;
        Self {
            dir,
            raw_retention_ms: 7 * DAY_MS,
            is_raw_retention_minimum: false,
            minute_retention_ms: 90 * DAY_MS,
            hour_retention_ms: 730 * DAY_MS,
            bytes_max: 20 << 30,
            wal_file_bytes: 64 << 20,
            free_bytes_min: 256 << 20,
            head_bytes_max: DEFAULT_HEAD_BYTES,
            memory_bytes: None,
        }
    }

    /// Returns how long segments of this step are kept. Raw samples have step 0.
    pub(crate) fn retention_ms(&self, step_ms: u32) -> i64 {
        match step_ms {
            0 => self.raw_retention_ms,
            step if step == HOURS.step_ms => self.hour_retention_ms,
            _ => self.minute_retention_ms,
        }
    }
}

pub(crate) const DEFAULT_HEAD_BYTES: usize = 64 << 20;
