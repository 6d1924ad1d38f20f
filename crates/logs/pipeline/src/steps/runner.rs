//! Runs a set's pipelines over entries, and keeps their counters.

use super::apply::{LineContext, StepCounts, StepExecutor, StepOutcome, StepReport};
use super::hash::StableHash;
use super::line::{PARSE_ERROR, VisibleLabels, WorkingLine};
use super::placement::SourceTails;
use super::series::{PIPELINE, SeriesTable, SeriesUpdate};
use super::set::{NamedPipeline, PipelineSet};
use super::step::{PipelineStep, StepAction};
use std::sync::Arc;
use strobe_wire::logs::{
    EntryBuffer, EntryMarks, LogEntry, LogLabel, LogMetadata, LogRun, MetadataField, PositionUnit,
};

/// Applies the pipelines of a set. Give it the runs of a source in order, and each of them once.
#[derive(Debug, Default)]
pub struct PipelineRunner {
    host_labels: Vec<LogLabel>,
    tails: SourceTails,
    lines: LineRunner,
}

/// The part of a runner that knows nothing of positions.
#[derive(Debug, Default)]
struct LineRunner {
    pipelines: Vec<PipelineState>,
    /// The indexes of the pipelines that match the present stream.
    matching: Vec<usize>,
    executor: StepExecutor,
    measures: Vec<PendingMeasure>,
    metadata: Vec<u8>,
}

#[derive(Debug)]
struct PipelineState {
    pipeline: Arc<NamedPipeline>,
    lines: u64,
    steps: Vec<StepState>,
}

#[derive(Debug)]
struct StepState {
    counts: StepCounts,
    series: SeriesTable,
}

/// A value that is added to its metric once the line's labels have been redacted.
#[derive(Clone, Copy, Debug)]
struct PendingMeasure {
    pipeline: usize,
    step: usize,
    value: f64,
}

/// An entry that is about to be processed.
#[derive(Debug)]
struct InputLine<'a> {
    entry: LogEntry<'a>,
    /// The part of its line that was sent before it.
    beginning: &'a [u8],
    keeps_length: bool,
    is_unfinished: bool,
}

