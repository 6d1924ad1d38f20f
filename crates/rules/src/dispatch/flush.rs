//! Decides what each channel is told of a group, and when the group is looked at again.
//!
//! At a tick, a channel gets the whole group if an alert is new to it, one has ended, or a repeat is due.
//! Escalations and reminders come at their own time, between ticks.
//!
//! Muting holds back that an alert fires, but not its resolution from a channel that was told of it.

use super::dispatcher::AlertDispatcher;
use super::failures::failure_labels;
use super::group::{AlertGroup, ChannelReceipt, GroupId, GroupProgress};
use super::group_content::{GroupContent, take_snapshots};
use super::message::QueuedMessage;
use super::record::RecordTable;
use crate::channels::ChannelConfig;
use crate::duration::format_ms;
use crate::labels::{LabelFingerprint, LabelSet};
use crate::notification::NotificationReason;
use crate::routing::{AlertRoute, RoutingConfig};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One look at one group, which is taken out of the dispatcher meanwhile.
struct GroupFlush<'a> {
    dispatcher: &'a mut AlertDispatcher,
    config: &'a RoutingConfig,
    route: &'a AlertRoute,
    id: GroupId,
    group: &'a mut AlertGroup,
    content: GroupContent,
    now_ms: i64,
    is_tick: bool,
    /// The receivers to tell. Those that are not the route's own have a sentence that says why.
    audience: BTreeMap<String, Option<String>>,
    /// Why all of them are told although nothing may have changed.
    reminder: Option<String>,
}

/// The part of a group that one channel may hear of.
struct ChannelContent {
    firing: BTreeSet<LabelFingerprint>,
    resolved: BTreeSet<LabelFingerprint>,
}

impl AlertDispatcher {
    pub(super) fn flush(&mut self, id: GroupId) {
        let Some(mut group) = self.groups.remove(&id) else {
            return;
        };
        let (config, now_ms) = (Arc::clone(&self.config), self.now_ms);
        let route = &config.tree.routes[group.route_index];
        let is_tick = group.due_tick_ms.take_if(|due_ms| *due_ms <= now_ms).is_some();
        if is_tick {
            group.progress.next_tick_ms = now_ms + route.group_interval_ms;
        }

        // The end of a silence, an inhibition or a mute time wakes nobody, so such a group skips no tick.
        // Nor does the end of a former member.
        let content = self.unmuted_content(&group, route);
        let held_count = group.members.len() + group.former_members.len();
        if content.firing.len() + content.resolved.len() < held_count {
            group.request_tick(route, now_ms);
        }
        let (audience, reminder) = (BTreeMap::new(), None);
        GroupFlush {
            dispatcher: self,
            config: &config,
            route,
            id,
            group: &mut group,
            content,
            now_ms,
            is_tick,
            audience,
            reminder,
        }
        .run();

        // Ends are news only at a tick, so ended alerts have to stay until one.
        if is_tick {
            self.release_ended(id, &mut group);
        }
        if group.members.is_empty() && group.former_members.is_empty() {
            self.group_timers.set(id, None);
        } else {
            self.groups.insert(id, group);
        }
    }

    fn unmuted_content(&self, group: &AlertGroup, route: &AlertRoute) -> GroupContent {
        let held = group.members.iter().chain(&group.former_members).copied();
        let ended = held.filter(|fingerprint| self.alerts.firing(*fingerprint).is_none()).collect();
        let mut content = GroupContent { ended, ..GroupContent::default() };
        if self.config.is_paused || !self.config.muted_by(route, self.now_ms).is_empty() {
            return content;
        }

        for fingerprint in &group.members {
            let tracked = &self.alerts.entries[fingerprint];
            if tracked.silence_count == 0 && self.inhibition.inhibitor(&tracked.roles).is_none() {
                content.add(*fingerprint, tracked, group.progress.reminded_ms);
            }
        }
        content
    }
}

impl<'a> GroupFlush<'a> {
    fn run(mut self) {
        // Escalation comes first, because the audience depends on its level.
        let escalated_to = self.escalate();
        self.remind();
        if !self.group.members.is_empty() {
            self.gather_audience();
        }

        let channels = &self.config.channels;
        for receiver in Vec::from_iter(self.audience.keys().cloned()) {
            for channel in channels.of_receiver(&receiver) {
                let content = self.content_for(channel);
                self.tell(channel, content, escalated_to == Some(&receiver));
            }
        }
        self.tell_stand_ins();
        if self.is_tick {
            self.tell_former_channels();
        }
        self.wake_at(self.group.due_tick_ms);
    }

