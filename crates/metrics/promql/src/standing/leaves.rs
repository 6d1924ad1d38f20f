//! Joins what the stores of all brokers know of a leaf into one vector.
//!
//! A series usually has its samples in one source of one store. Those of a host that has moved to another
//! broker, or was installed anew, have to be merged first; they alone are read the ordinary way.

use super::leaf_key::{LeafFunction, LeafKey, LeafMoment, SeriesOutcome};
use super::peer_leaves::PeerReadings;
use super::round::{MappingKey, StandingRound};
use super::series_list::ListedVector;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::reduce::{LeafReduction, StepReducer};
use crate::series_labels::NAME;
use crate::step_values::ABSENT;
use crate::syntax;
use crate::tier::Tier;
use crate::version::PromQlVersion;
use promql_parser::parser::VectorSelector;
use std::collections::BTreeSet;
use std::sync::Arc;
use strobe_store::{LOOKBACK_MS, LabelMatcher, MatchOp};

impl StandingRound<'_> {
    /// Computes a leaf of a single step. The series keep their metric name.
    pub(super) fn leaf(
        &self,
        evaluation: &Evaluation<'_>,
        selector: &VectorSelector,
        leaf: &LeafReduction,
    ) -> Result<Option<ListedVector>, QueryError> {
        let (store, range) = (evaluation.store, leaf.time_range());
        // Trackers follow only the raw samples of the store.
        let choice = evaluation.budget.choice_for(leaf, evaluation.options);
        let is_raw = !evaluation.options.prefers_minutes
            && evaluation.overlay_for(selector, range).is_none()
            && choice.tier_at(range.start_ms, store.levels_from(range, None)) == Tier::Raw;
        let moment = moment_of(leaf);
        let key = self.key_of(syntax::matchers(selector)?, leaf);
        let Some(key) = key.filter(|key| is_raw && key.is_in_bounds(moment)) else {
            return Ok(None);
        };
        // A listed vector has one metric name for all its series, so the selector must fix it.
        let name = key.matchers.iter().find(|it| it.name == NAME && it.op == MatchOp::Equal);
        let Some(name) = name.map(|matcher| matcher.value.clone()) else { return Ok(None) };

        // The peers come first: whether Redis has to be read depends on which of them answer.
        let Some(peers) = self.read_peers(&key, moment, evaluation)? else { return Ok(None) };
        let PeerReadings { mut readings, stores } = peers;
        if !store.has_all_from(range.start_ms, stores) {
            return Ok(None);
        }
        let Some(local) = self.read_local(&key, moment, evaluation)? else { return Ok(None) };
        readings.push(local);
        if readings.iter().any(|reading| reading.is_late) {
            store.note_lateness();
        }

        // The lists may have series without samples, so an ordinary query decides whether there are too many.
        let series: usize = readings.iter().map(|reading| reading.outcomes.len()).sum();
        if evaluation.limits.series_max.min(evaluation.limits.values_max) < series {
            return Ok(None);
        }

        // Brokers answer in any order, which must not lead to another mapping.
        readings.sort_by_key(|reading| reading.list.id);
        let inputs = readings.iter().map(|reading| reading.list.id).collect();
        let all_labels = || readings.iter().flat_map(|it| it.list.labels.clone()).collect();
        let union = MappingKey { operation: "union".to_owned(), inputs };
        let Some(union) = self.mapping(union, evaluation, all_labels) else { return Ok(None) };

        let mut values = vec![ABSENT; union.output.labels.len()];
        let mut has_samples = vec![false; values.len()];
        let mut undecided = Vec::new();
        for (outcome, &target) in readings.iter().flat_map(|it| &*it.outcomes).zip(&union.targets) {
            match *outcome {
                SeriesOutcome::NoSamples => continue,
                SeriesOutcome::Value(value) if !has_samples[target] => values[target] = value,
                SeriesOutcome::Value(_) | SeriesOutcome::NeedsSamples => undecided.push(target),
            }
            has_samples[target] = true;
        }

        let mut vector = ListedVector { name, list: Arc::clone(&union.output), values };
        if !undecided.is_empty() {
            read_undecided(evaluation, key.matchers, leaf, &undecided, &mut vector)?;
        }
        Ok(Some(vector))
    }

    /// Returns `None` for a leaf that cannot be followed.
    fn key_of(&self, matchers: Vec<LabelMatcher>, leaf: &LeafReduction) -> Option<LeafKey> {
        let lookback_ms = -leaf.timing.version.first_ms(-LOOKBACK_MS);
        let (function, range_ms) = match &leaf.reducer {
            StepReducer::Newest => (LeafFunction::Newest, lookback_ms),
            StepReducer::NewestTime => (LeafFunction::NewestTime, lookback_ms),
            StepReducer::Window { function, range_ms, .. } => {
                function.summary?;
                let name = function.name.to_owned();
                match leaf.timing.version {
                    PromQlVersion::V2 => (LeafFunction::Window(name), *range_ms),
                    PromQlVersion::V3 => (LeafFunction::OpenWindow(name), *range_ms),
                }
            }
        };

        let (offset_ms, interval_ms) = (leaf.timing.offset_ms, self.interval_ms);
        let key = LeafKey { matchers, function, range_ms, offset_ms, interval_ms };
        // A window that `@` has fixed does not slide with the rounds.
        leaf.timing.at_ms.is_none().then_some(key)
    }
}

fn moment_of(leaf: &LeafReduction) -> LeafMoment {
    let parameter = |index: usize| match &leaf.reducer {
        StepReducer::Window { parameters, .. } => parameters.get(index)?.first().copied(),
        StepReducer::Newest | StepReducer::NewestTime => None,
    };
    let parameters = [0, 1].map(|index| parameter(index).unwrap_or(0.0).to_bits());
    LeafMoment { at_ms: leaf.timing.steps.start_ms, parameters }
}

/// Computes the series at the indices `undecided` from their samples.
fn read_undecided(
    evaluation: &Evaluation<'_>,
    mut matchers: Vec<LabelMatcher>,
    leaf: &LeafReduction,
    undecided: &[usize],
    vector: &mut ListedVector,
) -> Result<(), QueryError> {
    let ListedVector { list, values, .. } = vector;
    let instances: BTreeSet<&str> =
        undecided.iter().map(|index| list.labels[*index].value(INSTANCE)).collect();
    let pattern = instances.into_iter().map(regex::escape).collect::<Vec<_>>().join("|");

    // Without the pattern all hosts are read, which is slower and just as right.
    if pattern.len() <= PATTERN_BYTES_MAX {
        matchers.push(LabelMatcher { name: INSTANCE.into(), op: MatchOp::Regex, value: pattern });
    }

    // A value from one source alone must not remain if the merged samples give none.
    undecided.iter().for_each(|index| values[*index] = ABSENT);
    for series in evaluation.read_stored(&matchers, leaf)? {
        // A series that has begun in this very moment is not listed, and counts from the next round.
        if let Ok(index) = list.labels.binary_search(&series.labels.without_name()) {
            values[index] = series.values.at(0);
        }
    }
    Ok(())
}

const INSTANCE: &str = "instance";
/// A pattern of this length stays well below the store's bound on compiled ones.
const PATTERN_BYTES_MAX: usize = 8 << 10;
