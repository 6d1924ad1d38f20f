//! One broker's part of a poll. It returns entries as they are stored, since the asker may have to cut them.

use super::cursor::BrokerPosition;
use crate::cluster::coverage::{CoverageMap, CoverageTask};
use crate::cluster::encoding::encode_fields;
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::engine::parse_log_query;
use crate::error::LogQueryError;
use crate::lines::line::labels_bytes;
use crate::lines::scan::StreamLabelCache;
use crate::stages::Pipeline;
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_log_store::{
    ArrivalCursor, EntryContent, LineFilter, ScanOrder, ScannedEntry, SourceCoverage,
};
use strobe_store::LabelMatcher;
use strobe_wire::logs::{
    EntryKey, EntryMarks, LogEntry, LogLabel, LogLevel, LogMetadata, PlacedEntry, PositionUnit,
};

/// Asks for the entries after a position that pass the selector and the leading line filters.
pub(crate) struct ArrivalTask {
    pub(super) query: String,
    pub(super) position: BrokerPosition,
    pub(super) entries_max: usize,
    /// The answer ends with the entry that reaches this size.
    pub(super) bytes_max: usize,
}

pub(crate) struct ArrivalAnswer {
    pub(super) entries: Vec<ArrivedEntry>,
    pub(super) position: BrokerPosition,
    pub(super) dropped: u64,
    pub(super) has_more: bool,
}

/// An entry that owns its parts.
pub(super) struct ArrivedEntry {
    pub(super) stream: Arc<[LogLabel]>,
    pub(super) unit: PositionUnit,
    pub(super) key: EntryKey,
    start: u64,
    level: LogLevel,
    marks: EntryMarks,
    metadata: Vec<u8>,
    text: Vec<u8>,
}

/// Asks which positions of some sources a broker had before a cursor.
pub(crate) struct PassedTask {
    pub(super) selected: CoverageTask,
    pub(super) arrival: ArrivalCursor,
}

encode_fields!(ArrivalTask: query, position, entries_max, bytes_max);
encode_fields!(ArrivalAnswer: entries, position, dropped, has_more);
encode_fields!(ArrivedEntry: stream, unit, key, start, level, marks, metadata, text);
encode_fields!(PassedTask: selected, arrival);

impl BrokerTask for ArrivalTask {
    const KIND: TaskKind = TaskKind::Arrivals;
    type Answer = ArrivalAnswer;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<ArrivalAnswer, LogQueryError> {
        let log = parse_log_query(&self.query)?;
        let pipeline = Pipeline::compile(&log, local.engine.now_ns)?;
        let plan = everything(&log.matchers, pipeline.line_filter());

        let position = self.position;
        let mut answer =
            ArrivalAnswer { entries: Vec::new(), position, dropped: 0, has_more: false };
        let mut streams = StreamLabelCache::default();
        let mut bytes = 0;
        let mut collect = |scanned: &ScannedEntry<'_>| {
            let entry = ArrivedEntry::new(scanned, streams.labels_of(scanned.stream));
            bytes += labels_bytes(&entry.stream) + entry.metadata.len() + entry.text.len();
            answer.position.newest = answer.position.newest.max(entry.key);
            answer.entries.push(entry);
            answer.has_more = answer.entries.len() >= self.entries_max || bytes >= self.bytes_max;
            if answer.has_more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };

        let latest = local.snapshot.cursor();
        let run_start = ArrivalCursor { sequence: 0, ..latest };
        let known = position.arrival.or_else(|| position.has_joined.then_some(run_start));
        if let Some(cursor) = known.filter(|cursor| cursor.run == latest.run) {
            let summary = local.tail(cursor, &plan, &mut collect)?;
            answer.position.arrival = Some(summary.cursor);
            if !answer.has_more {
                answer.position.read_ns = local.engine.now_ns;
            }
            // The count includes the entries of all streams, so a limited requester learns only that there were some.
            let dropped_max = if local.engine.scope.is_limited() { 1 } else { u64::MAX };
            answer.dropped = summary.dropped.min(dropped_max);
            return Ok(answer);
        }

