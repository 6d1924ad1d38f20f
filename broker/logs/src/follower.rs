//! Reads the lines that were committed since the last call, for the statistics and for each output.
//!
//! A follower never holds up ingest. One that falls behind the store's buffer is told how many lines it has missed.

use std::ops::ControlFlow;
use strobe_log_store::{
    ArrivalCursor, LabelRestorer, LineFilter, LogStore, ScanRequest, ScannedEntry,
};

/// A position among the committed lines.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogFollower {
    pub(crate) cursor: ArrivalCursor,
    /// Lines with an earlier timestamp are passed over.
    pub(crate) from_ns: i64,
}

impl LogFollower {
    pub(crate) fn after(cursor: ArrivalCursor) -> Self {
        Self { cursor, from_ns: i64::MIN }
    }

    /// Visits new lines in arrival order until `visit` breaks, and moves past them. Returns how many it has missed.
    #[must_use]
    pub(crate) fn read(
        &mut self,
        store: &LogStore,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> u64 {
        let filter = LineFilter::default();
        let request = ScanRequest { time_ns: self.from_ns..i64::MAX, ..ScanRequest::all(&filter) };
        let read = store.tail(self.cursor, &request, visit);
        let summary = read.expect("a tail without matchers that is never cancelled cannot fail");
        self.cursor = summary.cursor;
        summary.dropped
    }

    /// Like [`Self::read`], with demoted labels restored.
    #[must_use]
    pub(crate) fn read_as_sent(
        &mut self,
        store: &LogStore,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> u64 {
        let mut restorer = LabelRestorer::default();
        self.read(store, &mut |scanned| restorer.restore(scanned, &mut *visit))
    }
}
