//! Writes what has changed as records, and builds a dispatcher from records.

use super::alert_table::TrackedAlert;
use super::channel_queue::ChannelHealth;
use super::dispatcher::AlertDispatcher;
use super::group::{GroupId, GroupProgress};
use super::message::{AttemptState, QueuedMessage};
use super::record::{RecordChange, RecordId, RecordTable, StoredRecord};
use super::sending::queue_key;
use crate::alert::ReportedAlert;
use crate::duration::MINUTE_MS;
use crate::labels::LabelFingerprint;
use crate::notification::Notification;
use crate::routing::RoutingConfig;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Changes to store atomically, and the notifications that may be sent once they are stored.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct DispatchStep {
    pub changes: Vec<RecordChange>,
    pub notifications: Vec<Notification>,
}

/// Written with references, and read with values.
#[derive(Serialize, Deserialize)]
struct AlertRecord<A, S> {
    alert: A,
    state: S,
}

impl DispatchStep {
    /// Returns whether there is nothing to store or send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.notifications.is_empty()
    }
}

impl AlertDispatcher {
    /// Goes on from the records of all stored steps, given in any order. Unreadable ones are counted and skipped.
    #[must_use]
    #[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
    pub fn restore<'a>(
        config: Arc<RoutingConfig>,
        seed: u64,
        records: impl IntoIterator<Item = StoredRecord<'a>>,
        now_ms: i64,
    ) -> Self {
        let mut dispatcher = Self::new(config, seed, now_ms);
        let mut groups = BTreeMap::new();
        for (id, json) in dispatcher.changes.join(records) {
            // A new message must not inherit the attempts of an unreadable one.
            if matches!(id.table, RecordTable::Messages | RecordTable::Attempts) {
                dispatcher.next_message_number =
                    dispatcher.next_message_number.max(id.key.saturating_add(1));
            }
            if json.and_then(|json| dispatcher.load(id, &json, &mut groups)).is_none() {
                dispatcher.counters.unreadable_records += 1;
            }
        }

        // The members of groups and the settings of queues are not stored, so they are worked out again.
        dispatcher.regroup(groups);
        dispatcher.configure_queues();
        dispatcher
    }

    /// Returns all that has changed or is to be sent since the last step.
    #[must_use]
    pub fn take_step(&mut self) -> DispatchStep {
        let mut changes = Vec::new();
        for id in self.changes.take_changed() {
            // A value that is gone becomes the empty text, which deletes its records.
            let json = self.save(id).unwrap_or_default();
            changes.extend(self.changes.split(id, &json));
        }
        DispatchStep { changes, notifications: std::mem::take(&mut self.notifications) }
    }

    /// Takes a step without its changes, for a dispatcher that is never restored.
    #[must_use]
    pub fn take_notifications(&mut self) -> Vec<Notification> {
        // The list of changes would otherwise grow for ever.
        self.changes.take_changed();
        std::mem::take(&mut self.notifications)
    }

    /// Returns a value as JSON, or `None` if it is gone.
    fn save(&self, RecordId { table, key }: RecordId) -> Option<Vec<u8>> {
        let json = match table {
            RecordTable::Silences => serde_json::to_vec(&self.silences.record(key)?),
            RecordTable::Alerts => {
                let state = self.alerts.entries.get(&LabelFingerprint(key))?;
                serde_json::to_vec(&AlertRecord { alert: &*state.alert, state })
            }
            RecordTable::Groups => serde_json::to_vec(&self.groups.get(&GroupId(key))?.progress),
            RecordTable::Channels => serde_json::to_vec(&self.queues.get(&key)?.health),
            RecordTable::Messages => serde_json::to_vec(self.message(key)?),
            RecordTable::Attempts => serde_json::to_vec(&self.message(key)?.attempts),
            RecordTable::History => serde_json::to_vec(self.history.entries().get(&key)?),
            RecordTable::Deliveries => serde_json::to_vec(self.deliveries.entries().get(&key)?),
            RecordTable::Tokens => serde_json::to_vec(&self.used_tokens.deadline_ms(key)?),
            RecordTable::AlertTimers => serde_json::to_vec(self.alert_timers.timers.get(&key)?),
            RecordTable::TimerMark => serde_json::to_vec(self.alert_timers.mark.as_ref()?),
        };
        Some(json.expect("the keys of all maps are texts or numbers"))
    }

    fn load(
        &mut self,
        id: RecordId,
        json: &[u8],
        groups: &mut BTreeMap<GroupId, GroupProgress>,
    ) -> Option<()> {
        let RecordId { table, key } = id;
        match table {
            RecordTable::Silences => {
                self.silences.put(decode(json)?, &mut self.alerts, self.now_ms);
            }
            RecordTable::Alerts => self.load_alert(LabelFingerprint(key), decode(json)?),
            RecordTable::Groups => drop(groups.insert(GroupId(key), decode(json)?)),
            RecordTable::Channels => {
                // The predecessor's clock may have been ahead. A service that still wants a pause asks again.
                let mut health: ChannelHealth = decode(json)?;
                health.past_times_mut().for_each(|at_ms| *at_ms = self.now_ms.min(*at_ms));
                health.paused_until_ms = None;
                self.queues.entry(key).or_default().health = health;
            }
            RecordTable::Messages => self.load_message(key, decode(json)?)?,
            RecordTable::Attempts => {
                // Nobody will ever report how an attempt of the predecessor has ended.
                let mut attempts: AttemptState = decode(json)?;
                attempts.may_have_arrived |= std::mem::take(&mut attempts.is_in_flight);
                self.message_mut(key)?.attempts = attempts;
            }
            RecordTable::History => self.history.insert(key, decode(json)?),
            RecordTable::Deliveries => self.deliveries.insert(key, decode(json)?),
            RecordTable::Tokens => self.used_tokens.set(key, Some(decode(json)?)),
            RecordTable::AlertTimers => self.alert_timers.insert(key, decode(json)?),
            RecordTable::TimerMark => self.alert_timers.mark = Some(decode(json)?),
        }
        Some(())
    }

    fn load_alert(
        &mut self,
        fingerprint: LabelFingerprint,
        record: AlertRecord<ReportedAlert, TrackedAlert>,
    ) {
        let AlertRecord { mut alert, mut state } = record;

        // Renewals are not stored, and none could arrive during the outage. The sender gets time for the next.
        if let Some(lease) = state.lease.filter(|_| state.is_firing) {
            let grace_ms =
                if lease.is_renewed { lease.length_ms } else { lease.length_ms.min(GRACE_MS) };
            alert.ends_ms = alert
                .ends_ms
                .max(Some(self.now_ms + grace_ms))
                .min(Some(self.now_ms + lease.length_ms));
        }
        if let Some(ack) = &mut state.ack {
            // Reminders count from this time, and the predecessor's clock may have been ahead.
            ack.at_ms = ack.at_ms.min(self.now_ms);
        }

        state.silence_count = self.silences.count_alert(&alert.labels, state.is_firing.into());
        self.alerts.entries.insert(fingerprint, state);
        // The content goes through `put`, so that its bytes count against the limit.
        self.alerts.put(fingerprint, alert);
        self.alerts.schedule(fingerprint);
    }

    fn load_message(&mut self, number: u64, mut message: QueuedMessage) -> Option<()> {
        // One unreadable alert must not cost the others their message.
        message.alerts.retain(|fingerprint, _| self.alerts.entries.contains_key(fingerprint));
        if message.alerts.is_empty() {
            return None;
        }
        // The record names its alerts only by fingerprint, so they are linked to their content again.
        for (fingerprint, snapshot) in &mut message.alerts {
            let tracked = self.alerts.held_mut(*fingerprint);
            tracked.message_count += 1;
            snapshot.content = Arc::clone(&tracked.alert);
        }

        let key = queue_key(&message.channel);
        let queue = self.queues.entry(key).or_default();
        // The channel may have no record yet, and `configure_queues` finds its settings by this id.
        queue.health.channel = message.channel.clone();
        queue.push(number, message, self.now_ms);
        self.queue_keys.insert(number, key);
        Some(())
    }
}

fn decode<T: DeserializeOwned>(json: &[u8]) -> Option<T> {
    serde_json::from_slice(json).ok()
}

/// Prometheus posts a firing alert again every minute or two.
const GRACE_MS: i64 = 3 * MINUTE_MS;
