//! The patterns of a query's lines, with their counts over time.

pub use super::pattern_shape::PatternShape;
pub use super::shape_table::PatternStep;
use super::shape_table::{PatternRow, ShapeRow, ShapeRows, ShapeTable};
use crate::cluster::coverage::CoverageTask;
use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::QueryRun;
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::engine::{LogEngine, Selection, parse_log_query};
use crate::error::LogQueryError;
use crate::metric::steps::StepRange;
use crate::stages::Pipeline;
use std::ops::{ControlFlow, Range};
use strobe_log_patterns::PatternId;
use strobe_log_store::{EntryContent, ScanOrder};
use strobe_log_syntax::quoting::quoted;
use strobe_wire::logs::{LogEntry, LogLevel};

/// A request for patterns.
#[derive(Clone, Copy, Debug)]
pub struct PatternQuery<'a> {
    /// The lines. The query's pipeline is applied.
    pub selection: Selection<'a>,
    /// When the first step begins; not after the selection's start.
    pub origin_ns: i64,
    /// The length of a step.
    pub step_ns: i64,
}

/// The patterns of some lines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PatternList {
    /// The most frequent first.
    pub patterns: Vec<PatternSummary>,
    /// The lines that are counted in no pattern, because there were too many patterns.
    pub ungrouped_lines: u64,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

/// One pattern of one service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PatternSummary {
    /// A hash of the text.
    pub id: PatternId,
    /// The text, with `<_>` for what varies.
    pub text: String,
    /// The `service_name` of its streams.
    pub service: String,
    /// How many lines have it.
    pub lines: u64,
    /// The highest level among them.
    pub level: LogLevel,
    /// The steps that have any of them, in order.
    pub steps: Vec<PatternStep>,
    /// The beginnings of a few of them.
    pub samples: Vec<String>,
    /// The shapes of its lines.
    pub shapes: Vec<PatternShape>,
}

/// Asks for a broker's table of shapes.
pub(crate) struct PatternTask {
    query: String,
    time_ns: Range<i64>,
    origin_ns: i64,
    step_ns: i64,
}

encode_fields!(PatternTask: query, time_ns, origin_ns, step_ns);

impl LogEngine<'_> {
    /// Groups the lines of a query by pattern.
    ///
    /// # Errors
    /// The request is invalid or exceeds a limit, or the store fails.
    pub fn patterns(&self, request: &PatternQuery<'_>) -> Result<PatternList, LogQueryError> {
        self.find_patterns(request, false)
    }

    /// Like [`Self::patterns`], but for each level apart, as in Loki.
    ///
    /// # Errors
    /// As [`Self::patterns`].
    pub fn patterns_by_level(
        &self,
        request: &PatternQuery<'_>,
    ) -> Result<PatternList, LogQueryError> {
        self.find_patterns(request, true)
    }

    fn find_patterns(
        &self,
        request: &PatternQuery<'_>,
        levels_stay_apart: bool,
    ) -> Result<PatternList, LogQueryError> {
        let PatternQuery { selection, origin_ns, step_ns } = *request;
        let time_ns = selection.time_ns()?;
        StepRange::over(&(origin_ns..time_ns.end), step_ns, &self.limits)?;
        let matchers = parse_log_query(selection.text())?.matchers;
        let selected = CoverageTask { matchers, time_ns: time_ns.clone(), sources: None };

        // Shapes are grouped only here, so the result does not depend on which broker has which lines.
        let mut run = QueryRun::new(self);
        let mut table = ShapeTable::default();
        let task = PatternTask { query: selection.text().to_owned(), time_ns, origin_ns, step_ns };
        run.scan_once(&task, &selected)?.into_values().for_each(|part| table.merge(part));
        let ungrouped_lines = table.ungrouped_lines();
        let rows = table.into_patterns(levels_stay_apart);

        let mut warnings = run.warnings();
        if ungrouped_lines > 0 {
            warnings.push(format!(
                "there are too many patterns, so {ungrouped_lines} lines of rare ones are not counted; use a \
                 narrower selector or a shorter range"
            ));
        }
        Ok(PatternList {
            patterns: rows.into_iter().map(summary).collect(),
            ungrouped_lines,
            warnings,
        })
    }
}

impl BrokerTask for PatternTask {
    const KIND: TaskKind = TaskKind::Patterns;
    const READS_ARCHIVE: bool = true;
    type Answer = ShapeRows;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let log = parse_log_query(&self.query)?;
        let pipeline = Pipeline::compile(&log, local.engine.now_ns)?;
        let plan = ScanPlan {
            matchers: &log.matchers,
            time_ns: self.time_ns.clone(),
            filter: &pipeline.store_filter(&log.stages),
            order: ScanOrder::Any,
            after: None,
            // Lines with one stored template have one shape, but a stage may tell them apart.
            content: if pipeline.has_stages() {
                EntryContent::Full
            } else {
                EntryContent::Exemplar
            },
        };

        let mut table = ShapeTable::default();
        let mut processor = pipeline.processor();
        local.scan(&plan, |scanned| {
            let entry = scanned.placed.entry;
            let text = match pipeline.has_stages() {
                true => processor.process(&scanned.stream.labels, &entry).map(|line| line.text),
                false => Some(entry.text),
            };
            if let Some(text) = text.filter(|_| !entry.marks.is_gap)
                && let Some(step) = self.step_of(entry.time_ns)
            {
                table.add_line(
                    scanned.stream.label("service_name"),
                    &LogEntry { text, ..entry },
                    step,
                );
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(table.into_shapes())
    }
}

impl PatternTask {
    fn step_of(&self, time_ns: i64) -> Option<u32> {
        time_ns.checked_sub(self.origin_ns)?.checked_div(self.step_ns)?.try_into().ok()
    }
}

/// Returns the LogQL stage that keeps the lines of a pattern. It may keep some lines of other patterns too.
pub(crate) fn pattern_filter(pattern: &str) -> String {
    format!("|> {}", quoted(pattern))
}

fn summary(PatternRow { row, shapes }: PatternRow) -> PatternSummary {
    let ShapeRow { service, text, lines, level, steps, samples } = row;
    PatternSummary {
        id: PatternId::of(&text),
        text,
        service,
        lines,
        level,
        steps: steps.0,
        samples,
        shapes,
    }
}
