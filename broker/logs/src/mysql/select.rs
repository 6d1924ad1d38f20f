//! Reads streams and lines, one day at a time.
//!
//! The database gets as much of a selection as SQL expresses exactly. Its answer is a superset, which is tested again.

use super::batch::RECORDS_FLAG;
use super::database::{MysqlError, value_list};
use super::values::{LabelsHash, UtcDay, member_json, parse_fields, parse_source, source_value};
use mysql::prelude::Queryable;
use mysql::{Conn, Row, Value};
use std::collections::HashMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use strobe_log_store::{
    DEMOTED_LABEL, LineCondition, LineTest, LogStream, ScanOrder, ScannedEntry, StreamSelector,
};
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp};
use strobe_wire::logs::{
    EntryKey, EntryMarks, LogEntry, LogLevel, LogMetadata, MetadataField, PlacedEntry, PositionUnit,
};

/// A stream selector, for the database and for the broker.
#[derive(Debug)]
pub(super) struct StreamSelection {
    pub(super) selector: StreamSelector,
    /// Texts that the JSON of a selected stream's labels contains, unless it has demoted labels.
    fragments: Vec<String>,
}

/// A stream's lines of one day.
#[derive(Clone, Debug)]
pub(super) struct ArchivedStream {
    pub(super) stream: Arc<LogStream>,
    pub(super) time_ns: Range<i64>,
    pub(super) lines: u64,
    pub(super) bytes: u64,
}

/// One statement's lines.
#[derive(Clone, Debug)]
pub(super) struct LineSelection<'a> {
    pub(super) streams: &'a HashMap<LabelsHash, ArchivedStream>,
    pub(super) time_ns: Range<i64>,
    /// Only their substrings are tested, and gap markers always pass.
    pub(super) conditions: &'a [LineCondition],
    pub(super) needs_text: bool,
    pub(super) order: ScanOrder,
    pub(super) after: Option<EntryKey>,
    /// Ignored for [`ScanOrder::Any`].
    pub(super) rows_max: usize,
}

/// Why the reading of a [`LineSelection`] ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PageEnd {
    Complete,
    /// More lines may follow this one.
    Full(EntryKey),
    /// The visitor broke.
    Stopped,
}

/// A `WHERE` clause with its parameters.
#[derive(Default)]
struct SqlFilter {
    terms: Vec<String>,
    parameters: Vec<Value>,
}

/// A row of `strobe_log_lines`.
struct LineRow {
    key: EntryKey,
    start: u64,
    flags: u8,
    stream: LabelsHash,
    metadata: Vec<u8>,
    text: Vec<u8>,
}

impl StreamSelection {
    pub(super) fn new(matchers: &[LabelMatcher]) -> Result<Self, MysqlError> {
        let selector =
            StreamSelector::new(matchers).map_err(|why| MysqlError::Refused(why.to_string()))?;

        let is_required =
            |matcher: &&LabelMatcher| CompiledMatcher::new(matcher).is_ok_and(|it| !it.matches(""));
        let fragments = matchers.iter().filter(is_required).take(PUSHED_TESTS_MAX).map(|matcher| {
            let LabelMatcher { name, op, value } = matcher;
            match op {
                MatchOp::Equal => member_json(MetadataField { name, value }),
                _ => format!("{}:", serde_json::Value::from(name.as_str())),
            }
        });
        Ok(Self { fragments: fragments.collect(), selector })
    }

    pub(super) fn selects(&self, scanned: &ScannedEntry<'_>) -> bool {
        self.selector.selects(&scanned.stream.labels, scanned.placed.entry.metadata)
    }

    /// Returns the days of the time range that may have a selected stream, oldest first.
    pub(super) fn days(
        &self,
        connection: &mut Conn,
        time_ns: &Range<i64>,
    ) -> Result<Vec<UtcDay>, MysqlError> {
        if time_ns.is_empty() {
            return Ok(Vec::new());
        }
        let filter = self.filter([time_ns.start, time_ns.end - 1].map(UtcDay::of));
        let sql = format!(
            "SELECT MIN(first_ns) FROM strobe_log_streams WHERE {} GROUP BY day ORDER BY day",
            filter.sql()
        );
        Ok(connection.exec_map(sql, filter.parameters, UtcDay::of)?)
    }

