//! Decides what the leader does on its own to bring the cluster in line with the agreed state. It picks one
//! action at a time, from nothing but a [`LeaderView`], in this order:
//!
//! 1. Leave a joint configuration.
//! 2. Transfer leadership, if the leader itself has left.
//! 3. Report a member that went down or came back.
//! 4. Reassign the shards of members that are gone or full, all at once.
//! 5. Promote a learner that has caught up.
//! 6. Make raft's configuration match the members.
//! 7. Move shards to where the hash ring wants them, a few at a time.
//! 8. Transfer leadership, if the leader is draining or full.
//!
//! The leader makes nobody leave. Only a draining broker knows when its data is safe elsewhere, so it
//! proposes [`members::MemberChange::leave`] itself.

use crate::kinds::members::{self, Member, MemberStage};
use crate::kinds::shards::{ShardMove, ShardOwnership};
use crate::kinds::{EncodedCommand, shards};
use crate::state::AgreedState;
use crate::storage_room::{self, StorageRoom};
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use strobe_wire::shard::BrokerId;

/// What a leader sees.
#[derive(Debug)]
pub(crate) struct LeaderView<'a> {
    pub(crate) me: u64,
    pub(crate) state: &'a AgreedState,
    pub(crate) conf: &'a ConfState,
    pub(crate) committed: u64,
    /// Every node whose progress raft tracks.
    pub(crate) peers: BTreeMap<u64, PeerProgress>,
    /// A peer that is silent for this long is down.
    pub(crate) down_after: Duration,
    /// How many shards may be moved now for the sake of balance.
    pub(crate) moves_max: usize,
    /// Whether this same placement was examined before, and found balanced.
    pub(crate) is_balanced: bool,
}

/// What a leader knows of a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PeerProgress {
    /// How long it has been silent.
    pub(crate) silent_for: Duration,
    /// The highest log index that it is known to have.
    pub(crate) matched: u64,
    /// `None` until it has been heard by this leader.
    pub(crate) room: Option<StorageRoom>,
}

/// A shard that the hash ring assigns to another broker than its owner.
struct PlannedMove {
    ownership: ShardOwnership,
    to: u64,
}

/// One step that the leader takes.
#[derive(Debug, PartialEq)]
pub(crate) enum LeaderAction {
    Propose(EncodedCommand),
    /// Like `Propose`, but counts against the rate of rebalancing.
    Rebalance(EncodedCommand),
    Configure(ConfChangeV2),
    TransferLeadership(u64),
}

