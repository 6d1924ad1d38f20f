//! What follows when a channel fails: an alert about it, copies for its fallback, and at last giving up.

use super::channel_queue::retry_wait_ms;
use super::dispatcher::AlertDispatcher;
use super::group::{ChannelReceipt, GroupId};
use super::intake::POSTED_PERCENT_MAX;
use super::logs::DeliveryEntry;
use super::message::{AttemptState, QueuedMessage};
use super::record::RecordTable;
use super::sending::queue_key;
use crate::alert::ReportedAlert;
use crate::duration::DAY_MS;
use crate::labels::{ALERT_NAME, LabelSet};
use crate::notification::{ChannelId, DeliveryStatus};
use std::collections::BTreeSet;
use std::sync::Arc;

impl AlertDispatcher {
    pub(super) fn on_success(&mut self, channel: &ChannelId) {
        if let Some(queue) = self.queues.get_mut(&queue_key(channel)) {
            queue.health.failure_count = 0;
            queue.health.first_failure_ms = None;
        }
        self.end_failure_alert(channel);
    }

    pub(super) fn on_failure(&mut self, number: u64, entry: &DeliveryEntry) {
        let channel = self.config.channels.channel(&entry.channel);
        let timeout_ms = channel.map_or(0, |channel| channel.failing_after_ms);
        let key = self.queue_keys[&number];
        let queue = self.queues.entry(key).or_default();
        queue.health.failure_count = queue.health.failure_count.saturating_add(1);
        let since_ms = *queue.health.first_failure_ms.get_or_insert(self.now_ms);

        // There is no point in waiting any longer if the service has asked for a longer pause.
        let blocked_until_ms = queue.health.paused_until_ms.unwrap_or(self.now_ms).max(self.now_ms);
        let is_rejected = entry.status == DeliveryStatus::Rejected;
        let is_down = !is_rejected && timeout_ms <= blocked_until_ms - since_ms;

        // One message can also fail for good while the others get through.
        let mut stuck = Vec::new();
        if is_down {
            stuck.extend(queue.messages.range(queue.fallback_from..).map(|(number, _)| *number));
            queue.fallback_from = self.next_message_number;
        } else if is_rejected || timeout_ms <= (1..entry.attempt).map(retry_wait_ms).sum::<i64>() {
            stuck.extend(queue.lane(queue.messages[&number].group));
        }

        if is_down || is_rejected {
            self.raise_failure_alert(entry);
        }
        for number in stuck {
            self.copy_to_fallback(number, &entry.channel);
        }
        if is_rejected {
            self.on_rejection(number);
        }
        self.give_up_old_messages(key);
    }

    /// What still fires is told again anyway, but a resolution is in no later message. So that is kept.
    fn on_rejection(&mut self, number: u64) {
        let Some(message) = self.message_mut(number) else { return };
        if message.alerts.values().all(|snapshot| snapshot.ends_ms.is_none()) {
            return self.give_up(number, None);
        }
        message.attempts.was_rejected = true;
        let key = self.queue_keys[&number];
        self.queues.entry(key).or_default().postpone_rejected(number, self.now_ms);
        self.pass_on_resolutions(number);
    }

    /// Drops a rejected message in favour of the next of its lane, if there is one, which gets its resolutions. It may
    /// be rejected for good, and must not hold that one up.
    pub(super) fn pass_on_resolutions(&mut self, number: u64) {
        let Some(rejected) = self.message(number) else { return };
        if !rejected.attempts.was_rejected || rejected.attempts.is_in_flight {
            return;
        }
        let queue = &self.queues[&self.queue_keys[&number]];
        let Some(next_number) = queue.lane(rejected.group).find(|other| *other > number) else {
            return;
        };

        // A message that was tried may have arrived, so its content must not change.
        let next = queue.messages[&next_number].clone();
        if next.attempts.count > 0 {
            return;
        }
        let mut joined = QueuedMessage {
            id: next.id.clone(),
            introduced: BTreeSet::new(),
            attempts: AttemptState::default(),
            ..rejected.clone()
        };
        joined.alerts.retain(|fingerprint, snapshot| {
            snapshot.ends_ms.is_some() && !next.alerts.contains_key(fingerprint)
        });
        for fingerprint in joined.alerts.keys() {
            self.alerts.held_mut(*fingerprint).message_count += 1;
        }
        joined.merge(next);

        *self.message_mut(next_number).expect("it is in the lane") = joined;
        self.changes.mark(RecordTable::Messages, next_number);
        self.give_up(number, None);
    }

