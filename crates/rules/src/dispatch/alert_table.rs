//! The alerts that fire, and those that have ended while a group or a queued message still needs them.

use super::group::GroupId;
use super::inhibition::InhibitionRole;
use super::record::{ChangeTracker, RecordTable};
use super::timer_queue::TimerQueue;
use crate::alert::ReportedAlert;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::matcher::MatcherSet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Says that somebody is working on an alert. It stops repeats and escalation, and ends with the alert.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct AlertAck {
    pub by: String,
    pub comment: String,
    pub at_ms: i64,
    /// If the alert still fires then, its receivers are notified again.
    pub until_ms: Option<i64>,
    /// The time between reminders.
    pub remind_ms: Option<i64>,
}

#[derive(Debug, Default)]
pub(super) struct AlertTable {
    pub(super) entries: BTreeMap<LabelFingerprint, TrackedAlert>,
    /// When a posted alert or an acknowledgement runs out.
    pub(super) timers: TimerQueue<LabelFingerprint>,
    bytes: usize,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct TrackedAlert {
    /// Shared with queued messages. It is stored beside the other fields.
    #[serde(skip)]
    pub(super) alert: Arc<ReportedAlert>,
    /// Not derived from the time, so that a clock that is set back revives nothing.
    pub(super) is_firing: bool,
    pub(super) updated_ms: i64,
    pub(super) lease: Option<PostedLease>,
    pub(super) ack: Option<AlertAck>,
    #[serde(skip)]
    pub(super) groups: Vec<GroupId>,
    /// The number of groups of which it is a former member.
    #[serde(skip)]
    pub(super) former_group_count: usize,
    #[serde(skip)]
    pub(super) roles: Vec<InhibitionRole>,
    #[serde(skip)]
    pub(super) silence_count: usize,
    #[serde(skip)]
    pub(super) message_count: usize,
}

/// How long a posted alert fires unless it is posted again.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct PostedLease {
    pub(super) length_ms: i64,
    /// Whether the sender has given the end, which otherwise comes from `resolve_timeout`.
    pub(super) is_explicit: bool,
    /// Whether the end has moved. Only the first renewal is stored.
    pub(super) is_renewed: bool,
}

impl AlertTable {
    /// Sets the content of an alert. A new entry does not fire yet.
    pub(super) fn put(
        &mut self,
        fingerprint: LabelFingerprint,
        alert: ReportedAlert,
    ) -> &mut TrackedAlert {
        let tracked = self.entries.entry(fingerprint).or_default();
        self.bytes = self.bytes + alert_bytes(&alert) - alert_bytes(&tracked.alert);
        tracked.alert = Arc::new(alert);
        tracked
    }

    pub(super) fn firing(&self, fingerprint: LabelFingerprint) -> Option<&TrackedAlert> {
        self.entries.get(&fingerprint).filter(|tracked| tracked.is_firing)
    }

    /// Returns an alert that fires, or that a group or a message refers to.
    pub(super) fn held_mut(&mut self, fingerprint: LabelFingerprint) -> &mut TrackedAlert {
        self.entries.get_mut(&fingerprint).expect("only unused alerts are removed")
    }

    pub(super) fn remove_if_unused(
        &mut self,
        fingerprint: LabelFingerprint,
        changes: &mut ChangeTracker,
    ) {
        let tracked = &self.entries[&fingerprint];
        let use_count = tracked.groups.len() + tracked.former_group_count + tracked.message_count;
        if !tracked.is_firing && use_count == 0 {
            self.bytes -= alert_bytes(&tracked.alert);
            self.entries.remove(&fingerprint);
            changes.mark(RecordTable::Alerts, fingerprint.0);
        }
    }

    pub(super) fn schedule(&mut self, fingerprint: LabelFingerprint) {
        let next_ms = self.firing(fingerprint).and_then(|tracked| {
            tracked.ack.iter().filter_map(|ack| ack.until_ms).chain(tracked.alert.ends_ms).min()
        });
        self.timers.set(fingerprint, next_ms);
    }

    /// Counts a silence that begins (1) or ends (-1), and returns the number of firing alerts that it matches.
    pub(super) fn count_silence(&mut self, matchers: &MatcherSet, change: isize) -> usize {
        let mut firing_count = 0;
        for tracked in
            self.entries.values_mut().filter(|tracked| matchers.matches(&tracked.alert.labels))
        {
            tracked.silence_count = tracked.silence_count.saturating_add_signed(change);
            firing_count += usize::from(tracked.is_firing);
        }
        firing_count
    }

    pub(super) fn fingerprints(&self) -> Vec<LabelFingerprint> {
        self.entries.keys().copied().collect()
    }

    /// Returns how much of the nearer limit is used.
    pub(super) fn percent_full(&self) -> usize {
        (self.entries.len() / (ALERTS_MAX / 100)).max(self.bytes / (BYTES_MAX / 100))
    }
}

pub(super) fn alert_bytes(alert: &ReportedAlert) -> usize {
    let origin = alert
        .origin
        .as_ref()
        .map(|origin| label_bytes(&origin.series) + origin.chart_expression.len());
    label_bytes(&alert.labels)
        + label_bytes(&alert.annotations)
        + alert.generator_url.len()
        + origin.unwrap_or(0)
}

pub(super) fn label_bytes(labels: &LabelSet) -> usize {
    labels.0.iter().map(|(name, value)| name.len() + value.len() + 2 * size_of::<String>()).sum()
}

const ALERTS_MAX: usize = 100_000;
const BYTES_MAX: usize = 128 << 20;