impl LeaderView<'_> {
    /// Returns the next action, or `None` if there is nothing to do.
    pub(crate) fn next_action(&self) -> Option<LeaderAction> {
        let members = members::members(self.state);
        if !self.conf.voters_outgoing.is_empty() {
            // An empty change tells raft to leave the joint configuration.
            return Some(LeaderAction::Configure(ConfChangeV2::default()));
        }

        let left = |member: &Member| member.id == self.me && member.stage() == MemberStage::Left;
        if members.iter().any(left) {
            // The commands of a broker that has left are refused, so its successor has to do the rest.
            return self.configure(&members).or_else(|| self.hand_over(&members));
        }

        // The plan below goes by who is recorded as down, so that has to be current first.
        if let Some(report) = self.report_liveness(&members) {
            return Some(report);
        }

        let plan = self.plan(&members);
        self.reassign_orphans(&members, &plan)
            .or_else(|| self.promote(&members))
            .or_else(|| self.configure(&members))
            .or_else(|| self.rebalance(&members, &plan))
            .or_else(|| self.hand_over(&members))
    }

    fn report_liveness(&self, members: &[Member]) -> Option<LeaderAction> {
        let mut current = members.iter().filter(|member| member.stage() != MemberStage::Left);
        let changed = current.find(|member| member.down == self.is_heard(member.id))?;

        // The record is the opposite of the truth, so one recorded as down is reported as up.
        Some(LeaderAction::Propose(members::MemberChange::report(changed.id, changed.down)))
    }

    /// Reassigns the shards that have no owner able to serve them.
    fn reassign_orphans(&self, members: &[Member], plan: &[PlannedMove]) -> Option<LeaderAction> {
        let serves = |owned: &ShardOwnership| {
            members.iter().any(|member| {
                let stage = member.stage();
                let serves =
                    matches!(stage, MemberStage::Voter | MemberStage::Draining) && !member.down;
                serves && member.id == owned.owner && self.room(member.id) != StorageRoom::Full
            })
        };

        // Nobody takes the samples of these shards meanwhile, so the rate of moves does not apply.
        let lost: Vec<_> = plan.iter().filter(|planned| !serves(&planned.ownership)).collect();
        (!lost.is_empty()).then(|| LeaderAction::Propose(move_command(&lost)))
    }

    fn rebalance(&self, members: &[Member], plan: &[PlannedMove]) -> Option<LeaderAction> {
        if !self.knows_all_rooms(members) {
            return None;
        }
        let batch: Vec<_> = plan.iter().take(self.moves_max).collect();
        (!batch.is_empty()).then(|| LeaderAction::Rebalance(move_command(&batch)))
    }

    /// Returns the moves that would put every shard where the hash ring wants it.
    fn plan(&self, members: &[Member]) -> Vec<PlannedMove> {
        if self.is_balanced {
            return Vec::new();
        }

        // A draining broker is left out of the ring, which is what moves its shards away.
        let may_own = |member: &&Member| member.stage() == MemberStage::Voter && !member.down;
        let with_room = |member: &Member| (BrokerId(member.id), self.room(member.id));
        let rooms = members.iter().filter(may_own).map(with_room).collect();

        let current = shards::owners(self.state);
        let wanted = storage_room::assign(&current, &rooms);
        let planned = |shard| {
            Some(PlannedMove {
                ownership: shards::owned(self.state, shard),
                to: wanted.owner(shard)?.0,
            })
        };
        wanted.moved(&current).filter_map(planned).collect()
    }

    /// Promotes a learner that has nearly all of the log.
    fn promote(&self, members: &[Member]) -> Option<LeaderAction> {
        let ready = members.iter().find(|member| {
            // In a young cluster even an empty log is within the lag, so the learner must have an entry.
            let caught_up =
                |peer: &PeerProgress| 0 < peer.matched && self.committed <= peer.matched + LAG_MAX;
            member.stage() == MemberStage::Learner
                && !member.down
                && self.conf.learners.contains(&member.id)
                && self.peers.get(&member.id).is_some_and(caught_up)
        })?;
        Some(LeaderAction::Propose(members::MemberChange::promote(ready.id)))
    }

    /// Makes raft's voters and learners match the members in the agreed state.
    fn configure(&self, members: &[Member]) -> Option<LeaderAction> {
        let ids_in = |wanted: &dyn Fn(MemberStage) -> bool| -> BTreeSet<u64> {
            members.iter().filter(|m| wanted(m.stage())).map(|member| member.id).collect()
        };

        // A draining broker keeps its vote until it has left.
        let voters = ids_in(&|stage| matches!(stage, MemberStage::Voter | MemberStage::Draining));
        let learners = ids_in(&|stage| stage == MemberStage::Learner);
        let to_set = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<u64>>();
        let (had_voters, had_learners) = (to_set(&self.conf.voters), to_set(&self.conf.learners));

        let mut changes: Vec<ConfChangeSingle> = Vec::new();
        let mut change = |kind, id| {
            let mut single = ConfChangeSingle::default();
            single.set_change_type(kind);
            single.node_id = id;
            changes.push(single);
        };
        voters.difference(&had_voters).for_each(|&id| change(ConfChangeType::AddNode, id));
        let new = learners.difference(&had_learners);
        new.for_each(|&id| change(ConfChangeType::AddLearnerNode, id));
        let had: BTreeSet<u64> = had_voters.union(&had_learners).copied().collect();
        let wanted: BTreeSet<u64> = voters.union(&learners).copied().collect();
        had.difference(&wanted).for_each(|&id| change(ConfChangeType::RemoveNode, id));

        // A leader that is to be removed transfers leadership first, unless only one voter remains.
        if changes.is_empty() || (!wanted.contains(&self.me) && 1 < voters.len()) {
            return None;
        }

        // Raft can change several nodes at once only through a joint configuration, which a later action
        // leaves.
        let mut v2 = ConfChangeV2::default();
        if 1 < changes.len() {
            v2.set_transition(ConfChangeTransition::Explicit);
        }
        v2.set_changes(changes.into());
        Some(LeaderAction::Configure(v2))
    }

    /// Transfers leadership if this broker is draining or has left, or cannot store what a leader writes.
    fn hand_over(&self, members: &[Member]) -> Option<LeaderAction> {
        let me = members.iter().find(|member| member.id == self.me)?;
        let is_leaving = matches!(me.stage(), MemberStage::Draining | MemberStage::Left);
        if !is_leaving && self.room(self.me) != StorageRoom::Full {
            return None;
        }

        let may_lead = |id: &u64| {
            members
                .iter()
                .any(|m| m.id == *id && m.stage() == MemberStage::Voter && self.is_heard(m.id))
        };

        // The successor has to catch up before it takes over, so the one with the longest log is the
        // quickest.
        let candidates = self.peers.iter().filter(|(id, _)| **id != self.me && may_lead(id));
        candidates
            .filter(|(_, peer)| is_leaving || peer.room == Some(StorageRoom::Ample))
            .max_by_key(|(_, peer)| peer.matched)
            .map(|(&id, _)| LeaderAction::TransferLeadership(id))
    }

    fn room(&self, id: u64) -> StorageRoom {
        self.peers.get(&id).and_then(|peer| peer.room).unwrap_or(StorageRoom::Ample)
    }

    fn knows_all_rooms(&self, members: &[Member]) -> bool {
        let mut up = members.iter().filter(|it| it.stage() == MemberStage::Voter && !it.down);
        up.all(|member| self.peers.get(&member.id).is_none_or(|peer| peer.room.is_some()))
    }

    fn is_heard(&self, id: u64) -> bool {
        id == self.me || self.peers.get(&id).is_some_and(|peer| peer.silent_for < self.down_after)
    }
}

