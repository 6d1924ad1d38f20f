//! A message that waits for its channel.
//!
//! Its record refers to alerts by fingerprint, so their labels and annotations are stored once, however many
//! messages name them. From its first attempt on, its list of alerts does not change.

use super::group::GroupId;
use super::logs::{DeliveryEntry, excerpt};
use crate::alert::ReportedAlert;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::notification::{ChannelId, DeliveryStatus, Notification, NotificationReason};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct QueuedMessage {
    pub(super) id: String,
    pub(super) channel: ChannelId,
    /// `None` in a summary of several groups.
    pub(super) group: Option<GroupId>,
    pub(super) group_key: String,
    pub(super) group_labels: LabelSet,
    /// The `labels` of the route, as templates.
    #[serde(default)]
    pub(super) route_labels: LabelSet,
    #[serde(default)]
    pub(super) reason: NotificationReason,
    pub(super) alerts: BTreeMap<LabelFingerprint, AlertSnapshot>,
    /// The firing alerts of which no earlier message tells the channel.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) introduced: BTreeSet<LabelFingerprint>,
    pub(super) decided_ms: i64,
    pub(super) notices: Vec<String>,
    /// The receivers that hear of the same change, and so need no copy if this channel fails.
    pub(super) audience: BTreeSet<String>,
    /// How many later messages it has taken in.
    pub(super) merged_count: usize,
    #[serde(skip)]
    pub(super) attempts: AttemptState,
}

/// An alert as it was when the message was decided.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct AlertSnapshot {
    pub(super) starts_ms: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ends_ms: Option<i64>,
    #[serde(skip)]
    pub(super) content: Arc<ReportedAlert>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct AttemptState {
    pub(super) count: u32,
    pub(super) is_in_flight: bool,
    pub(super) may_have_arrived: bool,
    /// The entry of the delivery log that the next failure replaces.
    #[serde(skip)]
    pub(super) log_key: Option<u64>,
    /// Whether the message waits only for the sake of its resolutions.
    #[serde(skip)]
    pub(super) was_rejected: bool,
}

impl QueuedMessage {
    /// Takes in a later message. Of an alert that both name, the later state counts.
    pub(super) fn merge(&mut self, later: Self) {
        // A summary of several groups can claim only the labels that they share.
        if self.group != later.group {
            self.group = None;
            self.group_labels.0.retain(|name, value| later.group_labels.value(name) == value);
            self.group_key = format!("summary:{}", self.group_labels);
            self.route_labels.0.retain(|name, value| later.route_labels.value(name) == value);
        }

        // An alert that ends here and begins again there is still known to the channel from its last episode.
        let introduced = later.introduced.into_iter();
        self.introduced.extend(introduced.filter(|alert| !self.alerts.contains_key(alert)));
        self.alerts.extend(later.alerts);
        let is_firing = self.alerts.values().any(|snapshot| snapshot.ends_ms.is_none());
        self.reason = self.reason.merged_with(later.reason, is_firing);
        self.decided_ms = later.decided_ms;
        // A receiver that has heard of only one of the two still needs a copy if this channel fails.
        self.audience.retain(|receiver| later.audience.contains(receiver));
        self.merged_count += 1 + later.merged_count;
        for notice in later.notices {
            if self.notices.len() < NOTICES_MAX && !self.notices.contains(&notice) {
                self.notices.push(notice);
            }
        }
    }

    pub(super) fn to_notification(&self) -> Notification {
        let mut snapshots: Vec<&AlertSnapshot> = self.alerts.values().collect();
        snapshots.sort_by_cached_key(|snapshot| message_order(&snapshot.content.labels));

        // Readers tell a resolved alert by its end, which another clock may have put into the future.
        let to_alert = |snapshot: &AlertSnapshot| ReportedAlert {
            starts_ms: snapshot.starts_ms,
            ends_ms: snapshot.ends_ms.map(|ends_ms| ends_ms.min(self.decided_ms)),
            ..ReportedAlert::clone(&snapshot.content)
        };
        let summary = (0 < self.merged_count)
            .then(|| format!("This summarises {} delayed messages.", self.merged_count + 1));
        Notification {
            id: self.id.clone(),
            channel: self.channel.clone(),
            group_key: self.group_key.clone(),
            group_labels: self.group_labels.clone(),
            alerts: snapshots.into_iter().map(to_alert).collect(),
            decided_ms: self.decided_ms,
            notices: summary.into_iter().chain(self.notices.iter().cloned()).collect(),
            may_be_repeat: self.attempts.may_have_arrived,
        }
    }

    pub(super) fn to_log_entry(
        &self,
        status: DeliveryStatus,
        answer: &str,
        at_ms: i64,
    ) -> DeliveryEntry {
        let firing = self.alerts.values().filter(|snapshot| snapshot.ends_ms.is_none()).count();
        DeliveryEntry {
            at_ms,
            channel: self.channel.clone(),
            id: self.id.clone(),
            group_labels: self.group_labels.clone(),
            firing,
            resolved: self.alerts.len() - firing,
            attempt: self.attempts.count,
            status,
            answer: excerpt(answer),
            may_be_repeat: self.attempts.may_have_arrived,
        }
    }
}

/// Alertmanager's order, on which templates rely that show the first alert: by job, instance, then all labels.
fn message_order(labels: &LabelSet) -> impl Ord {
    let leading =
        ["job", "instance"].map(|name| (labels.value(name).is_empty(), labels.value(name)));
    (leading, labels.0.len(), labels)
}

pub(super) const NOTICES_MAX: usize = 10;
