//! A message's way through its channel's queue: in, out as a notification, and back as an outcome.

use super::channel_queue::ChannelQueue;
use super::dispatcher::AlertDispatcher;
use super::group::GroupId;
use super::logs::{DeliveryEntry, excerpt};
use super::message::{AttemptState, QueuedMessage};
use super::record::{RecordTable, hash_key};
use crate::channels::ChannelConfig;
use crate::duration::HOUR_MS;
use crate::notification::{
    ChannelId, DeliveryOutcome, DeliveryStatus, Notification, NotificationContext,
};
use std::sync::Arc;

impl AlertDispatcher {
    /// Returns what templates need besides a notification that is in flight.
    #[must_use]
    pub fn notification_context(&self, notification_id: &str) -> NotificationContext {
        let message = self.in_flight.get(notification_id).and_then(|number| self.message(*number));
        message.map_or_else(NotificationContext::default, |message| NotificationContext {
            causes: std::collections::BTreeMap::new(),
            reason: message.reason,
            route_labels: message.route_labels.clone(),
        })
    }

    /// Takes the result of sending a notification. An id that is not in flight is ignored.
    pub fn on_outcome(&mut self, notification_id: &str, outcome: DeliveryOutcome, now_ms: i64) {
        let now_ms = self.advance(now_ms);
        let DeliveryOutcome { status, answer, retry_after_ms } = outcome;
        let Some(number) = self.in_flight.remove(notification_id) else {
            return;
        };
        let key = self.queue_keys[&number];
        let queue = self.queues.get_mut(&key).expect("a queue outlives its messages");
        let message = queue.finish_attempt(number, now_ms).expect("it was in flight");

        let entry = message.to_log_entry(status, &answer, now_ms);
        // A service that did not answer may still have taken the message.
        message.attempts.may_have_arrived |= status == DeliveryStatus::Unanswered;
        self.changes.mark(RecordTable::Attempts, number);
        self.changes.mark(RecordTable::Channels, key);

        // A day of retries would push everything else out of the log, so later failures replace each other.
        let log_key = self.deliveries.push(entry.clone(), &mut self.changes);
        if status != DeliveryStatus::Delivered
            && LOGGED_ATTEMPTS_MAX <= entry.attempt
            && let Some(replaced) = message.attempts.log_key.replace(log_key)
        {
            self.deliveries.remove(replaced, &mut self.changes);
        }

        let asked_ms = retry_after_ms.map(|wait_ms| now_ms + wait_ms.clamp(0, PAUSE_MS_MAX));
        // Several attempts run at once, and one outcome must not shorten the pause of another.
        queue.health.paused_until_ms = queue.health.paused_until_ms.max(asked_ms);
        queue.health.last = Some(entry.clone());
        if status == DeliveryStatus::Delivered {
            self.counters.delivered += 1;
            self.dequeue(number);
            self.on_success(&entry.channel);
        } else {
            self.counters.attempts_failed += 1;
            self.on_failure(number, &entry);
        }
    }

    /// Logs a test message that the caller has sent itself. After a success, waiting messages are tried at once.
    pub fn log_test(&mut self, notification: &Notification, outcome: DeliveryOutcome, now_ms: i64) {
        let now_ms = self.advance(now_ms);
        let DeliveryOutcome { status, answer, .. } = outcome;
        let entry = DeliveryEntry {
            at_ms: now_ms,
            channel: notification.channel.clone(),
            id: notification.id.clone(),
            group_labels: notification.group_labels.clone(),
            firing: notification.alerts.len(),
            resolved: 0,
            attempt: 1,
            status,
            answer: excerpt(&answer),
            may_be_repeat: false,
        };
        self.deliveries.push(entry.clone(), &mut self.changes);

        if let Some(channel) = Arc::clone(&self.config).channels.channel(&notification.channel) {
            self.changes.mark(RecordTable::Channels, queue_key(&channel.id));
            let queue = self.open_queue(channel);
            queue.health.last = Some(entry);
            if status == DeliveryStatus::Delivered {
                queue.health.paused_until_ms = None;
                queue.configure(channel, now_ms);
                self.on_success(&channel.id);
            }
        }
    }

