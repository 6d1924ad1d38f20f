//! The dispatcher's state, and the passing of time.
//!
//! Times that people have chosen, such as the end of a silence, follow the wall clock. Waits, such as
//! `repeat_interval`, keep their length when the clock is stepped.

use super::alert_table::AlertTable;
use super::alert_timers::AlertTimerTable;
use super::channel_queue::ChannelQueue;
use super::group::{AlertGroup, GroupId};
use super::inhibition::InhibitionIndex;
use super::logs::{BoundedLog, DeliveryEntry, HistoryRecord};
use super::record::{ChangeTracker, RecordTable, hash_key};
use super::silence_table::SilenceTable;
use super::timer_queue::TimerQueue;
use crate::notification::Notification;
use crate::routing::RoutingConfig;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Decides who is told of which alerts, and when.
#[derive(Debug)]
pub struct AlertDispatcher {
    pub(super) config: Arc<RoutingConfig>,
    pub(super) now_ms: i64,
    pub(super) alerts: AlertTable,
    pub(super) silences: SilenceTable,
    pub(super) inhibition: InhibitionIndex,
    pub(super) groups: BTreeMap<GroupId, AlertGroup>,
    pub(super) group_timers: TimerQueue<GroupId>,
    /// The channels that have been used, by the hash of their id.
    pub(super) queues: BTreeMap<u64, ChannelQueue>,
    /// The queue of each message, by the message's number.
    pub(super) queue_keys: BTreeMap<u64, u64>,
    /// The numbers of the messages that await an outcome, by their id.
    pub(super) in_flight: BTreeMap<String, u64>,
    pub(super) next_message_number: u64,
    /// The hashes of used link tokens, each with the time at which it may be forgotten.
    pub(super) used_tokens: TimerQueue<u64>,
    pub(super) history: BoundedLog<HistoryRecord>,
    pub(super) deliveries: BoundedLog<DeliveryEntry>,
    pub(super) alert_timers: AlertTimerTable,
    pub(super) counters: DispatchCounters,
    pub(super) changes: ChangeTracker,
    pub(super) notifications: Vec<Notification>,
    seed: u64,
    id_count: u64,
}

/// What has happened since the dispatcher was created or restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DispatchCounters {
    pub alerts_refused: u64,
    pub delivered: u64,
    pub attempts_failed: u64,
    /// Messages that were rejected, grew too old, or lost their channel in a reload.
    pub given_up: u64,
    /// Messages that were merged into another.
    pub summed_up: u64,
    pub unreadable_records: u64,
}

impl AlertDispatcher {
    /// Returns a dispatcher that knows no alerts. Ids are derived from `seed`, so each successor needs another.
    #[must_use]
    pub fn new(config: Arc<RoutingConfig>, seed: u64, now_ms: i64) -> Self {
        Self {
            config,
            now_ms,
            alerts: AlertTable::default(),
            silences: SilenceTable::default(),
            inhibition: InhibitionIndex::default(),
            groups: BTreeMap::new(),
            group_timers: TimerQueue::default(),
            queues: BTreeMap::new(),
            queue_keys: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            next_message_number: 0,
            used_tokens: TimerQueue::default(),
            history: BoundedLog::new(RecordTable::History),
            deliveries: BoundedLog::new(RecordTable::Deliveries),
            alert_timers: AlertTimerTable::default(),
            counters: DispatchCounters::default(),
            changes: ChangeTracker::default(),
            notifications: Vec::new(),
            seed,
            id_count: 0,
        }
    }

    /// Changes the configuration. A group whose route keeps its matchers and receiver is not told again.
    pub fn set_config(&mut self, config: Arc<RoutingConfig>, now_ms: i64) {
        self.advance(now_ms);
        if Arc::ptr_eq(&self.config, &config) {
            return;
        }
        if self.config.is_paused && !config.is_paused {
            self.repeat_at_once();
        }
        self.config = config;

        // Groups refer to routes by their index in the old tree, so they are built anew.
        let groups = std::mem::take(&mut self.groups);
        self.regroup(groups.into_iter().map(|(id, group)| (id, group.progress)).collect());
        self.configure_queues();
    }

