//! Puts alerts into the groups of their routes, and takes ended ones out.

use super::dispatcher::AlertDispatcher;
use super::group::{AlertGroup, GroupId, GroupOrigin, GroupProgress};
use super::inhibition::{InhibitionIndex, find_roles};
use super::record::RecordTable;
use super::timer_queue::TimerQueue;
use super::views::{AlertView, GroupView};
use crate::labels::{LabelFingerprint, LabelSet};
use crate::message_template::{MessageInput, MessageLinks};
use crate::notification::{ChannelId, Notification, NotificationContext};
use crate::routing::AlertRoute;
use jiff::tz::TimeZone;
use std::collections::BTreeMap;

impl AlertDispatcher {
    /// Returns the labels of a group's route, rendered for those of its alerts that are visible.
    pub fn route_labels(
        &self,
        view: &GroupView<'_>,
        is_visible: impl Fn(&AlertView<'_>) -> bool,
        external_url: &str,
    ) -> LabelSet {
        // Sibling routes may share a group key, but each group has its own copy of it.
        let ids = view.alerts().take(1).flat_map(|it| &self.alerts.entries[&it.fingerprint].groups);
        let group =
            ids.map(|id| &self.groups[id]).find(|it| std::ptr::eq(&*it.key, view.group_key));
        let route = group.map(|group| &self.config.tree.routes[group.route_index]);
        let route_labels = route.map(|route| LabelSet::clone(&route.labels)).unwrap_or_default();
        if !route_labels.0.values().any(|template| template.contains("{{")) {
            return route_labels;
        }

        let notification = Notification {
            channel: ChannelId { receiver: view.receiver.to_owned(), ..ChannelId::default() },
            group_labels: view.labels.clone(),
            alerts: view.alerts().filter(|it| is_visible(it)).map(|it| it.alert.clone()).collect(),
            decided_ms: self.now_ms,
            ..Notification::default()
        };
        let links = MessageLinks::default();
        let renderer = self.config.channels.renderer(MessageInput {
            notification: &notification,
            external_url,
            links: &links,
            chart_url: "",
            zone: TimeZone::system(),
            now_ms: self.now_ms,
        });
        let context = NotificationContext { route_labels, ..NotificationContext::default() };
        renderer.with_context(context).route_labels()
    }

    pub(super) fn route_alert(&mut self, fingerprint: LabelFingerprint) {
        self.join_groups(fingerprint, &mut BTreeMap::new());
    }

    /// Builds all groups after a restore or a reload. Those that are in `saved` go on where they were.
    pub(super) fn regroup(&mut self, mut saved: BTreeMap<GroupId, GroupProgress>) {
        self.inhibition = InhibitionIndex::default();
        self.group_timers = TimerQueue::default();
        for fingerprint in self.alerts.fingerprints() {
            self.alerts.held_mut(fingerprint).former_group_count = 0;
            self.join_groups(fingerprint, &mut saved);
        }

        // No alert leads to the remaining groups any more.
        for (id, progress) in saved {
            self.changes.mark(RecordTable::Groups, id.0);
            self.groups.extend(self.retired_group(progress).map(|group| (id, group)));
        }
        for id in Vec::from_iter(self.groups.keys().copied()) {
            self.keep_former_members(id);
        }

        // An ended alert may have lost its last group, and then no tick would release it.
        for fingerprint in self.alerts.fingerprints() {
            self.alerts.remove_if_unused(fingerprint, &mut self.changes);
        }
    }

    /// Makes sure that a group's next tick takes place.
    pub(super) fn wake_group(&mut self, id: GroupId) {
        if let Some(group) = self.groups.get_mut(&id) {
            let tick_ms =
                group.request_tick(&self.config.tree.routes[group.route_index], self.now_ms);
            self.group_timers.set_no_later(id, tick_ms);
        }
    }

    /// Takes the ended alerts out of a group at the end of a tick.
    pub(super) fn release_ended(&mut self, id: GroupId, group: &mut AlertGroup) {
        let members = group.members.iter().chain(&group.former_members).copied();
        for fingerprint in Vec::from_iter(members.filter(|it| self.alerts.firing(*it).is_none())) {
            let tracked = self.alerts.held_mut(fingerprint);
            tracked.groups.retain(|other| *other != id);
            tracked.former_group_count -= usize::from(group.former_members.remove(&fingerprint));
            group.members.remove(&fingerprint);
            self.alerts.remove_if_unused(fingerprint, &mut self.changes);

            // If it comes back, that is news also for a channel that was not told of its end.
            group.progress.receipts.iter_mut().for_each(|receipt| receipt.forget(fingerprint));
            self.changes.mark(RecordTable::Groups, id.0);
        }
    }

    /// Returns a group that has lost its route or its alerts, unless its channels know of no alert.
    fn retired_group(&self, progress: GroupProgress) -> Option<AlertGroup> {
        let GroupProgress { receipts, origin, .. } = progress;
        let mut open = receipts.iter().flat_map(|it| it.firing.iter().chain(&it.omitted));
        let tracked = open.find_map(|fingerprint| self.alerts.entries.get(fingerprint))?;
        let progress =
            GroupProgress { next_tick_ms: self.now_ms, receipts, ..GroupProgress::default() };
        Some(AlertGroup::new(origin?, &tracked.alert.labels, progress))
    }

    /// Keeps the alerts that have left a group while one of its channels still awaits their resolution.
    fn keep_former_members(&mut self, id: GroupId) {
        let Some(mut group) = self.groups.remove(&id) else { return };
        for receipt in &mut group.progress.receipts {
            let channel = self.config.channels.channel(&receipt.channel);
            let sends_resolved = channel.is_some_and(|channel| channel.send_resolved);

            for fingerprint in &receipt.open_alerts() - &group.members {
                receipt.forget(fingerprint);
                if !sends_resolved || !self.alerts.entries.contains_key(&fingerprint) {
                    continue;
                }
                if self.pass_to_successor(fingerprint, &group.key, &receipt.channel) {
                    self.changes.mark(RecordTable::Groups, id.0);
                    continue;
                }
                receipt.omitted.insert(fingerprint);
                self.alerts.held_mut(fingerprint).former_group_count +=
                    usize::from(group.former_members.insert(fingerprint));
            }
        }

        if !group.members.is_empty() || !group.former_members.is_empty() {
            self.groups.insert(id, group);
            self.wake_group(id);
        }
    }

    /// Leaves an alert's resolution to a group that tells the same channel under the same key, if there is one.
    /// Two groups would resolve one incident, and the first of them too early.
    fn pass_to_successor(
        &mut self,
        fingerprint: LabelFingerprint,
        key: &str,
        channel: &ChannelId,
    ) -> bool {
        for id in &self.alerts.entries[&fingerprint].groups {
            let Some(group) = self.groups.get_mut(id) else { continue };
            let name = &self.config.tree.routes[group.route_index].receiver;
            if group.key == key && self.config.receiver_at(name, self.now_ms) == channel.receiver {
                group.progress.receipt_mut(channel).omitted.insert(fingerprint);
                self.changes.mark(RecordTable::Groups, id.0);
                return true;
            }
        }
        false
    }

    fn join_groups(
        &mut self,
        fingerprint: LabelFingerprint,
        saved: &mut BTreeMap<GroupId, GroupProgress>,
    ) {
        let tracked = self.alerts.held_mut(fingerprint);
        tracked.roles = find_roles(&self.config.inhibit_rules, &tracked.alert.labels);
        if tracked.is_firing {
            self.inhibition.add(fingerprint, &tracked.roles);
        }

        tracked.groups.clear();
        for route_index in self.config.tree.find(&tracked.alert.labels) {
            let route = &self.config.tree.routes[route_index];
            let labels = route.group_labels(&tracked.alert.labels);
            let id = GroupId::new(route, &labels);

            // An ended alert belongs only where a channel still believes that it fires.
            let progress =
                self.groups.get(&id).map(|group| &group.progress).or_else(|| saved.get(&id));
            let mut receipts = progress.into_iter().flat_map(|progress| &progress.receipts);
            if !tracked.is_firing && !receipts.any(|receipt| receipt.is_open(fingerprint)) {
                continue;
            }

            // An alert that is already older than `group_wait` is not held back again.
            let wait_ms = route.first_wait_ms(&tracked.alert);
            let has_waited = tracked.alert.starts_ms + wait_ms < self.now_ms;
            let first_tick_ms = self.now_ms + if has_waited { 0 } else { wait_ms };

            let saved_progress = saved.remove(&id);
            let is_resumed = saved_progress.is_some();
            let group = self.groups.entry(id).or_insert_with(|| {
                let progress = saved_progress.map(|it| resume(it, route, self.now_ms));
                let label_names = labels.0.into_keys().collect();
                let origin = GroupOrigin { route_key: route.key.clone(), label_names };
                AlertGroup::new(origin, &tracked.alert.labels, progress.unwrap_or_default())
            });
            if is_resumed {
                // A flush sets the timers of escalation and reminders again.
                self.group_timers.set(id, Some(self.now_ms));
            } else if group.members.is_empty() {
                self.changes.mark(RecordTable::Groups, id.0);
                group.progress.next_tick_ms = first_tick_ms;
                group.due_tick_ms = None;
            }

            group.route_index = route_index;
            group.members.insert(fingerprint);
            tracked.groups.push(id);
            self.group_timers.set_no_later(id, group.request_tick(route, self.now_ms));
        }
    }
}

/// Fits saved times to this clock, which may be behind the predecessor's, and to the route's present timers.
fn resume(mut progress: GroupProgress, route: &AlertRoute, now_ms: i64) -> GroupProgress {
    let wait_ms =
        if progress.receipts.is_empty() { route.group_wait_ms } else { route.group_interval_ms };
    progress.next_tick_ms = progress.next_tick_ms.clamp(now_ms, now_ms + wait_ms);
    progress.past_times_mut().for_each(|at_ms| *at_ms = now_ms.min(*at_ms));
    progress
}
