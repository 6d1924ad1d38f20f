//! Tells people that no broker does the alerting, which no rule can.
//!
//! Nothing can be agreed then. Of the brokers that still reach each other, the one with the lowest id sends,
//! through a dispatcher that lives only in its memory. Brokers that are cut off from each other each speak for
//! themselves, since none can know whether the others are dead.

use super::coordinator::AlertTime;
use super::view::{PeerAlerting, PlaneView};
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence};
use strobe_rules::labels::{ALERT_NAME, LabelSet};
use strobe_rules::notification::{DeliveryOutcome, Notification};
use strobe_rules::routing::RoutingConfig;

/// Sends the messages about one outage.
pub(crate) struct OutageReporter {
    dispatcher: AlertDispatcher,
    alert: ReportedAlert,
    /// When the outage ended, on the monotonic clock.
    ended_ms: Option<i64>,
}

/// Whether the cluster has no leader, and so nobody does the alerting.
pub(crate) fn lacks_leader(view: &PlaneView) -> bool {
    // A broker that has left hears from no leader, and that is as it should be.
    view.leader.is_none() && !view.has_left && !view.is_standalone()
}

/// Whether it falls to broker `me` to report an outage, given the answers of the members that it reaches.
pub(crate) fn is_reporter(me: u64, peers: &BTreeMap<u64, PeerAlerting>) -> bool {
    // If a peer has a leader, only this broker is in trouble, and the leader's rules tell of that.
    let is_local = peers.values().any(|peer| peer.sees_leader);
    // A peer that already reports goes on whatever its id, so that people are not told twice.
    !is_local && peers.iter().all(|(id, peer)| me < *id && !peer.reports_outage)
}

/// Returns the alert by which broker `me` reports an outage, with `labels` besides its own.
pub(crate) fn no_leader_alert(me: u64, mut labels: LabelSet, external_url: &str) -> ReportedAlert {
    labels.set(ALERT_NAME, "NoLeader");
    labels.set("severity", "critical");

    let summary =
        format!("Broker {me} cannot find a cluster leader. Without one, no rules are evaluated.");
    let action = "Run `strobe cluster doctor`, and bring a majority of the brokers back online.";
    let runbook = format!("{external_url}/#/alerts/runbook?name=NoLeader");
    let annotations = [("summary", &*summary), ("action", action), ("runbook_url", &runbook)];
    let annotations = annotations.into_iter().collect();
    ReportedAlert { labels, annotations, generator_url: runbook, ..ReportedAlert::default() }
}

impl OutageReporter {
    /// Raises `alert` in an empty dispatcher. The silences let planned work on the cluster pass quietly.
    pub(crate) fn new(
        mut dispatcher: AlertDispatcher,
        silences: Vec<AlertSilence>,
        alert: ReportedAlert,
        now_ms: i64,
    ) -> Self {
        for silence in silences {
            // Only one that has expired is refused.
            drop(dispatcher.set_silence(AlertSilence { id: String::new(), ..silence }, now_ms));
        }

        let alert = ReportedAlert { starts_ms: now_ms, ..alert };
        let mut reporter = Self { dispatcher, alert, ended_ms: None };
        reporter.report(now_ms);
        reporter
    }

    pub(crate) fn is_firing(&self) -> bool {
        self.ended_ms.is_none()
    }

    pub(crate) fn resolve(&mut self, now: AlertTime) {
        if self.is_firing() {
            (self.ended_ms, self.alert.ends_ms) = (Some(now.monotonic_ms), Some(now.wall_ms));
            self.report(now.wall_ms);
        }
    }

    /// Whether the end of the outage has had time enough to be told.
    pub(crate) fn is_finished(&self, now: AlertTime) -> bool {
        self.ended_ms.is_some_and(|ended_ms| ended_ms + LINGER_MS < now.monotonic_ms)
    }

    /// Returns the notifications that are due.
    pub(crate) fn poll(&mut self, config: &Arc<RoutingConfig>, now_ms: i64) -> Vec<Notification> {
        if !Arc::ptr_eq(self.dispatcher.config(), config) {
            self.dispatcher.set_config(Arc::clone(config), now_ms);
        }
        self.dispatcher.on_timeout(now_ms);

        let mut notifications = self.dispatcher.take_notifications();
        for notification in &mut notifications {
            // Paging services close an incident by its group key, and the real group may have other alerts.
            notification.group_key.push_str(":outage");
        }
        notifications
    }

    pub(crate) fn on_delivery(&mut self, id: &str, outcome: DeliveryOutcome, now_ms: i64) {
        self.dispatcher.on_outcome(id, outcome, now_ms);
    }

    fn report(&mut self, now_ms: i64) {
        if let Err(why) = self.dispatcher.report(self.alert.clone(), now_ms) {
            log::error!("cannot send a notification that alerting has stopped: {why}");
        }
    }
}

/// Longer than any `group_interval` in ordinary use.
const LINGER_MS: i64 = 6 * 3_600_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_the_brokers_that_reach_each_other_speaks() {
        let falls_to_2 = |id, peer| is_reporter(2, &[(id, peer)].into());
        let quiet = PeerAlerting::default();

        assert!(is_reporter(2, &BTreeMap::new()));
        assert!(falls_to_2(3, quiet));
        assert!(!falls_to_2(1, quiet));
        assert!(!falls_to_2(3, PeerAlerting { reports_outage: true, ..quiet }));
        assert!(!falls_to_2(3, PeerAlerting { sees_leader: true, ..quiet }));
    }
}
