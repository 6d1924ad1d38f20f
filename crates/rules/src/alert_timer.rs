//! The timers of `for` and `keep_firing_for`, on their way between the rules and the replicated alert records.
//!
//! `ALERTS_FOR_STATE` cannot carry a timer over a failover. Its end may be on the broker that has failed, it does not
//! hold the breaks of `for_share`, and anybody can write it.

use crate::labels::{LabelFingerprint, LabelSet};
use serde::{Deserialize, Serialize};

/// How far a pending alert has got towards firing, or a cleared one towards its end. It is stored as JSON.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AlertTimer {
    pub(crate) rule_id: String,
    /// Without the external labels.
    pub(crate) labels: LabelSet,
    /// The labels that the expression returned.
    pub(crate) series: LabelSet,
    pub(crate) active_ms: i64,
    pub(crate) breaks: PendingBreaks,
    /// When the condition of a firing alert ceased to hold. `None` if the alert is pending.
    pub(crate) cleared_ms: Option<i64>,
    /// Why the alert is held back, or its condition cannot be seen.
    pub(crate) unknown_reason: Option<String>,
}

/// The times in which the condition of a pending alert did not hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PendingBreaks {
    /// The length of those that are over.
    pub(crate) past_ms: i64,
    /// When the present one began.
    pub(crate) since_ms: Option<i64>,
}

/// What the rules tell the dispatcher about timers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TimerChange {
    /// A timer has begun or changed.
    Set(AlertTimer),
    /// An alert has ended or fired, or the condition of a firing one holds again.
    End { rule_id: String, alert: LabelFingerprint },
    /// An alert has ended, and its series get stale markers.
    EndSeries(LabelFingerprint),
    /// Other rules are in force, and their timers follow.
    EndAll,
}

/// The timers that a predecessor has left.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SavedTimers {
    pub(crate) timers: Vec<AlertTimer>,
    /// The rules ran until then at least.
    pub(crate) saved_ms: i64,
    /// Whether an alert without a timer is sure not to have been pending.
    pub(crate) is_complete: bool,
    /// The alerts that have ended last. Their stale markers may not have been stored.
    pub(crate) ended: Vec<LabelFingerprint>,
}

impl PendingBreaks {
    /// Returns one break that has lasted since the alert became pending.
    pub(crate) fn whole(active_ms: i64) -> Self {
        Self { past_ms: 0, since_ms: Some(active_ms) }
    }

    pub(crate) fn total_ms(self, now_ms: i64) -> i64 {
        self.past_ms + self.since_ms.map_or(0, |since_ms| (now_ms - since_ms).max(0))
    }
}
