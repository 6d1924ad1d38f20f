//! A series that changes between floats and histograms is stored as two. As in Prometheus, a step that sees both takes
//! the newer sample, and has no rate.

use super::with_empty_part;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::range_functions::RangeFunction;
use crate::reduce::{LeafReduction, StepReducer};
use crate::series_labels::NAME;
use crate::step_values::is_absent;
use crate::value::SeriesLabels;
use foldhash::HashMap;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_store::{LabelMatcher, MatchOp};

/// The steps at which each kind of one series has no result, because of the other kind.
#[derive(Default)]
pub(super) struct DisplacedSteps {
    pub(super) floats: Vec<usize>,
    pub(super) histograms: Vec<usize>,
}

impl Evaluation<'_> {
    /// Returns the series of a leaf that have both kinds.
    pub(super) fn kind_changes(
        &self,
        matchers: &[LabelMatcher],
        leaf: &LeafReduction,
    ) -> Result<HashMap<SeriesLabels, DisplacedSteps>, QueryError> {
        let reducer = match leaf.reducer {
            StepReducer::Window { range_ms, .. } => {
                let function =
                    RangeFunction::named("ts_of_last_over_time").expect("it is a range function");
                StepReducer::Window { function, range_ms, parameters: Vec::new() }
            }
            StepReducer::Newest | StepReducer::NewestTime => StepReducer::NewestTime,
        };
        let last_times = LeafReduction { timing: leaf.timing, reducer };
        let floats = self.read_stored(&with_empty_part(matchers, MatchOp::Equal), &last_times)?;
        let mut changes: HashMap<SeriesLabels, DisplacedSteps> = HashMap::default();
        if floats.is_empty() {
            return Ok(changes);
        }

        let is_rate = matches!(leaf.reducer, StepReducer::Window { function, .. } if function.name != "last_over_time");
        let counts = LabelMatcher {
            name: PART_LABEL.to_owned(),
            op: MatchOp::Equal,
            value: "count".to_owned(),
        };
        for mut histogram in self.read_stored(&[matchers, &[counts]].concat(), &last_times)? {
            histogram.labels.set(PART_LABEL, String::new());
            let Ok(index) =
                floats.binary_search_by_key(&&histogram.labels, |series| &series.labels)
            else {
                continue;
            };

            let mut displaced = DisplacedSteps::default();
            for (step, float_time) in floats[index].values.samples() {
                let histogram_time = histogram.values.at(step);
                if !is_absent(histogram_time) {
                    displaced
                        .floats
                        .extend((is_rate || float_time <= histogram_time).then_some(step));
                    displaced
                        .histograms
                        .extend((is_rate || float_time > histogram_time).then_some(step));
                }
            }
            if is_rate && !displaced.floats.is_empty() {
                self.warn_of_mixture(histogram.labels.value(NAME));
            }
            changes.insert(histogram.labels, displaced);
        }
        Ok(changes)
    }
}