    /// Drops a message, and logs the reason if there is one. What still fires is told again soon.
    pub(super) fn give_up(&mut self, number: u64, reason: Option<&str>) {
        // A summary has no group of its own, so the groups are found through its alerts.
        let alerts = self.message(number).into_iter().flat_map(|message| message.alerts.keys());
        let mut groups = Vec::from_iter(
            alerts.flat_map(|fingerprint| &self.alerts.entries[fingerprint].groups).copied(),
        );
        let Some(message) = self.dequeue(number) else {
            return;
        };
        self.counters.given_up += 1;
        self.note_unheard(&message, &groups);
        if let Some(reason) = reason {
            let entry = message.to_log_entry(
                DeliveryStatus::Rejected,
                &format!("gave up: {reason}"),
                self.now_ms,
            );
            self.deliveries.push(entry, &mut self.changes);
        }

        // If a later message of the group still waits, that one brings the channel up to date.
        groups.retain(|id| {
            message.group.is_none_or(|own| own == *id) && !self.has_queued(&message.channel, *id)
        });
        for id in groups {
            let mut receipts =
                self.groups.get_mut(&id).into_iter().flat_map(|group| &mut group.progress.receipts);
            if let Some(receipt) = receipts.find(|receipt| receipt.channel == message.channel) {
                receipt.is_lost = true;
                self.changes.mark(RecordTable::Groups, id.0);
                self.wake_group(id);
            }
        }
    }

    pub(super) fn is_failing(&self, channel: &ChannelId) -> bool {
        self.alerts.firing(failure_labels(channel).fingerprint()).is_some()
    }

    pub(super) fn end_failure_alert(&mut self, channel: &ChannelId) {
        self.resolve(failure_labels(channel).fingerprint(), self.now_ms);
    }

    pub(super) fn fallback_notice(&self, channel: &ChannelId) -> String {
        let failure = self
            .channel_status(channel)
            .last
            .filter(|last| last.status != DeliveryStatus::Delivered);
        let ending = failure.map_or_else(|| ".".to_owned(), |last| format!(": {}", last.answer));
        format!("Sent here because the channel {channel} is failing{ending}")
    }

    fn raise_failure_alert(&mut self, entry: &DeliveryEntry) {
        let labels = failure_labels(&entry.channel);
        let fingerprint = labels.fingerprint();
        let annotations = LabelSet::from_iter([
            ("summary", format!("Notifications to {} are failing", entry.channel).as_str()),
            ("description", &entry.answer),
            ("action", "Check the channel's delivery log, fix the cause, and send a test message."),
            ("runbook_url", "/#/alerts/runbook?name=ChannelFailing"),
        ]);
        // Further failures belong to the same outage, so the alert keeps its start.
        let starts_ms =
            self.alerts.firing(fingerprint).map_or(self.now_ms, |old| old.alert.starts_ms);
        self.fire(
            fingerprint,
            ReportedAlert { labels, annotations, starts_ms, ..ReportedAlert::default() },
            None,
        );
    }

    fn copy_to_fallback(&mut self, number: u64, failing: &ChannelId) {
        let config = Arc::clone(&self.config);
        let fallback =
            config.channels.channel(failing).and_then(|channel| channel.fallback.as_ref());
        let (Some(fallback), Some(message)) = (fallback, self.message_mut(number)) else {
            return;
        };

        // The audience only grows, which also ends a circle of fallbacks.
        if !message.audience.insert(fallback.clone()) {
            return;
        }
        // The fallback may know of alerts that the failing channel does not.
        let mut copy = QueuedMessage { introduced: BTreeSet::new(), ..message.clone() };
        self.changes.mark(RecordTable::Messages, number);
        if copy.group.is_some_and(|id| !self.add_fallback(id, fallback, failing)) {
            return;
        }

        copy.notices.push(self.fallback_notice(failing));
        for channel in config.channels.of_receiver(fallback) {
            self.note_copy(&copy, failing, &channel.id);
            self.enqueue(channel, copy.clone());
        }
    }

