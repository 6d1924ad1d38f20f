//! Decides whether the commands of a feature may be proposed, from what the other members have reported.
//!
//! A broker stops at the first command of a kind that it does not know. So nothing of a feature is proposed until
//! every member has reported that it supports it. Once the feature is in use, only a member that is known to be
//! older closes the gate. One that is merely down must not: that is when alerts are needed most.

use std::collections::{BTreeMap, BTreeSet};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::ClusterFeature;
use strobe_cluster::kinds::members::{self, MemberStage};

/// What the replicated state says about the members and one feature.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FeatureView {
    pub feature: &'static str,
    pub is_in_use: bool,
    /// 0 outside a cluster.
    pub me: u64,
    /// The ids of the other members.
    pub others: Vec<u64>,
    /// Those of them that are still joining.
    pub learners: Vec<u64>,
}

/// Which features each of the other members supports.
#[derive(Debug, Default)]
pub(crate) struct MemberSupport {
    /// The last report of each member that has sent one.
    features: BTreeMap<u64, BTreeSet<String>>,
    /// When each learner was first seen without a report, on the monotonic clock.
    awaited_ms: BTreeMap<u64, i64>,
}

/// Whether the commands of a feature may be proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ProposalGate {
    #[default]
    Open,
    /// Not for a moment: a broker is joining, and is being asked.
    Held,
    /// Not until this member is upgraded.
    Older(u64),
    /// Not until this member has answered.
    Unheard(u64),
}

impl FeatureView {
    /// Reads the members and the use of `feature`, as broker `me` sees them.
    pub fn of(feature: ClusterFeature, state: &AgreedState, me: u64) -> Self {
        let mut others = members::members(state);
        others.retain(|member| member.id != me && member.stage() != MemberStage::Left);
        let learners = others.iter().filter(|member| member.stage() == MemberStage::Learner);

        Self {
            feature: feature.name(),
            is_in_use: feature.is_in_use(state),
            me,
            others: others.iter().map(|member| member.id).collect(),
            learners: learners.map(|member| member.id).collect(),
        }
    }
}

impl MemberSupport {
    pub(crate) fn on_report(&mut self, broker: u64, features: BTreeSet<String>) {
        self.features.insert(broker, features);
    }

    /// Whether there is a reason to ask the other members.
    pub(crate) fn has_questions(&self, view: &FeatureView) -> bool {
        // Until the feature is in use, a member may still be downgraded.
        view.others.iter().any(|id| !view.is_in_use || self.supports(*id, view) != Some(true))
    }

    pub(crate) fn gate(&mut self, view: &FeatureView, monotonic_ms: i64) -> ProposalGate {
        if let Some(id) = view.others.iter().find(|id| self.supports(**id, view) == Some(false)) {
            return ProposalGate::Older(*id);
        }

        let mut gate = ProposalGate::Open;
        for id in view.others.iter().filter(|id| !self.features.contains_key(id)) {
            // Before the first use, a silent member may be an older one, which our commands would stop.
            if !view.is_in_use {
                return ProposalGate::Unheard(*id);
            }

            // A learner may be promoted before it has answered, and is waited for all the same.
            if view.learners.contains(id) {
                self.awaited_ms.entry(*id).or_insert(monotonic_ms);
            }
            if self.awaited_ms.get(id).is_some_and(|since| monotonic_ms < since + LEARNER_WAIT_MS) {
                gate = ProposalGate::Held;
            }
        }
        gate
    }

    /// Returns a member that is known to be older than the last release.
    pub(crate) fn outdated_member(&self, view: &FeatureView) -> Option<u64> {
        view.others
            .iter()
            .copied()
            .find(|id| self.features.get(id).is_some_and(strobe_cluster::kinds::is_outdated))
    }

    fn supports(&self, broker: u64, view: &FeatureView) -> Option<bool> {
        Some(self.features.get(&broker)?.contains(view.feature))
    }
}

impl ProposalGate {
    /// Returns a message if the gate stays closed until an operator does something.
    pub fn obstacle(&self, feature: &str) -> Option<String> {
        match self {
            Self::Open | Self::Held => None,
            Self::Older(id) => Some(format!(
                "cannot use {feature} yet: broker {id} runs an older version; upgrade or remove that broker"
            )),
            Self::Unheard(id) => Some(format!(
                "cannot use {feature} yet: broker {id} has not confirmed support; start or remove that broker"
            )),
        }
    }
}

/// A broker that joins answers within a second or so, unless it has died on the way.
const LEARNER_WAIT_MS: i64 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    fn view(feature: &'static str) -> FeatureView {
        FeatureView { feature, me: 1, others: vec![2, 3], ..FeatureView::default() }
    }

    fn names(features: &[&str]) -> BTreeSet<String> {
        features.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_silent_member_blocks_only_the_first_use() {
        let mut view = view("alerting");
        let mut support = MemberSupport::default();
        support.on_report(2, names(&["alerting"]));
        assert_eq!(support.gate(&view, 0), ProposalGate::Unheard(3));

        view.is_in_use = true;
        assert_eq!(support.gate(&view, 0), ProposalGate::Open);

        view.learners = vec![3];
        assert_eq!(support.gate(&view, 10), ProposalGate::Held);
        assert_eq!(support.gate(&view, 10 + LEARNER_WAIT_MS), ProposalGate::Open);

        support.on_report(3, names(&[]));
        assert_eq!(support.gate(&view, 20_000), ProposalGate::Older(3));
        support.on_report(3, names(&["alerting"]));
        assert_eq!(support.gate(&view, 20_000), ProposalGate::Open);
        assert!(!support.has_questions(&view));
    }

    #[test]
    fn a_member_from_before_the_last_release_is_found() {
        let mut support = MemberSupport::default();
        support.on_report(2, names(&strobe_cluster::kinds::RELEASED_FEATURES));
        assert_eq!(support.outdated_member(&view("alerting")), None);

        support.on_report(3, names(&["alerting", "dashboards"]));
        assert_eq!(support.outdated_member(&view("alerting")), Some(3));
    }

    #[test]
    fn an_older_member_blocks_only_the_features_that_it_lacks() {
        let mut support = MemberSupport::default();
        support.on_report(2, names(&["alerting", "dashboards"]));
        support.on_report(3, names(&["alerting"]));

        assert_eq!(support.gate(&view("alerting"), 0), ProposalGate::Open);
        assert_eq!(support.gate(&view("dashboards"), 0), ProposalGate::Older(3));
    }
}
