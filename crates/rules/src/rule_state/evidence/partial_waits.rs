//! Decides which alerts wait because an answer is partial, or because what they read was recorded from such an answer.

use super::EvidenceGatherer;
use crate::rule_file::MissingSeriesEffects;
use crate::rule_state::active_alert::ActiveAlert;
use crate::rule_state::data_gap::{DataGap, FAILOVER_MS, SETTLE_MS};
use crate::rule_state::data_outage::RESUME_MS;
use crate::rule_state::late_samples::WAIT_MS_MAX;
use crate::rule_state::round::{EvaluationRound, INSTANCE};

impl EvidenceGatherer<'_> {
    /// Returns whether a partial answer may end an alert.
    ///
    /// The series of one host can be on different brokers, and a slow one stays on a failed broker long after a fast one
    /// has moved. So until the look-back has passed, only a new sample of an alert's one input series counts.
    pub(super) fn can_see_recovery(
        &mut self,
        gap: &DataGap,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        if !self.can_see_past(gap, alert, round) {
            return false;
        }
        self.rule.is_logql()
            || gap.has_settled(self.rule, round.now_ms)
            || self.follows_host(gap, round)
            || self.has_only_input(alert, round)
    }

    /// Returns whether all that the rule reads of a host has moved with it. A user's rule may combine series that are
    /// seldom sent, and history never moves.
    fn follows_host(&self, gap: &DataGap, round: &EvaluationRound<'_>) -> bool {
        self.is_default && !self.rule.facts.has_offset && round.now_ms - gap.since_ms >= FAILOVER_MS
    }

    /// Returns whether one series decides an alert, and that series is there.
    fn has_only_input(&mut self, alert: &ActiveAlert, round: &mut EvaluationRound<'_>) -> bool {
        let facts = &self.rule.facts;
        if facts.selector_count > 1 || facts.has_aggregation {
            return false;
        }
        match &facts.presence_query {
            Some(query) => {
                let series = alert.series.without_name();
                self.ask(query, round).is_ok_and(|present| present.contains(&series))
            }
            // `absent(x)` ends because a series is there. Any other rule without a filter ends because one is not.
            None => facts.tests_absence || facts.selector_count == 0,
        }
    }

    /// Returns why an alert may be missing from the result only because of what was recorded from a partial answer.
    pub(super) fn input_that_may_hide(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let input = self.partial_input?;
        let may_hide = input.doubt.concerns_values || !self.has_only_input(alert, round);
        may_hide.then(|| input.reason.clone())
    }

    /// Returns why an alert that is due may be in the result only because of that. It waits as long as it would if
    /// the recorded expression were part of its own.
    pub(super) fn input_that_may_raise(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let input = self.partial_input?;
        let effects = self.inputs(round).missing_series;
        let may_lack_series = !input.doubt.has_resumed || effects.joins_hosts;
        let is_sensitive = input.doubt.concerns_values && self.rule.can_fire_on_missing_data()
            || self.may_hold_for_lack_of_series(effects, alert, round);
        let may_raise = self.may_be_an_effect(alert) || may_lack_series && is_sensitive;
        let is_recent = round.now_ms - input.doubt.since_ms < SETTLE_MS;
        (may_raise && is_recent && !self.reads_up(round)).then(|| input.reason.clone())
    }

    /// Returns whether an alert that is due may be in the result only because the answer is partial.
    pub(super) fn may_hold_through_gap(
        &mut self,
        gap: &DataGap,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        let partial_ms = round.now_ms - gap.since_ms;
        if partial_ms >= SETTLE_MS {
            return false;
        }

        let facts = &self.rule.facts;
        let may_be_an_effect = self.may_be_an_effect(alert);
        let may_lack_series = self.may_hold_for_lack_of_series(facts.missing_series, alert, round);
        if !may_be_an_effect && !may_lack_series && !facts.grows_on_missing_data {
            return false;
        }

        let has_resumed =
            !facts.missing_series.joins_hosts && gap.has_resumed(self.rule, round.now_ms);
        let needs_only_host =
            self.follows_host(gap, round) || !may_be_an_effect && (!may_lack_series || has_resumed);
        let is_host_whole = needs_only_host
            && gap.past_window_ms(self.rule, round.now_ms) >= 0
            && !self.spans_hosts(alert)
            && (facts.first_selector.is_none()
                || self.has_sample_since(gap.since_ms, alert, round));
        !is_host_whole
    }

    /// Returns whether an alert that is due rests on a sample from before the failure, whose successor may be hidden.
    pub(super) fn awaits_next_sample(
        &mut self,
        gap: &DataGap,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        let partial_ms = round.now_ms - gap.since_ms;
        match partial_ms {
            ..FAILOVER_MS => self.may_have_ended_unseen(gap.since_ms, alert, round),
            FAILOVER_MS..RESUME_MS if self.rule.facts.window_ms == 0 && !self.rule.is_logql() => {
                self.newest_sample_s(alert, round).is_some()
                    && !self.has_sample_since(gap.since_ms, alert, round)
            }
            _ => false,
        }
    }

    /// Returns why the timer of a new alert must not start yet: a failure may have uncovered an old sample, or hidden a
    /// part of the range.
    pub(in crate::rule_state) fn gap_that_may_start(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let gap = self.gap.filter(|_| !round.ignores_missing_data() && !self.rule.is_logql())?;
        let partial_ms = round.now_ms - gap.since_ms;
        let facts = &self.rule.facts;
        let may_be_false = match facts.window_ms {
            0 => {
                partial_ms < FAILOVER_MS
                    && facts.first_selector.is_some()
                    && !self.has_sample_since(gap.since_ms, alert, round)
            }
            window_ms => {
                partial_ms < window_ms.saturating_add(FAILOVER_MS).min(WAIT_MS_MAX)
                    && (self.may_be_an_effect(alert) || facts.grows_on_missing_data)
            }
        };
        may_be_false.then(|| gap.reason.clone())
    }

    /// Returns whether a condition such as `sum by (instance) (x) < 2` or `x / scalar(sum(x)) > 0.5` may hold only because
    /// an answer is partial.
    fn may_hold_for_lack_of_series(
        &mut self,
        effects: MissingSeriesEffects,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        // An average over one host, such as that of its processors, is nearly always whole or absent.
        let may_hold = effects.adds_series && self.rule.facts.tests_for_less
            || effects.inverts_sum
            || effects.may_grow && alert.series.value(INSTANCE).is_empty();

        // The loss of a host must be reported while a broker is away too.
        may_hold && !self.reads_up(round)
    }
}
