//! From when each level is complete. Removed segments leave no trace, so this is kept in a file.

use super::level::HOURS;
use crate::error::io_error;
use crate::{StoreError, TimeRange};
use std::path::Path;
use strobe_journal::disk;

/// The times from which raw samples and minutes are complete; `i64::MIN` if nothing was removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RetentionHorizon {
    pub(crate) raw_ms: i64,
    pub(crate) minutes_ms: i64,
}

/// The times from which raw samples and minutes answer queries. Hours answer before both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ResolutionFloors {
    pub(crate) raw_ms: i64,
    pub(crate) minutes_ms: i64,
}

impl RetentionHorizon {
    /// Reads the file in `dir`. If it is absent or unreadable, nothing counts as removed.
    pub(crate) fn read(dir: &Path) -> Self {
        let text = std::fs::read_to_string(dir.join(FILE_NAME)).unwrap_or_default();
        let mut numbers = text.split_whitespace().map(|number| number.parse().unwrap_or(i64::MIN));
        let mut next = || numbers.next().unwrap_or(i64::MIN);
        Self { raw_ms: next(), minutes_ms: next() }
    }

    /// Replaces the file atomically.
    pub(crate) fn write(self, dir: &Path) -> Result<(), StoreError> {
        let (part, path) = (dir.join("horizon.part"), dir.join(FILE_NAME));
        disk::replace(&path, &part, format!("{} {}\n", self.raw_ms, self.minutes_ms).as_bytes())
            .map_err(io_error("write", &part))?;
        disk::sync_dir(dir).map_err(io_error("sync", dir))
    }
}

impl ResolutionFloors {
    /// Returns the part of `bounds` that blocks of this step answer, which may be empty.
    pub(crate) fn clip(self, step_ms: u32, bounds: TimeRange) -> TimeRange {
        let TimeRange { start_ms, end_ms } = bounds;
        match step_ms {
            0 => TimeRange::new(start_ms.max(self.raw_ms), end_ms),
            step if step == HOURS.step_ms => {
                TimeRange::new(start_ms, end_ms.min(self.minutes_ms.saturating_sub(1)))
            }
            _ => TimeRange::new(
                start_ms.max(self.minutes_ms),
                end_ms.min(self.raw_ms.saturating_sub(1)),
            ),
        }
    }
}

const FILE_NAME: &str = "horizon";
