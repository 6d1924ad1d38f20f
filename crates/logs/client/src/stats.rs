//! What a logger tells the application about delivery.

use crate::level::Level;

/// A logger's counters, since it was built or the process was forked.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct LoggerStats {
    /// Records that a broker has acknowledged, with gap markers and the spooled records of earlier processes.
    pub delivered: u64,
    /// Records for which the buffer or the spool had no room.
    pub dropped: u64,
    /// Records that the destination refused as invalid.
    pub refused: u64,
    /// Damaged parts of the spool. The number of their records is unknown.
    pub damaged: u64,
    /// Why the last attempt to deliver failed. It is `None` again after a success.
    pub delivery_error: Option<String>,
    pub(crate) dropped_by_level: [u64; Level::ALL.len()],
}

/// Where the records are that were logged before a flush, and not dropped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum FlushOutcome {
    /// All are on a broker's disk.
    Delivered,
    /// Some are only in the spool, which is synced. This process or a later one delivers them.
    Spooled,
    /// Some are only in memory. Or some were refused, or lost in the spool, since the previous flush.
    Incomplete,
}

impl LoggerStats {
    /// Returns how many of the dropped records had this level.
    #[must_use]
    pub fn dropped_at(&self, level: Level) -> u64 {
        self.dropped_by_level[level.index()]
    }
}
