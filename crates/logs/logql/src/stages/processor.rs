//! Takes one entry after another through the steps of a pipeline.

use super::json::{self, ParserBuffers};
use super::label_edits::PendingValues;
use super::label_filter::conversion_details;
use super::labels::{ERROR, LabelBuffer, LineLabel, LineLabels};
use super::logfmt;
use super::pipeline::{Pipeline, SampleSource, SamplingPlan};
use super::step::PipelineStep;
use super::template::{TEMPLATE_ERROR, TemplateInput, TemplateState};
use super::value_tests::convert;
use crate::syntax::ast::UnwrapConversion;
use regex::{CaptureLocations, Regex};
use strobe_log_syntax::decolorize::decolorize;
use strobe_wire::logs::{LogEntry, LogLabel};

/// A pipeline with the buffers that it works in.
#[derive(Debug)]
pub struct LineProcessor<'p> {
    pipeline: &'p Pipeline,
    labels: LabelBuffer,
    /// The line, once a step has changed it.
    line: Vec<u8>,
    buffers: StepBuffers,
    /// For each step, if it is `regexp`.
    captures: Vec<Option<CaptureLocations>>,
}

/// A line that has passed a pipeline.
#[derive(Clone, Copy, Debug)]
pub struct ProcessedLine<'a> {
    /// The line after the last stage.
    pub text: &'a [u8],
    /// Its value as a sample: the unwrapped label, its length, or 1. It is 0 if `unwrap` has failed.
    pub value: f64,
    stream: &'a [LogLabel],
    labels: &'a LabelBuffer,
}

#[derive(Debug, Default)]
struct StepBuffers {
    next_line: Vec<u8>,
    parser: ParserBuffers,
    templates: TemplateState,
    values: PendingValues,
}

#[derive(PartialEq, Eq)]
enum StepOutcome {
    Dropped,
    Passed,
    /// The new line is in `next_line`.
    Rewritten,
}

impl<'p> LineProcessor<'p> {
    pub(super) fn new(pipeline: &'p Pipeline) -> Self {
        let captures = pipeline.steps.iter().map(|step| match step {
            PipelineStep::Regexp(regex) => Some(regex.capture_locations()),
            _ => None,
        });
        Self {
            pipeline,
            labels: LabelBuffer::default(),
            line: Vec::new(),
            buffers: StepBuffers::default(),
            captures: captures.collect(),
        }
    }

    /// Processes an entry that a scan with the prefilter has delivered. `stream` is sorted by name.
    pub fn process<'a>(
        &'a mut self,
        stream: &'a [LogLabel],
        entry: &LogEntry<'a>,
    ) -> Option<ProcessedLine<'a>> {
        let pipeline = self.pipeline;
        // Scans deliver gap markers whatever the filter.
        if entry.marks.is_gap && !pipeline.line_filter.matches(entry.text) {
            return None;
        }
        let mut labels = LineLabels { stream, buffer: &mut self.labels, demand: &pipeline.demand };
        labels.reset(entry);
        self.buffers.templates.begin_line(entry.text.len());

        let mut is_rewritten = false;
        for (step, captures) in pipeline.steps.iter().zip(&mut self.captures) {
            let line = if is_rewritten { &self.line } else { entry.text };
            let input = TemplateInput { line, time_ns: entry.time_ns, now_ns: pipeline.now_ns };
            match self.buffers.run(step, input, &mut labels, captures.as_mut()) {
                StepOutcome::Dropped => return None,
                StepOutcome::Passed => {}
                StepOutcome::Rewritten => {
                    std::mem::swap(&mut self.line, &mut self.buffers.next_line);
                    is_rewritten = true;
                }
            }
        }

        let text = if is_rewritten { &self.line } else { entry.text };
        let value = match &pipeline.sampling {
            Some(plan) => sample(plan, text, &mut labels)?,
            None => 1.0,
        };
        labels.sort();
        Some(ProcessedLine { text, value, stream, labels: &self.labels })
    }
}

impl<'a> ProcessedLine<'a> {
    /// Returns its labels, sorted by name. No name occurs twice.
    pub fn labels(&self) -> impl Iterator<Item = LineLabel<'a>> + use<'a> {
        self.labels.iter(self.stream)
    }

    /// Returns whether it has all labels of its stream, with their values.
    pub(crate) fn has_stream_unchanged(&self) -> bool {
        self.labels.has_stream_unchanged()
    }

