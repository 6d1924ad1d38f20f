//! Tells the store which fields a pipeline reads, and which differences between their values matter.
//!
//! That is possible for `json`, `logfmt`, label filters, `drop` and `keep`. A value that is only tested or unwrapped need
//! not be told from another with the same results, so `status >= 500` makes few classes of any number of values.

use super::label_filter::LabelCondition;
use super::labels::{CLASH_SUFFIX, LabelDemand, is_derived_label, is_error_label};
use super::pipeline::{Pipeline, SampleSource};
use super::step::PipelineStep;
use super::value_tests::LabelTests;
use strobe_log_store::{FieldProjection, LineMeasure, LineParsers, ProjectedField};

/// The parsers of a pipeline, and the fields that they have to find.
#[derive(Default)]
struct ParsedFields<'a> {
    parsers: LineParsers,
    sources: Vec<LabelSource<'a>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LabelSource<'a> {
    field: String,
    label: &'a str,
}

impl Pipeline {
    /// Returns `None` if the pipeline needs whole lines.
    pub(crate) fn projection(&self) -> Option<FieldProjection> {
        self.project(ParsedFields::default())
    }

    /// Like [`Self::projection`], for a caller that also looks for `label` with the parser that suits each line.
    pub(crate) fn projection_with_field(&self, label: &str) -> Option<FieldProjection> {
        let parsers = LineParsers { has_json: true, has_logfmt: true, ..LineParsers::default() };
        self.project(ParsedFields {
            parsers,
            sources: vec![LabelSource { field: label.to_owned(), label }],
        })
    }

    fn project<'a>(&'a self, mut parsed: ParsedFields<'a>) -> Option<FieldProjection> {
        let demanded = match &self.demand {
            LabelDemand::All => None,
            LabelDemand::Only(labels) => Some(labels.as_slice()),
        };
        for step in &self.steps {
            parsed.add_step(step, demanded)?;
        }
        parsed.sources.sort();
        parsed.sources.dedup();

        // After a clash of names, a field becomes another label than its own.
        let sees_clashes =
            demanded.is_none_or(|labels| labels.iter().any(|label| label.ends_with(CLASH_SUFFIX)));
        let sources = parsed.sources.into_iter();
        // `__error__` would otherwise keep every field `error`, of which only a clash could tell.
        let fields = sources
            .filter(|source| {
                sees_clashes || !is_error_label(&source.field) || source.field != source.label
            })
            .map(|LabelSource { field, label }| {
                let tests = self.tests_of(label).filter(|_| !sees_clashes);
                ProjectedField {
                    name: field,
                    is_measured: tests.as_ref().is_some_and(|tests| tests.conversion.is_some()),
                    thresholds: tests.as_ref().and_then(LabelTests::thresholds),
                    tests: tests.map(|tests| Box::new(tests) as _),
                }
            });

        let measure = match self.sampling.as_ref().map(|plan| &plan.value) {
            None | Some(SampleSource::One) => LineMeasure::None,
            Some(SampleSource::LineLength) => LineMeasure::Length,
            Some(SampleSource::Label { name, .. }) => LineMeasure::Label(name.clone()),
        };
        FieldProjection::new(parsed.parsers, fields.collect(), demanded.map(<[_]>::to_vec), measure)
    }

    /// Returns all that is done with a label, or `None` if its value itself matters.
    fn tests_of(&self, label: &str) -> Option<LabelTests> {
        let mut conditions: Vec<&LabelCondition> = Vec::new();
        for step in &self.steps {
            match step {
                PipelineStep::LabelFilter(condition) => conditions.push(condition),
                PipelineStep::Drop(selector) | PipelineStep::Keep(selector)
                    if selector.tests_value_of(label) =>
                {
                    return None;
                }
                _ => {}
            }
        }

        let mut unwrapping = None;
        if let Some(SampleSource::Label { name, conversion, filters }) =
            self.sampling.as_ref().map(|plan| &plan.value)
        {
            conditions.extend(filters);
            unwrapping = (name == label).then_some(*conversion);
        }
        let is_in_series = self.sampling.as_ref().is_some_and(|plan| plan.keeps(label));
        LabelTests::new(label, conditions, unwrapping)
            .filter(|_| !is_in_series && !is_derived_label(label))
    }
}

impl<'a> ParsedFields<'a> {
    /// Returns `None` if the step needs the whole line. `demanded` is `None` if all labels are.
    fn add_step(&mut self, step: &'a PipelineStep, demanded: Option<&'a [String]>) -> Option<()> {
        let by_own_name = |label: &'a String| LabelSource { field: label.clone(), label };
        match step {
            PipelineStep::LabelFilter(_) | PipelineStep::Drop(_) | PipelineStep::Keep(_) => {}
            PipelineStep::Json => {
                self.parsers.has_json = true;
                self.sources.extend(demanded?.iter().map(by_own_name));
            }
            PipelineStep::JsonPaths(paths) => {
                self.parsers.has_json = true;
                self.parsers.has_json_paths = true;
                self.sources.extend(
                    paths
                        .iter()
                        .map(|path| LabelSource { field: path.leading_keys(), label: &path.label }),
                );
            }
            PipelineStep::Logfmt(stage) => {
                self.parsers.has_logfmt = true;
                self.parsers.has_logfmt_for_objects = true;
                self.parsers.is_logfmt_strict |= stage.is_strict;
                self.parsers.keeps_logfmt_words |= stage.keeps_empty;
                if stage.extractions.is_empty() {
                    self.sources.extend(demanded?.iter().map(by_own_name));
                }
                self.sources.extend(stage.extractions.iter().map(|named| LabelSource {
                    field: named.expression.clone(),
                    label: &named.label,
                }));
            }
            _ => return None,
        }
        Some(())
    }
}