        // The order of arrival is unknown, so the keys have to tell what is new. After a restart that holds only for
        // the time before it: what has arrived since is left to the next poll, which also finds late lines.
        let has_restarted = known.is_some();
        if has_restarted {
            local.excluded = arrived_after(local, run_start, &log.matchers)?.into_list();
        }
        catch_up(local, &position, &plan, collect)?;
        if !answer.has_more {
            answer.position.arrival = Some(if has_restarted { run_start } else { latest });
            answer.has_more = has_restarted;
        }
        Ok(answer)
    }
}

impl BrokerTask for PassedTask {
    const KIND: TaskKind = TaskKind::Passed;
    type Answer = Vec<SourceCoverage>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        if local.snapshot.cursor().run != self.arrival.run {
            return Ok(Vec::new());
        }
        let held = self.selected.run(local)?;
        if held.is_empty() {
            return Ok(held);
        }
        Ok(arrived_after(local, self.arrival, &self.selected.matchers)?
            .missing_of(&held)
            .into_list())
    }
}

impl ArrivedEntry {
    fn new(scanned: &ScannedEntry<'_>, stream: &Arc<[LogLabel]>) -> Self {
        let PlacedEntry { start, entry } = scanned.placed;
        Self {
            stream: Arc::clone(stream),
            unit: scanned.unit,
            key: scanned.placed.key(scanned.source),
            start,
            level: entry.level,
            marks: entry.marks,
            metadata: entry.metadata.0.to_vec(),
            text: entry.text.to_vec(),
        }
    }

    pub(super) fn placed(&self) -> PlacedEntry<'_> {
        let entry = LogEntry {
            time_ns: self.key.time_ns,
            span: self.key.end.saturating_sub(self.start),
            level: self.level,
            marks: self.marks,
            metadata: LogMetadata(&self.metadata),
            text: &self.text,
        };
        PlacedEntry { start: self.start, entry }
    }
}

/// Visits the entries whose keys are after a position, oldest first.
fn catch_up(
    local: &mut LocalScan<'_>,
    position: &BrokerPosition,
    plan: &ScanPlan<'_>,
    mut visit: impl FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
) -> Result<(), LogQueryError> {
    // With a rare filter, the newest key may be days old.
    let start_ns = position.newest.time_ns.max(position.read_ns.saturating_sub(DELAY_NS_MAX));
    let after = Some(position.newest);
    let plan = ScanPlan { time_ns: start_ns..i64::MAX, order: ScanOrder::Forward, after, ..*plan };

    // A scan that cannot finish in time would fail every poll from now on.
    let deadline = local.engine.deadline;
    local.engine.deadline = deadline.within(deadline.ms_max() / 2);
    match local.scan(&plan, |scanned| Ok(visit(scanned))) {
        Err(LogQueryError::Timeout { .. }) => {
            let warning = "the tail could not catch up in time, so it skips some lines";
            local.notes.warnings.push(warning.to_owned().into());
            Ok(())
        }
        other => other,
    }
}

/// Returns the positions that have arrived after a cursor.
fn arrived_after(
    local: &LocalScan<'_>,
    cursor: ArrivalCursor,
    matchers: &[LabelMatcher],
) -> Result<CoverageMap, LogQueryError> {
    let filter = LineFilter::default();
    let plan = ScanPlan { content: EntryContent::NoText, ..everything(matchers, &filter) };
    let mut arrived = CoverageMap::default();
    local.tail(cursor, &plan, &mut |scanned| {
        arrived.insert(scanned.source, scanned.placed.start..scanned.placed.end());
        ControlFlow::Continue(())
    })?;
    Ok(arrived)
}

fn everything<'a>(matchers: &'a [LabelMatcher], filter: &'a LineFilter) -> ScanPlan<'a> {
    let time_ns = i64::MIN..i64::MAX;
    let content = EntryContent::Full;
    ScanPlan { matchers, time_ns, filter, order: ScanOrder::Any, after: None, content }
}

/// A line that arrives later than this after its timestamp counts as late when a tail catches up.
const DELAY_NS_MAX: i64 = 3_600_000_000_000;
