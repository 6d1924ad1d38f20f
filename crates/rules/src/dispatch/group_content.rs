//! What a group has to tell at one moment: its alerts that are not muted, and their acknowledgements.

use super::alert_table::{AlertTable, TrackedAlert};
use super::logs::excerpt;
use super::message::{AlertSnapshot, NOTICES_MAX};
use crate::labels::LabelFingerprint;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct GroupContent {
    pub(super) firing: BTreeSet<LabelFingerprint>,
    pub(super) resolved: BTreeSet<LabelFingerprint>,
    /// All alerts that have ended, also muted ones and former members.
    pub(super) ended: BTreeSet<LabelFingerprint>,
    pub(super) has_unacknowledged: bool,
    /// When the first reminder is due.
    pub(super) remind_ms: Option<i64>,
    /// The shortest time between reminders that anybody has asked for.
    pub(super) remind_every_ms: Option<i64>,
    pub(super) ack_notices: BTreeSet<String>,
}

impl GroupContent {
    /// Adds an alert. `reminded_ms` is the time of the group's last reminder.
    pub(super) fn add(
        &mut self,
        fingerprint: LabelFingerprint,
        tracked: &TrackedAlert,
        reminded_ms: i64,
    ) {
        if !tracked.is_firing {
            self.resolved.insert(fingerprint);
            return;
        }
        self.firing.insert(fingerprint);
        let Some(ack) = &tracked.ack else {
            self.has_unacknowledged = true;
            return;
        };

        // One reminder serves all alerts of the group.
        let due_ms = ack.remind_ms.map(|every_ms| ack.at_ms.max(reminded_ms) + every_ms);
        self.remind_ms = self.remind_ms.into_iter().chain(due_ms).min();
        self.remind_every_ms = self.remind_every_ms.into_iter().chain(ack.remind_ms).min();

        if self.ack_notices.len() < NOTICES_MAX {
            let separator = if ack.comment.is_empty() { "." } else { ": " };
            self.ack_notices.insert(excerpt(&format!("{}{separator}{}", ack.by, ack.comment)));
        }
    }

    /// Returns sentences on who is working on the alerts.
    pub(super) fn notices(&self) -> impl Iterator<Item = String> {
        let words = if self.has_unacknowledged { "Partly acknowledged" } else { "Acknowledged" };
        self.ack_notices.iter().map(move |notice| format!("{words} by {notice}"))
    }
}

#[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
pub(super) fn take_snapshots<'a>(
    alerts: &AlertTable,
    fingerprints: impl IntoIterator<Item = &'a LabelFingerprint>,
) -> BTreeMap<LabelFingerprint, AlertSnapshot> {
    let snapshot = |tracked: &TrackedAlert| AlertSnapshot {
        starts_ms: tracked.alert.starts_ms,
        // The end of a firing alert is only that of its lease.
        ends_ms: tracked.alert.ends_ms.filter(|_| !tracked.is_firing),
        content: Arc::clone(&tracked.alert),
    };
    fingerprints
        .into_iter()
        .map(|fingerprint| (*fingerprint, snapshot(&alerts.entries[fingerprint])))
        .collect()
}