/// Who is shown each step's result.
struct StepObserver<'a>(Option<&'a mut dyn FnMut(StepReport<'_>)>);

impl PipelineRunner {
    /// Returns a runner whose counters are 0.
    #[must_use]
    pub fn new(set: PipelineSet) -> Self {
        let mut runner = Self::default();
        runner.replace(set);
        runner
    }

    /// Changes the pipelines. Those that stay the same keep their counters and windows.
    pub fn replace(&mut self, set: PipelineSet) {
        let mut old = std::mem::take(&mut self.lines.pipelines);
        for pipeline in set.pipelines {
            let state = match old.iter().position(|state| state.pipeline == pipeline) {
                Some(index) => old.swap_remove(index),
                None => PipelineState::new(pipeline),
            };
            self.lines.pipelines.push(state);
        }
    }

    /// Sets the labels that a broker will add to every stream. Selectors, conditions and templates see them.
    pub fn set_host_labels(&mut self, labels: Vec<LogLabel>) {
        self.host_labels = labels;
    }

    /// Returns whether any pipeline applies to a stream.
    #[must_use]
    pub fn matches(&self, labels: &[LogLabel]) -> bool {
        let labels = VisibleLabels { stream: labels, host: &self.host_labels };
        self.lines.pipelines.iter().any(|state| state.pipeline.selector.selects(labels))
    }

    /// Appends what becomes of a run to `out`: nothing, or runs of under 1 MiB each.
    ///
    /// They may have another unit, and may begin before it, at lines that were dropped from an earlier run.
    pub fn process(&mut self, run: LogRun, now_ns: i64, out: &mut Vec<LogRun>) {
        self.process_observed(run, now_ns, out, StepObserver(None));
    }

    /// Like [`Self::process`], but also reports the result of each step.
    pub fn trace(
        &mut self,
        run: LogRun,
        now_ns: i64,
        out: &mut Vec<LogRun>,
        report: &mut dyn FnMut(StepReport<'_>),
    ) {
        self.process_observed(run, now_ns, out, StepObserver(Some(report)));
    }

    /// Processes entries that have no positions, in place. None may be left.
    ///
    /// `keys` recognise the entries in a resend, and are left with those that are kept.
    pub fn process_pushed(
        &mut self,
        labels: &mut [LogLabel],
        entries: &mut EntryBuffer,
        keys: &mut Vec<u64>,
        now_ns: i64,
    ) {
        let Some(stream_hash) = self.lines.begin_stream(labels, &self.host_labels) else { return };
        let labels = VisibleLabels { stream: labels, host: &self.host_labels };

        let mut sent_keys = std::mem::take(keys).into_iter();
        for (index, entry) in (0..).zip(std::mem::take(entries).iter()) {
            // An entry that is sent again must be sampled alike, wherever it is in its request.
            let key = sent_keys.next();
            let time_ns = entry.time_ns;
            let line_hash = stream_hash
                .with_number(key.filter(|&key| key != 0).unwrap_or(index))
                .with_number(time_ns.cast_unsigned());
            let line_hash = line_hash.with_bytes(entry.text);
            let context = LineContext { labels, stream_hash, line_hash, time_ns, now_ns };
            let input =
                InputLine { entry, beginning: &[], keeps_length: false, is_unfinished: false };
            if self.lines.run(&input, &context, &mut StepObserver(None)) {
                entries.push(&self.lines.result(&input.entry, 0));
                keys.extend(key);
            }
        }
    }

    /// Visits the derived series and the runner's own counters, with their sorted labels.
    pub fn for_each_series(&self, mut visit: impl FnMut(&str, &[LogLabel], f64)) {
        self.lines.pipelines.iter().for_each(|state| state.for_each_series(&mut visit));
    }

    fn process_observed(
        &mut self,
        mut run: LogRun,
        now_ns: i64,
        out: &mut Vec<LogRun>,
        mut observer: StepObserver<'_>,
    ) {
        let Some(stream_hash) = self.lines.begin_stream(&mut run.labels, &self.host_labels) else {
            return out.push(run);
        };
        let labels = VisibleLabels { stream: &run.labels, host: &self.host_labels };
        let source_hash = StableHash::EMPTY.with_bytes(&run.source.0.to_le_bytes());

        let mut placer = self.tails.begin(&run);
        for placed in run.placed_entries() {
            // The end of a file's record depends on when it was read, and so does the start of a numbered one.
            let position =
                if run.unit == PositionUnit::Bytes { placed.start } else { placed.end() };
            let line_hash = source_hash.with_number(position);
            let time_ns = placed.entry.time_ns;
            let context = LineContext { labels, stream_hash, line_hash, time_ns, now_ns };

            let beginning = &placer.tail.unfinished;
            let keeps_length = placer.needs_same_length(&placed.entry);
            let is_unfinished = placer.is_unfinished(&placed.entry);
            let input = InputLine { entry: placed.entry, beginning, keeps_length, is_unfinished };
            if self.lines.run(&input, &context, &mut observer) {
                placer.keep(&placed, &self.lines.result(&placed.entry, beginning.len()));
            }
            placer.note_read(&placed.entry);
        }
        self.tails.finish(placer, out);
    }
}

impl LineRunner {
    /// Chooses the pipelines for a stream, and redacts its labels. Returns their hash, unless no pipeline matches.
    fn begin_stream(&mut self, labels: &mut [LogLabel], host: &[LogLabel]) -> Option<StableHash> {
        let visible = VisibleLabels { stream: labels, host };
        let all = self.pipelines.iter().enumerate();
        self.matching.clear();
        self.matching
            .extend(all.filter(|(_, it)| it.pipeline.selector.selects(visible)).map(|it| it.0));
        if self.matching.is_empty() {
            return None;
        }

        let matching = self.matching.iter().filter_map(|&index| self.pipelines.get(index));
        for step in matching.flat_map(|state| state.pipeline.steps.iter()) {
            if let StepAction::Redact(redactor) = &step.action {
                redactor.apply_to_labels(labels);
            }
        }

        // A sum, because senders list labels in any order.
        let sum =
            labels.iter().filter(|label| !label.value.is_empty()).fold(0, |sum: u64, label| {
                let name = StableHash::EMPTY.with_bytes(label.name.as_bytes());
                sum.wrapping_add(name.with_bytes(label.value.as_bytes()).finish())
            });
        Some(StableHash::EMPTY.with_number(sum))
    }

    /// Applies the matching pipelines. Returns whether the line is kept.
    fn run(
        &mut self,
        input: &InputLine<'_>,
        context: &LineContext<'_>,
        observer: &mut StepObserver<'_>,
    ) -> bool {
        self.executor.line.load(input.beginning, &input.entry);
        self.executor.line.keeps_length = input.keeps_length;
        self.executor.line.is_cut = input.is_unfinished || input.entry.marks.is_truncated;
        let is_gap = input.entry.marks.is_gap;

        // A series has only the present, in which yesterday's errors would raise an alert. A trial shows every step.
        let age_ns = context.now_ns.saturating_sub(input.entry.time_ns);
        let is_backlog = age_ns > MEASURED_AGE_NS_MAX && observer.0.is_none();

        let mut is_kept = true;
        for &index in &self.matching {
            let Some(state) = self.pipelines.get_mut(index) else { continue };
            state.lines += u64::from(is_kept && !is_gap);
            let steps = state.pipeline.steps.iter().zip(&mut state.steps);
            for (step_index, (step, StepState { counts, .. })) in steps.enumerate() {
                // A gap marker is only redacted. So is a dropped line, for the labels that it gave to series.
                let is_due = match step.action {
                    StepAction::Redact(_) => {
                        is_kept || !self.executor.line.series_values.is_empty()
                    }
                    StepAction::Metric(_) if !input.beginning.is_empty() || is_backlog => false,
                    _ => is_kept && !is_gap,
                };
                if !is_due {
                    continue;
                }

                let outcome = self.executor.apply(step, counts, context);
                let line = &mut self.executor.line;
                if let (StepOutcome::Measured(value), StepAction::Metric(metric)) =
                    (outcome, &step.action)
                {
                    metric
                        .labels
                        .iter()
                        .for_each(|name| line.push_series_value(name, context.labels));
                    self.measures.push(PendingMeasure { pipeline: index, step: step_index, value });
                }
                if is_kept {
                    let place =
                        StepPlace { pipeline: &state.pipeline.name, index: step_index, step };
                    place.record(outcome, counts, line);
                    observer.report(&place, outcome, line);
                }
                is_kept &= outcome != StepOutcome::Dropped;
            }
        }

        self.commit_measures(context);
        is_kept
    }

    fn commit_measures(&mut self, context: &LineContext<'_>) {
        let LineContext { labels, stream_hash, now_ns, .. } = *context;
        let mut values = self.executor.line.series_values.as_slice();
        for PendingMeasure { pipeline, step, value } in self.measures.drain(..) {
            if let Some(state) = self.pipelines.get_mut(pipeline)
                && let Some(own) = state.steps.get_mut(step)
                && let Some(StepAction::Metric(metric)) =
                    state.pipeline.steps.get(step).map(|it| &it.action)
                && let Some(fields) = values.split_off(..metric.labels.len())
            {
                let update = SeriesUpdate { labels, stream_hash, fields, value, now_ns };
                own.counts.overflowed += u64::from(!own.series.add(metric, update));
            }
        }
    }

    /// Returns what became of `original`, without the first bytes of its line, which were sent before.
    fn result<'a>(&'a mut self, original: &LogEntry<'a>, sent_bytes: usize) -> LogEntry<'a> {
        let line = &mut self.executor.line;
        let mut metadata = original.metadata;
        if line.has_changed_fields {
            line.encode_fields(original, &mut self.metadata);
            metadata = LogMetadata(&self.metadata);
        }

        let is_truncated = original.marks.is_truncated || line.is_truncated;
        LogEntry {
            level: line.level,
            marks: EntryMarks { is_truncated, ..original.marks },
            metadata,
            text: line.text.get(sent_bytes..).unwrap_or_default(),
            ..*original
        }
    }
}

/// A step, and where it stands.
#[derive(Debug)]
struct StepPlace<'a> {
    pipeline: &'a str,
    index: usize,
    step: &'a PipelineStep,
}

impl StepPlace<'_> {
    /// Counts an outcome, and marks a line with the first step that failed.
    fn record(&self, outcome: StepOutcome, counts: &mut StepCounts, line: &mut WorkingLine) {
        counts.dropped += u64::from(outcome == StepOutcome::Dropped);
        counts.redacted += u64::from(outcome == StepOutcome::Redacted);
        counts.failed += u64::from(outcome == StepOutcome::Failed);
        if outcome == StepOutcome::Failed && line.field(PARSE_ERROR).is_none() {
            let place = format!("{}/{}/{}", self.pipeline, self.index + 1, self.step.kind);
            line.set(PARSE_ERROR, &place, None);
        }
    }
}