    /// Returns the selected streams of one day.
    pub(super) fn streams(
        &self,
        connection: &mut Conn,
        day: UtcDay,
    ) -> Result<HashMap<LabelsHash, ArchivedStream>, MysqlError> {
        let filter = self.filter([day, day]);
        let sql = format!(
            "SELECT stream_id, labels, first_ns, last_ns, line_count, byte_count \
             FROM strobe_log_streams WHERE {}",
            filter.sql()
        );

        let mut streams = HashMap::new();
        let mut label_bytes = 0;
        for row in connection.exec_iter(sql, filter.parameters)? {
            let malformed = || MysqlError::Malformed("strobe_log_streams");
            let (id, labels, first_ns, last_ns, lines, bytes): (
                [u8; 16],
                Vec<u8>,
                i64,
                i64,
                i64,
                i64,
            ) = mysql::from_row_opt(row?).map_err(|_| malformed())?;
            let stream = Arc::new(LogStream::new(parse_fields(&labels).ok_or_else(malformed)?));
            if !self.selector.may_select(&stream.labels) {
                continue;
            }

            label_bytes += labels.len();
            if label_bytes > LABEL_BYTES_MAX {
                let why = "too many streams match on one day; use a narrower selector";
                return Err(MysqlError::Refused(why.to_owned()));
            }
            let [lines, bytes] = [lines, bytes].map(|count| count.max(1).cast_unsigned());
            let time_ns = first_ns..last_ns.saturating_add(1);
            streams.insert(LabelsHash(id), ArchivedStream { stream, time_ns, lines, bytes });
        }
        Ok(streams)
    }

    fn filter(&self, days: [UtcDay; 2]) -> SqlFilter {
        let mut filter = SqlFilter::default();
        filter.require("day BETWEEN ? AND ?", days.map(UtcDay::value));
        for fragment in &self.fragments {
            filter.require(
                "(LOCATE(?, CAST(labels AS BINARY)) > 0 OR LOCATE(?, CAST(labels AS BINARY)) > 0)",
                [fragment.into(), DEMOTED_LABEL.into()],
            );
        }
        filter
    }
}

