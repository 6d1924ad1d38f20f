//! The part of a query that one broker answers from its own store.
//!
//! Tasks read the store only through [`LocalScan`], which adds the scope, the exclusions and the deadline.

use super::archive::ArchiveScan;
use super::encoding::{Encode, encode_fields};
use crate::engine::LogEngine;
use crate::error::LogQueryError;
use std::ops::{ControlFlow, Range};
use strobe_log_store::{
    ArrivalCursor, ClassRequest, EntryContent, LabelRestorer, LineClasses, LineFilter, LogSnapshot,
    ScanOrder, ScanRequest, ScanSummary, ScannedEntry, SourceCoverage, StreamVolume, TailSummary,
};
use strobe_store::{LabelMatcher, Note};
use strobe_wire::logs::EntryKey;

/// A question that every broker can answer alone.
pub(crate) trait BrokerTask: Encode {
    /// Identifies the type in a message.
    const KIND: TaskKind;
    /// Whether it reads only through [`LocalScan::scan`] and [`LocalScan::streams`], and so can run on the archive.
    const READS_ARCHIVE: bool = false;
    type Answer: Encode;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError>;
}

/// The types of tasks. Their numbers are part of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TaskKind {
    Coverage = 1,
    Lines = 2,
    Totals = 3,
    Spreads = 4,
    Ends = 5,
    Values = 6,
    Points = 7,
    Labels = 8,
    Series = 9,
    Stats = 10,
    Volume = 11,
    Arrivals = 12,
    Passed = 13,
    Delete = 14,
    Deletions = 15,
    Patterns = 20,
    TopValues = 21,
}

/// One broker's store, as a task may see it.
pub(crate) struct LocalScan<'a> {
    pub(crate) engine: LogEngine<'a>,
    pub(crate) snapshot: &'a LogSnapshot,
    /// If set, it is read in place of the snapshot.
    pub(crate) archive: Option<&'a ArchiveScan<'a>>,
    /// It is asked only about this broker's own lines. The engine of a task for another broker has no peers.
    pub(crate) cluster: Option<&'a dyn crate::LogPeers>,
    /// The positions that other brokers answer for.
    pub(crate) excluded: Vec<SourceCoverage>,
    pub(crate) notes: ScanNotes,
}

/// Which entries to read.
#[derive(Clone)]
pub(crate) struct ScanPlan<'a> {
    pub(crate) matchers: &'a [LabelMatcher],
    pub(crate) time_ns: Range<i64>,
    pub(crate) filter: &'a LineFilter,
    pub(crate) order: ScanOrder,
    pub(crate) after: Option<EntryKey>,
    pub(crate) content: EntryContent,
}

/// What scans report besides their entries.
#[derive(Default, Debug)]
pub(crate) struct ScanNotes {
    pub(crate) warnings: Vec<Note>,
    pub(crate) has_gap: bool,
    pub(crate) bytes: u64,
    pub(crate) lines: u64,
}

encode_fields!(ScanNotes: warnings, has_gap, bytes, lines);