impl StepObserver<'_> {
    fn report(&mut self, place: &StepPlace<'_>, outcome: StepOutcome, line: &WorkingLine) {
        let Some(report) = &mut self.0 else { return };
        let fields =
            line.fields.iter().map(|it| MetadataField { name: &it.name, value: &it.value });
        report(StepReport {
            pipeline: place.pipeline,
            number: place.index + 1,
            kind: place.step.kind,
            outcome,
            text: &line.text,
            level: line.level,
            fields: fields.collect(),
        });
    }
}

impl PipelineState {
    fn new(pipeline: Arc<NamedPipeline>) -> Self {
        let hash = StableHash::EMPTY.with_bytes(pipeline.name.as_bytes());
        let state_of = |(index, step): (u64, &PipelineStep)| {
            // A sample must not depend on the rest of its pipeline, or on how a release prints a definition.
            let identity = match step.action {
                StepAction::Sample { .. } => hash.with_number(index),
                _ => hash.with_number(index).with_bytes(pipeline.definition.as_bytes()),
            };
            let counts = StepCounts { identity, dropped: 0, failed: 0, redacted: 0, overflowed: 0 };
            StepState { counts, series: SeriesTable::default() }
        };
        let steps = (0..).zip(pipeline.steps.iter()).map(state_of).collect();
        Self { pipeline, lines: 0, steps }
    }