    /// Queues what a channel wants of a message under a new id, or merges it into one that waits.
    pub(super) fn enqueue(&mut self, channel: &ChannelConfig, mut message: QueuedMessage) {
        message.alerts.retain(|_, snapshot| channel.send_resolved || snapshot.ends_ms.is_none());
        if message.alerts.is_empty() {
            return;
        }
        // A copy for a fallback still has the id, the channel and the attempts of its original.
        message.id = self.new_id();
        message.channel = channel.id.clone();
        message.attempts = AttemptState::default();

        let (key, now_ms) = (queue_key(&channel.id), self.now_ms);
        let group = message.group;
        let number = self
            .open_queue(channel)
            .merge_target(message.group, now_ms)
            .unwrap_or(self.next_message_number);
        let is_resolution = message.alerts.values().all(|snapshot| snapshot.ends_ms.is_some());
        if is_resolution && message.group.is_some() && channel.opens_incidents() {
            self.drop_firing_alerts(number, &message);
        }

        let queue = self.queues.entry(key).or_default();
        let target = queue.messages.get_mut(&number);
        // `dequeue` releases each alert once, so one that the target has already is not counted again.
        for fingerprint in message.alerts.keys() {
            if target.as_ref().is_none_or(|target| !target.alerts.contains_key(fingerprint)) {
                self.alerts.held_mut(*fingerprint).message_count += 1;
            }
        }

        if let Some(target) = target {
            target.merge(message);
            // The message has new content, so it has to be offered to the fallback again.
            queue.fallback_from = queue.fallback_from.min(number);
            self.counters.summed_up += 1;
        } else {
            queue.push(number, message, now_ms);
            self.queue_keys.insert(number, key);
            self.next_message_number += 1;
        }
        self.changes.mark(RecordTable::Messages, number);

        let first = self.queues[&key].lane(group).next();
        if let Some(first) = first {
            self.pass_on_resolutions(first);
        }
    }

    /// Prepares a waiting message for taking in the one that closes its incident, which one firing alert would
    /// keep open.
    fn drop_firing_alerts(&mut self, number: u64, closing: &QueuedMessage) {
        let Some(message) = self.message_mut(number) else { return };
        let firing = message.alerts.iter().filter(|(_, snapshot)| snapshot.ends_ms.is_none());
        let firing = Vec::from_iter(firing.map(|(fingerprint, _)| *fingerprint));
        message.alerts.retain(|_, snapshot| snapshot.ends_ms.is_some());
        for fingerprint in firing {
            self.alerts.held_mut(fingerprint).message_count -= 1;
            // The closing message may be the next to hold it.
            if !closing.alerts.contains_key(&fingerprint) {
                self.alerts.remove_if_unused(fingerprint, &mut self.changes);
            }
        }
    }

    pub(super) fn start_attempts(&mut self) {
        for (key, queue) in &mut self.queues {
            while let Some(number) = queue.start_attempt(self.now_ms) {
                let message = &queue.messages[&number];
                self.in_flight.insert(message.id.clone(), number);
                self.notifications.push(message.to_notification());
                self.changes.mark(RecordTable::Attempts, number);
                self.changes.mark(RecordTable::Channels, *key);
            }
        }
    }

    pub(super) fn dequeue(&mut self, number: u64) -> Option<QueuedMessage> {
        let key = self.queue_keys.remove(&number)?;
        let message = self.queues.get_mut(&key)?.remove(number, self.now_ms)?;
        self.in_flight.remove(&message.id);
        self.changes.mark(RecordTable::Messages, number);
        self.changes.mark(RecordTable::Attempts, number);

        for fingerprint in message.alerts.keys() {
            self.alerts.held_mut(*fingerprint).message_count -= 1;
            self.alerts.remove_if_unused(*fingerprint, &mut self.changes);
        }
        Some(message)
    }

    /// Fits the queues to the configuration, after a restore or a reload.
    pub(super) fn configure_queues(&mut self) {
        for key in Vec::from_iter(self.queues.keys().copied()) {
            let queue = self.queues.entry(key).or_default();
            let id = queue.health.channel.clone();
            if let Some(channel) = self.config.channels.channel(&id) {
                queue.configure(channel, self.now_ms);
                continue;
            }

            for number in Vec::from_iter(queue.messages.keys().copied()) {
                self.give_up(number, Some("the channel is no longer configured"));
            }
            self.queues.remove(&key);
            self.changes.mark(RecordTable::Channels, key);
            // No delivery can succeed here any more, so the alert would fire for ever.
            self.end_failure_alert(&id);
        }
    }

    pub(super) fn has_queued(&self, channel: &ChannelId, group: GroupId) -> bool {
        self.queues.get(&queue_key(channel)).is_some_and(|queue| queue.has_message_of(group))
    }

    pub(super) fn message(&self, number: u64) -> Option<&QueuedMessage> {
        self.queues.get(self.queue_keys.get(&number)?)?.messages.get(&number)
    }

    pub(super) fn message_mut(&mut self, number: u64) -> Option<&mut QueuedMessage> {
        self.queues.get_mut(self.queue_keys.get(&number)?)?.messages.get_mut(&number)
    }

    fn open_queue(&mut self, channel: &ChannelConfig) -> &mut ChannelQueue {
        self.queues.entry(queue_key(&channel.id)).or_insert_with(|| {
            let mut queue = ChannelQueue::default();
            queue.configure(channel, self.now_ms);
            queue
        })
    }
}

pub(super) fn queue_key(channel: &ChannelId) -> u64 {
    hash_key([channel.to_string().as_str()])
}

/// The longest pause that a service can ask for.
const PAUSE_MS_MAX: i64 = HOUR_MS;
const LOGGED_ATTEMPTS_MAX: u32 = 4;