    /// Records which resolutions a fallback's channel is owed after a copy. That may be an old message or a
    /// summary, so the receipt of the failing channel does not say.
    fn note_copy(&mut self, copy: &QueuedMessage, failing: &ChannelId, fallback: &ChannelId) {
        for (&fingerprint, snapshot) in &copy.alerts {
            let all_groups = &self.alerts.entries[&fingerprint].groups;
            for id in copy.group.as_ref().map_or(all_groups.as_slice(), std::slice::from_ref) {
                let Some(group) = self.groups.get_mut(id) else { continue };
                if !group.holds(fingerprint) || group.progress.receipt(failing).is_none() {
                    continue;
                }

                let receipt = group.progress.receipt_mut(fallback);
                receipt.unheard.remove(&fingerprint);
                if snapshot.ends_ms.is_some() {
                    receipt.omitted.remove(&fingerprint);
                } else if !receipt.firing.contains(&fingerprint) {
                    receipt.omitted.insert(fingerprint);
                }
                self.changes.mark(RecordTable::Groups, id.0);
            }
        }
    }

    /// Has a group tell a fallback directly from now on. Returns false if it does so for another channel already.
    fn add_fallback(&mut self, id: GroupId, fallback: &str, failing: &ChannelId) -> bool {
        let Some(progress) = self.groups.get_mut(&id).map(|group| &mut group.progress) else {
            return true;
        };
        if progress.fallbacks.entry(fallback.to_owned()).or_insert_with(|| failing.clone())
            != failing
        {
            return false;
        }

        // With the copies, the fallback knows all that the failing channel was to be told.
        let receipt = progress.receipt_mut(failing).clone();
        for channel in self.config.channels.of_receiver(fallback) {
            let own = progress.receipt_mut(&channel.id);
            let omitted = &own.open_alerts() - &receipt.firing;
            let channel = channel.id.clone();
            let unheard = BTreeSet::new();
            *own = ChannelReceipt { channel, omitted, unheard, is_lost: false, ..receipt.clone() };
        }
        self.changes.mark(RecordTable::Groups, id.0);
        self.wake_group(id);
        true
    }

    fn give_up_old_messages(&mut self, key: u64) {
        while let Some(queue) = self.queues.get(&key)
            && let Some((&number, oldest)) = queue.messages.first_key_value()
        {
            // Age alone is no reason: the clock may have jumped, or the brokers may have been down.
            if oldest.attempts.is_in_flight
                || queue.health.failure_count.max(oldest.attempts.count) < GIVE_UP_ATTEMPTS_MIN
            {
                return;
            }

            // Waiting messages keep their ended alerts, which must not crowd out new ones.
            let reason = if oldest.decided_ms + MESSAGE_AGE_MS_MAX <= self.now_ms {
                "it could not be delivered for a day"
            } else if POSTED_PERCENT_MAX <= self.alerts.percent_full() {
                "the space is needed for new alerts"
            } else {
                return;
            };
            self.give_up(number, Some(reason));
        }
    }
}

/// Returns the labels of the alert that fires while a channel fails.
pub(super) fn failure_labels(channel: &ChannelId) -> LabelSet {
    LabelSet::from_iter([
        (ALERT_NAME, FAILURE_ALERT_NAME),
        ("channel", &channel.to_string()),
        ("severity", "warning"),
    ])
}

pub(super) const FAILURE_ALERT_NAME: &str = "ChannelFailing";
const GIVE_UP_ATTEMPTS_MIN: u32 = 100;
const MESSAGE_AGE_MS_MAX: i64 = DAY_MS;
