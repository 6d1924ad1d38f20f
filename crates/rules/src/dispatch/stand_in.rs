//! Chooses who hears of a failing channel when neither the routes nor a fallback reach anybody.
//!
//! A stand-in gets only `ChannelFailing`, never the alerts that wait, which were not meant for its readers. It is
//! chosen anew at each tick, so one that fails too is followed by the next.

use super::dispatcher::AlertDispatcher;
use super::failures::{FAILURE_ALERT_NAME, failure_labels};
use super::group::GroupId;
use crate::channels::ChannelConfig;
use crate::labels::LabelFingerprint;
use crate::notification::ChannelId;
use crate::routing::AlertRoute;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

impl AlertDispatcher {
    /// Returns the failing channels whose alert is among `firing`, and has `group` as its first group.
    pub(super) fn failures_in(
        &self,
        group: GroupId,
        firing: &BTreeSet<LabelFingerprint>,
    ) -> Vec<ChannelId> {
        // With `continue` an alert is in several groups, and only one of them may call a stand-in.
        let is_here = |channel: &&ChannelId| {
            let fingerprint = failure_labels(channel).fingerprint();
            firing.contains(&fingerprint)
                && self.alerts.entries[&fingerprint].groups.first() == Some(&group)
        };
        let troubled = self.queues.values().filter(|queue| 0 < queue.health.failure_count);
        troubled.map(|queue| &queue.health.channel).filter(is_here).cloned().collect()
    }

    /// Returns each stand-in with the alerts that it is to hear of.
    pub(super) fn stand_ins(
        &self,
        failing: &[ChannelId],
    ) -> BTreeMap<ChannelId, BTreeSet<LabelFingerprint>> {
        let of_any_route = LazyCell::new(|| {
            let routes = self.config.tree.routes.iter().filter(|route| self.can_stand_in(route));
            least_intrusive(routes.flat_map(|route| self.working_channels(&route.receiver)))
        });

        let mut chosen = BTreeMap::<_, BTreeSet<_>>::new();
        for channel in failing.iter().filter(|channel| !self.is_failure_handled(channel)) {
            // The receiver's other channels reach the very people who are missing messages.
            let sibling = least_intrusive(self.working_channels(&channel.receiver));
            if let Some(stand_in) = sibling.or_else(|| *of_any_route) {
                let alerts = chosen.entry(stand_in.id.clone()).or_default();
                alerts.insert(failure_labels(channel).fingerprint());
            }
        }
        chosen
    }

    /// Returns the channels of a receiver, or of whoever is on call in a rota, that are not failing.
    pub(super) fn working_channels<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = &'a ChannelConfig> {
        let channels = self.config.channels.of_receiver(self.config.receiver_at(name, self.now_ms));
        channels.iter().filter(|channel| !self.is_failing(&channel.id))
    }

    /// Returns whether the configuration tells somebody of this failure, or asks that nobody is told.
    fn is_failure_handled(&self, failing: &ChannelId) -> bool {
        let (tree, channels) = (&self.config.tree, &self.config.channels);
        let works = |name: &str| self.working_channels(name).next().is_some();
        let is_empty =
            |name: &str| channels.has_receiver(name) && channels.of_receiver(name).is_empty();

        // Many files drop whatever they do not know, so only a route that names the alert drops it on purpose.
        let mut routes =
            tree.find(&failure_labels(failing)).into_iter().map(|index| &tree.routes[index]);
        let is_routed = routes.any(|route| {
            works(&route.receiver)
                || is_empty(&route.receiver) && route.key.contains(FAILURE_ALERT_NAME)
        });
        let fallback = channels.channel(failing).and_then(|channel| channel.fallback.as_deref());
        is_routed || fallback.is_some_and(|name| works(name) || is_empty(name))
    }

    fn can_stand_in(&self, route: &AlertRoute) -> bool {
        // Such routes lead to dead man's switches and automatic repairs, which act on any message.
        let is_special =
            ["alertname=", r#"severity="none""#].iter().any(|matcher| route.key.contains(matcher));
        !is_special && self.config.muted_by(route, self.now_ms).is_empty()
    }
}

/// Prefers mail and chat to what rings a phone, and that to a program. Among equals the first wins.
fn least_intrusive<'a>(
    channels: impl Iterator<Item = &'a ChannelConfig>,
) -> Option<&'a ChannelConfig> {
    // Nobody knows what a command does, so it runs only for what is routed to it.
    let usable = channels.filter(|channel| channel.id.kind != "command");
    usable.min_by_key(|channel| match channel.id.kind.as_str() {
        "webhook" | "http" | "alertmanager" => 2,
        "sms" | "pushover" => 1,
        _ => u8::from(channel.opens_incidents()),
    })
}
