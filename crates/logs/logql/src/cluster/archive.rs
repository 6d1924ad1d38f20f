//! How the engine reads lines that may no longer be on any broker.
//!
//! The archive and the brokers overlap, since a broker's retention moves on while a query runs. So the archive is read
//! first, and the brokers then leave out the positions that it has delivered. A line is found if either has it.

use crate::error::LogQueryError;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{ControlFlow, Range};
use strobe_log_store::{ScanRequest, ScannedEntry, SourceCoverage, StreamVolume};
use strobe_promql::Deadline;
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogSourceId, PositionSet};

/// A copy of the cluster's logs that outlasts their retention, as one request sees it.
pub trait LogArchive {
    /// Returns the times for which it may answer. The brokers have all lines from its end on.
    fn time_ns(&self) -> Range<i64>;

    /// Returns the streams that have lines in the time range, with an estimate of their size.
    ///
    /// # Errors
    /// It cannot be read in time.
    fn streams(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        deadline: Deadline<'_>,
    ) -> Result<Vec<StreamVolume>, LogQueryError>;

    /// Calls `visit` with the selected entries until it breaks. The request has no exclusions.
    ///
    /// # Errors
    /// It cannot be read in time.
    fn scan(
        &self,
        request: &ScanRequest<'_>,
        deadline: Deadline<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<(), LogQueryError>;

    /// Returns whether it may still have lines that the deletion with this id selects.
    fn is_deleting(&self, id: &str) -> bool;
}

/// One task's reading of the archive.
pub(crate) struct ArchiveScan<'a> {
    pub(crate) archive: &'a dyn LogArchive,
    /// What the brokers hold.
    held: BTreeMap<LogSourceId, PositionSet>,
    /// The part of that which the archive has delivered.
    copies: RefCell<BTreeMap<LogSourceId, PositionSet>>,
}

impl<'a> ArchiveScan<'a> {
    pub(crate) fn new(archive: &'a dyn LogArchive, at_brokers: &[SourceCoverage]) -> Self {
        let mut held = BTreeMap::<_, PositionSet>::new();
        for SourceCoverage { source, positions } in at_brokers {
            let all = held.entry(*source).or_default();
            positions.ranges().iter().for_each(|range| all.insert(range.clone()));
        }
        Self { archive, held, copies: RefCell::default() }
    }

    pub(crate) fn note_delivery(&self, scanned: &ScannedEntry<'_>) {
        let positions = scanned.placed.start..scanned.placed.end();
        let held = self.held.get(&scanned.source);
        if held.is_some_and(|held| !held.overlapping(&positions).is_empty()) {
            self.copies.borrow_mut().entry(scanned.source).or_default().insert(positions);
        }
    }

    /// Returns the positions that the brokers must leave out.
    pub(crate) fn take_copies(&self) -> Vec<SourceCoverage> {
        let copies = self.copies.take().into_iter();
        copies.map(|(source, positions)| SourceCoverage { source, positions }).collect()
    }
}

impl fmt::Debug for dyn LogArchive + '_ {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("LogArchive").field(&self.time_ns()).finish()
    }
}
