//! Decides which alerts wait after a pause or a lossy failure, from what the [search](crate::rule_state::late_samples) finds.
//!
//! A wait has a limit, which counts from the alert's doubt. So asking again without that doubt tells whether a wait has
//! ended with the samples or at its limit.

use super::EvidenceGatherer;
use crate::rule_state::active_alert::ActiveAlert;
use crate::rule_state::data_gap::FAILOVER_MS;
use crate::rule_state::late_samples::{LateSampleSearch, WAIT_MS_MAX};
use crate::rule_state::round::EvaluationRound;

impl EvidenceGatherer<'_> {
    /// Returns why an alert may be missing from the result only because of a pause.
    pub(in crate::rule_state) fn pause_that_may_hide(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if let Some(reason) = self.loss_reason(alert, WAIT_MS_MAX, round) {
            return Some(reason);
        }

        // Without a range a series keeps its last value, so only the return of a cleared fault can be unseen.
        let has_range = self.rule.all_facts().any(|facts| facts.window_ms > 0);
        let is_about_to_end = alert
            .cleared_ms
            .is_some_and(|at_ms| round.now_ms - at_ms >= self.rule.keep_firing_for_ms);

        // A timer that restarts makes a page late, but one that is kept through a real break makes it false.
        let is_firing = alert.fired_ms.is_some();
        if !has_range && !is_about_to_end || !is_firing && self.rule.is_logql() {
            return None;
        }
        self.pause_reason(alert, is_firing, round)
    }

    /// Returns why the timer of a new alert must not start yet: it may be in the result only because of a pause.
    pub(in crate::rule_state) fn pause_that_may_start(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if let Some(reason) = self.loss_that_may_raise(alert, round) {
            return Some(reason);
        }

        let may_be_an_effect =
            self.may_be_an_effect(alert) || self.rule.facts.grows_on_missing_data;
        if !may_be_an_effect || self.rule.facts.window_ms == 0 || self.rule.is_logql() {
            return None;
        }
        self.pause_reason(alert, true, round)
    }

    /// Returns why an alert that is due may be in the result only because of a pause.
    pub(in crate::rule_state) fn pause_that_may_raise(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        if let Some(reason) = self.loss_that_may_raise(alert, round) {
            return Some(reason);
        }

        // Otherwise the samples that are there prove the condition, and a wait could lose a short event.
        let may_have_ended = self.rule.for_ms > 0 && !self.rule.is_logql();
        let may_be_an_effect =
            self.may_be_an_effect(alert) || self.rule.facts.grows_on_missing_data;
        if !may_be_an_effect && !may_have_ended {
            return None;
        }
        self.pause_reason(alert, may_be_an_effect, round)
    }

    /// Returns why a condition may hold only because the sample that ended it is lost.
    fn loss_that_may_raise(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        // The samples of a range prove a condition, unless it is about too few or too small ones.
        if self.rule.facts.window_ms > 0 && !self.may_be_an_effect(alert) {
            return None;
        }

        // Senders that have failed together with the broker must not hold up a page about many hosts for long.
        let wait_ms_max = if self.spans_hosts(alert) { FAILOVER_MS } else { WAIT_MS_MAX };
        self.loss_reason(alert, wait_ms_max, round)
    }

    fn loss_reason(
        &mut self,
        alert: &ActiveAlert,
        wait_ms_max: i64,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let search = self.lost.as_mut()?;
        if alert.unknown_for_ms(round.now_ms) >= wait_ms_max {
            return None;
        }

        // The next sample may have arrived only after the rule's own query.
        let series = alert.series.without_name();
        search
            .behind_reason(&series, round)
            .or_else(|| search.change_reason(&series, self.answered.contains(&series), round))
    }

    fn pause_reason(
        &mut self,
        alert: &ActiveAlert,
        needs_whole_range: bool,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        self.late.get_or_init(|| LateSampleSearch::new(self.rule, round));
        let search = self.late.get_mut()?.as_mut()?;
        if alert.unknown_for_ms(round.now_ms) >= search.wait_ms_max() {
            return None;
        }

        // The repeated query comes last, so that it sees all that the others have seen.
        let series = alert.series.without_name();
        search
            .behind_reason(&series, round)
            .or_else(|| needs_whole_range.then(|| search.sparse_reason(&series, round))?)
            .or_else(|| search.change_reason(&series, self.answered.contains(&series), round))
    }
}
