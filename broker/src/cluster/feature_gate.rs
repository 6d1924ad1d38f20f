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
use strobe_wire::message::is_previous;

/// Says whether all brokers support a feature. Its methods may block while members are asked.
#[derive(Debug)]
pub(crate) struct FeatureGate {
    plane: Arc<PlaneHandle>,
    peers: PeerClient,
    support: Mutex<MemberSupport>,
    started_at: Instant,
}

/// The part of a broker's answer to a probe that lists its features.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct FeatureReport {
    /// The names of the features that the broker supports.
    #[serde(default = "features_without_list")]
    features: BTreeSet<String>,
}

impl FeatureGate {
    pub(crate) fn new(plane: Arc<PlaneHandle>, peers: PeerClient) -> Self {
        Self { plane, peers, support: Mutex::default(), started_at: monotonic() }
    }

    /// Proposes a command, provided that every member supports the feature of its kind.
    pub(crate) fn propose(&self, command: EncodedCommand) -> Result<ProposalOutcome, ServiceError> {
        if let Some(feature) = command.feature() {
            self.check(feature)?;
        }
        Ok(self.plane.proposal_outcome(command))
    }

    /// Fails with 503, and names the member in the way, unless every member supports `feature`.
    pub(crate) fn check(&self, feature: ClusterFeature) -> Result<(), ServiceError> {
        match self.ask(feature)? {
            ProposalGate::Open => Ok(()),
            gate => Err(ServiceError::unavailable(
                gate.obstacle(feature.name()).as_deref().unwrap_or(JOINING),
            )),
        }
    }

    /// Returns whether a member is known to lack `feature`. Without the agreed state, none is.
    pub(crate) fn has_older_member(&self, feature: ClusterFeature) -> bool {
        matches!(self.ask(feature), Ok(ProposalGate::Older(_)))
    }

    fn ask(&self, feature: ClusterFeature) -> Result<ProposalGate, ServiceError> {
        let me = if self.plane.is_clustered() { self.plane.report()?.me } else { 0 };
        let view = match me {
            0 => FeatureView { feature: feature.name(), ..FeatureView::default() },
            _ => self.plane.read(move |state| FeatureView::of(feature, state, me))?,
        };

        // A member may have come up since the last probe or, before the first use, been downgraded.
        let is_unproven = !view.is_in_use || feature.name() == kinds::WIDE_SERIES.name();
        if self.gate(&view) != ProposalGate::Open || is_unproven && self.has_questions(&view) {
            self.probe();
        }
        Ok(self.gate(&view))
    }

    /// Decides from the last reports, without asking anybody.
    pub(crate) fn gate(&self, view: &FeatureView) -> ProposalGate {
        // A broker that plays the previous release in a test proposes as little as the real one.
        if is_previous() {
            return ProposalGate::Older(view.me);
        }
        let now_ms = i64::try_from(elapsed_ms(self.started_at)).unwrap_or(i64::MAX);
        lock(&self.support).gate(view, now_ms)
    }

    pub(crate) fn has_questions(&self, view: &FeatureView) -> bool {
        lock(&self.support).has_questions(view)
    }

    /// Asks all other members. Returns the JSON of their answers by id, which says more than the gate needs.
    pub(crate) fn probe(&self) -> BTreeMap<u64, Vec<u8>> {
        let mut answers = BTreeMap::new();
        for (id, response) in self.peers.probe_all(PROBE_PATH) {
            if let Some(features) = reported_features(response.status, &response.body) {
                lock(&self.support).on_report(id, features);
            }
            if response.status == 200 {
                answers.insert(id, response.body);
            }
        }
        answers
    }
}

impl FeatureReport {
    pub(crate) fn own() -> Self {
        Self { features: kinds::feature_names() }
    }
}

fn reported_features(status: u16, body: &[u8]) -> Option<BTreeSet<String>> {
    match status {
        200 => Some(serde_json::from_slice::<FeatureReport>(body).ok()?.features),
        // The first release has no such route.
        404 => Some(BTreeSet::new()),
        // A broker of any version may be too busy.
        _ => None,
    }
}

/// Release a4b82a4 answers the probe, but sends no list.
fn features_without_list() -> BTreeSet<String> {
    [kinds::alerts::FEATURE, kinds::accounts::FEATURE].map(|it| it.name().to_owned()).into()
}

const JOINING: &str = "a broker is joining the cluster; try again in a moment";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answers_of_all_releases_are_understood() {
        let features = |status, body: &str| {
            reported_features(status, body.as_bytes()).map(|names| Vec::from_iter(names).join(" "))
        };

        assert_eq!(features(404, "").unwrap(), "");
        assert_eq!(features(200, r#"{"sees_leader":true}"#).unwrap(), "accounts alerting");
        assert_eq!(features(200, r#"{"features":["logs"]}"#).unwrap(), "logs");
        assert_eq!(features(503, ""), None);
    }
}
