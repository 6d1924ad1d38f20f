//! Finds out who leads the cluster, and whether all of its members support alerting.

use crate::coordinator::AlertTime;
use crate::view::{PeerAlerting, PlaneView};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::feature_support::ProposalGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::system::clock::{elapsed_ms, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::alerts;

/// Asks the control plane and the other brokers on behalf of alerting.
#[derive(Debug)]
pub struct AlertPeerService {
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) gate: Arc<FeatureGate>,
    /// What this broker tells the others.
    pub(super) own_answer: Mutex<PeerAlerting>,
    pub(super) started_at: Instant,
}

impl AlertPeerService {
    pub(crate) fn view(&self) -> Result<PlaneView, ServiceError> {
        if !self.plane.is_clustered() {
            return Ok(PlaneView { leader: Some(0), ..PlaneView::default() });
        }

        let report = self.plane.report()?;
        let (me, leader, has_left) = (report.me, report.leader, report.left);
        self.plane.read(move |state| PlaneView { has_left, ..PlaneView::of(state, me, leader) })
    }

    pub(crate) fn gate(&self, view: &PlaneView) -> ProposalGate {
        self.gate.gate(&view.feature_view())
    }

    /// Fails unless every member supports alerting.
    pub(crate) fn check_support(&self) -> Result<(), ServiceError> {
        self.gate.check(alerts::FEATURE)
    }

    pub(crate) fn has_questions(&self, view: &PlaneView) -> bool {
        self.gate.has_questions(&view.feature_view())
    }

    /// Asks all other members. Returns the answers of those that support alerting, by id.
    pub(crate) fn survey(&self) -> BTreeMap<u64, PeerAlerting> {
        let answers = self.gate.probe().into_iter();
        answers.map(|(id, body)| (id, serde_json::from_slice(&body).unwrap_or_default())).collect()
    }

    /// Returns what this broker tells the others about its alerting.
    pub fn own_answer(&self) -> PeerAlerting {
        *lock(&self.own_answer)
    }

    pub(crate) fn set_own_answer(&self, answer: PeerAlerting) {
        *lock(&self.own_answer) = answer;
    }

    /// Reads both clocks. The monotonic one counts from the broker's start.
    pub(crate) fn now(&self) -> AlertTime {
        let monotonic_ms = i64::try_from(elapsed_ms(self.started_at)).unwrap_or(i64::MAX);
        AlertTime { wall_ms: wall_ms(), monotonic_ms }
    }
}
