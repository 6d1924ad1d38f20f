//! Turns pending and cleared alerts into the timers that are replicated, and back.

use super::active_alert::{ActiveAlert, DoubtCause};
use super::evidence::is_held_for_lost_host;
use super::group::RuleGroupState;
use super::rule::RuleState;
use crate::alert_timer::{AlertTimer, TimerChange};
use crate::labels::LabelFingerprint;
use strobe_promql::SeriesLabels;

impl RuleGroupState {
    /// Returns the changes that set all timers.
    pub fn timers(&self) -> impl Iterator<Item = TimerChange> {
        self.rules.iter().flat_map(|rule| {
            rule.alerts().filter(|alert| alert.has_timer()).map(|alert| rule.timer_change(alert))
        })
    }

    /// Returns what has happened to the timers since `before`, which is an earlier state of this group.
    #[must_use]
    pub fn timer_changes_since(&self, before: &Self) -> Vec<TimerChange> {
        let mut changes = Vec::new();
        for (rule, earlier) in self.rules.iter().zip(&before.rules) {
            for (key, alert) in earlier.alerts.iter() {
                if alert.has_timer() && rule.timed_alert(*key).is_none() {
                    let rule_id = rule.definition.id.clone();
                    changes.push(TimerChange::End { rule_id, alert: *key });
                }
                if !rule.alerts.contains_key(key) {
                    changes.push(TimerChange::EndSeries(*key));
                }
            }

            for (key, alert) in rule.alerts.iter().filter(|(_, alert)| alert.has_timer()) {
                if !earlier.timed_alert(*key).is_some_and(|old| alert.has_same_timer(old)) {
                    changes.push(rule.timer_change(alert));
                }
            }
        }
        changes
    }
}

impl RuleState {
    fn timed_alert(&self, key: LabelFingerprint) -> Option<&ActiveAlert> {
        self.alerts.get(&key).filter(|alert| alert.has_timer())
    }

    fn timer_change(&self, alert: &ActiveAlert) -> TimerChange {
        TimerChange::Set(AlertTimer {
            rule_id: self.definition.id.clone(),
            labels: alert.labels.clone(),
            series: alert.series.iter().collect(),
            active_ms: alert.active_ms,
            breaks: alert.breaks,
            cleared_ms: alert.cleared_ms,
            unknown_reason: alert.unknown_reason().map(str::to_owned),
        })
    }
}

impl ActiveAlert {
    /// Makes the pending alert of a timer that was current at `saved_ms`.
    pub(super) fn of_timer(timer: AlertTimer, saved_ms: i64, now_ms: i64) -> Self {
        let mut alert = Self {
            labels: timer.labels,
            series: SeriesLabels::from_pairs(timer.series.0),
            active_ms: timer.active_ms,
            held_ms: saved_ms,
            breaks: timer.breaks,
            // It waits for the backlog only once. Otherwise frequent failovers would keep it from firing.
            inherited_ms: timer.unknown_reason.is_none().then_some(now_ms),
            ..Self::default()
        };
        if let Some(reason) = timer.unknown_reason {
            alert.mark_unknown(DoubtCause::Outage, reason, now_ms);
        }
        alert
    }

    fn has_timer(&self) -> bool {
        self.fired_ms.is_none() || self.cleared_ms.is_some()
    }

    fn has_same_timer(&self, other: &Self) -> bool {
        // The text of a reason can change in every round, and only that about a lost host affects the timer.
        self.active_ms == other.active_ms
            && self.breaks == other.breaks
            && self.cleared_ms == other.cleared_ms
            && self.series == other.series
            && self.doubt.is_some() == other.doubt.is_some()
            && is_held_for_lost_host(self) == is_held_for_lost_host(other)
    }
}
