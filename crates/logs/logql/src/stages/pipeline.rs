//! Compiles a pipeline: which filters go to the store, and which labels have to be extracted.

use super::error::PipelineError;
use super::field_hints::add_field_hints;
use super::label_filter::LabelCondition;
use super::labels::{LabelDemand, is_error_label};
use super::line_filter::{address_condition, compile_conditions, store_conditions};
use super::processor::LineProcessor;
use super::step::PipelineStep;
use crate::syntax::ast::{Grouping, LogExpr, RangeAggregation, RangeFunction, UnwrapConversion};
use strobe_log_store::LineFilter;
use strobe_wire::logs::LogLabel;

/// The compiled stages of a query.
#[derive(Debug)]
pub struct Pipeline {
    #[cfg(test)]
    prefilter: Vec<strobe_log_store::LineCondition>,
    pub(super) line_filter: LineFilter,
    pub(super) steps: Vec<PipelineStep>,
    pub(super) demand: LabelDemand,
    /// `None` for a log query.
    pub(super) sampling: Option<SamplingPlan>,
    pub(super) now_ns: i64,
}

/// How a line becomes a sample.
#[derive(Debug)]
pub(super) struct SamplingPlan {
    pub value: SampleSource,
    /// The labels of its series.
    pub grouping: Grouping,
}

#[derive(Debug)]
pub(super) enum SampleSource {
    One,
    LineLength,
    Label { name: String, conversion: UnwrapConversion, filters: Vec<LabelCondition> },
}

impl Pipeline {
    /// Compiles the pipeline of a log query. `now_ns` is what the template function `now` returns.
    ///
    /// # Errors
    /// A stage is invalid. The parser has refused those already.
    pub fn compile(log: &LogExpr, now_ns: i64) -> Result<Self, PipelineError> {
        let mut prefilter = Vec::new();
        let mut steps = Vec::new();
        for stage in &log.stages {
            // Stages have no effect beyond their line, so a filter may pass those that leave its text alone.
            if !steps.iter().any(PipelineStep::changes_line) {
                if let Some(conditions) = store_conditions(stage)? {
                    prefilter.extend(conditions);
                    continue;
                }
                prefilter.extend(address_condition(stage));
            }
            steps.push(PipelineStep::compile(stage)?);
        }
        let mut line_filter = compile_conditions(&prefilter)?;
        add_field_hints(&log.stages, &mut line_filter);
        Ok(Self {
            #[cfg(test)]
            prefilter,
            line_filter,
            steps,
            demand: LabelDemand::All,
            sampling: None,
            now_ns,
        })
    }

    /// Compiles the pipeline of a range aggregation. Processed lines have the labels of their series.
    ///
    /// `outer` is the grouping of an enclosing aggregation. It applies if the range has none.
    ///
    /// # Errors
    /// A stage is invalid. The parser has refused those already.
    pub(crate) fn compile_samples(
        range: &RangeAggregation,
        outer: Option<&Grouping>,
        now_ns: i64,
    ) -> Result<Self, PipelineError> {
        let mut pipeline = Self::compile(&range.log, now_ns)?;
        if !matches!(range.function, RangeFunction::Bytes | RangeFunction::BytesRate) {
            pipeline.remove_unread_formats();
        }
        let grouping = range.grouping.as_ref().or(outer).cloned();
        let mut grouping = grouping.unwrap_or(Grouping { is_without: true, labels: Vec::new() });
        let mut demand =
            if grouping.is_without { LabelDemand::All } else { LabelDemand::Only(Vec::new()) };
        pipeline.steps.iter().for_each(|step| step.add_demand(&mut demand));

        let value = match (&range.unwrap, range.function) {
            (Some(unwrap), _) => {
                // As in Loki, the unwrapped label is gone before an enclosing aggregation sees it, unless that is a sum.
                if grouping.is_without {
                    grouping.labels.push(unwrap.label.clone());
                } else if range.grouping.is_none()
                    && matches!(range.function, RangeFunction::Max | RangeFunction::Min)
                {
                    grouping.labels.retain(|label| *label != unwrap.label);
                }
                let filters = unwrap.filters.iter().map(LabelCondition::compile);
                let filters = filters.collect::<Result<Vec<_>, _>>()?;
                filters.iter().for_each(|filter| filter.add_demand(&mut demand));
                demand.add(&unwrap.label);
                let name = unwrap.label.clone();
                SampleSource::Label { name, conversion: unwrap.conversion, filters }
            }
            (None, RangeFunction::Bytes | RangeFunction::BytesRate) => SampleSource::LineLength,
            (None, _) => SampleSource::One,
        };
        grouping.labels.iter().for_each(|label| demand.add(label));

        // As in Loki, a parser none of whose labels is used does not run, and so cannot fail the query.
        if demand.is_empty() {
            pipeline.steps.retain(|step| !step.only_extracts());
        }

        pipeline.demand = demand;
        pipeline.sampling = Some(SamplingPlan { value, grouping });
        Ok(pipeline)
    }

