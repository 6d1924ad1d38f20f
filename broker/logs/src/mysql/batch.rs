//! Lines on their way into the database, and the transaction that writes them exactly once.

use super::database::{MysqlError, RowInsert, value_list};
use super::values::{
    LabelsHash, UtcDay, datetime, encode_positions, fields_json, parse_positions, parse_source,
    source_value,
};
use mysql::prelude::Queryable;
use mysql::{Conn, TxOpts, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_log_store::{LogStream, ScannedEntry};
use strobe_wire::logs::{
    EntryBuffer, LogEntry, LogSourceId, MetadataField, PlacedEntry, PositionSet, PositionUnit,
};

/// The entries of one transaction.
#[derive(Debug, Default)]
pub(super) struct MysqlArchiveBatch {
    runs: Vec<PendingRun>,
    entries: usize,
    bytes: usize,
}

/// What a transaction has committed.
#[derive(Debug)]
pub(super) struct CommittedBatch {
    /// All that the database has of the batch's sources.
    pub(super) positions: BTreeMap<LogSourceId, PositionSet>,
    pub(super) lines: u64,
}

/// Consecutive entries of one source.
#[derive(Debug)]
struct PendingRun {
    stream: Arc<LogStream>,
    source: LogSourceId,
    unit: PositionUnit,
    start: u64,
    entries: EntryBuffer,
}

/// The rows that a batch adds. Streams are sorted, so that all brokers lock them in one order.
#[derive(Default)]
struct BatchRows {
    lines: Vec<Vec<Value>>,
    streams: BTreeMap<StreamDay, StreamTotals>,
}

/// The key of `strobe_log_streams`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct StreamDay {
    day: UtcDay,
    id: LabelsHash,
}

struct StreamTotals {
    service: String,
    labels: String,
    first_ns: i64,
    last_ns: i64,
    lines: u64,
    bytes: u64,
}

impl MysqlArchiveBatch {
    pub(super) fn add(&mut self, scanned: &ScannedEntry<'_>) {
        let ScannedEntry { stream, source, unit, placed } = *scanned;
        let continues = self.runs.last().is_some_and(|run| {
            run.source == source
                && run.unit == unit
                && run.stream.id == stream.id
                && run.start + run.entries.span() == placed.start
        });
        if !continues {
            let labels = stream.labels.iter().map(|label| label.name.len() + label.value.len());
            self.bytes += labels.sum::<usize>();
            let stream = Arc::clone(stream);
            let entries = EntryBuffer::default();
            self.runs.push(PendingRun { stream, source, unit, start: placed.start, entries });
        }
        self.runs.last_mut().expect("a run was just added").entries.push(&placed.entry);
        self.entries += 1;
        self.bytes += placed.entry.text.len() + placed.entry.metadata.0.len();
    }

    pub(super) fn is_full(&self) -> bool {
        self.entries >= ENTRIES_MAX || self.bytes >= BYTES_MAX
    }

    /// Inserts the entries whose positions the database lacks.
    pub(super) fn commit(self, connection: &mut Conn) -> Result<CommittedBatch, MysqlError> {
        let mut newest = BTreeMap::new();
        for run in &self.runs {
            let last_ns = newest.entry(run.source).or_insert(i64::MIN);
            *last_ns = run.entries.iter().map(|entry| entry.time_ns).fold(*last_ns, i64::max);
        }
        if newest.is_empty() {
            return Ok(CommittedBatch { positions: BTreeMap::new(), lines: 0 });
        }

        // This locks the sources' rows until the commit, whether they existed or not.
        let mut transaction = connection.start_transaction(TxOpts::default())?;
        let claims = newest.iter().map(|(&source, &last_ns)| {
            vec![source_value(source), last_ns.into(), Value::Bytes(Vec::new())]
        });
        LOCK_SOURCES.execute(&mut transaction, claims.collect())?;
        let mut positions = load_positions(&mut transaction, &Vec::from_iter(newest.into_keys()))?;

        let mut rows = BatchRows::default();
        for run in &self.runs {
            let known = positions.entry(run.source).or_default();
            rows.add(run, known);
            known.insert(run.start..run.start + run.entries.span());
        }
        let lines = rows.lines.len() as u64;
        INSERT_LINES.execute(&mut transaction, rows.lines)?;
        let streams = rows.streams.into_iter().map(|(key, totals)| totals.into_row(key));
        ADD_TO_STREAMS.execute(&mut transaction, streams.collect())?;

        // A statement of few rows stays small even if they all have the most ranges.
        for some in Vec::from_iter(&positions).chunks(SOURCE_ROWS_MAX) {
            let updates = some.iter().map(|&(&source, positions)| {
                vec![source_value(source), 0.into(), encode_positions(positions).into()]
            });
            SET_POSITIONS.execute(&mut transaction, updates.collect())?;
        }
        transaction.commit()?;
        Ok(CommittedBatch { positions, lines })
    }
}

