//! Puts alerts into the groups of their routes, and takes ended ones out.

use super::dispatcher::AlertDispatcher;
use super::group::{AlertGroup, GroupId, GroupProgress};
use super::inhibition::{InhibitionIndex, find_roles};
use super::record::RecordTable;
use super::timer_queue::TimerQueue;
use crate::labels::LabelFingerprint;
use crate::routing::AlertRoute;
use std::collections::{BTreeMap, BTreeSet};

impl AlertDispatcher {
    pub(super) fn route_alert(&mut self, fingerprint: LabelFingerprint) {
        self.join_groups(fingerprint, &mut BTreeMap::new());
    }

    /// Builds all groups after a restore or a reload. Those that are in `saved` go on where they were.
    pub(super) fn regroup(&mut self, mut saved: BTreeMap<GroupId, GroupProgress>) {
        self.inhibition = InhibitionIndex::default();
        self.group_timers = TimerQueue::default();
        for fingerprint in self.alerts.fingerprints() {
            self.join_groups(fingerprint, &mut saved);
            // An ended alert may have lost its last group, and then no tick would release it.
            self.alerts.remove_if_unused(fingerprint, &mut self.changes);
        }

        // No alert leads to these any more.
        for id in saved.keys() {
            self.changes.mark(RecordTable::Groups, id.0);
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
        group.members.retain(|fingerprint| {
            let tracked = self.alerts.held_mut(*fingerprint);
            if tracked.is_firing {
                return true;
            }
            tracked.groups.retain(|other| *other != id);
            self.alerts.remove_if_unused(*fingerprint, &mut self.changes);

            // If it comes back, that is news also for a channel that was not told of its end.
            for receipt in &mut group.progress.receipts {
                receipt.firing.remove(fingerprint);
            }
            self.changes.mark(RecordTable::Groups, id.0);
            false
        });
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
            if !tracked.is_firing && !receipts.any(|receipt| receipt.firing.contains(&fingerprint))
            {
                continue;
            }

            let group = self.groups.entry(id).or_insert_with(|| {
                let progress = if let Some(progress) = saved.remove(&id) {
                    // A flush sets the timers of escalation and reminders again.
                    self.group_timers.set(id, Some(self.now_ms));
                    resume(progress, route, self.now_ms)
                } else {
                    self.changes.mark(RecordTable::Groups, id.0);
                    // An alert that is already older than `group_wait` is not held back again.
                    let has_waited = tracked.alert.starts_ms + route.group_wait_ms < self.now_ms;
                    let wait_ms = if has_waited { 0 } else { route.group_wait_ms };
                    GroupProgress {
                        next_tick_ms: self.now_ms + wait_ms,
                        ..GroupProgress::default()
                    }
                };
                let key = format!("{}:{labels}", route.key);
                AlertGroup {
                    route_index,
                    key,
                    labels,
                    members: BTreeSet::new(),
                    due_tick_ms: None,
                    progress,
                }
            });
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
