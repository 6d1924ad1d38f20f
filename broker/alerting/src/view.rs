//! What a broker knows of its cluster when it decides about alerting.

use serde::{Deserialize, Serialize};
use strobe_broker_base::cluster::feature_support::FeatureView;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::alerts::{self, AlertingFence};
use strobe_cluster::kinds::members;

/// This broker's place in the control plane.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PlaneView {
    /// 0 outside a cluster.
    pub(crate) me: u64,
    /// A standalone broker leads itself.
    pub(crate) leader: Option<u64>,
    pub(crate) has_left: bool,
    /// The ids of the other members.
    pub(crate) others: Vec<u64>,
    /// Those of them that are still joining.
    pub(crate) learners: Vec<u64>,
    pub fence: AlertingFence,
    /// Whether the epoch's holder is another member, and does not count as down.
    pub(crate) is_other_holder_up: bool,
}

/// A broker's answer to another that asks about alerting.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct PeerAlerting {
    pub(crate) sees_leader: bool,
    pub(crate) reports_outage: bool,
}

impl PlaneView {
    pub(crate) fn of(state: &AgreedState, me: u64, leader: Option<u64>) -> Self {
        let FeatureView { others, learners, .. } = FeatureView::of(alerts::FEATURE, state, me);
        let fence = alerts::fence(state);
        Self {
            me,
            leader,
            has_left: false,
            is_other_holder_up: others.contains(&fence.holder)
                && members::members(state)
                    .iter()
                    .any(|member| member.id == fence.holder && !member.down),
            others,
            learners,
            fence,
        }
    }

    /// Returns what the feature gate needs to know.
    pub(crate) fn feature_view(&self) -> FeatureView {
        FeatureView {
            feature: alerts::FEATURE.name(),
            is_in_use: self.fence.epoch != 0,
            me: self.me,
            others: self.others.clone(),
            learners: self.learners.clone(),
        }
    }

    pub(crate) fn leads(&self) -> bool {
        self.leader == Some(self.me) && !self.has_left
    }

    pub(crate) fn is_standalone(&self) -> bool {
        self.me == 0
    }
}
