//! What the lists of rules and alerts say about a default rule, for people who read no PromQL.

use schemars::JsonSchema;
use serde::Serialize;
use strobe_rules::default_rules::{RuleAdjustments, RuleGuide};
use strobe_rules::labels::LabelSet;

/// What a rule means, for those who get its alert.
#[derive(Debug, Default, Serialize, serde::Deserialize, JsonSchema)]
pub struct RuleExplanation {
    /// When a default rule fires, in a sentence.
    pub meaning: Option<String>,
    pub chart: Option<RuleChart>,
}

/// The quantity that explains the alerts of a default rule.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct RuleChart {
    title: String,
    expression: String,
    #[schemars(extend("enum" = ["percent", "bytes", "bytes/s", "seconds", "days", "celsius", "per-second", "count", "state"]))]
    unit: String,
    /// The part of a host that it is about, such as `cpu` or `filesystem`.
    topic: String,
    threshold: Option<f64>,
}

impl RuleExplanation {
    /// The chart is narrowed to the series with `labels`.
    pub(super) fn of(rule_id: &str, labels: &LabelSet, adjustments: &RuleAdjustments) -> Self {
        let Some(guide) = RuleGuide::all().iter().find(|guide| guide.rule_id == rule_id) else {
            return Self::default();
        };
        let threshold = adjustments.threshold(guide);
        let chart = guide.chart.as_ref().map(|chart| RuleChart {
            title: chart.title.clone(),
            expression: chart.expression(labels),
            unit: chart.unit.clone(),
            topic: chart.topic.clone(),
            threshold: threshold.filter(|_| chart.has_threshold),
        });
        Self { meaning: Some(guide.meaning(threshold)), chart }
    }
}
