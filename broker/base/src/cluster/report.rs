//! The cluster's status, as one broker sees it.

use schemars::JsonSchema;
use serde::Serialize;
use std::borrow::Cow;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::shards;
use strobe_cluster::{ClusterNode, NodeIdentity, NodeRole, NodeStatus};
use strobe_wire::shard::Shard;

/// The control plane's state, as one broker sees it.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct ClusterProgress {
    /// The cluster's id.
    pub cluster: String,
    /// The id of the broker that answers.
    pub broker: u64,
    pub term: u64,
    pub leader: Option<u64>,
    /// Whether this broker has left the cluster.
    pub left: bool,
    pub committed: u64,
    pub applied: u64,
    pub messages_refused: u64,
    pub messages_dropped: u64,
}

/// The control plane, as one broker sees it.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct ClusterStatus {
    #[serde(flatten)]
    pub progress: ClusterProgress,
    pub members: Vec<MemberStatus>,
}

/// One broker of the cluster.
#[derive(Debug, Serialize, serde::Deserialize, JsonSchema)]
pub struct MemberStatus {
    pub id: u64,
    pub address: String,
    #[schemars(extend("enum" = ["learner", "voter", "draining", "left"]))]
    pub stage: Cow<'static, str>,
    pub down: bool,
    /// How many shards it owns.
    pub shards: usize,
    pub leader: bool,
    pub me: bool,
}

/// One broker's view of the cluster.
#[derive(Clone, Debug)]
pub struct ClusterReport {
    /// The cluster's id.
    pub cluster: u128,
    /// This broker's id.
    pub me: u64,
    /// Its role in Raft.
    pub role: NodeRole,
    /// Its current Raft term.
    pub term: u64,
    /// Who leads, as far as it knows.
    pub leader: Option<u64>,
    /// The index of the last committed entry.
    pub committed: u64,
    /// The index of the last entry applied to the local state.
    pub applied: u64,
    /// The ids of the voting members.
    pub voters: Vec<u64>,
    /// Every member that has not left.
    pub members: Vec<MemberReport>,
    /// Messages that were refused, or dropped because a queue was full.
    pub refused: u64,
    /// Messages that were dropped on their way to peers.
    pub dropped: u64,
    /// The owner of each shard; 0 if it has none.
    pub owners: Vec<u64>,
    /// Whether this broker has left the cluster. If so, the other fields may be outdated.
    pub left: bool,
}

/// A member of the cluster as this broker knows it.
#[derive(Clone, Debug)]
pub struct MemberReport {
    /// Its id.
    pub id: u64,
    /// The address at which it is reached.
    pub address: String,
    /// Its stage of membership.
    pub stage: MemberStage,
    /// Whether it counts as down because it is not heard from.
    pub down: bool,
    /// Shards it owns.
    pub shards: usize,
}

impl ClusterReport {
    pub(crate) fn of(identity: NodeIdentity, node: &ClusterNode, dropped: u64) -> Self {
        let status = node.status();
        let state = node.state();
        let owners = shards::owners(state);
        let owner = |shard| owners.owner(shard).map_or(0, |broker| broker.0);
        let owners: Vec<u64> = Shard::all().map(owner).collect();

        let listed = members::members(state);

        // A member that has left but still votes is listed: the quorum needs its machine to stay.
        let votes = |member: &members::Member| status.voters.contains(&member.id);
        let listed = listed
            .into_iter()
            .filter(|member| member.stage() != MemberStage::Left || votes(member));
        let describe = |member: members::Member| MemberReport {
            id: member.id,
            stage: match member.stage() {
                // Raft follows a promotion a few ticks later. Until then the cluster may not survive losing its leader.
                MemberStage::Voter if !node.has_full_vote(member.id) => MemberStage::Learner,
                stage => stage,
            },
            down: member.down,
            shards: owners.iter().filter(|&&owner| owner == member.id).count(),
            address: member.address,
        };

        let (cluster, me, members) =
            (identity.cluster, identity.broker, listed.map(describe).collect());
        let NodeStatus { role, term, leader, committed, applied, voters, refused, .. } = status;
        Self {
            cluster,
            me,
            role,
            term,
            leader,
            committed,
            applied,
            voters,
            members,
            refused,
            dropped,
            owners,
            left: false,
        }
    }

    /// Returns the report in the form of the API.
    pub fn status(&self) -> ClusterStatus {
        let member = |report: &MemberReport| MemberStatus {
            id: report.id,
            address: report.address.clone(),
            stage: stage_name(report.stage).into(),
            down: report.down,
            shards: report.shards,
            leader: self.leader == Some(report.id),
            me: self.me == report.id,
        };

        let progress = ClusterProgress {
            cluster: format!("{:032x}", self.cluster),
            broker: self.me,
            term: self.term,
            leader: self.leader,
            left: self.left,
            committed: self.committed,
            applied: self.applied,
            messages_refused: self.refused,
            messages_dropped: self.dropped,
        };
        ClusterStatus { progress, members: self.members.iter().map(member).collect() }
    }
}

/// Returns a stage's name in JSON.
fn stage_name(stage: MemberStage) -> &'static str {
    match stage {
        MemberStage::Learner => "learner",
        MemberStage::Voter => "voter",
        MemberStage::Draining => "draining",
        MemberStage::Left => "left",
    }
}
