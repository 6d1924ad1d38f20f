//! Decides what each channel is told of a group, and when the group is looked at again.
//!
//! At a tick, a channel gets the whole group if an alert is new to it, one has ended, or a repeat is due.
//! Escalations and reminders come at their own time, between ticks.

use super::dispatcher::AlertDispatcher;
use super::failures::failure_labels;
use super::group::{AlertGroup, ChannelReceipt, GroupId, GroupProgress};
use super::group_content::{GroupContent, take_snapshots};
use super::message::QueuedMessage;
use super::record::RecordTable;
use crate::channels::ChannelConfig;
use crate::duration::format_ms;
use crate::labels::LabelFingerprint;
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
        let content = self.unmuted_content(&group, route);
        if content.firing.len() + content.resolved.len() < group.members.len() {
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
        if group.members.is_empty() {
            self.group_timers.set(id, None);
        } else {
            self.groups.insert(id, group);
        }
    }

    fn unmuted_content(&self, group: &AlertGroup, route: &AlertRoute) -> GroupContent {
        let mut content = GroupContent::default();
        if !self.config.muted_by(route, self.now_ms).is_empty() {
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
        self.gather_audience();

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
                self.reminder = Some(format!("The acknowledgement by {by} has run out."));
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
                "Escalated, as nobody had acknowledged this within {}.",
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
            let receipts = self.group.progress.receipts.iter().filter(|it| it.channel == id);
            let resolved = receipts.flat_map(|it| &it.firing & &self.content.resolved).collect();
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

    fn tell(&mut self, channel: &ChannelConfig, content: ChannelContent, is_escalated: bool) {
        let ChannelContent { firing, resolved } = content;

        // An acknowledgement does not cut `group_wait` short.
        let is_waiting = !self.is_tick && !is_escalated && self.group.progress.receipts.is_empty();
        if is_waiting || (firing.is_empty() && resolved.is_empty()) {
            return;
        }

        let receipt = self.group.progress.receipt_mut(&channel.id);
        // That all has ended is news only to a channel that has heard of something firing.
        let has_news = if firing.is_empty() {
            !receipt.firing.is_empty()
        } else {
            !firing.is_subset(&receipt.firing)
                || (channel.send_resolved && !resolved.is_subset(&receipt.resolved))
        };
        let must_tell = (self.is_tick && has_news)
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
        if must_tell || (is_stale && !self.dispatcher.has_queued(&channel.id, self.id)) {
            let told = firing.iter().chain(resolved.iter().filter(|_| channel.send_resolved));
            alerts = take_snapshots(&self.dispatcher.alerts, told);
            *receipt = ChannelReceipt {
                channel: channel.id.clone(),
                at_ms: self.now_ms,
                firing,
                resolved,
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
            let notices = match self.audience.get(&channel.id.receiver) {
                Some(reason) => self
                    .reminder
                    .iter()
                    .chain(reason)
                    .cloned()
                    .chain(self.content.notices())
                    .collect(),
                // The group's own notices may be about alerts that a stand-in does not get.
                None => vec![STAND_IN_NOTICE.to_owned()],
            };
            self.dispatcher
                .enqueue(channel, QueuedMessage { alerts, notices, ..self.empty_message() });
        }
    }

    /// Whoever is no longer on call or standing in gets one more message, when all that they know of has ended.
    fn tell_former_channels(&mut self) {
        let alerts = &self.dispatcher.alerts;
        let is_finished = |receipt: &mut ChannelReceipt| {
            !self.audience.contains_key(&receipt.channel.receiver)
                && receipt.firing.iter().all(|fingerprint| alerts.firing(*fingerprint).is_none())
        };

        for receipt in Vec::from_iter(self.group.progress.receipts.extract_if(.., is_finished)) {
            self.mark_changed();
            let alerts = take_snapshots(
                &self.dispatcher.alerts,
                receipt.firing.intersection(&self.content.resolved),
            );
            if let Some(channel) = self.config.channels.channel(&receipt.channel) {
                self.dispatcher.enqueue(channel, QueuedMessage { alerts, ..self.empty_message() });
            }
        }
    }

    fn empty_message(&self) -> QueuedMessage {
        QueuedMessage {
            group: Some(self.id),
            group_key: self.group.key.clone(),
            group_labels: self.group.labels.clone(),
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

const STAND_IN_NOTICE: &str = "Sent here because its route has no working channel.";