    /// Takes the next step of the escalation if it is due, and returns its receiver.
    fn escalate(&mut self) -> Option<&'a str> {
        let steps = &self.route.escalation;
        let progress = &mut self.group.progress;
        let old_ms = progress.unanswered_ms;
        if steps.is_empty() || !self.content.has_unacknowledged {
            progress.unanswered_ms = None;
        } else if old_ms.is_none() && self.is_tick {
            // The time counts from this tick's message. What comes after an acknowledgement starts at the bottom.
            progress.unanswered_ms = Some(self.now_ms);
            progress.escalation_level = 0;
        }

        let due_ms = |progress: &GroupProgress| {
            Some(progress.unanswered_ms? + steps.get(progress.escalation_level)?.after_ms)
        };
        let is_due = due_ms(progress).is_some_and(|due_ms| due_ms <= self.now_ms);
        let step = steps.get(progress.escalation_level).filter(|_| is_due);
        if is_due {
            // The wait of each step counts from the step before.
            progress.unanswered_ms = Some(self.now_ms);
            progress.escalation_level += 1;
        }

        let next_ms = due_ms(progress);
        if progress.unanswered_ms != old_ms {
            self.mark_changed();
        }
        self.wake_at(next_ms);
        step.map(|step| self.config.receiver_at(&step.receiver, self.now_ms))
    }

    fn remind(&mut self) {
        if self.content.remind_ms.is_some_and(|due_ms| due_ms <= self.now_ms) {
            self.reminder = Some("Reminder: this is still firing.".to_owned());
            self.group.progress.reminded_ms = self.now_ms;
            self.content.remind_ms =
                self.content.remind_every_ms.map(|every_ms| self.now_ms + every_ms);
            self.mark_changed();
        }
        self.wake_at(self.content.remind_ms);

        if let Some(by) = self.group.progress.lapsed_ack_by.take_if(|_| self.is_tick) {
            if self.content.has_unacknowledged {
                self.reminder = Some(format!("The acknowledgement by {by} has expired."));
            }
            self.mark_changed();
        }
    }

    fn gather_audience(&mut self) {
        let mut names = vec![(self.route.receiver.clone(), None)];
        let mut waited_ms = 0;
        for step in self.route.escalation.iter().take(self.group.progress.escalation_level) {
            waited_ms += step.after_ms;
            let reason = format!(
                "Escalated because nobody acknowledged this within {}.",
                format_ms(waited_ms)
            );
            names.push((step.receiver.clone(), Some(reason)));
        }

        // A fallback stands in until its channel works and has caught up.
        let (dispatcher, fallbacks) = (&*self.dispatcher, &mut self.group.progress.fallbacks);
        fallbacks.retain(|_, channel| {
            dispatcher.is_failing(channel) || dispatcher.has_queued(channel, self.id)
        });
        names.extend(
            fallbacks
                .iter()
                .map(|(name, channel)| (name.clone(), Some(dispatcher.fallback_notice(channel)))),
        );

        for (name, reason) in names {
            // A handover is noticed by looking.
            if self.config.is_rota(&name) {
                self.group.request_tick(self.route, self.now_ms);
            }
            // Several names may lead to one receiver, who is to be told only once.
            let slot = self
                .audience
                .entry(self.config.receiver_at(&name, self.now_ms).to_owned())
                .or_default();
            *slot = slot.take().or(reason);
        }
    }

    fn tell_stand_ins(&mut self) {
        let failing = self.dispatcher.failures_in(self.id, &self.content.firing);
        if failing.is_empty() {
            return;
        }

        // Whoever is told now may be failing too by the next tick.
        self.group.request_tick(self.route, self.now_ms);
        if self.audience.keys().any(|name| self.dispatcher.working_channels(name).next().is_some())
        {
            return;
        }

        for (id, firing) in self.dispatcher.stand_ins(&failing) {
            // Of the alerts that have ended, it hears only of those that it was told about.
            let resolved = BTreeSet::new();
            if let Some(channel) = self.config.channels.channel(&id) {
                self.tell(channel, ChannelContent { firing, resolved }, false);
            }
        }
    }

    fn content_for(&self, channel: &ChannelConfig) -> ChannelContent {
        // News of its own failure could reach a channel only when it is no longer true.
        let own_failure = failure_labels(&channel.id).fingerprint();
        let [mut firing, mut resolved] =
            [self.content.firing.clone(), self.content.resolved.clone()];
        firing.remove(&own_failure);
        resolved.remove(&own_failure);
        ChannelContent { firing, resolved }
    }

    /// Adds the resolutions that a channel is owed although their alerts are muted.
    fn add_owed_resolutions(&self, channel: &ChannelConfig, content: &mut ChannelContent) {
        let receipt = self.group.progress.receipt(&channel.id);
        let open = receipt.map(ChannelReceipt::open_alerts).unwrap_or_default();

        // That all has ended is news only to a channel whose last message had something firing.
        if content.firing.is_empty() && receipt.is_none_or(|receipt| receipt.firing.is_empty()) {
            content.resolved.clear();
        }
        if !content.is_empty() || self.may_resolve_alone(channel, &open) {
            let owed = open.intersection(&self.content.ended);
            content.resolved.extend(owed.filter(|_| channel.send_resolved));
        }
        if let Some(receipt) = receipt {
            content.resolved.retain(|alert| !receipt.unheard.contains(alert));
        }
    }

    /// Returns whether a channel that knows of the `open` alerts may get a message with only their resolutions.
    fn may_resolve_alone(
        &self,
        channel: &ChannelConfig,
        open: &BTreeSet<LabelFingerprint>,
    ) -> bool {
        // Such a message closes the incident of the whole group.
        !channel.opens_incidents() || open.is_subset(&self.content.ended)
    }

    fn tell(&mut self, channel: &ChannelConfig, mut content: ChannelContent, is_escalated: bool) {
        self.add_owed_resolutions(channel, &mut content);

        // An acknowledgement does not cut `group_wait` short.
        let is_waiting = !self.is_tick && !is_escalated && self.group.progress.receipts.is_empty();
        if is_waiting || content.is_empty() {
            return;
        }

        let receipt = self.group.progress.receipt_mut(&channel.id);
        let news = content.news_for(channel, receipt);
        let ChannelContent { firing, resolved } = content;
        let must_tell = (self.is_tick && news.is_some())
            || (!firing.is_empty() && (is_escalated || self.reminder.is_some()));

        // Another Alertmanager forgets what is not refreshed, whether it is acknowledged here or not.
        let is_open = |receipt: &ChannelReceipt| !receipt.firing.is_empty();
        let refresh_ms = |receipt: &ChannelReceipt| {
            channel.refresh_ms.filter(|_| is_open(receipt)).map(|ms| receipt.at_ms + ms)
        };
        let repeats = self.content.has_unacknowledged;
        let repeat_ms = |receipt: &ChannelReceipt| {
            (repeats && is_open(receipt)).then(|| receipt.repeat_ms(self.route))
        };
        let is_due = |at_ms: Option<i64>| at_ms.is_some_and(|at_ms| at_ms <= self.now_ms);
        let is_stale = is_due(refresh_ms(receipt)) || (self.is_tick && is_due(repeat_ms(receipt)));

        let mut alerts = BTreeMap::new();
        let mut introduced = BTreeSet::new();
        if must_tell || (is_stale && !self.dispatcher.has_queued(&channel.id, self.id)) {
            let told = firing.iter().chain(resolved.iter().filter(|_| channel.send_resolved));
            alerts = take_snapshots(&self.dispatcher.alerts, told);
            let mut omitted = &(&receipt.open_alerts() - &firing) - &resolved;
            omitted.retain(|_| channel.send_resolved);
            // The resolution of any alert may be the one that closes an incident of its whole group.
            if channel.send_resolved && !channel.opens_incidents() {
                introduced = &firing - &(&receipt.open_alerts() - &receipt.unheard);
            }
            *receipt = ChannelReceipt {
                channel: channel.id.clone(),
                at_ms: self.now_ms,
                unheard: &receipt.unheard & &omitted,
                firing,
                resolved,
                omitted,
                is_lost: false,
            };
            self.dispatcher.changes.mark(RecordTable::Groups, self.id.0);
        } else if is_stale {
            // The message that is still on its way serves as the repeat.
            receipt.at_ms = self.now_ms;
        }

        let (refresh_ms, repeat_ms) = (refresh_ms(receipt), repeat_ms(receipt));
        self.wake_at(refresh_ms);
        if let Some(repeat_ms) = repeat_ms {
            self.group.request_tick(self.route, repeat_ms.max(self.now_ms));
        }
        if !alerts.is_empty() {
            let notices = self.notices_for(channel);
            let reason = news.unwrap_or(NotificationReason::Repeat);
            let message =
                QueuedMessage { alerts, introduced, notices, reason, ..self.empty_message() };
            self.dispatcher.enqueue(channel, message);
        }
    }

    fn notices_for(&self, channel: &ChannelConfig) -> Vec<String> {
        match self.audience.get(&channel.id.receiver) {
            Some(reason) => {
                self.reminder.iter().chain(reason).cloned().chain(self.content.notices()).collect()
            }
            // The group's own notices may be about alerts that a stand-in does not get.
            None => vec![STAND_IN_NOTICE.to_owned()],
        }
    }

    /// Whoever is no longer on call, escalated to, standing in or routed to hears only of the ends of the alerts
    /// that they know of.
    fn tell_former_channels(&mut self) {
        for mut receipt in std::mem::take(&mut self.group.progress.receipts) {
            if self.audience.contains_key(&receipt.channel.receiver) {
                self.group.progress.receipts.push(receipt);
                continue;
            }

            let open = receipt.open_alerts();
            let ended = &open & &self.content.ended;
            let is_finished = ended.len() == open.len();
            let owed = &ended - &receipt.unheard;
            let channel = self.config.channels.channel(&receipt.channel).filter(|channel| {
                channel.send_resolved && !owed.is_empty() && self.may_resolve_alone(channel, &open)
            });
            if let Some(channel) = channel {
                let alerts = take_snapshots(&self.dispatcher.alerts, &owed);
                let reason = match is_finished {
                    true => NotificationReason::AllResolved,
                    false => NotificationReason::SomeResolved,
                };
                let message = QueuedMessage { alerts, reason, ..self.empty_message() };
                self.dispatcher.enqueue(channel, message);
                receipt.omitted = &open - &ended;
                receipt.firing.clear();
            }

            if is_finished {
                self.mark_changed();
            } else {
                self.group.progress.receipts.push(receipt);
            }
        }
    }

    fn empty_message(&self) -> QueuedMessage {
        QueuedMessage {
            group: Some(self.id),
            group_key: self.group.key.clone(),
            group_labels: self.group.labels.clone(),
            route_labels: LabelSet::clone(&self.route.labels),
            decided_ms: self.now_ms,
            audience: self.audience.keys().cloned().collect(),
            ..QueuedMessage::default()
        }
    }

    fn wake_at(&mut self, at_ms: Option<i64>) {
        // `on_timeout` flushes until nothing is due, so it would never return with a timer set to now.
        if let Some(at_ms) = at_ms {
            self.dispatcher.group_timers.set_no_later(self.id, at_ms.max(self.now_ms + 1));
        }
    }

    fn mark_changed(&mut self) {
        self.dispatcher.changes.mark(RecordTable::Groups, self.id.0);
    }
}

impl ChannelContent {
    fn is_empty(&self) -> bool {
        self.firing.is_empty() && self.resolved.is_empty()
    }

    /// Returns what has changed since the channel's last message. The content must not be empty.
    fn news_for(
        &self,
        channel: &ChannelConfig,
        receipt: &ChannelReceipt,
    ) -> Option<NotificationReason> {
        let is_untold =
            |it: &LabelFingerprint| receipt.is_open(*it) || !receipt.resolved.contains(it);
        if self.firing.is_empty() {
            Some(NotificationReason::AllResolved)
        } else if receipt.firing.is_empty() {
            Some(NotificationReason::First)
        } else if !self.firing.is_subset(&receipt.firing) {
            Some(NotificationReason::NewAlerts)
        } else if channel.send_resolved && self.resolved.iter().any(is_untold) {
            Some(NotificationReason::SomeResolved)
        } else {
            None
        }
    }
}

const STAND_IN_NOTICE: &str = "Sent here because its route has no working channel.";
