//! The messages that wait for one channel, and when the next attempt may begin.
//!
//! Messages are numbered and stand in lanes. Only the first of a lane is tried, which keeps a group's messages
//! in order and lets other groups pass one that fails. A channel that sums up across groups has one lane. When
//! a lane is full or the rate limit is used up, a new message is merged into the last.

use super::group::GroupId;
use super::logs::DeliveryEntry;
use super::message::QueuedMessage;
use super::timer_queue::TimerQueue;
use crate::channels::{ChannelConfig, RateLimit};
use crate::notification::ChannelId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

#[derive(Debug, Default)]
pub(super) struct ChannelQueue {
    pub(super) health: ChannelHealth,
    pub(super) messages: BTreeMap<u64, QueuedMessage>,
    /// Messages with lower numbers have been offered to the fallback.
    pub(super) fallback_from: u64,
    lanes: BTreeMap<Option<GroupId>, BTreeSet<u64>>,
    /// The first messages of lanes, unless they are in flight.
    ready: TimerQueue<u64>,
    in_flight_count: usize,
    rate_limit: Option<RateLimit>,
    has_one_lane: bool,
}

/// What is stored of a channel.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ChannelHealth {
    pub(super) channel: ChannelId,
    pub(super) last: Option<DeliveryEntry>,
    /// Failures since the last success, and the time of the first of them.
    pub(super) failure_count: u32,
    pub(super) first_failure_ms: Option<i64>,
    pub(super) paused_until_ms: Option<i64>,
    /// The first attempts that count against the rate limit, oldest first.
    started_ms: VecDeque<i64>,
}

impl ChannelQueue {
    /// Takes over a channel's settings. Waiting messages are tried at once, since the fault may be corrected.
    pub(super) fn configure(&mut self, config: &ChannelConfig, now_ms: i64) {
        self.health.channel = config.id.clone();
        self.rate_limit = config.rate_limit;

        // An incident is closed by its group's key, which a summary of groups has lost.
        self.has_one_lane = self.rate_limit.is_some() && !config.opens_incidents();

        // The new settings may put messages into other lanes.
        self.lanes.clear();
        self.ready = TimerQueue::default();
        for (number, message) in std::mem::take(&mut self.messages) {
            self.push(number, message, now_ms);
        }
    }

    pub(super) fn push(&mut self, number: u64, message: QueuedMessage, now_ms: i64) {
        let lane = self.lanes.entry(self.lane_key(message.group)).or_default();
        if lane.is_empty() && !message.attempts.is_in_flight {
            self.ready.set(number, Some(now_ms));
        }
        lane.insert(number);
        self.messages.insert(number, message);
    }

    /// Returns the message into which the next one of a group must be merged, if there is no room for it.
    pub(super) fn merge_target(&self, group: Option<GroupId>, now_ms: i64) -> Option<u64> {
        let lane = self.lanes.get(&self.lane_key(group))?;
        let is_untried = |number: &u64| self.messages[number].attempts.count == 0;
        // Only the first of a lane is tried, so the others need not be looked at.
        let untried_count = lane.len() - usize::from(!is_untried(lane.first()?));

        let room = self.rate_limit.map_or(LANE_MESSAGES_MAX, |limit| {
            let started_ms = &self.health.started_ms;
            let used = started_ms.len()
                - started_ms.partition_point(|at_ms| at_ms + limit.per_ms <= now_ms);
            (limit.messages as usize).saturating_sub(used)
        });
        // A message that was tried may have arrived, so its content must not change.
        lane.last().copied().filter(|last| room <= untried_count && is_untried(last))
    }

    pub(super) fn next_attempt_ms(&self) -> Option<i64> {
        let first = self.ready.first().filter(|_| self.in_flight_count < SENDS_PER_CHANNEL_MAX)?;

        // A retry does not count against the rate limit.
        let limit = self.rate_limit.filter(|_| self.messages[&first.key].attempts.count == 0);
        let allowed_ms = limit.and_then(|limit| {
            let index = self.health.started_ms.len().checked_sub(limit.messages as usize)?;
            Some(self.health.started_ms.get(index)? + limit.per_ms)
        });
        Some(first.at_ms).max(allowed_ms).max(self.health.paused_until_ms)
    }

    /// Begins an attempt if one is due, and returns the number of its message.
    pub(super) fn start_attempt(&mut self, now_ms: i64) -> Option<u64> {
        self.next_attempt_ms().filter(|at_ms| *at_ms <= now_ms)?;
        let number = self.ready.pop_due(now_ms)?;
        let attempts = &mut self.messages.get_mut(&number)?.attempts;
        attempts.count = attempts.count.saturating_add(1);
        attempts.is_in_flight = true;
        self.in_flight_count += 1;

        if let Some(limit) = self.rate_limit.filter(|_| attempts.count == 1) {
            self.health.started_ms.retain(|at_ms| now_ms < at_ms + limit.per_ms);
            self.health.started_ms.push_back(now_ms);
        }

        // Each attempt is a write to the agreed state, so a dead channel is not tried with all of its queue.
        let seems_dead = FAILURES_BEFORE_PROBING <= self.health.failure_count;
        self.health.paused_until_ms = seems_dead.then_some(now_ms + PROBE_INTERVAL_MS);
        Some(number)
    }

