//! An alert as lists show it: its state, its place in the order "worst first", and its JSON.

use super::rule_explanation::RuleExplanation;
use crate::visibility::VisibleAlerts;
use schemars::JsonSchema;
use serde::Serialize;
use std::cmp::Reverse;
use strobe_rules::default_rules::RuleAdjustments;
use strobe_rules::dispatch::{AlertAck, AlertView};
use strobe_rules::labels::{ALERT_NAME, LabelSet};

/// A firing alert.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct FiringAlert {
    /// Its id. As a number it would lose digits in JavaScript.
    pub fingerprint: String,
    pub name: String,
    pub severity: String,
    /// The machine that it is about; empty if there is none.
    pub host: String,
    pub labels: LabelSet,
    pub annotations: LabelSet,
    pub starts_ms: i64,
    pub state: AttentionState,
    /// Why its rule cannot tell whether it still applies.
    pub unknown_reason: Option<String>,
    /// Since when its condition has not held, while `keep_firing_for` keeps it firing.
    pub recovering_since_ms: Option<i64>,
    /// The ids of silences.
    pub silenced_by: Vec<String>,
    /// The fingerprints of alerts.
    pub inhibited_by: Vec<String>,
    /// The names of time intervals.
    pub muted_by: Vec<String>,
    /// Whether a recurring silence mutes it, or time intervals mute all its routes. Its state is then `silenced`.
    pub is_muted: bool,
    /// When that state ends, if that is known.
    pub muted_until_ms: Option<i64>,
    pub receivers: Vec<String>,
    pub ack: Option<AlertAck>,
    pub generator_url: String,
    /// `null` for an alert that another program has posted.
    pub rule: Option<FiringRule>,
}

/// The rule that has raised an alert.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct FiringRule {
    pub id: String,
    pub value: String,
    pub series: LabelSet,
    pub chart_expression: String,
    pub threshold: Option<f64>,
    #[serde(flatten)]
    pub explanation: RuleExplanation,
}

/// A firing alert, with what it is sorted by.
pub(super) struct ListedAlert<'a> {
    pub(super) view: AlertView<'a>,
    pub(super) state: AttentionState,
    pub(super) severity: &'a str,
    severity_rank: u8,
    visible: VisibleAlerts<'a>,
}

/// Whether an alert still needs somebody; the most urgent comes first.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Debug,
    Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AttentionState {
    Firing,
    Acknowledged,
    Silenced,
    Inhibited,
}

/// How many alerts are in each state.
#[derive(Debug, Default, Serialize, serde::Deserialize, schemars::JsonSchema)]
pub struct AttentionCounts {
    pub firing: usize,
    pub acknowledged: usize,
    pub silenced: usize,
    pub inhibited: usize,
    /// Those whose rule lacks data. Each is also counted in one of the states.
    pub unknown: usize,
}

impl<'a> ListedAlert<'a> {
    pub(super) fn new(visible: VisibleAlerts<'a>, view: AlertView<'a>) -> Self {
        let severity = view.alert.labels.value("severity");
        Self {
            view,
            state: AttentionState::of(&view),
            severity,
            severity_rank: severity_rank(severity),
            visible,
        }
    }

    /// Whether it always fires, to show that alerting works.
    pub(super) fn is_heartbeat(&self) -> bool {
        self.severity == "none"
    }

    /// Sorts the worst first. The fingerprint keeps pages from overlapping where all else is equal.
    pub(super) fn sort_key(&self) -> impl Ord + use<> {
        (
            self.is_heartbeat(),
            self.state,
            self.severity_rank,
            Reverse(self.view.alert.starts_ms),
            self.view.fingerprint,
        )
    }

    pub(super) fn describe(&self, adjustments: &RuleAdjustments) -> FiringAlert {
        let (view, alert) = (self.view, self.view.alert);
        let owned = |names: Vec<&str>| names.into_iter().map(str::to_owned).collect();
        let rule = alert.origin.as_ref().map(|origin| FiringRule {
            id: origin.rule_id.clone(),
            value: origin.value.clone(),
            series: origin.series.clone(),
            chart_expression: origin.chart_expression.clone(),
            threshold: origin.threshold,
            explanation: RuleExplanation::of(&origin.rule_id, &origin.series, adjustments),
        });
        let known = alert.origin.as_ref().filter(|origin| origin.unknown_reason.is_none());

        FiringAlert {
            fingerprint: view.fingerprint.to_string(),
            name: alert.labels.value(ALERT_NAME).to_owned(),
            severity: self.severity.to_owned(),
            host: host_of(&alert.labels).to_owned(),
            labels: alert.labels.clone(),
            annotations: alert.annotations.clone(),
            starts_ms: alert.starts_ms,
            state: self.state,
            unknown_reason: self.unknown_reason().map(str::to_owned),
            recovering_since_ms: known.and_then(|origin| origin.cleared_ms),
            silenced_by: owned(self.visible.silenced_by(&view)),
            inhibited_by: self.visible.inhibited_by(&view),
            muted_by: owned(view.muted_by()),
            is_muted: view.is_muted(),
            muted_until_ms: view.muted_until_ms(),
            receivers: owned(view.receivers()),
            ack: view.ack.cloned(),
            generator_url: alert.generator_url.clone(),
            rule,
        }
    }

    fn unknown_reason(&self) -> Option<&str> {
        self.visible.unknown_reason(&self.view)
    }
}

impl AttentionState {
    pub(super) fn of(view: &AlertView<'_>) -> Self {
        if view.is_silenced() || view.are_routes_muted() {
            Self::Silenced
        } else if view.inhibited_by().is_some() {
            Self::Inhibited
        } else if view.ack.is_some() {
            Self::Acknowledged
        } else {
            Self::Firing
        }
    }
}

impl AttentionCounts {
    pub(super) fn of<'a>(alerts: impl IntoIterator<Item = &'a ListedAlert<'a>>) -> Self {
        let mut counts = Self::default();
        for alert in alerts {
            counts.unknown += usize::from(alert.unknown_reason().is_some());
            match alert.state {
                AttentionState::Firing => counts.firing += 1,
                AttentionState::Acknowledged => counts.acknowledged += 1,
                AttentionState::Silenced => counts.silenced += 1,
                AttentionState::Inhibited => counts.inhibited += 1,
            }
        }
        counts
    }
}

/// Returns the name of the machine that an alert is about; empty if there is none.
pub(super) fn host_of(labels: &LabelSet) -> &str {
    let mut values = ["agent_host", "instance", "host"].into_iter().map(|name| labels.value(name));
    values.find(|value| !value.is_empty()).unwrap_or_default()
}

fn severity_rank(severity: &str) -> u8 {
    let is_one_of = |words: &[&str]| words.iter().any(|word| severity.eq_ignore_ascii_case(word));
    if is_one_of(&["critical", "page", "emergency", "fatal", "disaster"]) {
        0
    } else if is_one_of(&["error", "high", "major"]) {
        1
    } else if is_one_of(&["info", "notice", "low", "debug"]) {
        3
    } else {
        // The label is free text. An unknown word counts as a warning, rather than being buried.
        2
    }
}
