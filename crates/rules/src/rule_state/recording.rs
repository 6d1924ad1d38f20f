//! One evaluation of a recording rule: from its query's result to the samples to store.

use super::data_gap::FAILOVER_MS;
use super::late_samples::{LateSampleSearch, WAIT_MS_MAX, repeat_query_at};
use super::partial_recordings::{PartialInput, RecordingDoubt};
use super::round::EvaluationRound;
use super::rule::{RuleState, check_count, same_labels};
use super::source::{QueryAnswer, RecordedSample};
use crate::rule_file::{RuleDefinition, RuleKind};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use strobe_promql::{NAME, SeriesLabels};

/// What a pause has done to the inputs of a series.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InputDoubt {
    Behind,
    Sparse,
}

impl RuleState {
    /// Returns the samples and the stale markers for a result.
    pub(super) fn record_result(
        &mut self,
        result: Vec<RecordedSample>,
        partial_input: Option<PartialInput>,
        round: &mut EvaluationRound<'_>,
    ) -> Result<Vec<RecordedSample>, String> {
        let mut samples = self.rename(result, round)?;
        let is_first = !std::mem::replace(&mut self.has_recorded, true);
        if is_first && self.written.is_empty() {
            self.written = Arc::new(self.series_of_predecessor(round).unwrap_or_default());
        }

        // While a broker and its copy change over, neither may answer. A stored result would not show what it lacks.
        let gap = self.gap.as_ref().filter(|_| !round.ignores_missing_data());
        let partial_ms = gap.map(|gap| round.now_ms - gap.since_ms);
        if partial_ms.is_some_and(|partial_ms| partial_ms < MOMENT_MS) {
            // The samples of a predecessor stay in force.
            if is_first {
                self.note_doubt(self.doubt_of_result(partial_input, round), round);
            }
            return Ok(Vec::new());
        }

        let mut withheld = self.withhold_after_pause(&mut samples, round)?;
        // A withheld series keeps its earlier value.
        let earlier_doubt = self.recording_doubt.filter(|_| !withheld.is_empty());
        self.note_doubt(self.doubt_of_result(partial_input, round).or(earlier_doubt), round);

        // A series that is missing from a partial answer may not have ended. One that has must not linger either.
        if partial_ms.is_some_and(|partial_ms| partial_ms < FAILOVER_MS) {
            let present = BTreeSet::from_iter(samples.iter().map(|sample| &sample.labels));
            withheld.extend(self.written.iter().filter(|it| !present.contains(it)).cloned());
        }
        if withheld.is_empty() {
            return Ok(self.with_stale_markers(samples));
        }

        // A withheld series gets its stale marker only after the wait, even if only a predecessor has written it.
        Arc::make_mut(&mut self.written).retain(|series| !withheld.contains(series));
        let samples = self.with_stale_markers(samples);
        Arc::make_mut(&mut self.written).extend(withheld);
        Ok(samples)
    }

    /// Lets the readers of a recording rule trust it again, once the samples of a complete result are stored.
    pub(super) fn confirm_stored(&self, round: &EvaluationRound<'_>) {
        let is_trusted = self.last_error.is_none() && self.recording_doubt.is_none();
        if self.definition.kind == RuleKind::Recording
            && is_trusted
            && let Some(noted) = round.source.partial_recordings()
        {
            noted.end(&self.definition, round.query_ms);
        }
    }

    fn doubt_of_result(
        &self,
        partial_input: Option<PartialInput>,
        round: &EvaluationRound<'_>,
    ) -> Option<RecordingDoubt> {
        let rule = &*self.definition;
        let gap = self.gap.as_ref().filter(|gap| !gap.has_settled(rule, round.now_ms));
        let own = gap.map(|gap| {
            RecordingDoubt::of_result(rule, gap.since_ms, gap.has_resumed(rule, round.now_ms))
        });
        let inherited = partial_input.map(|PartialInput { doubt, .. }| {
            doubt.and(RecordingDoubt::of_result(rule, doubt.since_ms, rule.facts.window_ms == 0))
        });
        own.into_iter().chain(inherited).reduce(RecordingDoubt::and)
    }