impl LocalScan<'_> {
    /// Visits entries, with the labels that they were sent with, until the visitor breaks or fails.
    pub(crate) fn scan(
        &mut self,
        plan: &ScanPlan<'_>,
        visit: impl FnMut(&ScannedEntry<'_>) -> Result<ControlFlow<()>, LogQueryError>,
    ) -> Result<(), LogQueryError> {
        self.scan_restoring(plan, LabelRestorer::default(), visit)
    }

    pub(super) fn scan_restoring(
        &mut self,
        plan: &ScanPlan<'_>,
        mut restorer: LabelRestorer,
        mut visit: impl FnMut(&ScannedEntry<'_>) -> Result<ControlFlow<()>, LogQueryError>,
    ) -> Result<(), LogQueryError> {
        self.note_gaps(plan.matchers, &plan.time_ns);
        let mut visited = ScanNotes::default();
        let mut outcome = Ok(());
        let summary = self.with_request(plan, |request| {
            self.read(request, &mut |scanned| {
                visited.lines += 1;
                visited.bytes += scanned.placed.entry.text.len() as u64;
                visited.has_gap |= scanned.placed.entry.marks.is_gap;

                // The store checks the deadline once a block, which is too rarely for a slow pipeline.
                let is_due = visited.lines.is_multiple_of(ENTRIES_PER_CLOCK_READ);
                let in_time = if is_due { self.engine.elapsed_ms() } else { Ok(0) };
                in_time.and_then(|_| restorer.restore(scanned, &mut visit)).unwrap_or_else(|why| {
                    outcome = Err(why);
                    ControlFlow::Break(())
                })
            })
        });
        outcome?;
        self.engine.elapsed_ms()?;
        self.note_scan(visited, summary?);
        Ok(())
    }

    /// Visits the store's entries in classes until the visitor fails. It returns how many lines it has seen.
    pub(super) fn scan_classes(
        &mut self,
        plan: &ScanPlan<'_>,
        classes: ClassRequest<'_>,
        mut visit: impl FnMut(&LineClasses) -> Result<u64, LogQueryError>,
    ) -> Result<(), LogQueryError> {
        self.note_gaps(plan.matchers, &plan.time_ns);
        let mut visited = ScanNotes::default();
        let mut outcome = Ok(());
        let summary = self.with_request(plan, |request| {
            self.snapshot.scan_classes(request, classes, &mut |lines| {
                visited.has_gap |= lines.has_gap();
                visited.bytes += lines.chunks.iter().map(|chunk| chunk.text_bytes).sum::<u64>();
                outcome = visit(lines).map(|count| visited.lines += count);
                if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })
        });
        outcome?;
        self.engine.elapsed_ms()?;
        self.note_scan(visited, summary?);
        Ok(())
    }

    fn note_scan(&mut self, mut visited: ScanNotes, summary: ScanSummary) {
        // Streams share blocks, so the store's counts would tell a limited requester about other streams.
        if !self.engine.scope.is_limited() {
            visited.lines = visited.lines.max(summary.entries);
            visited.bytes = visited.bytes.max(summary.bytes);
        }
        self.notes.add(visited);
        self.notes.warn(summary.warnings);
    }

    /// Visits the entries that arrived after `cursor`.
    pub(crate) fn tail(
        &self,
        cursor: ArrivalCursor,
        plan: &ScanPlan<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<TailSummary, LogQueryError> {
        let mut restorer = LabelRestorer::default();
        let visit = &mut |scanned: &ScannedEntry<'_>| restorer.restore(scanned, &mut *visit);
        let summary =
            self.with_request(plan, |request| self.engine.store.tail(cursor, request, visit));
        self.engine.elapsed_ms()?;
        Ok(summary?)
    }

    /// Lists the streams as they are stored. The matchers may not hold for all entries of one with demoted labels.
    pub(super) fn stored_streams(
        &mut self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<StreamVolume>, LogQueryError> {
        self.note_gaps(matchers, &time_ns);
        let streams = self.read_streams(matchers, time_ns.clone())?;
        if self.archive.is_none() {
            let warnings = self.snapshot.listing_warnings(matchers, time_ns)?;
            self.notes.warn(warnings);
        }
        Ok(streams)
    }

    pub(super) fn read_streams(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<StreamVolume>, LogQueryError> {
        self.engine.elapsed_ms()?;
        let matchers = self.engine.scope.narrow(matchers);
        match self.archive {
            Some(scan) => scan.archive.streams(&matchers, time_ns, self.engine.deadline),
            None => {
                let streams = self
                    .snapshot
                    .streams_until(&matchers, time_ns, &|| self.engine.elapsed_ms().is_err());
                self.engine.elapsed_ms()?;
                Ok(streams?)
            }
        }
    }

    pub(crate) fn coverage(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<SourceCoverage>, LogQueryError> {
        Ok(self.snapshot.coverage(&self.engine.scope.narrow(matchers), time_ns)?)
    }

    fn note_gaps(&mut self, matchers: &[LabelMatcher], time_ns: &Range<i64>) {
        let mut warnings = self.engine.peers.map(|peers| peers.losses(time_ns)).unwrap_or_default();
        warnings.extend(self.cluster.and_then(|cluster| cluster.doubled_lines(time_ns)));
        warnings.extend(self.snapshot.gap_warnings(time_ns));

        // An archive answers for what the size limit has removed.
        if self.engine.archive.is_none() && self.archive.is_none() {
            let scope = self.engine.scope;
            let matchers = scope.narrow(matchers);
            warnings.extend(self.snapshot.eviction_warning(
                &matchers,
                time_ns,
                !scope.is_limited(),
            ));
        }
        self.notes.warn(warnings);
        if self.engine.recovering_through_ns.is_some_and(|newest_ns| time_ns.start <= newest_ns) {
            let warnings = vec![RECOVERY_WARNING.to_owned()];
            self.notes.warn(warnings);
        }
    }

    fn read(
        &self,
        request: &ScanRequest<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<ScanSummary, LogQueryError> {
        let Some(scan) = self.archive else { return Ok(self.snapshot.scan(request, visit)?) };
        scan.archive.scan(request, self.engine.deadline, &mut |scanned| {
            scan.note_delivery(scanned);
            visit(scanned)
        })?;
        Ok(ScanSummary::default())
    }

    fn with_request<T>(&self, plan: &ScanPlan<'_>, read: impl FnOnce(&ScanRequest<'_>) -> T) -> T {
        let deadline = self.engine.deadline;
        read(&ScanRequest {
            matchers: &self.engine.scope.narrow(plan.matchers),
            time_ns: plan.time_ns.clone(),
            filter: plan.filter,
            order: plan.order,
            after: plan.after,
            content: plan.content,
            excluded: &self.excluded,
            is_cancelled: &|| deadline.elapsed_ms().is_err(),
        })
    }
}

/// The asking broker only shows another's warnings, so they travel as text.
impl Encode for Note {
    fn put(&self, out: &mut Vec<u8>) {
        self.to_string().put(out);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        String::take(input).map(Self::Incomplete)
    }
}

impl ScanNotes {
    fn warn(&mut self, texts: Vec<String>) {
        self.add(Self { warnings: texts.into_iter().map(Note::from).collect(), ..Self::default() });
    }
    pub(crate) fn add(&mut self, other: Self) {
        self.has_gap |= other.has_gap;
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.lines = self.lines.saturating_add(other.lines);
        for warning in other.warnings {
            if self.warnings.len() < WARNINGS_MAX && !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }
}

const RECOVERY_WARNING: &str =
    "some lines of this time range may be missing until their recovery from Redis has finished";
pub(super) const ENTRIES_PER_CLOCK_READ: u64 = 256;
const WARNINGS_MAX: usize = 32;
