//! The most frequent values of a label or field.

use super::abridged;
use super::heavy_hitters::HeavyHitters;
use crate::cluster::aggregate::{AlikeLines, LineAggregate};
use crate::cluster::coverage::CoverageTask;
use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::QueryRun;
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::engine::{LogEngine, Selection, parse_log_query};
use crate::error::LogQueryError;
use crate::stages::labels::push_sanitized;
use crate::stages::{LineProcessor, Pipeline, ProcessedLine};
use crate::syntax::ast::{Grouping, LogExpr, LogfmtExpr, RangeAggregation, RangeFunction, Stage};
use std::ops::Range;
use strobe_log_store::{ClassRequest, EntryContent, LogStream, ScanOrder};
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

/// Finds the field in lines, and counts its values.
struct ValueCounter<'a> {
    task: &'a TopTask,
    table: HeavyHitters,
    query: LineProcessor<'a>,
    json: LineProcessor<'a>,
    logfmt: LineProcessor<'a>,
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

        // Without stages, the store finds out block by block that the streams have the label.
        let needs_listing = pipeline.has_stages() || local.archive.is_some();
        let is_label = self.field == "detected_level"
            || needs_listing
                && local
                    .streams(&log.matchers, self.time_ns.clone(), &|_| false)?
                    .iter()
                    .all(|volume| !volume.stream.label(&self.field).is_empty());
        let needs_text = !is_label || pipeline.needs_text();
        let plan = ScanPlan {
            matchers: &log.matchers,
            time_ns: self.time_ns.clone(),
            filter: &pipeline.store_filter(&log.stages),
            order: ScanOrder::Any,
            after: None,
            content: if needs_text { EntryContent::Full } else { EntryContent::NoText },
        };
        let projection = if needs_text {
            pipeline.projection_with_field(&self.field)
        } else {
            pipeline.projection()
        };
        let is_uniform = |stream: &LogStream| pipeline.depends_only_on(&stream.labels);
        let classes = projection.as_ref().map(|projection| ClassRequest {
            projection,
            is_uniform: (!pipeline.has_stages()).then_some(&is_uniform),
            are_times_alike: &|_| true,
        });

        let mut counter = ValueCounter {
            task: self,
            table: HeavyHitters::default(),
            query: pipeline.processor(),
            json: json.processor(),
            logfmt: logfmt.processor(),
        };
        local.aggregate(&plan, classes, &mut counter)?;
        Ok(counter.table)
    }
}

impl LineAggregate for ValueCounter<'_> {
    type Outcome = String;

    fn seek(&mut self, _: i64) -> bool {
        true
    }

    fn process(
        &mut self,
        stream: &LogStream,
        entry: &LogEntry<'_>,
    ) -> Result<Option<String>, LogQueryError> {
        let Some(line) = self.query.process(&stream.labels, entry) else { return Ok(None) };
        let value = self.task.value_in(&line).or_else(|| {
            let is_json = line.text.trim_ascii_start().starts_with(b"{");
            let parser = if is_json { &mut self.json } else { &mut self.logfmt };
            self.task.value_in(&parser.process(&[], &LogEntry::new(entry.time_ns, line.text))?)
        });
        Ok(value.map(|value| abridged(value.as_bytes(), VALUE_BYTES_MAX)))
    }

    fn add(&mut self, value: &String, lines: AlikeLines) -> Result<(), LogQueryError> {
        self.table.add(value, lines.count);
        Ok(())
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
