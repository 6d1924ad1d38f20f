//! Computes the partial aggregates of one range aggregation on one broker.

use super::partials::{KeyedValue, Partial};
use super::steps::{Pane, PaneValue, StepRange, WindowGrid};
use crate::cluster::encoding::{Encode, encode_fields};
use crate::cluster::task::{BrokerTask, LocalScan, ScanPlan, TaskKind};
use crate::error::LogQueryError;
use crate::limits::{LogQueryLimits, MemoryBudget};
use crate::stages::{LineProcessor, Pipeline, ProcessedLine};
use crate::syntax::ast::{Grouping, LogQlExpr, MetricExpr, RangeAggregation, RangeFunction, Stage};
use crate::syntax::parse;
use foldhash::HashMap;
use std::collections::hash_map::Entry;
use std::marker::PhantomData;
use std::ops::ControlFlow;
use strobe_log_store::{EntryContent, ScanOrder, ScannedEntry};
use strobe_wire::logs::{LogLabel, LogLevel, varint};

/// Asks for partial aggregates of type `P`.
pub(crate) struct SampleTask<P>(pub(crate) SampleRequest, pub(crate) PhantomData<P>);

/// Which samples to aggregate, and into which series.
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

/// Remembers what the pipeline made of the last entry of each stream and level, where the text does not matter.
#[derive(Default)]
struct OutcomeCache(HashMap<u64, StreamOutcomes>);

struct StreamOutcomes {
    /// Whether every entry of the stream has the same outcome.
    is_uniform: bool,
    by_level: [Option<CachedOutcome>; LogLevel::ALL.len()],
}

struct CachedOutcome {
    flags: u8,
    metadata: Vec<u8>,
    sample: Option<SeriesSample>,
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
            filter: pipeline.line_filter(),
            order: ScanOrder::Any,
            after: None,
            content: if pipeline.needs_text() { EntryContent::Full } else { EntryContent::NoText },
        };
        let counts_bytes =
            matches!(range.function, RangeFunction::Bytes | RangeFunction::BytesRate);
        let is_cacheable =
            !pipeline.has_stages() || !pipeline.needs_text() && !has_templates(range);
        let mut table = SeriesTable::new(local.engine.limits, request);
        let mut cache = OutcomeCache::default();
        let mut processor = pipeline.processor();
        local.scan(&plan, |scanned| {
            let entry = &scanned.placed.entry;
            let Some(pane) = grid.pane_of(entry.time_ns).filter(|_| !entry.marks.is_gap) else {
                return Ok(ControlFlow::Continue(()));
            };

            let mut process = || table.classify(&mut processor, scanned);
            let sample =
                if is_cacheable { cache.lookup(&pipeline, scanned, process)? } else { process()? };
            if let Some(SeriesSample { series, mut value }) = sample {
                if is_cacheable && counts_bytes {
                    value = entry.text.len() as f64;
                }
                table.add(
                    series,
                    pane,
                    KeyedValue { key: scanned.placed.key(scanned.source), value },
                )?;
            }
            Ok(ControlFlow::Continue(()))
        })?;
        local.note_demotions(plan.matchers, plan.time_ns)?;
        Ok(table.series)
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

/// A template can read the timestamp.
fn has_templates(range: &RangeAggregation) -> bool {
    range.log.stages.iter().any(|it| matches!(it, Stage::LineFormat(_) | Stage::LabelFormat(_)))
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
        scanned: &ScannedEntry<'_>,
    ) -> Result<Option<SeriesSample>, LogQueryError> {
        let Some(line) = processor.process(&scanned.stream.labels, &scanned.placed.entry) else {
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

    fn add(&mut self, series: usize, pane: Pane, sample: KeyedValue) -> Result<(), LogQueryError> {
        self.budget.charge(P::SAMPLE_BYTES)?;
        let panes = &mut self.series[series].panes;
        let recent = &mut self.recent_panes[series];

        if panes.get(*recent).is_none_or(|it| it.pane != pane) {
            match self.by_pane.entry((series, pane)) {
                Entry::Occupied(known) => *recent = *known.get(),
                Entry::Vacant(new) => {
                    *recent = *new.insert(panes.len());
                    panes.push(PaneValue { pane, value: P::of(sample) });
                    return self.budget.charge(size_of::<PaneValue<P>>() + PANE_OVERHEAD_BYTES);
                }
            }
        }
        panes[*recent].value.add(sample);
        Ok(())
    }
}

impl OutcomeCache {
    fn lookup(
        &mut self,
        pipeline: &Pipeline,
        scanned: &ScannedEntry<'_>,
        process: impl FnOnce() -> Result<Option<SeriesSample>, LogQueryError>,
    ) -> Result<Option<SeriesSample>, LogQueryError> {
        if self.0.len() > CACHED_STREAMS_MAX {
            self.0.clear();
        }
        let stream = self.0.entry(scanned.stream.id).or_insert_with(|| StreamOutcomes {
            is_uniform: pipeline.depends_only_on(&scanned.stream.labels),
            by_level: Default::default(),
        });

        let entry = &scanned.placed.entry;
        let flags = entry.flags();
        let metadata = if stream.is_uniform { &[] } else { entry.metadata.0 };
        let slot = &mut stream.by_level[entry.level as usize];
        // `==` calls memcmp even for no bytes, and with AVX-512 its masked load from a dangling pointer takes 100 ns.
        let is_same =
            |known: &[u8]| if metadata.is_empty() { known.is_empty() } else { known == metadata };
        if let Some(known) = slot.as_ref().filter(|it| it.flags == flags && is_same(&it.metadata)) {
            return Ok(known.sample);
        }

        let sample = process()?;
        if metadata.len() <= CACHED_METADATA_BYTES_MAX {
            let mut buffer = slot.take().map(|old| old.metadata).unwrap_or_default();
            metadata.clone_into(&mut buffer);
            *slot = Some(CachedOutcome { flags, metadata: buffer, sample });
        }
        Ok(sample)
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
const CACHED_STREAMS_MAX: usize = 4096;
const CACHED_METADATA_BYTES_MAX: usize = 256;
const ERROR_CHARS_MAX: usize = 2000;