    fn note_doubt(&mut self, doubt: Option<RecordingDoubt>, round: &EvaluationRound<'_>) {
        self.recording_doubt = doubt;
        if let Some(doubt) = doubt
            && let Some(noted) = round.source.partial_recordings()
        {
            noted.note(&self.definition, doubt, round.query_ms);
        }
    }

    /// Returns the series that the rule recorded last before a restart or a failover, for they need their stale markers.
    /// Other writers may use the same name, so the rule's query is evaluated for that time.
    fn series_of_predecessor(
        &self,
        round: &mut EvaluationRound<'_>,
    ) -> Option<BTreeSet<SeriesLabels>> {
        let rule = &*self.definition;
        if rule.is_logql() || round.source.pauses().is_empty() {
            return None;
        }

        let last = round.query(&format!("max(timestamp({}))", selector_of(rule))).ok()?;
        let last = Duration::try_from_secs_f64(last.samples.first()?.value).ok()?;
        let last_ms = i64::try_from(last.as_micros().saturating_add(500) / 1000).ok()?;
        let result = repeat_query_at(rule, last_ms, round)?.samples;
        let series = self.rename(result, round).ok()?.into_iter().map(|sample| sample.labels);
        let current = last_values(rule, round);
        Some(series.filter(|series| current.contains_key(series)).collect())
    }

    /// Removes the samples that a pause may explain. Returns their series, and those that it may have removed.
    fn withhold_after_pause(
        &mut self,
        samples: &mut Vec<RecordedSample>,
        round: &mut EvaluationRound<'_>,
    ) -> Result<BTreeSet<SeriesLabels>, String> {
        let rule = &*self.definition;
        let since_ms = self.withheld_since_ms.take().unwrap_or(round.now_ms);
        let Some(mut search) = self.search_late_samples(rule, round) else {
            return Ok(BTreeSet::new());
        };

        let Some(mut doubts) = self.find_doubts(samples, &mut search, round) else {
            return Ok(BTreeSet::new());
        };

        // A backlog may have arrived between the rule's query and the search, but a broker may have failed too.
        if search.awaits_backlog()
            && let Some(repeated) = repeat_query_at(rule, round.query_ms, round)
            && self.is_as_complete(&repeated)
        {
            *samples = self.rename(repeated.samples, round)?;
        }

        forget_unexplained(&mut doubts, samples, rule, round);
        if doubts.is_empty() {
            return Ok(BTreeSet::new());
        }

        self.withheld_since_ms = Some(since_ms);
        // The time counts for all series, so it has room for two pauses that are a range apart.
        let wait_ms_max = search.wait_ms_max().max(2 * rule.facts.window_ms.min(WAIT_MS_MAX));
        if !(0..wait_ms_max).contains(&(round.now_ms - since_ms)) {
            self.overdue_reason = search.reason();
            return Ok(BTreeSet::new());
        }
        samples.retain(|sample| !doubts.contains_key(&sample.labels));
        Ok(doubts.into_keys().collect())
    }

