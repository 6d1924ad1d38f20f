//! Read access to the dispatcher, for the API and the pages. Nothing is copied.

use super::alert_table::{AlertAck, TrackedAlert};
use super::dispatcher::{AlertDispatcher, DispatchCounters};
use super::group::AlertGroup;
use super::logs::{DeliveryEntry, HistoryEntry, HistoryRecord};
use super::record::hash_key;
use super::sending::queue_key;
use super::silence::AlertSilence;
use crate::alert::ReportedAlert;
use crate::labels::{ALERT_NAME, LabelFingerprint, LabelSet};
use crate::notification::ChannelId;
use crate::routing::RoutingConfig;
use std::sync::Arc;

/// A firing alert.
#[derive(Clone, Copy, Debug)]
pub struct AlertView<'a> {
    pub fingerprint: LabelFingerprint,
    pub alert: &'a ReportedAlert,
    /// When it was last reported.
    pub updated_ms: i64,
    pub ack: Option<&'a AlertAck>,
    tracked: &'a TrackedAlert,
    dispatcher: &'a AlertDispatcher,
}

/// A group in which something fires.
#[derive(Clone, Copy, Debug)]
pub struct GroupView<'a> {
    /// Alertmanager's `groupKey`. Sibling routes with equal matchers share it.
    pub group_key: &'a str,
    pub labels: &'a LabelSet,
    /// The route's receiver, or who is on call if that is a rota.
    pub receiver: &'a str,
    group: &'a AlertGroup,
    dispatcher: &'a AlertDispatcher,
}

/// How a channel is doing.
#[derive(Clone, Copy, Debug)]
pub struct ChannelStatus<'a> {
    /// Messages that wait or are being sent.
    pub queued: usize,
    /// Whether the last attempt, not counting tests, has failed.
    pub is_failing: bool,
    pub last: Option<&'a DeliveryEntry>,
}

impl AlertDispatcher {
    /// Returns the configuration in use.
    #[must_use]
    pub fn config(&self) -> &Arc<RoutingConfig> {
        &self.config
    }

    /// Returns the firing alerts, ordered by fingerprint.
    pub fn alerts(&self) -> impl Iterator<Item = AlertView<'_>> {
        let firing = self.alerts.entries.iter().filter(|(_, tracked)| tracked.is_firing);
        firing.map(|(fingerprint, tracked)| self.view_alert(*fingerprint, tracked))
    }

    /// Returns an alert, if it fires.
    #[must_use]
    pub fn alert(&self, fingerprint: LabelFingerprint) -> Option<AlertView<'_>> {
        self.alerts.firing(fingerprint).map(|tracked| self.view_alert(fingerprint, tracked))
    }

    /// Returns the groups in which something fires.
    pub fn groups(&self) -> impl Iterator<Item = GroupView<'_>> {
        self.groups
            .values()
            .map(|group| self.view_group(group))
            .filter(|view| view.alerts().next().is_some())
    }

    /// Returns all silences, including those that have expired lately.
    pub fn silences(&self) -> impl Iterator<Item = &AlertSilence> {
        self.silences.entries.values().map(|entry| &entry.silence)
    }

    /// Returns the silence with an id.
    #[must_use]
    pub fn silence(&self, id: &str) -> Option<&AlertSilence> {
        self.silences.entries.get(&hash_key([id])).map(|entry| &entry.silence)
    }

    /// Returns whether an alert with these labels is silenced, and the other alerts about its subject are not.
    #[must_use]
    pub fn is_silenced_alone(&self, labels: &LabelSet) -> bool {
        if self.silences.matching(labels).is_empty() {
            return false;
        }
        let mut subject = labels.clone();
        // The checks of a host do not have its `job`.
        subject.0.retain(|name, _| ![ALERT_NAME, "severity", "job"].contains(&name.as_str()));
        self.silences.matching(&subject).is_empty()
    }

    /// Returns how many firing alerts a silence mutes.
    #[must_use]
    pub fn silenced_count(&self, id: &str) -> usize {
        self.silences.entries.get(&hash_key([id])).map_or(0, |entry| entry.alert_count)
    }

    /// Returns the alerts that have ended, the latest first.
    pub fn history(&self) -> impl Iterator<Item = &HistoryEntry> {
        self.history_records().map(|record| &record.entry)
    }

    /// Returns the same with their last values.
    pub fn history_records(&self) -> impl Iterator<Item = &HistoryRecord> {
        self.history.entries().values().rev()
    }

    /// Returns the attempts to send, the latest first.
    pub fn deliveries(&self) -> impl Iterator<Item = &DeliveryEntry> {
        self.deliveries.entries().values().rev()
    }

    /// Returns how a channel is doing.
    #[must_use]
    pub fn channel_status(&self, channel: &ChannelId) -> ChannelStatus<'_> {
        let queue = self.queues.get(&queue_key(channel));
        ChannelStatus {
            queued: queue.map_or(0, |queue| queue.messages.len()),
            is_failing: queue.is_some_and(|queue| 0 < queue.health.failure_count),
            last: queue.and_then(|queue| queue.health.last.as_ref()),
        }
    }

    /// Returns the counts of deliveries, failures and drops.
    #[must_use]
    pub fn counters(&self) -> DispatchCounters {
        self.counters
    }

    fn view_alert<'a>(
        &'a self,
        fingerprint: LabelFingerprint,
        tracked: &'a TrackedAlert,
    ) -> AlertView<'a> {
        let TrackedAlert { alert, updated_ms, ack, .. } = tracked;
        AlertView {
            fingerprint,
            alert,
            updated_ms: *updated_ms,
            ack: ack.as_ref(),
            tracked,
            dispatcher: self,
        }
    }

    fn view_group<'a>(&'a self, group: &'a AlertGroup) -> GroupView<'a> {
        let receiver = self
            .config
            .receiver_at(&self.config.tree.routes[group.route_index].receiver, self.now_ms);
        GroupView {
            group_key: &group.key,
            labels: &group.labels,
            receiver,
            group,
            dispatcher: self,
        }
    }
}

