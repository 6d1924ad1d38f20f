//! One message for one channel, and what came of sending it. A channel is one way out of a receiver.

use crate::alert::ReportedAlert;
use crate::labels::{LabelFingerprint, LabelSet};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// Names a channel: the second entry of the `email_configs` of `ops` is `ops`, `email`, 1.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ChannelId {
    pub receiver: String,
    pub kind: String,
    pub index: usize,
}

/// What one channel is to be told about one group of alerts.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Notification {
    /// The same in every attempt, at whichever broker: the `Message-ID` and the idempotency key.
    pub id: String,
    pub channel: ChannelId,
    /// Alertmanager's `groupKey`.
    pub group_key: String,
    pub group_labels: LabelSet,
    pub alerts: Vec<ReportedAlert>,
    /// The time at which each of `alerts` counts as firing or resolved.
    pub decided_ms: i64,
    /// Sentences for the reader on why this comes: a reminder, an escalation, a summary, a failing channel.
    pub notices: Vec<String>,
    /// Whether an earlier attempt may have arrived.
    pub may_be_repeat: bool,
}

/// What the dispatcher knows of a notification besides its content.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NotificationContext {
    pub(crate) reason: NotificationReason,
    /// The `labels` of the route, as templates.
    pub(crate) route_labels: LabelSet,
    /// What stood out when its alerts began. Only the default message shows it.
    pub causes: BTreeMap<LabelFingerprint, AlertCause>,
}

/// What may explain an alert. Each part may be empty.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AlertCause {
    /// One sentence for each process or error pattern, the most likely first.
    pub findings: Vec<String>,
    /// "What changed?" for the alert's host and time.
    #[serde(rename = "changesURL")]
    pub changes_url: String,
    /// The last lines that a failed job has reported.
    pub job_output: Vec<String>,
    /// The page of that job.
    #[serde(rename = "jobURL")]
    pub job_url: String,
}

/// Why a notification is sent. The most important comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NotificationReason {
    First,
    NewAlerts,
    SomeResolved,
    AllResolved,
    Repeat,
    #[default]
    #[serde(other)]
    Unknown,
}

/// The result of one attempt to send a notification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeliveryOutcome {
    pub status: DeliveryStatus,
    /// The other side's answer, or the error. It is short, and holds no secret.
    pub answer: String,
    /// How long the other side has asked to be left alone.
    pub retry_after_ms: Option<i64>,
}

/// Whether a notification has arrived, and whether trying again can help.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryStatus {
    Delivered,
    /// It has not arrived, and may later: no connection, HTTP 5xx or 429, SMTP 4xx.
    Deferred,
    /// It was sent and no answer came, so the next attempt may be a repeat.
    Unanswered,
    /// The same message would be refused again.
    Rejected,
}

impl NotificationContext {
    /// Returns whether the message is the first to tell of some alert.
    #[must_use]
    pub fn has_new_alerts(&self) -> bool {
        matches!(self.reason, NotificationReason::First | NotificationReason::NewAlerts)
    }

    /// Returns the reason in the words of Alertmanager's `notification_reason`.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self.reason {
            NotificationReason::First => "first notification",
            NotificationReason::NewAlerts => "new alerts added",
            NotificationReason::SomeResolved => "some alerts resolved",
            NotificationReason::AllResolved => "all alerts resolved",
            NotificationReason::Repeat => "repeat interval elapsed",
            NotificationReason::Unknown => "unknown",
        }
    }
}

impl NotificationReason {
    /// Returns the reason of one message that replaces two.
    pub(crate) fn merged_with(self, later: Self, is_firing: bool) -> Self {
        match self.min(later) {
            _ if !is_firing => Self::AllResolved,
            Self::AllResolved => Self::SomeResolved,
            reason => reason,
        }
    }
}

impl fmt::Display for ChannelId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}/{}", self.receiver, self.kind, self.index)
    }
}

impl FromStr for ChannelId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // The name of a receiver may contain slashes.
        let mut parts = text.rsplitn(3, '/');
        match (parts.next().map(str::parse), parts.next(), parts.next()) {
            (Some(Ok(index)), Some(kind), Some(receiver)) => {
                Ok(Self { receiver: receiver.to_owned(), kind: kind.to_owned(), index })
            }
            _ => Err(format!("{text:?} is not a channel; expected a name such as ops/email/0")),
        }
    }
}