    /// Returns the search that fits what has happened, or `None` if nothing concerns the rule.
    fn search_late_samples<'a>(
        &self,
        rule: &'a RuleDefinition,
        round: &mut EvaluationRound<'_>,
    ) -> Option<LateSampleSearch<'a>> {
        let mut after_pause = LateSampleSearch::new(rule, round);
        if rule.facts.window_ms > 0 {
            return after_pause;
        }

        // A failure can uncover an old sample. A recent pause finds all the inputs that an earlier failure does.
        let gap = self.gap.as_ref().and_then(|gap| LateSampleSearch::of_gap(rule, gap, round));
        gap.or_else(|| after_pause.take_if(|search| search.follows_pause))
            .or_else(|| LateSampleSearch::of_failure(rule, self.failure.as_ref()?))
            .or(after_pause)
    }

    /// Returns the new and earlier series whose inputs a pause has affected, or `None` if the rule never waits for that.
    fn find_doubts(
        &self,
        samples: &[RecordedSample],
        search: &mut LateSampleSearch<'_>,
        round: &mut EvaluationRound<'_>,
    ) -> Option<BTreeMap<SeriesLabels, InputDoubt>> {
        let rule = &*self.definition;

        // A longer range would still be sparse when the wait ends, and the gap would be all that is gained.
        let may_be_sparse = search.concerns_range() && rule.facts.window_ms <= WAIT_MS_MAX;
        // A series that is seldom sampled looks behind too, and must not get gaps from another host's lateness.
        let may_be_behind =
            search.follows_pause && (search.concerns_range() || rule.facts.window_ms == 0);
        if !may_be_sparse && !may_be_behind {
            return None;
        }

        let own_names = Vec::from_iter(rule.labels.0.keys().cloned());
        let mut doubts = BTreeMap::new();
        for series in samples.iter().map(|sample| &sample.labels).chain(self.written.iter()) {
            let inputs = series.without(&own_names);
            if may_be_behind && search.behind_reason(&inputs, round).is_some() {
                doubts.insert(series.clone(), InputDoubt::Behind);
            } else if may_be_sparse && search.sparse_reason(&inputs, round).is_some() {
                doubts.insert(series.clone(), InputDoubt::Sparse);
            }
        }
        Some(doubts)
    }

    /// Returns whether a later answer lacks no more than the rule's own.
    fn is_as_complete(&self, later: &QueryAnswer) -> bool {
        let Some(why) = &later.partial_reason else { return true };
        self.gap.as_ref().is_some_and(|gap| gap.cause.covers(why))
    }

    /// Gives the result of a recording rule its name and labels.
    fn rename(
        &self,
        mut samples: Vec<RecordedSample>,
        round: &EvaluationRound<'_>,
    ) -> Result<Vec<RecordedSample>, String> {
        check_count(samples.len(), RECORDED_SERIES_MAX, round)?;
        for sample in &mut samples {
            sample.labels.set(NAME, self.definition.name.clone());
            for (name, value) in &self.definition.labels.0 {
                sample.labels.set(name, value.clone());
            }
        }

        let mut seen = BTreeSet::new();
        match samples.iter().find(|sample| !seen.insert(&sample.labels)) {
            Some(twice) => Err(same_labels(&twice.labels)),
            None => Ok(samples),
        }
    }
}

/// Removes the doubts about sparse inputs that do not explain a value. That is news, which the long wait could lose.
///
/// An input that is behind stays in doubt. Under a new time, any value would tell its readers that the backlog has come.
fn forget_unexplained(
    doubts: &mut BTreeMap<SeriesLabels, InputDoubt>,
    samples: &[RecordedSample],
    rule: &RuleDefinition,
    round: &mut EvaluationRound<'_>,
) {
    if !doubts.values().any(|doubt| *doubt == InputDoubt::Sparse) {
        return;
    }

    // If the last values cannot be read, these samples are stored.
    let last_values = last_values(rule, round);
    for RecordedSample { labels, value } in samples {
        let is_explained =
            last_values.get(labels).is_some_and(|last| fits_missing_samples(rule, *last..*value));
        if doubts.get(labels) == Some(&InputDoubt::Sparse) && !is_explained {
            doubts.remove(labels);
        }
    }
}

/// Returns whether missing samples may be the cause of a change.
fn fits_missing_samples(rule: &RuleDefinition, change: Range<f64>) -> bool {
    let growth = change.end - change.start;
    if growth.abs() <= NOISE_SHARE * change.start.abs() {
        return false;
    }
    if rule.facts.grows_on_missing_data { growth > 0.0 } else { growth < 0.0 }
}

fn selector_of(rule: &RuleDefinition) -> String {
    format!("{{{NAME}={:?}}}", rule.name)
}

fn last_values(
    rule: &RuleDefinition,
    round: &mut EvaluationRound<'_>,
) -> HashMap<SeriesLabels, f64> {
    let answer = round.query(&selector_of(rule)).unwrap_or_default();
    answer.samples.into_iter().map(|sample| (sample.labels, sample.value)).collect()
}

/// A returning broker answers again within this time.
const MOMENT_MS: i64 = 5_000;
/// A steady rate varies by this much with the times of its samples.
const NOISE_SHARE: f64 = 0.01;
const RECORDED_SERIES_MAX: usize = 200_000;