    /// Returns a pipeline of steps that have no template.
    pub(super) fn of_steps(steps: Vec<PipelineStep>, demand: LabelDemand) -> Self {
        Self {
            #[cfg(test)]
            prefilter: Vec::new(),
            line_filter: LineFilter::default(),
            steps,
            demand,
            sampling: None,
            now_ns: 0,
        }
    }

    /// As in Loki, a `line_format` whose line nothing reads does not run, and needs no labels from a parser.
    fn remove_unread_formats(&mut self) {
        let is_format = |step: &PipelineStep| matches!(step, PipelineStep::LineFormat(_));
        let last_reader = self.steps.iter().rposition(|step| {
            step.reads_line() && !is_format(step) && !matches!(step, PipelineStep::Decolorize)
        });
        self.steps
            .extract_if(last_reader.map_or(0, |at| at + 1).., |step| is_format(step))
            .for_each(drop);
    }

    /// Returns the line filters that the scan must apply. A processor applies them only to gap markers.
    #[cfg(test)]
    pub(crate) fn prefilter(&self) -> &[strobe_log_store::LineCondition] {
        &self.prefilter
    }

    /// Returns the line filters that the store applies.
    #[must_use]
    pub fn line_filter(&self) -> &LineFilter {
        &self.line_filter
    }

    /// Returns whether the result depends on the text of entries that have passed the prefilter.
    pub(crate) fn needs_text(&self) -> bool {
        self.sampling.as_ref().is_none_or(|it| matches!(it.value, SampleSource::LineLength))
            || self.steps.iter().any(PipelineStep::reads_line)
    }

    /// Returns whether it may drop or change an entry that has passed the prefilter.
    pub(crate) fn has_stages(&self) -> bool {
        !self.steps.is_empty()
            || self
                .sampling
                .as_ref()
                .is_some_and(|it| matches!(it.value, SampleSource::Label { .. }))
    }

    /// Returns whether all entries of the stream pass, and belong to one series.
    pub(crate) fn depends_only_on(&self, stream: &[LogLabel]) -> bool {
        let Some(SamplingPlan { grouping, .. }) = &self.sampling else { return false };
        // Metadata can hide a stream label only under these names.
        let is_fixed = |name: &String| {
            !name.ends_with("_extracted")
                && !name.starts_with("strobe_")
                && stream.iter().any(|label| label.name == *name && !label.value.is_empty())
        };
        !self.has_stages() && !grouping.is_without && grouping.labels.iter().all(is_fixed)
    }

    /// Returns a processor, which has the buffers for one thread.
    #[must_use]
    pub fn processor(&self) -> LineProcessor<'_> {
        LineProcessor::new(self)
    }
}

impl SamplingPlan {
    pub(super) fn keeps(&self, name: &str) -> bool {
        self.grouping.labels.iter().any(|label| label == name) != self.grouping.is_without
            || is_error_label(name)
    }
}