impl LineSelection<'_> {
    /// Calls `visit` with the lines, and with their streams' ids.
    pub(super) fn read(
        &self,
        connection: &mut Conn,
        visit: &mut dyn FnMut(LabelsHash, &ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<PageEnd, MysqlError> {
        if self.streams.is_empty() || self.time_ns.is_empty() {
            return Ok(PageEnd::Complete);
        }
        let filter = self.filter();
        let limit = self.rows_max;
        let order = match self.order {
            ScanOrder::Forward => format!("ORDER BY time_ns, source, end_position LIMIT {limit}"),
            ScanOrder::Backward => {
                format!("ORDER BY time_ns DESC, source DESC, end_position DESC LIMIT {limit}")
            }
            ScanOrder::Any => String::new(),
        };
        let text = if self.needs_text { "line" } else { "''" };
        let sql = format!(
            "SELECT time_ns, source, end_position, span, flags, stream_id, metadata, {text} \
             FROM strobe_log_lines WHERE {} {order}",
            filter.sql()
        );

        let mut end = PageEnd::Complete;
        for (count, row) in (1..).zip(connection.exec_iter(sql, filter.parameters)?) {
            let row = LineRow::parse(row?).ok_or(MysqlError::Malformed("strobe_log_lines"))?;
            if let Some(archived) = self.streams.get(&row.stream)
                && visit(row.stream, &row.entry(&archived.stream)).is_break()
            {
                return Ok(PageEnd::Stopped);
            }
            if self.order != ScanOrder::Any && count == limit {
                end = PageEnd::Full(row.key);
            }
        }
        Ok(end)
    }

    fn filter(&self) -> SqlFilter {
        let mut filter = SqlFilter::default();
        let Range { start, end } = self.time_ns;
        filter.require("time_ns >= ? AND time_ns < ?", [start.into(), end.into()]);

        // With more streams than this, reading the whole time range is no slower.
        if self.streams.len() <= LISTED_STREAMS_MAX {
            let ids: Vec<_> = self.streams.keys().map(|id| id.value()).collect();
            let list = value_list(&ids, &mut filter.parameters);
            filter.require(&format!("stream_id IN {list}"), []);
        }

        if let Some(EntryKey { time_ns, source, end }) = self.after {
            // The first term alone lets the database seek.
            let past = if self.order == ScanOrder::Backward { '<' } else { '>' };
            let term = format!(
                "time_ns {past}= ? AND (time_ns {past} ? OR source {past} ? \
                 OR (source = ? AND end_position {past} ?))"
            );
            let source = source_value(source);
            filter.require(
                &term,
                [time_ns.into(), time_ns.into(), source.clone(), source, end.into()],
            );
        }

        for condition in self.conditions.iter().take(PUSHED_TESTS_MAX) {
            let Some(needles) = substrings(condition) else { continue };
            let any = vec!["LOCATE(?, line) > 0"; needles.len()].join(" OR ");
            let not = if condition.is_negated { "NOT " } else { "" };
            filter.require(&format!("(flags & {GAP_FLAG} > 0 OR {not}({any}))"), needles);
        }
        filter
    }
}

impl SqlFilter {
    fn require(&mut self, term: &str, parameters: impl IntoIterator<Item = Value>) {
        self.terms.push(term.to_owned());
        self.parameters.extend(parameters);
    }

    fn sql(&self) -> String {
        self.terms.join(" AND ")
    }
}

impl LineRow {
    fn parse(row: Row) -> Option<Self> {
        let (time_ns, source, end, span, flags, stream, json, text) =
            mysql::from_row_opt::<(_, Vec<u8>, u64, u64, _, _, Option<Vec<u8>>, _)>(row).ok()?;
        let mut metadata = Vec::new();
        for field in json.map_or_else(|| Some(Vec::new()), |json| parse_fields(&json))? {
            MetadataField { name: &field.name, value: &field.value }.append_to(&mut metadata);
        }
        Some(Self {
            key: EntryKey { time_ns, source: parse_source(&source)?, end },
            start: end.checked_sub(span).filter(|_| span > 0)?,
            flags,
            stream: LabelsHash(stream),
            metadata,
            text,
        })
    }

    fn entry<'a>(&'a self, stream: &'a Arc<LogStream>) -> ScannedEntry<'a> {
        let entry = LogEntry {
            time_ns: self.key.time_ns,
            span: self.key.end - self.start,
            level: LogLevel::from_flags(self.flags),
            marks: EntryMarks::from_flags(self.flags),
            metadata: LogMetadata(&self.metadata),
            text: &self.text,
        };
        let counts_records = self.flags & RECORDS_FLAG != 0;
        let unit = if counts_records { PositionUnit::Records } else { PositionUnit::Bytes };
        let placed = PlacedEntry { start: self.start, entry };
        ScannedEntry { stream, source: self.key.source, unit, placed }
    }
}

/// Returns the part of `time_ns` in which some of the streams have lines.
pub(super) fn occupied(
    streams: &HashMap<LabelsHash, ArchivedStream>,
    time_ns: &Range<i64>,
) -> Range<i64> {
    let start = streams.values().map(|it| it.time_ns.start).min().unwrap_or(time_ns.end);
    let end = streams.values().map(|it| it.time_ns.end).max().unwrap_or(time_ns.end);
    start.max(time_ns.start)..end.min(time_ns.end)
}

/// Returns a condition's substrings, unless it has other tests. The database's regular expressions differ from ours.
fn substrings(condition: &LineCondition) -> Option<Vec<Value>> {
    let needle = |test: &LineTest| match test {
        LineTest::Contains(bytes) if !bytes.is_empty() => Some(Value::Bytes(bytes.clone())),
        _ => None,
    };
    let tests = Some(&condition.any_of).filter(|all| (1..=PUSHED_TESTS_MAX).contains(&all.len()));
    tests?.iter().map(needle).collect()
}

/// The bit of [`LogEntry::flags`] that marks a gap.
const GAP_FLAG: u8 = 1 << 4;
const PUSHED_TESTS_MAX: usize = 16;
const LISTED_STREAMS_MAX: usize = 512;
/// The labels of the streams that one reader holds.
const LABEL_BYTES_MAX: usize = 64 << 20;
