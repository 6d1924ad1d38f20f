//! Computes the partial aggregates of one range aggregation on one broker.

use super::partials::{KeyedValue, Partial};
use super::steps::{Pane, PaneValue, StepRange, WindowGrid};
use crate::cluster::aggregate::{AlikeLines, LineAggregate};
use crate::cluster::encoding::{Encode, encode_fields};
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::error::LogQueryError;
use crate::limits::{LogQueryLimits, MemoryBudget};
use crate::stages::{LineProcessor, Pipeline, ProcessedLine};
use crate::syntax::ast::{Grouping, LogQlExpr, MetricExpr, RangeAggregation};
use crate::syntax::parse;
use foldhash::HashMap;
use std::collections::hash_map::Entry;
use std::marker::PhantomData;
use std::ops::{Range, RangeInclusive};
use strobe_log_store::{ClassRequest, EntryContent, LogStream, ScanOrder};
use strobe_wire::logs::{LogEntry, LogLabel, varint};

/// Asks for partial aggregates of type `P`.
pub(crate) struct SampleTask<P>(pub(crate) SampleRequest, pub(crate) PhantomData<P>);

/// Which samples to aggregate, and into which series.
#[derive(Clone)]
pub(crate) struct SampleRequest {
    /// The whole query.
    pub(crate) query: String,
    /// The index of the range aggregation in [`range_aggregations`].
    pub(crate) index: usize,
    /// The grouping of an enclosing aggregation that can be applied to the samples instead.
    pub(crate) grouping: Option<Grouping>,
    pub(crate) steps: StepRange,
    /// Whether every series will be in the response, so that too many can end the scan.
    pub(crate) is_result: bool,
}

/// The panes of one series, in any order.
pub(crate) struct SeriesPanes<P> {
    pub(crate) labels: Vec<LogLabel>,
    pub(crate) panes: Vec<PaneValue<P>>,
}

/// The series that a scan has met.
struct SeriesTable<P> {
    series: Vec<SeriesPanes<P>>,
    /// Indexes into `series`, by their encoded labels.
    by_labels: HashMap<Vec<u8>, usize>,
    /// Indexes into the panes of a series.
    by_pane: HashMap<(usize, Pane), usize>,
    /// For each series, the index of the pane that was used last.
    recent_panes: Vec<usize>,
    key: Vec<u8>,
    budget: MemoryBudget,
    /// Set if the number of series is limited.
    limits: Option<LogQueryLimits>,
}

/// What the pipeline makes of an entry.
#[derive(Clone, Copy)]
struct SeriesSample {
    series: usize,
    value: f64,
}

/// Turns lines into samples, and adds them to their panes.
struct SampleCollector<'a, P> {
    table: SeriesTable<P>,
    processor: LineProcessor<'a>,
    grid: &'a WindowGrid,
    /// That of the current line, and of all times in `stretch_ns`. Finding one takes several divisions.
    pane: Option<Pane>,
    stretch_ns: Range<i64>,
}

encode_fields!(SampleRequest: query, index, grouping, steps, is_result);
encode_fields!(SeriesPanes<P>: labels, panes);

impl<P> Encode for SampleTask<P> {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        Some(Self(SampleRequest::take(input)?, PhantomData))
    }
}

impl<P: Partial> BrokerTask for SampleTask<P> {
    const KIND: TaskKind = P::KIND;
    const READS_ARCHIVE: bool = true;
    type Answer = Vec<SeriesPanes<P>>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let Self(request, _) = self;
        let mismatch = || LogQueryError::invalid("the brokers parse this query differently");
        let LogQlExpr::Metric(expr) = parse(&request.query)? else { return Err(mismatch()) };
        let range = *range_aggregations(&expr).get(request.index).ok_or_else(mismatch)?;
        let grid = WindowGrid::new(request.steps, range)?;
        let now_ns = local.engine.now_ns;
        let pipeline = Pipeline::compile_samples(range, request.grouping.as_ref(), now_ns)?;

        let plan = ScanPlan {
            matchers: &range.log.matchers,
            time_ns: grid.time_ns.clone(),
            filter: &pipeline.store_filter(&range.log.stages),
            order: ScanOrder::Any,
            after: None,
            content: if pipeline.needs_text() { EntryContent::Full } else { EntryContent::NoText },
        };
        let projection = pipeline.projection().filter(|_| !P::NEEDS_KEYS);
        let is_uniform = |stream: &LogStream| pipeline.depends_only_on(&stream.labels);
        let are_times_alike =
            |times: RangeInclusive<i64>| grid.stretch_around(*times.start()).contains(times.end());
        let classes = projection.as_ref().map(|projection| ClassRequest {
            projection,
            is_uniform: (!pipeline.has_stages()).then_some(&is_uniform),
            are_times_alike: &are_times_alike,
        });

        let mut samples = SampleCollector {
            table: SeriesTable::new(local.engine.limits, request),
            processor: pipeline.processor(),
            grid: &grid,
            pane: None,
            stretch_ns: 0..0,
        };
        local.aggregate(&plan, classes, &mut samples)?;
        Ok(samples.table.series)
    }
}