fn move_command(plan: &[&PlannedMove]) -> EncodedCommand {
    shards::ShardChange::reassign(plan.iter().map(|PlannedMove { ownership, to }| ShardMove {
        shard: ownership.shard,
        epoch: ownership.epoch,
        to: *to,
    }))
}

/// Entries that a learner may lack when it is promoted.
const LAG_MAX: u64 = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds;

    fn peer(silent_ms: u64, matched: u64) -> PeerProgress {
        let room = Some(StorageRoom::Ample);
        PeerProgress { silent_for: Duration::from_millis(silent_ms), matched, room }
    }

    /// Runs what the controller proposes until it proposes no more.
    fn settle(
        state: &mut AgreedState,
        conf: &mut ConfState,
        peers: &BTreeMap<u64, PeerProgress>,
    ) -> Vec<String> {
        let mut did = Vec::new();
        while did.len() < 100 {
            let silence = Duration::from_millis(1500);
            let view = LeaderView {
                me: 1,
                state,
                conf,
                committed: 100,
                peers: peers.clone(),
                down_after: silence,
                moves_max: 8,
                is_balanced: false,
            };
            let Some(action) = view.next_action() else { return did };
            did.push(match action {
                LeaderAction::Propose(command) | LeaderAction::Rebalance(command) => {
                    let done = kinds::apply(state, command.kind, &command.body).unwrap();
                    format!("{} {done:?}", command.kind)
                }
                LeaderAction::Configure(change) => {
                    for one in change.changes.iter() {
                        conf.voters.retain(|&id| id != one.node_id);
                        conf.learners.retain(|&id| id != one.node_id);
                        match one.get_change_type() {
                            ConfChangeType::AddNode => conf.voters.push(one.node_id),
                            ConfChangeType::AddLearnerNode => conf.learners.push(one.node_id),
                            ConfChangeType::RemoveNode => {}
                        }
                    }
                    format!("configure {:?} {:?}", conf.voters, conf.learners)
                }
                LeaderAction::TransferLeadership(to) => {
                    return [did, vec![format!("transfer {to}")]].concat();
                }
            });
        }
        panic!("it does not come to rest: {did:?}");
    }

    #[test]
    fn a_cluster_grows_fails_and_shrinks() {
        let mut state = members::first_state(1, "a:1", 1);
        let mut conf = ConfState::from((vec![1], vec![]));
        let mut peers = BTreeMap::from([(1, peer(0, 100))]);
        assert_eq!(settle(&mut state, &mut conf, &peers), ["2 Ok(256)"], "all to the only one");
        let add = members::MemberChange::add("b:1", 2);
        kinds::apply(&mut state, add.kind, &add.body).unwrap().unwrap();
        peers.insert(2, peer(0, 50));
        assert_eq!(settle(&mut state, &mut conf, &peers), ["configure [1] [2]"], "it lags");
        peers.insert(2, peer(0, 99));
        let did = settle(&mut state, &mut conf, &peers);
        assert_eq!(did[..2], ["1 Ok(2)", "configure [1, 2] []"]);
        assert_eq!(did.len(), 2 + 122_usize.div_ceil(8), "eight at a time");
        assert_eq!(shards::owned_by(&state, 2), 122);
        peers.insert(2, peer(1500, 99));
        assert_eq!(settle(&mut state, &mut conf, &peers), ["1 Ok(2)", "2 Ok(122)"], "at once");
        peers.insert(2, peer(0, 99));
        let did = settle(&mut state, &mut conf, &peers);
        assert_eq!((did.len(), shards::owned_by(&state, 2)), (17, 122), "it is back");
        let drain = members::MemberChange::drain(2);
        kinds::apply(&mut state, drain.kind, &drain.body).unwrap().unwrap();
        let did = settle(&mut state, &mut conf, &peers);
        assert_eq!((did.len(), shards::owned_by(&state, 1)), (16, 256));
        assert!(members::is_member(&state, 2), "it owns nothing, and may have stored a lot");
        let leave = members::MemberChange::leave(2);
        kinds::apply(&mut state, leave.kind, &leave.body).unwrap().unwrap();
        assert_eq!(settle(&mut state, &mut conf, &peers), ["configure [1] []"]);
    }

    #[test]
    fn a_leader_that_is_drained_hands_over() {
        let mut state = members::first_state(1, "a:1", 1);
        let mut conf = ConfState::from((vec![1], vec![]));
        let peers = BTreeMap::from([(1, peer(0, 100)), (2, peer(0, 99)), (3, peer(0, 100))]);
        for (id, command) in [
            (2, members::MemberChange::add("b:1", 2)),
            (3, members::MemberChange::add("c:1", 3)),
            (1, members::MemberChange::drain(1)),
        ] {
            if id == 1 {
                settle(&mut state, &mut conf, &peers);
            }
            kinds::apply(&mut state, command.kind, &command.body).unwrap().unwrap();
        }
        let did = settle(&mut state, &mut conf, &peers);
        assert_eq!(did.last().unwrap(), "transfer 3");
        assert_eq!(shards::owned_by(&state, 1), 0);
    }

    /// A broker below `free_min` stores nothing, so no alert could be sent for the remote-write targets of its shards.
    #[test]
    fn a_full_leader_gives_up_its_shards_at_once_and_then_the_lead() {
        let mut state = members::first_state(1, "a:1", 1);
        let mut conf = ConfState::from((vec![1], vec![]));
        let mut peers = BTreeMap::from([(1, peer(0, 100)), (2, peer(0, 100))]);
        let add = members::MemberChange::add("b:1", 2);
        kinds::apply(&mut state, add.kind, &add.body).unwrap().unwrap();
        settle(&mut state, &mut conf, &peers);

        let moved = format!("2 Ok({})", shards::owned_by(&state, 1));
        peers.insert(1, PeerProgress { room: Some(StorageRoom::Full), ..peer(0, 100) });
        assert_eq!(settle(&mut state, &mut conf, &peers), [&moved, "transfer 2"]);

        // A new leader has not heard yet that the broker without shards is full.
        peers.insert(1, PeerProgress { room: None, ..peer(0, 100) });
        assert_eq!(settle(&mut state, &mut conf, &peers), [""; 0]);
    }

    /// A drained broker can be elected just before it is removed. It is then no member, so whatever else it proposes is
    /// refused, and retrying that would delay the handover for ever.
    #[test]
    fn a_leader_that_has_left_only_hands_over() {
        let mut state = members::first_state(1, "a:1", 1);
        for command in [
            members::MemberChange::add("b:1", 2),
            members::MemberChange::promote(2),
            members::MemberChange::add("c:1", 3),
            members::MemberChange::promote(3),
            members::MemberChange::report(2, false),
            members::MemberChange::drain(1),
            members::MemberChange::leave(1),
        ] {
            kinds::apply(&mut state, command.kind, &command.body).unwrap().unwrap();
        }
        let mut conf = ConfState::from((vec![1, 2, 3], vec![]));
        let peers = BTreeMap::from([(1, peer(0, 100)), (2, peer(0, 99)), (3, peer(0, 100))]);
        assert_eq!(settle(&mut state, &mut conf, &peers), ["transfer 3"]);
    }
}
