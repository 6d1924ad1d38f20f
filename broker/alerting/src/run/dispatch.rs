//! The alerting thread, which drives the coordinator, and the threads that send: one for each message.
//!
//! A stopping broker does not join the senders, which may hang until their channel's timeout. Their attempts
//! are on record, so the next holder of the epoch repeats them.

use super::parts::AlertingParts;
use crate::AlertingServices;
use crate::coordinator::{AlertCoordinator, CoordinatorTask, SendOrder};
use crate::delivery_service::{LinkChoice, not_sent};
use crate::record_writer::RecordSnapshot;
use crate::view::PlaneView;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::default_rules::HEARTBEAT_ALERT;
use strobe_rules::dispatch::AlertDispatcher;
use strobe_rules::labels::ALERT_NAME;

struct AlertLoop {
    parts: AlertingParts,
    view: PlaneView,
    /// When the control plane is next looked at, on the monotonic clock.
    look_ms: i64,
    /// What the rule threads were last woken for.
    tenure: Option<u64>,
    generation: u64,
}

pub(crate) fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    let mut alerting = AlertLoop {
        parts: AlertingParts::of(parts, services),
        view: PlaneView::default(),
        look_ms: 0,
        tenure: None,
        generation: 0,
    };

    // A standalone broker takes over in its first turn, and so answers about alerts from its first request on.
    alerting.turn();
    parts.threads.spawn("strobe-alerts", move || alerting.run())
}

impl AlertLoop {
    fn run(mut self) {
        while !self.parts.stopping.is_set() {
            if !self.turn() {
                self.parts.alerts.work.wait(self.idle_time());
            }
        }
    }

    /// Returns whether there may be more to do at once.
    fn turn(&mut self) -> bool {
        if self.look_ms <= self.parts.peers.now().monotonic_ms {
            self.look();
        }
        self.parts.alerts.update_routing();

        let is_busy = match self.parts.alerts.drive(AlertCoordinator::poll) {
            Some(CoordinatorTask::Propose(command)) => {
                let outcome = self.parts.plane.proposal_outcome(command);
                self.parts.alerts.drive(|coordinator, now| coordinator.on_proposal(outcome, now));
                true
            }
            Some(CoordinatorTask::Load) => self.restore().is_ok(),
            None => false,
        };

        for order in self.parts.alerts.drive(|coordinator, _| coordinator.take_sendable()) {
            self.send(order);
        }
        self.announce();
        is_busy
    }

    fn look(&mut self) {
        self.parts.refresh_view(&mut self.view);
        drop(self.parts.documents.refresh(self.view.me));

        let gate = self.parts.peers.gate(&self.view);
        self.parts
            .alerts
            .drive(|coordinator, now| coordinator.on_view(self.view.clone(), gate, now));
        let every_ms = if self.view.is_standalone() { STANDALONE_LOOK_MS } else { CLUSTER_LOOK_MS };
        self.look_ms = self.parts.peers.now().monotonic_ms + every_ms;
    }

    fn restore(&self) -> Result<(), ServiceError> {
        // With an older routing than its predecessor's, the dispatcher would drop the messages of new channels.
        self.parts.documents.refresh(self.view.me)?;
        self.parts.alerts.update_routing();

        let (snapshot, seed) =
            (self.parts.plane.read(RecordSnapshot::of)?, self.parts.alerts.new_seed());
        let is_heartbeat_stale = self.view.is_standalone()
            && self.parts.documents.current().settings.heartbeat
            && lock(&self.parts.rules.outages).has_started_without_room;
        self.parts.alerts.drive(|coordinator, now| {
            coordinator.restore(&snapshot, seed, now);
            if is_heartbeat_stale && let Some(dispatcher) = coordinator.begin_input(now) {
                end_heartbeat(dispatcher, now.wall_ms);
            }
        });
        Ok(())
    }

    fn send(&self, order: SendOrder) {
        let order = Arc::new(order);
        let (alerts, delivery, own) =
            (self.parts.alerts.clone(), self.parts.delivery.clone(), order.clone());
        let rules = Arc::clone(&self.parts.rules);
        let started = spawn("strobe-send", move || {
            if alerts.drive(|coordinator, _| coordinator.may_send(&own)) {
                let rule_set = rules.rule_set();
                let choice = LinkChoice::With { context: &own.context, rule_set: &rule_set };
                let outcome = delivery.send(&own.config, &own.notification, choice);
                alerts.drive(|coordinator, now| coordinator.on_delivery(&own, outcome, now));
                alerts.work.raise();
            }
        });

        if let Err(why) = started {
            let outcome = not_sent(&why.to_string());
            self.parts
                .alerts
                .drive(|coordinator, now| coordinator.on_delivery(&order, outcome, now));
        }
    }

    /// Wakes the rule threads if they have something new to look at.
    fn announce(&mut self) {
        let (tenure, generation) =
            (self.parts.alerts.tenure(), self.parts.documents.current().generation);
        if tenure != self.tenure && !self.view.is_standalone() {
            log::info!(
                "this broker {} alerting",
                tenure.map_or("no longer handles", |_| "handles")
            );
        }
        if (tenure, generation) != (self.tenure, self.generation) {
            (self.tenure, self.generation) = (tenure, generation);
            self.parts.alerts.unpark_observers();
        }
    }

    fn idle_time(&self) -> Duration {
        let idle_ms = self.parts.alerts.drive(|coordinator, now| {
            let due_ms =
                coordinator.dispatcher().and_then(|dispatcher| dispatcher.next_timeout_ms());
            due_ms
                .unwrap_or(i64::MAX)
                .saturating_sub(now.wall_ms)
                .min(self.look_ms - now.monotonic_ms)
        });
        Duration::from_millis(idle_ms.max(1).unsigned_abs())
    }
}

/// Resolves a restored heartbeat. On a full disk its end was not saved, so each restart would send it once more.
fn end_heartbeat(dispatcher: &mut AlertDispatcher, now_ms: i64) {
    let firing = dispatcher.alerts().map(|view| view.alert);
    let beats = firing.filter(|alert| alert.labels.value(ALERT_NAME) == HEARTBEAT_ALERT);
    for alert in Vec::from_iter(beats.cloned()) {
        if let Err(why) =
            dispatcher.report(ReportedAlert { ends_ms: Some(now_ms), ..alert }, now_ms)
        {
            log::warn!("cannot end the heartbeat: {why}");
        }
    }
}

/// Adds to the time that a failover takes.
const CLUSTER_LOOK_MS: i64 = 200;
const STANDALONE_LOOK_MS: i64 = 500;