    fn for_each_series(&self, visit: &mut dyn FnMut(&str, &[LogLabel], f64)) {
        let name = &self.pipeline.name;
        visit(
            "strobe_log_pipeline_lines_total",
            &[LogLabel::new(PIPELINE, name)],
            self.lines as f64,
        );

        for (index, (step, state)) in self.pipeline.steps.iter().zip(&self.steps).enumerate() {
            let labels = [
                LogLabel::new("kind", step.kind),
                LogLabel::new(PIPELINE, name),
                LogLabel::new("step", (index + 1).to_string()),
            ];
            let StepCounts { dropped, failed, redacted, overflowed, .. } = state.counts;
            let mut count = |name: &str, value: u64| visit(name, &labels, value as f64);
            match &step.action {
                StepAction::Parse(_) | StepAction::Set(_) | StepAction::Line(_) => {
                    count(FAILED, failed);
                }
                StepAction::Drop(_) | StepAction::Sample { .. } => count(DROPPED, dropped),
                StepAction::Redact(_) => count(REDACTED, redacted),
                StepAction::RateLimit(_) => {
                    count(DROPPED, dropped);
                    count(OVERFLOWED, overflowed);
                }
                StepAction::Metric(metric) => {
                    count(FAILED, failed);
                    count(OVERFLOWED, overflowed);
                    state.series.for_each(metric, name, visit);
                }
                _ => {}
            }
        }
    }
}

const DROPPED: &str = "strobe_log_pipeline_dropped_lines_total";
const FAILED: &str = "strobe_log_pipeline_failed_lines_total";
const REDACTED: &str = "strobe_log_pipeline_redacted_lines_total";
const OVERFLOWED: &str = "strobe_log_pipeline_overflow_lines_total";
/// Many servers log the time at which a request began, and some buffer their lines.
const MEASURED_AGE_NS_MAX: i64 = 600_000_000_000;