    /// Returns the value of `__error__`.
    #[must_use]
    pub fn error(&self) -> Option<&'a str> {
        self.labels.error()
    }

    /// Returns whether it has an error that no filter or grouping on `__error__` has asked for.
    pub(crate) fn fails_metric_query(&self) -> bool {
        self.error().is_some() && !self.labels.is_error_accepted
    }
}

impl StepBuffers {
    fn run(
        &mut self,
        step: &PipelineStep,
        input: TemplateInput<'_>,
        labels: &mut LineLabels<'_>,
        captures: Option<&mut CaptureLocations>,
    ) -> StepOutcome {
        let line = input.line;
        self.next_line.clear();
        match step {
            PipelineStep::LineFilter(filter) if !filter.passes(line) => {
                return StepOutcome::Dropped;
            }
            PipelineStep::LabelFilter(it) if !it.passes(labels) => return StepOutcome::Dropped,
            PipelineStep::LineFilter(_) | PipelineStep::LabelFilter(_) => {}
            PipelineStep::Json => json::extract_all(line, labels, &mut self.parser),
            PipelineStep::JsonPaths(paths) => {
                paths.iter().for_each(|it| it.extract(line, labels, &mut self.parser.unescaped));
            }
            PipelineStep::Logfmt(stage) => logfmt::extract(stage, line, labels, &mut self.parser),
            PipelineStep::Pattern(pattern) => pattern.extract(line, labels),
            PipelineStep::Regexp(regex) => {
                if let Some(captures) = captures {
                    extract_groups(regex, line, labels, captures);
                }
            }
            PipelineStep::Unpack => {
                if json::unpack(line, labels, &mut self.parser, &mut self.next_line) {
                    return StepOutcome::Rewritten;
                }
            }
            PipelineStep::LineFormat(template) => {
                match template.render(input, labels, &mut self.templates, &mut self.next_line) {
                    Ok(()) => return StepOutcome::Rewritten,
                    Err(why) => labels.fail(TEMPLATE_ERROR, why),
                }
            }
            PipelineStep::LabelFormat(formatter) => {
                formatter.apply(input, labels, &mut self.templates, &mut self.values);
            }
            PipelineStep::Drop(selector) => selector.drop_from(labels),
            PipelineStep::Keep(selector) => selector.keep_in(labels),
            PipelineStep::Decolorize => {
                decolorize(line, &mut self.next_line);
                return StepOutcome::Rewritten;
            }
        }
        StepOutcome::Passed
    }
}

fn extract_groups(
    regex: &Regex,
    line: &[u8],
    labels: &mut LineLabels<'_>,
    captures: &mut CaptureLocations,
) {
    // Go also reads an invalid byte as U+FFFD.
    let line = str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Into::into);
    if regex.captures_read(captures, &line).is_none() {
        return;
    }
    for (index, name) in regex.capture_names().enumerate() {
        let Some(name) = name else { continue };
        let value = captures.get(index).and_then(|(start, end)| line.as_bytes().get(start..end));
        labels.extract(name, value.unwrap_or_default());
    }
}

/// Returns a line's value, and leaves it the labels of its series.
fn sample(plan: &SamplingPlan, text: &[u8], labels: &mut LineLabels<'_>) -> Option<f64> {
    let value = match &plan.value {
        SampleSource::One => 1.0,
        SampleSource::LineLength => text.len() as f64,
        SampleSource::Label { name, conversion, filters } => {
            let value = unwrap_label(name, *conversion, labels)?;
            filters.iter().all(|filter| filter.passes(labels)).then_some(value)?
        }
    };
    if !plan.grouping.is_without && plan.grouping.labels.iter().any(|label| label == ERROR) {
        labels.buffer.is_error_accepted = true;
    }
    labels.retain(|label| !label.value.is_empty() && plan.keeps(label.name));
    Some(value)
}

/// A line without the label has no sample.
fn unwrap_label(
    name: &str,
    conversion: UnwrapConversion,
    labels: &mut LineLabels<'_>,
) -> Option<f64> {
    let text = Some(labels.value(name)).filter(|text| !text.is_empty())?;
    Some(convert(text, conversion).unwrap_or_else(|kind| {
        let details = conversion_details(name, labels.value(name), kind);
        labels.fail("SampleExtractionErr", details);
        0.0
    }))
}