/// Returns the range aggregations of an expression, from left to right.
pub(crate) fn range_aggregations(expr: &MetricExpr) -> Vec<&RangeAggregation> {
    let mut found = Vec::new();
    let mut pending = vec![expr];
    while let Some(expr) = pending.pop() {
        match expr {
            MetricExpr::Number(_) | MetricExpr::Vector(_) => {}
            MetricExpr::Range(range) => found.push(&**range),
            MetricExpr::Aggregation(aggregation) => pending.push(&aggregation.inner),
            MetricExpr::LabelReplace(replace) => pending.push(&replace.inner),
            MetricExpr::Binary(binary) => pending.extend([&binary.right, &binary.left]),
        }
    }
    found
}

/// Returns the memory that a series takes without its values.
pub(crate) fn series_bytes(labels: &[LogLabel]) -> usize {
    let bytes = |it: &LogLabel| size_of::<LogLabel>() + 2 * (it.name.len() + it.value.len());
    SERIES_OVERHEAD_BYTES + labels.iter().map(bytes).sum::<usize>()
}

impl<P: Partial> SeriesTable<P> {
    fn new(limits: LogQueryLimits, request: &SampleRequest) -> Self {
        Self {
            series: Vec::new(),
            by_labels: HashMap::default(),
            by_pane: HashMap::default(),
            recent_panes: Vec::new(),
            key: Vec::new(),
            budget: limits.memory(),
            limits: request.is_result.then_some(limits),
        }
    }

    /// Runs the pipeline, and finds or adds the entry's series.
    fn classify(
        &mut self,
        processor: &mut LineProcessor<'_>,
        stream: &LogStream,
        entry: &LogEntry<'_>,
    ) -> Result<Option<SeriesSample>, LogQueryError> {
        let Some(line) = processor.process(&stream.labels, entry) else {
            return Ok(None);
        };
        if line.fails_metric_query() {
            return Err(pipeline_error(&line));
        }

        self.key.clear();
        for label in line.labels() {
            varint::put_bytes(&mut self.key, label.name.as_bytes());
            varint::put_bytes(&mut self.key, label.value.as_bytes());
        }
        if let Some(&series) = self.by_labels.get(&self.key) {
            return Ok(Some(SeriesSample { series, value: line.value }));
        }

        let series = self.series.len();
        let mut labels = Vec::with_capacity(line.labels().count());
        labels.extend(line.labels().map(|it| LogLabel::new(it.name, it.value)));
        self.limits.map_or(Ok(()), |limits| limits.check_series(series + 1))?;
        self.budget.charge(series_bytes(&labels))?;
        self.by_labels.insert(self.key.clone(), series);
        self.series.push(SeriesPanes { labels, panes: Vec::with_capacity(1) });
        self.recent_panes.push(0);
        Ok(Some(SeriesSample { series, value: line.value }))
    }

    #[inline]
    fn add(
        &mut self,
        series: usize,
        pane: Pane,
        sample: KeyedValue,
        mut count: u64,
    ) -> Result<(), LogQueryError> {
        // Only counts come in copies, and they take no memory.
        self.budget.charge(P::SAMPLE_BYTES)?;
        let panes = &mut self.series[series].panes;
        let recent = &mut self.recent_panes[series];

        if panes.get(*recent).is_none_or(|it| it.pane != pane) {
            match self.by_pane.entry((series, pane)) {
                Entry::Occupied(known) => *recent = *known.get(),
                Entry::Vacant(new) => {
                    self.budget.charge(size_of::<PaneValue<P>>() + PANE_OVERHEAD_BYTES)?;
                    *recent = *new.insert(panes.len());
                    panes.push(PaneValue { pane, value: P::of(sample) });
                    count = count.saturating_sub(1);
                }
            }
        }
        panes[*recent].value.add_copies(sample, count);
        Ok(())
    }
}

impl<P: Partial> LineAggregate for SampleCollector<'_, P> {
    type Outcome = SeriesSample;

    #[inline]
    fn seek(&mut self, time_ns: i64) -> bool {
        if !self.stretch_ns.contains(&time_ns) {
            self.stretch_ns = self.grid.stretch_around(time_ns);
            self.pane = self.grid.pane_of(time_ns);
        }
        self.pane.is_some()
    }

    fn process(
        &mut self,
        stream: &LogStream,
        entry: &LogEntry<'_>,
    ) -> Result<Option<SeriesSample>, LogQueryError> {
        self.table.classify(&mut self.processor, stream, entry)
    }

    #[inline]
    fn add(&mut self, outcome: &SeriesSample, lines: AlikeLines) -> Result<(), LogQueryError> {
        let sample = KeyedValue { key: lines.key, value: lines.measure.unwrap_or(outcome.value) };
        self.pane.map_or(Ok(()), |pane| self.table.add(outcome.series, pane, sample, lines.count))
    }
}

fn pipeline_error(line: &ProcessedLine<'_>) -> LogQueryError {
    let labels = line.labels().map(|label| format!("{}={:?}", label.name, label.value));
    let series: String =
        labels.collect::<Vec<_>>().join(", ").chars().take(ERROR_CHARS_MAX).collect();
    LogQueryError::Invalid(format!(
        "pipeline error: '{}' for series: '{{{series}}}'.\n\
         To skip lines with errors, add | __error__=\"\" at the end of the pipeline, after any unwrap.",
        line.error().unwrap_or_default()
    ))
}

/// The vectors of a series, and its place in the table.
const SERIES_OVERHEAD_BYTES: usize = 160;
/// A pane's place in the table, and spare capacity.
const PANE_OVERHEAD_BYTES: usize = 48;
const ERROR_CHARS_MAX: usize = 2000;