impl<'a> AlertView<'a> {
    /// Returns whether a silence mutes it.
    #[must_use]
    pub fn is_silenced(&self) -> bool {
        0 < self.tracked.silence_count
    }

    /// Returns the ids of the silences that mute it.
    #[must_use]
    pub fn silenced_by(&self) -> Vec<&'a str> {
        let silences = &self.dispatcher.silences;
        // The count spares the search for alerts that no silence mutes.
        let keys = self.is_silenced().then(|| silences.matching(&self.alert.labels));
        keys.iter().flatten().map(|key| silences.entries[key].silence.id.as_str()).collect()
    }

    /// Returns one of the alerts that inhibit it.
    #[must_use]
    pub fn inhibited_by(&self) -> Option<LabelFingerprint> {
        self.dispatcher.inhibition.inhibitor(&self.tracked.roles)
    }

    /// Returns the receivers of its routes. Without a configuration there are none.
    #[must_use]
    pub fn receivers(&self) -> Vec<&'a str> {
        self.groups()
            .map(|group| group.receiver)
            .filter(|name| self.dispatcher.config.channels.has_receiver(name))
            .collect()
    }

    /// Returns the time intervals that mute any of its routes now.
    #[must_use]
    pub fn muted_by(&self) -> Vec<&'a str> {
        let mut names: Vec<&str> = self.groups().flat_map(|group| group.muted_by()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns whether time intervals mute all of its routes now.
    #[must_use]
    pub fn are_routes_muted(&self) -> bool {
        !self.tracked.groups.is_empty() && self.groups().all(|group| !group.muted_by().is_empty())
    }

    /// Returns whether a schedule mutes it: that of a silence, or those of its routes.
    #[must_use]
    pub fn is_muted(&self) -> bool {
        self.are_routes_muted()
            || self.silenced_by().iter().any(|id| self.dispatcher.silence_schedule(id).is_some())
    }

    /// Returns when it can be sent again; `None` if it can be now, or if its routes stay muted for over a week.
    #[must_use]
    pub fn muted_until_ms(&self) -> Option<i64> {
        let AlertDispatcher { config, now_ms, .. } = self.dispatcher;
        let silences = self.silenced_by().into_iter().filter_map(|id| self.dispatcher.silence(id));
        let silenced_ms = silences.map(|silence| silence.ends_ms).max();
        if !self.are_routes_muted() {
            return silenced_ms;
        }
        let routes = self.groups().map(|view| &config.tree.routes[view.group.route_index]);
        routes.filter_map(|route| config.unmuted_ms(route, silenced_ms.unwrap_or(*now_ms))).min()
    }

    fn groups(self) -> impl Iterator<Item = GroupView<'a>> {
        self.tracked
            .groups
            .iter()
            .map(move |id| self.dispatcher.view_group(&self.dispatcher.groups[id]))
    }
}

impl<'a> GroupView<'a> {
    /// Returns its firing alerts, muted or not.
    pub fn alerts(&self) -> impl Iterator<Item = AlertView<'a>> + use<'a> {
        let dispatcher = self.dispatcher;
        self.group.members.iter().filter_map(|fingerprint| dispatcher.alert(*fingerprint))
    }

    /// Returns the time intervals that mute its route now.
    #[must_use]
    pub fn muted_by(&self) -> Vec<&'a str> {
        let config = &self.dispatcher.config;
        config.muted_by(&config.tree.routes[self.group.route_index], self.dispatcher.now_ms)
    }
}
