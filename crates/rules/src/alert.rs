//! An alert as a rule or another Prometheus server reports it for routing. Times are in ms since 1970.

use crate::labels::LabelSet;
use serde::{Deserialize, Serialize};

/// An alert that fires, or has fired. Its labels are its identity.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ReportedAlert {
    pub labels: LabelSet,
    pub annotations: LabelSet,
    /// When it began to fire.
    pub starts_ms: i64,
    /// It counts as resolved from then on. `None` while one of Strobe's rules fires it, so that an outage of
    /// the brokers resolves nothing.
    pub ends_ms: Option<i64>,
    /// The page of whatever has raised it.
    pub generator_url: String,
    /// `None` if it was posted to the API.
    pub origin: Option<RuleOrigin>,
}

/// What is known of an alert that one of Strobe's rules has raised.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct RuleOrigin {
    /// Identifies the rule across reloads and brokers.
    pub rule_id: String,
    /// When the expression first held; `for` counts from then.
    pub active_ms: i64,
    /// The last value, as Prometheus prints it.
    pub value: String,
    /// The labels of the series that the expression returned, by which its line in a chart is found.
    pub series: LabelSet,
    /// The expression to draw: the rule's own, without its comparison.
    pub chart_expression: String,
    /// The finite number that the expression is compared with, if there is one.
    pub threshold: Option<f64>,
    /// Why the rule cannot tell whether the alert still holds. Such an alert is not resolved.
    pub unknown_reason: Option<String>,
    /// Since when its condition has not held, while `keep_firing_for` keeps it firing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleared_ms: Option<i64>,
}

impl ReportedAlert {
    /// Returns whether the alert has ended by `now_ms`.
    #[must_use]
    pub fn is_resolved(&self, now_ms: i64) -> bool {
        self.ends_ms.is_some_and(|ends_ms| ends_ms <= now_ms)
    }
}

/// The annotation that says why an alert has ended, if not because its condition has.
pub const RESOLUTION: &str = "resolution";
