//! The most frequent values of a label or field.

use super::abridged;
use super::heavy_hitters::HeavyHitters;
use crate::cluster::coverage::CoverageTask;
use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::QueryRun;
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::engine::{LogEngine, Selection, parse_log_query};
use crate::error::LogQueryError;
use crate::stages::labels::push_sanitized;
use crate::stages::{Pipeline, ProcessedLine};
use crate::syntax::ast::{Grouping, LogExpr, LogfmtExpr, RangeAggregation, RangeFunction, Stage};
use std::ops::{ControlFlow, Range};
use strobe_log_store::{EntryContent, ScanOrder};
use strobe_wire::logs::LogEntry;

/// A request for the values that most lines have.
#[derive(Clone, Copy, Debug)]
pub struct TopQuery<'a> {
    /// The lines. The query's pipeline is applied.
    pub selection: Selection<'a>,
    /// A label, structured metadata, or what the pipeline extracts. Failing those, a field of a JSON or logfmt line.
    pub field: &'a str,
    /// The most values to return.
    pub limit: usize,
}

/// The most frequent values of a field.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopList {
    /// The most frequent first.
    pub values: Vec<TopValue>,
    /// The lines that have the field.
    pub lines: u64,
    /// The number of different values, unless there were too many to count exactly.
    pub value_count: Option<usize>,
    /// No value that is not listed has more lines than this.
    pub unlisted_lines_max: u64,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

/// One value of a [`TopList`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopValue {
    /// A long one is cut, and ends with an ellipsis.
    pub value: String,
    /// The lines that certainly have it.
    pub lines: u64,
    /// How many more may have it.
    pub missed_max: u64,
}

/// Asks for a broker's table of values.
pub(crate) struct TopTask {
    query: String,
    field: String,
    time_ns: Range<i64>,
}

encode_fields!(TopTask: query, field, time_ns);

impl LogEngine<'_> {
    /// Returns the most frequent values of a field.
    ///
    /// # Errors
    /// The request is invalid or exceeds a limit, or the store fails.
    pub fn top_values(&self, request: &TopQuery<'_>) -> Result<TopList, LogQueryError> {
        // Parsers turn `http.status` into `http_status`, so both spellings find it.
        let mut field = String::new();
        push_sanitized(&mut field, request.field.as_bytes());
        if field.is_empty() {
            return Err(LogQueryError::invalid("expected the name of a label or field"));
        }
        let query = request.selection.text();
        let time_ns = request.selection.time_ns()?;
        let matchers = parse_log_query(query)?.matchers;
        let selected = CoverageTask { matchers, time_ns: time_ns.clone(), sources: None };

        let mut run = QueryRun::new(self);
        let mut table = HeavyHitters::default();
        let task = TopTask { query: query.to_owned(), field, time_ns };
        run.scan_once(&task, &selected)?.into_values().for_each(|part| table.merge(part));

        let value_count = (table.floor == 0).then_some(table.counts.len());
        let mut values = Vec::from_iter(table.counts.into_iter().map(|(value, count)| TopValue {
            value,
            lines: count.lines,
            missed_max: count.missed_max,
        }));
        values.sort_unstable_by(|a, b| b.lines.cmp(&a.lines).then_with(|| a.value.cmp(&b.value)));
        let unlisted = values.split_off(request.limit.min(values.len()));
        let unlisted_lines_max =
            unlisted.iter().map(|it| it.lines + it.missed_max).fold(table.floor, u64::max);
        Ok(TopList {
            values,
            lines: table.lines,
            value_count,
            unlisted_lines_max,
            warnings: run.warnings(),
        })
    }
}

impl BrokerTask for TopTask {
    const KIND: TaskKind = TaskKind::TopValues;
    const READS_ARCHIVE: bool = true;
    type Answer = HeavyHitters;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let log = parse_log_query(&self.query)?;
        let now_ns = local.engine.now_ns;
        let parser =
            |stage| self.compile(LogExpr { matchers: Vec::new(), stages: vec![stage] }, now_ns);
        let json = parser(Stage::Json(Vec::new()))?;
        let logfmt = parser(Stage::Logfmt(LogfmtExpr::default()))?;
        let pipeline = self.compile(log.clone(), now_ns)?;

        let streams = local.streams(&log.matchers, self.time_ns.clone())?;
        let is_label = self.field == "detected_level"
            || streams.iter().all(|volume| !volume.stream.label(&self.field).is_empty());
        let plan = ScanPlan {
            matchers: &log.matchers,
            time_ns: self.time_ns.clone(),
            filter: pipeline.line_filter(),
            order: ScanOrder::Any,
            after: None,
            content: if is_label && !pipeline.needs_text() {
                EntryContent::NoText
            } else {
                EntryContent::Full
            },
        };

        let mut table = HeavyHitters::default();
        let mut processor = pipeline.processor();
        let mut json = json.processor();
        let mut logfmt = logfmt.processor();
        local.scan(&plan, |scanned| {
            let entry = &scanned.placed.entry;
            let line =
                processor.process(&scanned.stream.labels, entry).filter(|_| !entry.marks.is_gap);
            let value = line.and_then(|line| {
                self.value_in(&line).or_else(|| {
                    let is_json = line.text.trim_ascii_start().starts_with(b"{");
                    let parser = if is_json { &mut json } else { &mut logfmt };
                    self.value_in(&parser.process(&[], &LogEntry::new(entry.time_ns, line.text))?)
                })
            });
            match value {
                Some(long) if long.len() > VALUE_BYTES_MAX => {
                    table.add(&abridged(long.as_bytes(), VALUE_BYTES_MAX));
                }
                Some(value) => table.add(value),
                None => {}
            }
            Ok(ControlFlow::Continue(()))
        })?;
        local.note_demotions(plan.matchers, plan.time_ns)?;
        Ok(table)
    }
}

impl TopTask {
    /// Compiles a pipeline as for `sum by (field)`, so that its parsers skip all other fields.
    fn compile(&self, log: LogExpr, now_ns: i64) -> Result<Pipeline, LogQueryError> {
        let range = RangeAggregation {
            function: RangeFunction::Count,
            parameter: None,
            log,
            unwrap: None,
            range_ns: 1,
            offset_ns: 0,
            grouping: None,
        };
        let grouping = Grouping { is_without: false, labels: vec![self.field.clone()] };
        Ok(Pipeline::compile_samples(&range, Some(&grouping), now_ns)?)
    }

    fn value_in<'a>(&self, line: &ProcessedLine<'a>) -> Option<&'a str> {
        line.labels().find(|label| label.name == self.field).map(|label| label.value)
    }
}

/// A full table of such values still fits a message between brokers.
const VALUE_BYTES_MAX: usize = 512;
