//! What a broker knows of its cluster when it decides about alerting.
//!
//! A broker stops at the first command of a kind that it does not know. So nothing about alerting is proposed
//! until every member has said that it understands it. From the first claim on, only a member that is known to
//! be older holds alerting up: one that is merely silent must not, since that is when people need to be told.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::alerts::{self, AlertingFence};
use strobe_cluster::kinds::members::{self, MemberStage};

/// This broker's place in the control plane.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PlaneView {
    /// 0 outside a cluster.
    pub(crate) me: u64,
    /// A standalone broker leads itself.
    pub(crate) leader: Option<u64>,
    pub(crate) has_left: bool,
    /// The ids of the other members.
    pub(crate) others: Vec<u64>,
    /// Those of them that are still joining.
    pub(crate) learners: Vec<u64>,
    pub(crate) fence: AlertingFence,
    /// Whether the epoch's holder is another member, and does not count as down.
    pub(crate) is_other_holder_up: bool,
}

/// A broker's answer to another that asks about alerting. An older version does not know the question.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PeerAlerting {
    pub(crate) sees_leader: bool,
    pub(crate) reports_outage: bool,
}

/// Which of the other members understand alerting.
#[derive(Debug, Default)]
pub(crate) struct MemberSupport {
    /// The last answer of each member that has given one.
    understands: BTreeMap<u64, bool>,
    /// When each learner was first seen without an answer, on the monotonic clock.
    awaited_ms: BTreeMap<u64, i64>,
}

/// Whether commands about alerting may be proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum ProposalGate {
    #[default]
    Open,
    /// Not for a moment: a broker is joining, and is being asked.
    Held,
    /// Not until this member is upgraded.
    Older(u64),
    /// Not until this member has answered.
    Unheard(u64),
}

impl PlaneView {
    pub(crate) fn of(state: &AgreedState, me: u64, leader: Option<u64>) -> Self {
        let mut others = members::members(state);
        others.retain(|member| member.id != me && member.stage() != MemberStage::Left);
        let learners = others.iter().filter(|member| member.stage() == MemberStage::Learner);

        let fence = alerts::fence(state);
        Self {
            me,
            leader,
            has_left: false,
            others: others.iter().map(|member| member.id).collect(),
            learners: learners.map(|member| member.id).collect(),
            fence,
            is_other_holder_up: others.iter().any(|m| m.id == fence.holder && !m.down),
        }
    }

    pub(crate) fn leads(&self) -> bool {
        self.leader == Some(self.me) && !self.has_left
    }

    pub(crate) fn is_standalone(&self) -> bool {
        self.me == 0
    }
}

impl MemberSupport {
    pub(crate) fn on_answer(&mut self, broker: u64, understands: bool) {
        self.understands.insert(broker, understands);
    }

    /// Whether there is a reason to ask the other members.
    pub(crate) fn has_questions(&self, view: &PlaneView) -> bool {
        // Before the first claim a member may still be taken back to the older version.
        view.others
            .iter()
            .any(|id| view.fence.epoch == 0 || self.understands.get(id) != Some(&true))
    }

    pub(crate) fn gate(&mut self, view: &PlaneView, monotonic_ms: i64) -> ProposalGate {
        if let Some(id) = view.others.iter().find(|id| self.understands.get(id) == Some(&false)) {
            return ProposalGate::Older(*id);
        }

        let mut gate = ProposalGate::Open;
        for id in view.others.iter().filter(|id| !self.understands.contains_key(id)) {
            // Before the first claim, a silent member may be an older one, which our commands would stop.
            if view.fence.epoch == 0 {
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
}

impl ProposalGate {
    /// Returns a sentence for people if the gate stays shut until they do something.
    pub(crate) fn obstacle(&self) -> Option<String> {
        match self {
            Self::Open | Self::Held => None,
            Self::Older(id) => Some(format!(
                "alerting waits for broker {id}, which runs a version without it: upgrade or remove that broker"
            )),
            Self::Unheard(id) => Some(format!(
                "alerting begins once every broker is known to support it, and broker {id} has not answered yet"
            )),
        }
    }
}

/// A broker that joins answers within a second or so, unless it has died on the way.
const LEARNER_WAIT_MS: i64 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_holds_up_only_the_first_claim() {
        let mut view = PlaneView { me: 1, others: vec![2, 3], ..PlaneView::default() };
        let mut support = MemberSupport::default();
        support.on_answer(2, true);
        assert_eq!(support.gate(&view, 0), ProposalGate::Unheard(3));

        view.fence.epoch = 1;
        assert_eq!(support.gate(&view, 0), ProposalGate::Open);

        view.learners = vec![3];
        assert_eq!(support.gate(&view, 10), ProposalGate::Held);
        assert_eq!(support.gate(&view, 10 + LEARNER_WAIT_MS), ProposalGate::Open);

        support.on_answer(3, false);
        assert_eq!(support.gate(&view, 20_000), ProposalGate::Older(3));
        support.on_answer(3, true);
        assert_eq!(support.gate(&view, 20_000), ProposalGate::Open);
        assert!(!support.has_questions(&view));
    }
}
