//! Notifications that may be sent, and wait for a thread.
//!
//! The dispatcher hands out only a few for each channel, which bounds the queue. Beyond [`SENDS_MAX`] at once,
//! only a channel with nothing under way may start, so channels that hang keep no other waiting.

use std::collections::BTreeMap;
use strobe_rules::notification::{ChannelId, Notification};

/// The notifications between their agreement and their outcome.
#[derive(Default)]
pub(super) struct SendQueue {
    waiting: Vec<Notification>,
    /// How many are under way, for each channel that has any.
    running: BTreeMap<ChannelId, usize>,
}

impl SendQueue {
    pub(super) fn extend(&mut self, notifications: Vec<Notification>) {
        self.waiting.extend(notifications);
    }

    /// Returns those that are to be sent now.
    pub(super) fn start(&mut self) -> Vec<Notification> {
        let mut total: usize = self.running.values().sum();
        let mut started = Vec::new();
        for notification in std::mem::take(&mut self.waiting) {
            // An idle channel may pass the limit, so that channels that hang cannot hold it up.
            if SENDS_MAX <= total && self.running.contains_key(&notification.channel) {
                self.waiting.push(notification);
                continue;
            }
            *self.running.entry(notification.channel.clone()).or_default() += 1;
            total += 1;
            started.push(notification);
        }
        started
    }

    pub(super) fn finish(&mut self, channel: &ChannelId) {
        // No count of zero is kept, since `start` takes any entry for a busy channel.
        match self.running.get_mut(channel) {
            Some(count) if 1 < *count => *count -= 1,
            _ => drop(self.running.remove(channel)),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }
}

const SENDS_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_that_hangs_keeps_no_other_waiting() {
        let [hanging, healthy] = [0, 1].map(|index| Notification {
            channel: ChannelId { index, ..ChannelId::default() },
            ..Notification::default()
        });
        let mut queue = SendQueue::default();
        queue.extend(vec![hanging.clone(); SENDS_MAX + 1]);
        assert_eq!(queue.start().len(), SENDS_MAX);

        queue.extend(vec![healthy.clone()]);
        assert_eq!(queue.start()[0].channel, healthy.channel);

        queue.finish(&healthy.channel);
        queue.finish(&hanging.channel);
        assert_eq!(queue.start(), [hanging]);
    }
}
