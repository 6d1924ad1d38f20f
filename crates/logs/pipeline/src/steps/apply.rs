//! Applies one step to one line.

use super::hash::StableHash;
use super::line::{OUTPUTS, RATE_LIMITED, VisibleLabels, WorkingLine};
use super::parse::ParseBuffers;
use super::rate_limit::{LimitedLine, RateLimit, WindowTable};
use super::series::LineMeasure;
use super::step::{FieldAssignment, PipelineStep, StepAction};
use super::template::FieldTemplate;
use strobe_wire::logs::{LogLevel, MetadataField};

/// What a step did with a line.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum StepOutcome {
    /// Its `when` does not hold, or the line lacks the value that it measures.
    Skipped,
    /// The line goes on, changed or not.
    Passed,
    /// It removed a secret.
    Redacted,
    /// It adds this value to its metric.
    Measured(f64),
    /// It could not do its work. The line goes on, marked `strobe_parse_error`.
    Failed,
    /// The line is dropped.
    Dropped,
}

/// A line after one step, for those who test a pipeline.
#[derive(Debug)]
pub struct StepReport<'a> {
    /// The pipeline's name.
    pub pipeline: &'a str,
    /// The step's number in it, from 1.
    pub number: usize,
    /// The step's kind, such as `parse`.
    pub kind: &'static str,
    /// What it did.
    pub outcome: StepOutcome,
    /// The line's text.
    pub text: &'a [u8],
    /// The line's level.
    pub level: LogLevel,
    /// The line's fields.
    pub fields: Vec<MetadataField<'a>>,
}

/// What the steps know of a line besides its content.
#[derive(Clone, Copy, Debug)]
pub(super) struct LineContext<'a> {
    pub(super) labels: VisibleLabels<'a>,
    pub(super) stream_hash: StableHash,
    /// The same whenever this line is processed.
    pub(super) line_hash: StableHash,
    pub(super) time_ns: i64,
    pub(super) now_ns: i64,
}

/// The line, and what all steps share.
#[derive(Debug, Default)]
pub(super) struct StepExecutor {
    pub(super) line: WorkingLine,
    windows: WindowTable,
    parse_buffers: ParseBuffers,
    rendered: Vec<u8>,
}

/// What a runner keeps of one step.
#[derive(Debug)]
pub(super) struct StepCounts {
    /// Tells this step from all others, and from itself in a changed pipeline.
    pub(super) identity: StableHash,
    pub(super) dropped: u64,
    pub(super) failed: u64,
    pub(super) redacted: u64,
    /// Lines for which there was no room for a window or a series of their own.
    pub(super) overflowed: u64,
}

impl StepExecutor {
    pub(super) fn apply(
        &mut self,
        step: &PipelineStep,
        counts: &mut StepCounts,
        context: &LineContext<'_>,
    ) -> StepOutcome {
        let line = &mut self.line;
        let labels = context.labels;
        if step.when.as_ref().is_some_and(|when| !when.holds_for(line, labels)) {
            return StepOutcome::Skipped;
        }

        match &step.action {
            StepAction::Parse(parser) if parser.apply(line, &mut self.parse_buffers) => {}
            StepAction::Parse(_) => return StepOutcome::Failed,
            StepAction::Set(assignments) => return self.set(assignments, labels),
            StepAction::Rename(all) => all.iter().for_each(|it| line.rename(&it.old, &it.new)),
            StepAction::DropFields(names) => line.remove_where(|it| names.iter().any(|x| x == it)),
            StepAction::KeepFields(names) => line.remove_where(|it| names.iter().all(|x| x != it)),
            StepAction::Line(template) => return self.rewrite(template, labels),
            StepAction::Drop(when) if when.holds_for(line, labels) => return StepOutcome::Dropped,
            StepAction::Sample { share, by } => {
                let hash = match by.as_ref().map(|name| line.value(name, labels)) {
                    // Without the step's identity, so that all services keep the same traces.
                    Some(value @ [_, ..]) => StableHash::EMPTY.with_bytes(value),
                    _ => context.line_hash.with_number(counts.identity.finish()),
                };
                // The upper 53 bits convert exactly, to a fraction below 1.
                if (hash.finish() >> 11) as f64 / (1_u64 << 53) as f64 >= *share {
                    return StepOutcome::Dropped;
                }
            }
            StepAction::RateLimit(limit) => return self.limit(limit, counts, context),
            StepAction::Redact(redactor) if redactor.apply(line) => return StepOutcome::Redacted,
            StepAction::Drop(_) | StepAction::Redact(_) => {}
            StepAction::Route(outputs) => _ = line.set(OUTPUTS, outputs, None),
            StepAction::Metric(metric) => {
                return match metric.measure(line, labels) {
                    LineMeasure::Value(value) => StepOutcome::Measured(value),
                    LineMeasure::Absent => StepOutcome::Skipped,
                    LineMeasure::Invalid => StepOutcome::Failed,
                };
            }
        }
        StepOutcome::Passed
    }

    fn set(&mut self, assignments: &[FieldAssignment], labels: VisibleLabels<'_>) -> StepOutcome {
        let mut outcome = StepOutcome::Passed;
        for FieldAssignment { name, value } in assignments {
            value.render(&self.line, labels, &mut self.rendered);
            if !self.line.set(&name.0, &String::from_utf8_lossy(&self.rendered), None) {
                outcome = StepOutcome::Failed;
            }
        }
        outcome
    }

    fn rewrite(&mut self, template: &FieldTemplate, labels: VisibleLabels<'_>) -> StepOutcome {
        // A line that did not parse keeps its text: the template would leave nothing of it.
        if self.line.keeps_length || template.lacks_values(&self.line, labels) {
            return StepOutcome::Failed;
        }
        template.render(&self.line, labels, &mut self.rendered);
        self.line.swap_text(&mut self.rendered);

        let fields = self.line.fields.iter_mut().chain(&mut self.line.series_values);
        fields.for_each(|field| field.origin = None);
        StepOutcome::Passed
    }

    fn limit(
        &mut self,
        limit: &RateLimit,
        counts: &mut StepCounts,
        context: &LineContext<'_>,
    ) -> StepOutcome {
        let stream = context.stream_hash.with_number(counts.identity.finish());
        let values = limit.by.iter().map(|name| self.line.value(name, context.labels));
        let mut key = values.fold(stream, StableHash::with_bytes).finish();
        if !self.windows.has_room_for(key, context.now_ns) {
            counts.overflowed += 1;
            key = counts.identity.finish();
        }

        let line = LimitedLine {
            level: self.line.level,
            time_ns: context.time_ns,
            now_ns: context.now_ns,
        };
        match self.windows.admit(key, limit, line) {
            None => return StepOutcome::Dropped,
            Some(0) => {}
            Some(dropped) => _ = self.line.set(RATE_LIMITED, &dropped.to_string(), None),
        }
        StepOutcome::Passed
    }
}
