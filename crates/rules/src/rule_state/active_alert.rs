//! One pending or firing alert, and the forms in which it leaves its rule: as a report and as series.

use super::source::{RecordedSample, RuleSettings};
use crate::alert::{ReportedAlert, RuleOrigin};
use crate::alert_timer::PendingBreaks;
use crate::labels::LabelSet;
use crate::rule_file::{ALERTS, RuleDefinition};
use strobe_promql::{NAME, SeriesLabels, number};

/// An alert that is pending or firing.
#[derive(Clone, Debug, Default)]
pub struct ActiveAlert {
    /// Its identity, without the external labels.
    pub labels: LabelSet,
    pub annotations: LabelSet,
    /// The labels that the expression returned.
    pub series: SeriesLabels,
    pub value: f64,
    /// When the expression first held.
    pub active_ms: i64,
    /// When it began to fire; `None` while it is pending.
    pub fired_ms: Option<i64>,
    /// When the expression ceased to hold, while `keep_firing_for` keeps the alert.
    pub cleared_ms: Option<i64>,
    /// When the expression is last known to have held.
    pub(super) held_ms: i64,
    pub(super) doubt: Option<AlertDoubt>,
    pub(super) provenance: AlertProvenance,
    pub(super) breaks: PendingBreaks,
    /// When it was taken over after a restart or a failover, if it fired then.
    pub(super) restored_ms: Option<i64>,
    /// When it was taken over as pending, unless it was already being held back.
    pub(super) inherited_ms: Option<i64>,
    /// Whether its rule was changed across that restart.
    pub(super) has_new_rule: bool,
    /// Whether its rule would give it more labels by now than it began with.
    pub(super) has_kept_labels: bool,
    /// Since when the result has its series twice, with its host's former labels and with new ones.
    pub(super) doubled_since_ms: Option<i64>,
}

/// Why it is unknown whether an alert holds.
#[derive(Clone, Debug)]
pub(super) struct AlertDoubt {
    pub(super) cause: DoubtCause,
    pub(super) reason: String,
    /// When the alert became unknown, for whichever cause.
    pub(super) since_ms: i64,
    pub(super) cause_since_ms: i64,
}

/// The causes differ in how long data is waited for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DoubtCause {
    /// Something is known to be broken, and has an alert of its own: the host, a broker or the rule.
    Outage,
    /// Nothing comes from the source of the series, and nothing tells why.
    SilentSource,
    /// The source sends other series but not this one, as after a disk was unmounted.
    EndedSeries,
}

/// Where an alert has come from, until its rule sees it in a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum AlertProvenance {
    #[default]
    Evaluated,
    /// It fired before a restart or at another broker, or was pending before a long outage.
    Restored,
    /// Another expression raised it, whose series may have had other labels.
    Edited,
}

impl ActiveAlert {
    /// Returns why the rule cannot tell whether the alert holds.
    #[must_use]
    pub fn unknown_reason(&self) -> Option<&str> {
        self.doubt.as_ref().map(|doubt| doubt.reason.as_str())
    }

