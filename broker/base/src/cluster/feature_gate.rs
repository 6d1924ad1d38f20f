//! Asks the other members which features they support, and refuses commands that one of them could not apply.

use super::feature_support::{FeatureView, MemberSupport, ProposalGate};
use super::run::PlaneHandle;
use crate::http::error::ServiceError;
use crate::peers::{PROBE_PATH, PeerClient};
use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_cluster::ProposalOutcome;
use strobe_cluster::kinds::{self, ClusterFeature, EncodedCommand};

/// Says whether all brokers support a feature. Its methods may block while members are asked.
#[derive(Debug)]
pub struct FeatureGate {
    plane: Arc<PlaneHandle>,
    peers: PeerClient,
    support: Mutex<MemberSupport>,
    started_at: Instant,
}

/// The part of a broker's answer to a probe that lists its features.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct FeatureReport {
    /// The names of the features that the broker supports.
    features: BTreeSet<String>,
}

impl FeatureGate {
    /// Creates a gate that has heard from no member yet.
    pub fn new(plane: Arc<PlaneHandle>, peers: PeerClient) -> Self {
        Self { plane, peers, support: Mutex::default(), started_at: monotonic() }
    }

    /// Proposes a command, provided that every member supports the feature of its kind.
    pub fn propose(&self, command: EncodedCommand) -> Result<ProposalOutcome, ServiceError> {
        if let Some(feature) = command.feature() {
            self.check(feature)?;
        }
        Ok(self.plane.proposal_outcome(command))
    }

    /// Fails with 503, and names the member in the way, unless every member supports `feature`.
    pub fn check(&self, feature: ClusterFeature) -> Result<(), ServiceError> {
        match self.ask(feature)? {
            ProposalGate::Open => Ok(()),
            gate => Err(ServiceError::unavailable(
                gate.obstacle(feature.name()).as_deref().unwrap_or(JOINING),
            )),
        }
    }

    /// Returns what stands in the way of `feature`, after asking the members if that may have changed.
    pub fn ask(&self, feature: ClusterFeature) -> Result<ProposalGate, ServiceError> {
        let me = if self.plane.is_clustered() { self.plane.report()?.me } else { 0 };
        let view = match me {
            0 => FeatureView { feature: feature.name(), ..FeatureView::default() },
            _ => self.plane.read(move |state| FeatureView::of(feature, state, me))?,
        };

        // A member may have come up since the last probe or, before the first use, been downgraded.
        let is_unproven = !view.is_in_use && self.has_questions(&view);
        if is_unproven || self.gate_for_change(&view) != ProposalGate::Open {
            self.probe();
        }
        Ok(self.gate_for_change(&view))
    }

    /// A member from before the last release would misread any change. What is in force goes on meanwhile.
    fn gate_for_change(&self, view: &FeatureView) -> ProposalGate {
        let outdated = lock(&self.support).outdated_member(view);
        outdated.map_or_else(|| self.gate(view), ProposalGate::Older)
    }

    /// Decides from the last reports, without asking anybody.
    pub fn gate(&self, view: &FeatureView) -> ProposalGate {
        let now_ms = i64::try_from(elapsed_ms(self.started_at)).unwrap_or(i64::MAX);
        lock(&self.support).gate(view, now_ms)
    }

    /// Returns whether there is a reason to ask the other members.
    pub fn has_questions(&self, view: &FeatureView) -> bool {
        lock(&self.support).has_questions(view)
    }

    /// Asks all other members. Returns the JSON of their answers by id, which says more than the gate needs.
    pub fn probe(&self) -> BTreeMap<u64, Vec<u8>> {
        let mut answers = BTreeMap::new();
        for (id, response) in self.peers.probe_all(PROBE_PATH) {
            // A broker may be too busy to answer.
            if let (200, Ok(report)) =
                (response.status, serde_json::from_slice::<FeatureReport>(&response.body))
            {
                lock(&self.support).on_report(id, report.features);
                answers.insert(id, response.body);
            }
        }
        answers
    }
}

impl FeatureReport {
    /// Returns the features of this version.
    pub fn own() -> Self {
        Self { features: kinds::feature_names() }
    }
}

const JOINING: &str = "a broker is joining the cluster; try again in a moment";