    /// Does all that is due. Call it after a batch of inputs, and at [`Self::next_timeout_ms`].
    pub fn on_timeout(&mut self, now_ms: i64) {
        let now_ms = self.advance(now_ms);

        // Groups come after whatever can change their content.
        self.silences.on_timeout(&mut self.alerts, &mut self.changes, now_ms);
        while let Some(fingerprint) = self.alerts.timers.pop_due(now_ms) {
            // One timer serves both the end of the alert and that of its acknowledgement.
            match self.alerts.entries[&fingerprint].alert.ends_ms {
                Some(ends_ms) if ends_ms <= now_ms => self.resolve(fingerprint, ends_ms),
                _ => self.lapse_ack(fingerprint),
            }
        }
        while let Some(id) = self.group_timers.pop_due(now_ms) {
            self.flush(id);
        }
        // This follows the flushes, so that their messages can leave in the same step.
        if !self.config.is_paused {
            self.start_attempts();
        }

        while let Some(key) = self.used_tokens.pop_due(now_ms) {
            self.changes.mark(RecordTable::Tokens, key);
        }
    }

    /// Returns when [`Self::on_timeout`] next has something to do. That may be now.
    #[must_use]
    pub fn next_timeout_ms(&self) -> Option<i64> {
        let timers = [
            self.silences.timers.next_ms(),
            self.alerts.timers.next_ms(),
            self.group_timers.next_ms(),
            self.used_tokens.next_ms(),
        ];
        let queues = self.queues.values().filter(|_| !self.config.is_paused);
        queues.map(ChannelQueue::next_attempt_ms).chain(timers).flatten().min()
    }

    /// Notes that the wall clock has jumped by `step_ms` while no time has passed.
    pub fn on_clock_step(&mut self, step_ms: i64) {
        self.now_ms += step_ms;
        // People have chosen the times of silences, so those are not shifted.
        self.silences.recheck_all(self.now_ms);
        self.group_timers.shift(step_ms);

        for (id, group) in &mut self.groups {
            group.progress.next_tick_ms += step_ms;
            group
                .progress
                .past_times_mut()
                .chain(&mut group.due_tick_ms)
                .for_each(|at_ms| *at_ms += step_ms);
            self.changes.mark(RecordTable::Groups, id.0);
        }
        for (key, queue) in &mut self.queues {
            queue.shift(step_ms);
            self.changes.mark(RecordTable::Channels, *key);
        }

        // A step forward must not resolve posted alerts before their sender can renew them.
        for fingerprint in self.alerts.fingerprints() {
            let tracked = self.alerts.held_mut(fingerprint);
            if let Some(ends_ms) = tracked.alert.ends_ms.filter(|_| tracked.is_firing) {
                Arc::make_mut(&mut tracked.alert).ends_ms = Some(ends_ms + step_ms);
                self.changes.mark(RecordTable::Alerts, fingerprint.0);
            }
            if let Some(ack) = &mut tracked.ack {
                ack.at_ms += step_ms;
                self.changes.mark(RecordTable::Alerts, fingerprint.0);
            }
            self.alerts.schedule(fingerprint);
        }
    }

    /// Makes every group's repeat due. After a restore, the original may have told its channels more than is known here.
    fn repeat_at_once(&mut self) {
        for (id, group) in &mut self.groups {
            group.progress.next_tick_ms = self.now_ms;
            group.progress.receipts.iter_mut().for_each(|receipt| receipt.at_ms = 0);
            self.changes.mark(RecordTable::Groups, id.0);
        }
    }

    /// Takes the time of an input, and returns the time to work with.
    pub(super) fn advance(&mut self, now_ms: i64) -> i64 {
        // Threads read the clock before they take their turn, so a small step back is ordinary.
        if now_ms < self.now_ms - CLOCK_JITTER_MS {
            self.on_clock_step(now_ms - self.now_ms);
        }
        self.now_ms = self.now_ms.max(now_ms);
        self.now_ms
    }

    /// Returns a new id in the form of a version 4 UUID, which clients of Alertmanager expect of a silence.
    pub(super) fn new_id(&mut self) -> String {
        // The time keeps installations apart whose seeds are equal: mail programs hide a repeated `Message-ID`.
        self.id_count += 1;
        let source = format!("{} {} {}", self.seed, self.id_count, self.now_ms);
        let [high, low] = ["high", "low"].map(|half| hash_key([half, &source]));
        format!(
            "{:08x}-{:04x}-4{:03x}-8{:03x}-{:012x}",
            high >> 32,
            (high >> 16) & 0xffff,
            high & 0xfff,
            low & 0xfff,
            low >> 16
        )
    }
}

const CLOCK_JITTER_MS: i64 = 1000;
