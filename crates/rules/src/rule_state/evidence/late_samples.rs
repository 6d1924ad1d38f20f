//! Holds an alert back while the samples that would decide it may still be with their senders.
//!
//! After a [pause](crate::rule_state::RuleDataSource::pauses) an answer looks complete, and lacks the newest samples.
//! A rate or a count over a range is then too small, and a plain selector yields a value that may be outdated. Each
//! wait is bounded from the alert's side, so pauses that keep coming delay a notification and never prevent it.

use super::EvidenceGatherer;
use crate::rule_state::active_alert::{ActiveAlert, BACKLOG_MS};
use crate::rule_state::data_outage::DataOutage;
use crate::rule_state::round::EvaluationRound;

impl EvidenceGatherer<'_> {
    /// Returns why an alert may be missing from the result only because samples are late.
    pub(in crate::rule_state) fn pause_that_may_hide(
        &self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        // Without a range a series keeps its last value, so only the return of a cleared fault can be unseen.
        let has_range = self.rule.all_facts().any(|facts| facts.window_ms > 0);
        let is_about_to_end = alert
            .cleared_ms
            .is_some_and(|at_ms| round.now_ms - at_ms >= self.rule.keep_firing_for_ms);
        if !has_range && !is_about_to_end {
            return None;
        }
        self.latest_pause(alert, round).map(|pause| pause.reason)
    }

    /// Returns why an alert that is due may be in the result only because samples are late.
    pub(super) fn pause_that_may_raise(
        &mut self,
        alert: &ActiveAlert,
        may_be_an_effect: bool,
        round: &mut EvaluationRound<'_>,
    ) -> Option<String> {
        let pause = self.latest_pause(alert, round)?;
        let is_doubtful = may_be_an_effect
            || pause.ended_ago_ms < BACKLOG_MS
                && self.may_have_ended_unseen(round.now_ms - pause.ended_ago_ms, alert, round);
        is_doubtful.then_some(pause.reason)
    }

    /// Returns the latest pause that concerns the rule, unless the alert has waited long enough.
    fn latest_pause(
        &self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<DataOutage> {
        if round.ignores_missing_data() {
            return None;
        }

        let waited_ms = alert.unknown_for_ms(round.now_ms);
        let concerns = |pause: &DataOutage| {
            pause.wait_ms(self.rule, BACKLOG_MS).is_some_and(|wait_ms| {
                // The alert may have been waiting for an earlier pause when this one began.
                let waited_ms_max = wait_ms + 2 * BACKLOG_MS + pause.length_ms.min(LENGTH_MS_MAX);
                pause.ended_ago_ms < wait_ms && waited_ms < waited_ms_max
            })
        };
        round.source.pauses().into_iter().filter(concerns).min_by_key(|pause| pause.ended_ago_ms)
    }
}

/// A longer pause is also an outage, which has its own waits.
const LENGTH_MS_MAX: i64 = 60_000;