/// Returns the archived positions of those sources that have any.
pub(super) fn load_positions(
    connection: &mut impl Queryable,
    sources: &[LogSourceId],
) -> Result<BTreeMap<LogSourceId, PositionSet>, MysqlError> {
    let mut all = BTreeMap::new();
    for some in sources.chunks(LISTED_SOURCES_MAX) {
        let mut parameters = Vec::new();
        let sources: Vec<_> = some.iter().copied().map(source_value).collect();
        let list = value_list(&sources, &mut parameters);
        let sql =
            format!("SELECT source, positions FROM strobe_log_sources WHERE source IN {list}");

        let rows: Vec<(Vec<u8>, Vec<u8>)> = connection.exec(sql, parameters)?;
        for (source, positions) in rows {
            let parsed = parse_source(&source).zip(parse_positions(&positions));
            let (source, positions) = parsed.ok_or(MysqlError::Malformed("strobe_log_sources"))?;
            all.insert(source, positions);
        }
    }
    Ok(all)
}

/// Returns whether no pipeline has routed the entry past the archive.
pub(super) fn is_routed_here(entry: &LogEntry<'_>) -> bool {
    let outputs = entry.metadata.fields().find(|field| field.name == "strobe_outputs");
    outputs.is_none_or(|outputs| outputs.value.split(',').any(|output| output.trim() == "mysql"))
}

impl BatchRows {
    fn add(&mut self, run: &PendingRun, known: &PositionSet) {
        let fields = run.stream.labels.iter();
        let labels =
            fields_json(&mut fields.map(|it| MetadataField { name: &it.name, value: &it.value }));
        let id = LabelsHash::of(&labels);

        let mut add_piece = |piece: PlacedEntry<'_>| {
            let time_ns = piece.entry.time_ns;
            let key = StreamDay { day: UtcDay::of(time_ns), id };
            let totals = self.streams.entry(key).or_insert_with(|| StreamTotals {
                service: run.stream.label("service_name").to_owned(),
                labels: labels.clone(),
                first_ns: time_ns,
                last_ns: time_ns,
                lines: 0,
                bytes: 0,
            });
            totals.first_ns = totals.first_ns.min(time_ns);
            totals.last_ns = totals.last_ns.max(time_ns);
            totals.lines += 1;
            totals.bytes += piece.entry.text.len() as u64;
            self.lines.push(line_row(run, key, &piece));
        };

        let mut start = run.start;
        for entry in run.entries.iter() {
            if is_routed_here(&entry) {
                known.subtract_from(PlacedEntry { start, entry }, run.unit, &mut add_piece);
            }
            start += entry.span;
        }
    }
}

impl StreamTotals {
    fn into_row(self, key: StreamDay) -> Vec<Value> {
        vec![
            key.day.value(),
            key.id.value(),
            self.service.into(),
            self.labels.into(),
            self.first_ns.into(),
            self.last_ns.into(),
            self.lines.into(),
            self.bytes.into(),
        ]
    }
}

fn line_row(run: &PendingRun, stream: StreamDay, placed: &PlacedEntry<'_>) -> Vec<Value> {
    let entry = &placed.entry;
    let unit = if run.unit == PositionUnit::Records { RECORDS_FLAG } else { 0 };
    let metadata =
        (!entry.metadata.0.is_empty()).then(|| fields_json(&mut entry.metadata.fields()));
    vec![
        entry.time_ns.into(),
        source_value(run.source),
        placed.end().into(),
        entry.span.into(),
        (entry.flags() | unit).into(),
        stream.day.value(),
        stream.id.value(),
        datetime(entry.time_ns),
        entry.level.name().into(),
        metadata.into(),
        entry.text.into(),
    ]
}

const LOCK_SOURCES: RowInsert = RowInsert {
    into: "strobe_log_sources (source, last_ns, positions)",
    on_duplicate: "last_ns = GREATEST(last_ns, VALUES(last_ns))",
};
const SET_POSITIONS: RowInsert =
    RowInsert { on_duplicate: "positions = VALUES(positions)", ..LOCK_SOURCES };
const INSERT_LINES: RowInsert = RowInsert {
    into: "strobe_log_lines \
        (time_ns, source, end_position, span, flags, day, stream_id, time, level, metadata, line)",
    on_duplicate: "span = span",
};
const ADD_TO_STREAMS: RowInsert = RowInsert {
    into: "strobe_log_streams \
        (day, stream_id, service_name, labels, first_ns, last_ns, line_count, byte_count)",
    on_duplicate: "first_ns = LEAST(first_ns, VALUES(first_ns)), \
        last_ns = GREATEST(last_ns, VALUES(last_ns)), \
        line_count = line_count + VALUES(line_count), byte_count = byte_count + VALUES(byte_count)",
};

/// Set in the column `flags` if the source's positions count records. The lower bits are the entry's own.
pub(super) const RECORDS_FLAG: u8 = 1 << 7;
const ENTRIES_MAX: usize = 4096;
/// JSON can be six times as long, which is still within the default `max_allowed_packet` of 16 MiB.
const BYTES_MAX: usize = 1 << 20;
const SOURCE_ROWS_MAX: usize = 64;
const LISTED_SOURCES_MAX: usize = 256;
