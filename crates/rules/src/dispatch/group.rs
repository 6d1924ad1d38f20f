//! The alerts that one route sends in one message, and what each channel was last told of them.
//!
//! Changes are told at ticks: `group_wait` after the first alert, then every `group_interval`. A tick at which
//! nothing can have changed is skipped, so a quiet group costs nothing.
//!
//! A channel that was told that an alert fires is owed its resolution, whatever mutes the alert or wherever a
//! reload routes it. So a group outlives its route for as long as it has former members.

use super::record::hash_key;
use crate::duration::MINUTE_MS;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::notification::ChannelId;
use crate::routing::AlertRoute;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Identifies a group across restarts and reloads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(super) struct GroupId(pub(super) u64);

#[derive(Debug)]
pub(super) struct AlertGroup {
    /// The root, if the group has only former members.
    pub(super) route_index: usize,
    pub(super) key: String,
    pub(super) labels: LabelSet,
    pub(super) members: BTreeSet<LabelFingerprint>,
    /// Alerts that a channel was told of here, and that a reload has routed elsewhere.
    pub(super) former_members: BTreeSet<LabelFingerprint>,
    /// The next tick that is not skipped.
    pub(super) due_tick_ms: Option<i64>,
    pub(super) progress: GroupProgress,
}

/// The part of a group that is stored. The rest follows from the alerts and the routes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct GroupProgress {
    /// The first tick after the last one that took place.
    pub(super) next_tick_ms: i64,
    pub(super) receipts: Vec<ChannelReceipt>,
    /// How many steps of the escalation have been taken.
    pub(super) escalation_level: usize,
    /// Since when the current step waits for an acknowledgement.
    pub(super) unanswered_ms: Option<i64>,
    pub(super) reminded_ms: i64,
    /// Whose acknowledgement has run out since the last tick.
    pub(super) lapsed_ack_by: Option<String>,
    /// Receivers that are told too, each with the failing channel that it stands in for.
    pub(super) fallbacks: BTreeMap<String, ChannelId>,
    #[serde(default)]
    pub(super) origin: Option<GroupOrigin>,
}

/// Gives a group its key and its labels when its route no longer exists.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupOrigin {
    pub(super) route_key: String,
    pub(super) label_names: BTreeSet<String>,
}

/// The content of the last message that was queued for a channel.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct ChannelReceipt {
    pub(super) channel: ChannelId,
    pub(super) at_ms: i64,
    pub(super) firing: BTreeSet<LabelFingerprint>,
    pub(super) resolved: BTreeSet<LabelFingerprint>,
    /// Alerts that an earlier message named as firing, and that this one left out.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) omitted: BTreeSet<LabelFingerprint>,
    /// Open alerts whose messages were all given up, and have certainly not arrived. They are owed no resolution.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) unheard: BTreeSet<LabelFingerprint>,
    /// Whether that message was given up.
    pub(super) is_lost: bool,
}

impl GroupId {
    pub(super) fn new(route: &AlertRoute, labels: &LabelSet) -> Self {
        let twin_number = route.twin_number.to_string();
        let texts = labels.0.iter().flat_map(|(name, value)| [name, value]);
        Self(hash_key(texts.chain([&route.key, &route.receiver, &twin_number]).map(String::as_str)))
    }
}

impl AlertGroup {
    /// Returns a group without alerts.
    pub(super) fn new(origin: GroupOrigin, alert: &LabelSet, progress: GroupProgress) -> Self {
        let labels: LabelSet =
            alert.0.iter().filter(|(name, _)| origin.label_names.contains(*name)).collect();
        Self {
            route_index: 0,
            key: format!("{}:{labels}", origin.route_key),
            labels,
            members: BTreeSet::new(),
            former_members: BTreeSet::new(),
            due_tick_ms: None,
            progress: GroupProgress { origin: Some(origin), ..progress },
        }
    }

    /// Returns whether an alert is a member or a former member.
    pub(super) fn holds(&self, fingerprint: LabelFingerprint) -> bool {
        self.members.contains(&fingerprint) || self.former_members.contains(&fingerprint)
    }

    /// Makes sure that the first tick from `at_ms` on takes place, and returns the time of the next tick.
    pub(super) fn request_tick(&mut self, route: &AlertRoute, at_ms: i64) -> i64 {
        let from_ms = at_ms.max(self.progress.next_tick_ms);
        // Rounding up keeps ticks whole intervals apart, however many were skipped.
        let tick_ms =
            from_ms + (self.progress.next_tick_ms - from_ms).rem_euclid(route.group_interval_ms);
        *self.due_tick_ms.insert(self.due_tick_ms.map_or(tick_ms, |due_ms| due_ms.min(tick_ms)))
    }
}

impl GroupProgress {
    pub(super) fn receipt(&self, channel: &ChannelId) -> Option<&ChannelReceipt> {
        self.receipts.iter().find(|receipt| receipt.channel == *channel)
    }

    pub(super) fn receipt_mut(&mut self, channel: &ChannelId) -> &mut ChannelReceipt {
        let found = self.receipts.iter().position(|receipt| receipt.channel == *channel);
        let index = found.unwrap_or_else(|| {
            self.receipts
                .push(ChannelReceipt { channel: channel.clone(), ..ChannelReceipt::default() });
            self.receipts.len() - 1
        });
        &mut self.receipts[index]
    }

    /// Returns the times of past events, from which timers count.
    pub(super) fn past_times_mut(&mut self) -> impl Iterator<Item = &mut i64> {
        let receipts = self.receipts.iter_mut().map(|receipt| &mut receipt.at_ms);
        receipts.chain(&mut self.unanswered_ms).chain([&mut self.reminded_ms])
    }
}

impl ChannelReceipt {
    /// Returns the alerts that fire as far as the channel knows.
    pub(super) fn open_alerts(&self) -> BTreeSet<LabelFingerprint> {
        &self.firing | &self.omitted
    }

    pub(super) fn is_open(&self, fingerprint: LabelFingerprint) -> bool {
        self.firing.contains(&fingerprint) || self.omitted.contains(&fingerprint)
    }

    pub(super) fn forget(&mut self, fingerprint: LabelFingerprint) {
        self.firing.remove(&fingerprint);
        self.omitted.remove(&fingerprint);
        self.unheard.remove(&fingerprint);
    }

    pub(super) fn repeat_ms(&self, route: &AlertRoute) -> i64 {
        // Once a wrong password is corrected, nobody should have to wait hours for what it has held up.
        let limit_ms = if self.is_lost { LOST_REPEAT_MS } else { i64::MAX };
        self.at_ms + route.repeat_interval_ms.min(limit_ms)
    }
}

const LOST_REPEAT_MS: i64 = 5 * MINUTE_MS;