    /// Ends an attempt. The message is tried again later, unless it is removed.
    pub(super) fn finish_attempt(
        &mut self,
        number: u64,
        now_ms: i64,
    ) -> Option<&mut QueuedMessage> {
        // A reload may have put it behind another while it was in flight.
        let is_first = self.lane(self.messages.get(&number)?.group).next() == Some(number);
        let message = self.messages.get_mut(&number)?;
        message.attempts.is_in_flight = false;
        self.in_flight_count -= 1;

        self.ready.set(number, is_first.then_some(now_ms + retry_wait_ms(message.attempts.count)));
        Some(message)
    }

    /// Has a rejected message wait longer than a deferred one, since a service may lock out who keeps a wrong password.
    pub(super) fn postpone_rejected(&mut self, number: u64, now_ms: i64) {
        let message = &self.messages[&number];
        let wait_ms = REJECTED_WAIT_FACTOR * retry_wait_ms(message.attempts.count);
        if self.lane(message.group).next() == Some(number) {
            self.ready.set(number, Some(now_ms + wait_ms));
        }
    }

    pub(super) fn remove(&mut self, number: u64, now_ms: i64) -> Option<QueuedMessage> {
        let message = self.messages.remove(&number)?;
        self.ready.set(number, None);
        self.in_flight_count -= usize::from(message.attempts.is_in_flight);

        let key = self.lane_key(message.group);
        let lane = self.lanes.entry(key).or_default();
        lane.remove(&number);
        match lane.first() {
            None => drop(self.lanes.remove(&key)),
            // If another message was first already, it keeps the time of its retry.
            Some(next) if number < *next && !self.messages[next].attempts.is_in_flight => {
                self.ready.set(*next, Some(now_ms));
            }
            Some(_) => {}
        }
        Some(message)
    }

    /// Returns the numbers in the lane that a group uses.
    pub(super) fn lane(&self, group: Option<GroupId>) -> impl Iterator<Item = u64> {
        self.lanes.get(&self.lane_key(group)).into_iter().flatten().copied()
    }

    pub(super) fn has_message_of(&self, group: GroupId) -> bool {
        self.lane(Some(group)).any(|number| self.messages[&number].group == Some(group))
    }

    pub(super) fn shift(&mut self, step_ms: i64) {
        self.ready.shift(step_ms);
        self.health.past_times_mut().for_each(|at_ms| *at_ms += step_ms);
        self.health.paused_until_ms = self.health.paused_until_ms.map(|at_ms| at_ms + step_ms);
    }

    fn lane_key(&self, group: Option<GroupId>) -> Option<GroupId> {
        group.filter(|_| !self.has_one_lane)
    }
}

impl ChannelHealth {
    /// Returns the times of past events, from which timers count.
    pub(super) fn past_times_mut(&mut self) -> impl Iterator<Item = &mut i64> {
        self.started_ms.iter_mut().chain(&mut self.first_failure_ms)
    }
}

/// Returns the wait after a failed attempt. The first attempt is 1.
pub(super) fn retry_wait_ms(attempt: u32) -> i64 {
    RETRY_MS_MIN.saturating_mul(2_i64.saturating_pow(attempt - 1)).min(RETRY_MS_MAX)
}

/// How many notifications of one channel are handed out at a time.
pub const SENDS_PER_CHANNEL_MAX: usize = 8;
const LANE_MESSAGES_MAX: usize = 16;
const RETRY_MS_MIN: i64 = 1000;
const RETRY_MS_MAX: i64 = 60_000;
/// The longest wait is then Alertmanager's default `group_interval`, at which it tries again.
const REJECTED_WAIT_FACTOR: i64 = 5;
const FAILURES_BEFORE_PROBING: u32 = 16;
const PROBE_INTERVAL_MS: i64 = 2000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_a_later_message_leaves_the_wait_of_a_retry_alone() {
        let mut queue = ChannelQueue::default();
        (0..3).for_each(|number| queue.push(number, QueuedMessage::default(), 0));
        assert_eq!(queue.start_attempt(0), Some(0));
        queue.finish_attempt(0, 0);

        queue.remove(1, 10);
        assert_eq!(queue.next_attempt_ms(), Some(RETRY_MS_MIN));
        queue.remove(0, 20);
        assert_eq!(queue.next_attempt_ms(), Some(20));
    }
}
