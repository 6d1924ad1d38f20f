//! Judges by the age of samples whether an answer can be trusted for one alert, when others may be out of reach.

use super::EvidenceGatherer;
use crate::rule_state::active_alert::ActiveAlert;
use crate::rule_state::data_gap::{DataGap, SETTLE_MS};
use crate::rule_state::round::{EvaluationRound, INSTANCE};

impl EvidenceGatherer<'_> {
    /// Returns whether an alert's host has enough data within reach. A broker may be away for days, while its hosts
    /// have long been sending to the others.
    pub(super) fn can_see_past(
        &mut self,
        gap: &DataGap,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        if self.rule.is_logql() {
            return !self.may_hide_lines(gap, round);
        }

        let facts = &self.rule.facts;
        if gap.has_settled(self.rule, round.now_ms) {
            return true;
        }
        if gap.past_window_ms(self.rule, round.now_ms) < 0 || self.spans_hosts(alert) {
            return false;
        }

        // The newest sample within reach may be older than the one that made the alert fire, if only by a second.
        facts.first_selector.is_none()
            || self.has_sample_since(alert.held_ms + ARRIVAL_MS, alert, round)
    }

    /// Returns whether a pending alert that is not in the result has a newer sample than the last one that held.
    pub(super) fn has_seen_end(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        let series = alert.series.without_name();
        self.follows_newest_sample()
            && self.has_sample_since(alert.held_ms, alert, round)
            // That sample may have arrived only after the rule's own query.
            && self.ask(self.rule.query(), round).is_ok_and(|holding| !holding.contains(&series))
    }

    /// Returns whether the rule's query yields a series now that its partial answer lacked. The samples that seem to
    /// show a recovery may have come within reach only after that answer, so this is asked last.
    pub(super) fn has_come_within_reach(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        let series = alert.series.without_name();
        if self.rule.is_logql() || round.ignores_missing_data() || self.answered.contains(&series) {
            return false;
        }

        let query = self.rule.query();
        self.ask(query, round).is_ok_and(|holding| holding.by_labels.contains_key(&series))
    }

    /// Returns whether a condition may hold only because a broker has just failed. If that broker has the newest
    /// samples of a series, or its stale marker, a query finds the older ones that another broker has.
    pub(super) fn may_have_ended_unseen(
        &mut self,
        failed_ms: i64,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        if self.rule.is_logql() {
            return false;
        }

        if self.rule.for_ms > 0 {
            // Only a sample from after the failure is sure to be the newest, and it speaks only for its own metric.
            if !self.follows_newest_sample() || !self.has_sample_since(failed_ms, alert, round) {
                return true;
            }
        } else {
            // Without `for`, a wait could lose the alert of a short event, so it needs a sign of old samples.
            if self.rule.facts.window_ms > 0 {
                return false;
            }
            let has_waited = alert.active_ms < round.now_ms;
            let recent_s = (round.query_ms - RECENT_MS) as f64 / 1000.0;
            if has_waited
                || self.newest_sample_s(alert, round).is_some_and(|newest_s| newest_s < recent_s)
            {
                return true;
            }
        }

        // The newer samples may have come within reach only after the rule's own query.
        let series = alert.series.without_name();
        self.ask(self.rule.query(), round).is_ok_and(|holding| !holding.contains(&series))
    }

    /// Returns whether the newest sample of a series alone decides the rule's condition.
    fn follows_newest_sample(&self) -> bool {
        let facts = &self.rule.facts;
        facts.window_ms == 0 && facts.metrics.len() == 1 && !facts.has_aggregation
    }

    pub(super) fn has_sample_since(
        &mut self,
        at_ms: i64,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> bool {
        // Samples are read at the query's time, which lags by the group's `query_offset`.
        let since_ms = at_ms - (round.now_ms - round.query_ms) - ARRIVAL_MS;
        self.newest_sample_s(alert, round)
            .is_some_and(|seconds| seconds * 1000.0 >= since_ms as f64)
    }

    /// Returns the time of the newest sample behind an alert, or else of the newest that its host has of that metric.
    pub(super) fn newest_sample_s(
        &mut self,
        alert: &ActiveAlert,
        round: &mut EvaluationRound<'_>,
    ) -> Option<f64> {
        let selector = self.rule.facts.first_selector.as_ref()?;
        let times = self.ask(&format!("timestamp({selector})"), round).ok()?;
        let instance = alert.series.value(INSTANCE);
        let of_host = times.largest_of_instance(&alert.series).filter(|_| !instance.is_empty());
        times.by_labels.get(&alert.series.without_name()).copied().or(of_host)
    }

    /// Returns whether the window of a LogQL rule may have lines that are out of reach. A broker that is away gets no
    /// new ones.
    pub(super) fn may_hide_lines(&self, gap: &DataGap, round: &EvaluationRound<'_>) -> bool {
        round.query_ms - gap.since_ms < self.rule.facts.window_ms.saturating_add(SETTLE_MS)
    }
}

/// The usual scrape interval.
const RECENT_MS: i64 = 15_000;
/// A sample that is dated a little before an evaluation may have arrived after it.
const ARRIVAL_MS: i64 = 2_000;
