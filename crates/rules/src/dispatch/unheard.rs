//! Keeps a resolution from a channel that has certainly never heard that its alert fired.
//!
//! The message that first names an alert *introduces* it. When that message is given up, the next one that names the
//! alert takes its part. If none waits, the group's receipt has the alert as unheard until it is sent again.

use super::dispatcher::AlertDispatcher;
use super::group::GroupId;
use super::message::QueuedMessage;
use super::record::RecordTable;
use super::sending::queue_key;
use crate::labels::LabelFingerprint;
use std::collections::BTreeSet;

impl AlertDispatcher {
    /// Draws the consequences of a message that was given up. `groups` are those of its alerts.
    pub(super) fn note_unheard(&mut self, lost: &QueuedMessage, groups: &[GroupId]) {
        let may_have_arrived = lost.attempts.may_have_arrived || lost.attempts.is_in_flight;
        let mut unheard = if may_have_arrived { BTreeSet::new() } else { lost.introduced.clone() };

        let queue = self.queues.get(&queue_key(&lost.channel));
        let lane: Vec<u64> = queue.into_iter().flat_map(|queue| queue.lane(lost.group)).collect();
        for number in lane {
            self.correct_later_message(number, lost, &mut unheard);
        }

        let is_own = |id: &&GroupId| lost.group.is_none_or(|own| own == **id);
        for id in groups.iter().filter(is_own).collect::<BTreeSet<_>>() {
            let Some(group) = self.groups.get_mut(id) else { continue };
            let mut receipts = group.progress.receipts.iter_mut();
            if let Some(receipt) = receipts.find(|receipt| receipt.channel == lost.channel) {
                let open = receipt.open_alerts();
                receipt.unheard.extend(open.intersection(&unheard));
                self.changes.mark(RecordTable::Groups, id.0);
            }
        }
    }

    /// Fits a message to the loss of an earlier one, and takes the alerts that it names out of `unheard`.
    fn correct_later_message(
        &mut self,
        number: u64,
        lost: &QueuedMessage,
        unheard: &mut BTreeSet<LabelFingerprint>,
    ) {
        let Some(later) = self.message_mut(number) else { return };
        let named: Vec<_> =
            unheard.extract_if(.., |alert| later.alerts.contains_key(alert)).collect();

        // A message that was tried may have arrived, so its content must not change.
        let is_of_other_group =
            later.group.zip(lost.group).is_some_and(|(own, other)| own != other);
        if later.attempts.count > 0 || is_of_other_group {
            return;
        }

        // The channel has missed the end of an earlier episode, so it still knows that alert.
        later.introduced.retain(|alert| !lost.alerts.contains_key(alert));

        let (firing, ended): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|alert| later.alerts[alert].ends_ms.is_none());
        later.introduced.extend(firing);
        for alert in &ended {
            later.alerts.remove(alert);
        }
        let is_empty = later.alerts.is_empty();

        self.changes.mark(RecordTable::Messages, number);
        for alert in ended {
            self.alerts.held_mut(alert).message_count -= 1;
            self.alerts.remove_if_unused(alert, &mut self.changes);
        }
        if is_empty {
            self.dequeue(number);
        }
    }
}
