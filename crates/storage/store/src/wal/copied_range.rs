//! Where in the WAL the records of class `wal+redis` are, so that their sender can skip the rest.

use std::ops::Range;
use std::sync::{Mutex, PoisonError};
use strobe_journal::JournalPosition;

/// A range of the WAL that contains every record of class `wal+redis`.
#[derive(Debug, Default)]
pub(crate) struct CopiedRange {
    range: Mutex<Option<Range<JournalPosition>>>,
}

impl CopiedRange {
    /// Extends the range by newer records, which lie between `from` and `to`.
    pub(crate) fn extend(&self, from: JournalPosition, to: JournalPosition) {
        let mut range = self.range.lock().unwrap_or_else(PoisonError::into_inner);
        *range = Some(range.as_ref().map_or(from, |known| known.start.min(from))..to);
    }

    /// Moves the end of the range, if there is one.
    pub(crate) fn set_end(&self, to: JournalPosition) {
        let mut range = self.range.lock().unwrap_or_else(PoisonError::into_inner);
        *range = range.as_ref().map(|known| known.start..to);
    }

    /// Returns the range, or `None` if there are no such records.
    pub(crate) fn range(&self) -> Option<Range<JournalPosition>> {
        self.range.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
