//! One evaluation of a recording rule: from its query's result to the samples to store.

use super::late_samples::{LateSampleSearch, WAIT_MS_MAX, repeat_query};
use super::round::EvaluationRound;
use super::rule::{RuleState, check_count, same_labels};
use super::source::RecordedSample;
use std::collections::BTreeSet;
use std::sync::Arc;
use strobe_promql::{NAME, SeriesLabels};

impl RuleState {
    /// Returns the samples and the stale markers for a result.
    pub(super) fn record_result(
        &mut self,
        result: Vec<RecordedSample>,
        round: &mut EvaluationRound<'_>,
    ) -> Result<Vec<RecordedSample>, String> {
        let mut samples = self.rename(result, round)?;
        let withheld = self.withhold_after_pause(&mut samples, round)?;
        if withheld.is_empty() {
            return Ok(self.with_stale_markers(samples));
        }

        // A withheld series gets no stale marker either, so that its readers see its last value.
        let continued = Vec::from_iter(withheld.intersection(&self.written).cloned());
        Arc::make_mut(&mut self.written).retain(|series| !withheld.contains(series));
        let samples = self.with_stale_markers(samples);
        Arc::make_mut(&mut self.written).extend(continued);
        Ok(samples)
    }

    /// Removes the samples whose range a pause has thinned. Returns their series, and those that it may have emptied.
    fn withhold_after_pause(
        &mut self,
        samples: &mut Vec<RecordedSample>,
        round: &mut EvaluationRound<'_>,
    ) -> Result<BTreeSet<SeriesLabels>, String> {
        let rule = &*self.definition;
        let since_ms = self.withheld_since_ms.take().unwrap_or(round.now_ms);
        let search = LateSampleSearch::new(rule, round);
        let Some(mut search) = search.filter(LateSampleSearch::concerns_range) else {
            return Ok(BTreeSet::new());
        };

        // A longer range would still be sparse when the wait ends, and the gap would be all that is gained.
        let can_outwait_range = rule.facts.window_ms <= WAIT_MS_MAX;
        // A series that is seldom sampled looks behind too, and must not get gaps from another host's lateness.
        let may_be_behind = search.follows_pause;
        if !can_outwait_range && !may_be_behind {
            return Ok(BTreeSet::new());
        }

        let own_names = Vec::from_iter(rule.labels.0.keys().cloned());
        let mut is_doubtful = |series: &&SeriesLabels| {
            let series = series.without(&own_names);
            may_be_behind && search.behind_reason(&series, round).is_some()
                || can_outwait_range && search.sparse_reason(&series, round).is_some()
        };
        let all = samples.iter().map(|sample| &sample.labels).chain(self.written.iter());
        let withheld = BTreeSet::from_iter(all.filter(&mut is_doubtful).cloned());

        self.withheld_since_ms = (!withheld.is_empty()).then_some(since_ms);
        if !(0..search.wait_ms_max()).contains(&(round.now_ms - since_ms)) {
            return Ok(BTreeSet::new());
        }

        // A backlog may have arrived between the rule's query and the search.
        if search.awaits_backlog()
            && let Some(result) = repeat_query(rule, round)
        {
            *samples = self.rename(result, round)?;
        }
        samples.retain(|sample| !withheld.contains(&sample.labels));
        Ok(withheld)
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

const RECORDED_SERIES_MAX: usize = 200_000;