    /// Returns `pending` or `firing`, as Prometheus names the states.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        if self.fired_ms.is_some() { "firing" } else { "pending" }
    }

    pub(super) fn series_labels(&self) -> SeriesLabels {
        SeriesLabels::from_pairs(self.labels.0.clone())
    }

    /// Takes over the history of the same alert in the round before. Its condition holds now.
    pub(super) fn continue_from(&mut self, before: &Self, now_ms: i64) {
        // A clock that was set back must not keep an alert pending until it has caught up.
        self.active_ms = before.active_ms.min(now_ms);
        self.fired_ms = before.fired_ms;
        self.doubt.clone_from(&before.doubt);
        self.breaks = PendingBreaks { past_ms: before.breaks.total_ms(now_ms), since_ms: None };
        self.restored_ms = before.restored_ms;
        self.inherited_ms = before.inherited_ms;
        self.has_new_rule = before.has_new_rule;

        // The first notification may be sent many rounds after the one that made the note.
        let note = before.annotations.value(MISSING_SAMPLES);
        if !note.is_empty() && self.annotations.value(MISSING_SAMPLES).is_empty() {
            self.annotations.set(MISSING_SAMPLES, note);
        }
    }

    /// Returns how much time counts towards `for`.
    pub(super) fn held_for_ms(&self, now_ms: i64) -> i64 {
        now_ms - self.active_ms - self.breaks.total_ms(now_ms)
    }

    /// Notes that the condition of this pending alert does not hold, and returns whether the alert stays.
    pub(super) fn outlasts_break(&mut self, rule: &RuleDefinition, now_ms: i64) -> bool {
        // The time in which an alert was held back is no evidence of a fault.
        if rule.for_share >= 1.0 || self.doubt.is_some() {
            return false;
        }
        self.breaks.since_ms.get_or_insert(now_ms);
        let held_ms = self.held_for_ms(now_ms).min(rule.for_ms);
        let total_ms = held_ms + self.breaks.total_ms(now_ms);
        held_ms > 0 && held_ms as f64 >= rule.for_share * total_ms as f64
    }

    /// Returns whether it was restored less than `within_ms` ago.
    pub(super) fn was_restored_within(&self, within_ms: i64, now_ms: i64) -> bool {
        self.restored_ms.is_some_and(|at_ms| (0..within_ms).contains(&(now_ms - at_ms)))
    }

    /// Returns whether a series with further labels may stand for this alert.
    pub(super) fn may_have_gained_labels(&self, now_ms: i64) -> bool {
        self.has_kept_labels || self.has_new_rule && self.was_restored_within(UPGRADE_MS, now_ms)
    }

    pub(super) fn mark_unknown(&mut self, cause: DoubtCause, reason: String, now_ms: i64) {
        // A new cause has its own time: a host that is back after a day needs a moment to fill a rate's window.
        let before = self.doubt.as_ref();
        let since_ms = before.map_or(now_ms, |doubt| doubt.since_ms.min(now_ms));
        let cause_since_ms = before
            .filter(|doubt| doubt.cause == cause)
            .map_or(now_ms, |doubt| doubt.cause_since_ms.min(now_ms));
        self.doubt = Some(AlertDoubt { cause, reason, since_ms, cause_since_ms });
    }

    /// Ends the doubt about a pending alert. If there is still a reason for it, the alert gets a note.
    pub(super) fn end_wait(&mut self, remaining_reason: impl FnOnce(&Self) -> Option<String>) {
        if self.doubt.take().is_some()
            && let Some(reason) = remaining_reason(self)
        {
            self.annotations.set(MISSING_SAMPLES, &format!("Began on incomplete data: {reason}."));
        }
    }

    /// Returns how long the alert has been unknown.
    pub(super) fn unknown_for_ms(&self, now_ms: i64) -> i64 {
        self.doubt.as_ref().map_or(0, |doubt| now_ms - doubt.since_ms)
    }

    /// Returns whether the alert has been unknown for as long as its rule allows.
    pub(super) fn is_unknown_too_long(&self, rule: &RuleDefinition, now_ms: i64) -> bool {
        let Some(doubt) = &self.doubt else { return false };
        let cause_ms_max = match doubt.cause {
            DoubtCause::Outage => UNKNOWN_MS_MAX,
            DoubtCause::SilentSource => rule.holding.wait_ms(SILENT_SOURCE_MS),
            DoubtCause::EndedSeries => rule.holding.wait_ms(ENDED_SERIES_MS),
        };

        // The second limit ends an alert whose causes take turns.
        cause_ms_max <= now_ms - doubt.cause_since_ms
            || UNKNOWN_MS_MAX.max(cause_ms_max) <= now_ms - doubt.since_ms
    }

    /// Returns whether a report of this alert would say the same as one of `before`.
    pub(super) fn reports_same_as(&self, before: &Self) -> bool {
        self.fired_ms == before.fired_ms
            && self.value.to_bits() == before.value.to_bits()
            && self.annotations == before.annotations
            && self.unknown_reason() == before.unknown_reason()
            && self.cleared_ms == before.cleared_ms
    }

    /// Returns the alert for routing, unless it is pending.
    pub(super) fn report(
        &self,
        rule: &RuleDefinition,
        settings: &RuleSettings,
    ) -> Option<ReportedAlert> {
        let starts_ms = self.fired_ms?;
        let origin = RuleOrigin {
            rule_id: rule.id.clone(),
            active_ms: self.active_ms,
            value: number(self.value),
            series: self.series.iter().collect(),
            chart_expression: rule.chart_expression.clone(),
            threshold: rule.threshold,
            unknown_reason: self.unknown_reason().map(str::to_owned),
            cleared_ms: self.cleared_ms,
        };
        Some(ReportedAlert {
            labels: settings.routed_labels(&self.labels),
            annotations: self.annotations.clone(),
            starts_ms,
            ends_ms: None,
            generator_url: format!("{}/#/alerts/rules?rule={}", settings.external_url, rule.id),
            origin: Some(origin),
        })
    }

    /// Returns its samples of `ALERTS` and `ALERTS_FOR_STATE`.
    pub(super) fn samples(&self) -> [RecordedSample; 2] {
        let mut for_state = self.series_labels();
        let mut state = for_state.clone();
        for_state.set(NAME, ALERTS_FOR_STATE.to_owned());
        state.set(NAME, ALERTS.to_owned());
        state.set("alertstate", self.state_name().to_owned());

        let active_seconds = self.active_ms.div_euclid(1000) as f64;
        [
            RecordedSample { labels: state, value: 1.0 },
            RecordedSample { labels: for_state, value: active_seconds },
        ]
    }
}

/// After a restart, the series of the old version leave a query's look-back and those of the new one arrive.
const UPGRADE_MS: i64 = 600_000;
/// The series whose value is the time, in seconds, since which an alert's expression has held.
pub(super) const ALERTS_FOR_STATE: &str = "ALERTS_FOR_STATE";
/// The annotation of an alert that has begun because its wait for samples reached its limit.
const MISSING_SAMPLES: &str = "missing_samples";
/// Outlasts a restart of an agent, and the time that a broker takes to notice a lost host.
pub(super) const ENDED_SERIES_MS: i64 = 60_000;
/// After a restart, agents try to connect at least every 8 s, and then send what they have kept.
pub(super) const BACKLOG_MS: i64 = 20_000;
const SILENT_SOURCE_MS: i64 = 3_600_000;
const UNKNOWN_MS_MAX: i64 = 7 * 86_400_000;
