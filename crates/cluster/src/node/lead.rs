//! Shows the leader's view to [`crate::controller`], and carries out the action that it picks.

use super::ClusterNode;
use crate::controller::{LeaderAction, LeaderView, PeerProgress};
use crate::kinds::{self, EncodedCommand, members};
use crate::storage_room::StorageRoom;
use std::time::{Duration, Instant};

impl ClusterNode {
    /// Sets what this node tells the leader of its disk.
    pub fn set_room(&mut self, room: StorageRoom) {
        self.note_room(self.id(), room);
    }

    pub(super) fn note_room(&mut self, broker: u64, room: StorageRoom) {
        if self.rooms.insert(broker, room) != Some(room) {
            self.balanced_placement = None;
        }
    }

    pub(super) fn run_controller(&mut self, now: Instant) {
        // The state must reflect the previous action, and all that earlier leaders committed. Otherwise the
        // controller would decide on outdated facts.
        let busy = self.controller_proposal.is_some_and(|id| self.proposals.is_waiting(id));
        let raft = &self.raft.raft;
        if !self.is_leader() || busy || !raft.apply_to_current_term() || raft.has_pending_conf() {
            return;
        }

        // A peer that was never heard counts as silent from now on.
        for (&id, _) in raft.prs().iter() {
            self.heard_at.entry(id).or_insert(now);
        }
        let peer_progress = |(&id, progress): (&u64, &raft::Progress)| {
            let heard = self.heard_at.get(&id).copied().unwrap_or(now);
            let has_ended = self.ended.contains(&id);
            let silent =
                if has_ended { Duration::MAX } else { now.saturating_duration_since(heard) };
            let room = self.rooms.get(&id).copied();
            (id, PeerProgress { silent_for: silent, matched: progress.matched, room })
        };
        let peers = raft.prs().iter().map(peer_progress).collect();
        let silence = self.config.heartbeat * MISSED_HEARTBEATS;

        // Shards move twice a second, so each round gets half of the rate.
        let moves = if self.moves_at <= now { self.config.moves_per_second.div_ceil(2) } else { 0 };

        let conf = raft.prs().conf().to_conf_state();
        let committed = raft.raft_log.committed;
        let state = self.raft.store().state();

        // The fingerprint covers only members and shards, so other commands cause no new planning.
        let placement = kinds::placement(state);
        let balanced = self.balanced_placement == Some(placement);
        let view = LeaderView {
            is_balanced: balanced,
            me: raft.id,
            state,
            conf: &conf,
            committed,
            peers,
            down_after: silence,
            moves_max: moves,
        };

        match view.next_action() {
            // Doing nothing proves balance only if moves were allowed. Remembering it saves computing the
            // ring again at every tick.
            None if 0 < moves => self.balanced_placement = Some(placement),
            None => {}
            Some(LeaderAction::Propose(command)) => self.propose_for_controller(now, command),
            Some(LeaderAction::Rebalance(command)) => {
                self.moves_at = now + MOVES_EVERY;
                self.propose_for_controller(now, command);
            }
            // If raft refuses, the next view shows that, and the change is proposed again.
            Some(LeaderAction::Configure(change)) => {
                drop(self.raft.propose_conf_change(Vec::new(), change));
            }
            Some(LeaderAction::TransferLeadership(to)) => self.raft.transfer_leader(to),
        }
    }

    /// Sets how long each peer has been silent for a new leader. As a follower it heard none but its leader.
    pub(super) fn begin_watching_peers(&mut self, now: Instant) {
        let heartbeat = self.config.heartbeat;
        let grace_from = now.checked_sub(heartbeat * (MISSED_HEARTBEATS - 1)).unwrap_or(now);

        for (&id, _) in self.raft.raft.prs().iter() {
            let is_down = members::member(self.raft.store().state(), id).is_some_and(|it| it.down);

            // A follower hears little from the others, so what it knows of their room may be old.
            if id != self.raft.raft.id {
                self.rooms.remove(&id);
            }
            match self.heard_at.get_mut(&id) {
                // It has to be heard before it gets shards again.
                None if is_down => _ = self.ended.insert(id),
                None => _ = self.heard_at.insert(id, now),
                Some(_) if is_down || id == self.last_leader => {}
                // It has one heartbeat to answer, or all whose votes came late would lose their shards.
                Some(heard_at) => *heard_at = grace_from.max(*heard_at),
            }
        }
    }

    pub(super) fn propose_for_controller(&mut self, now: Instant, command: EncodedCommand) {
        self.controller_proposal = self.proposals.add(now, command, self.config.patience);
        self.send_proposals(now);
    }
}

/// A peer that is silent for this many heartbeats is down.
const MISSED_HEARTBEATS: u32 = 3;
const MOVES_EVERY: Duration = Duration::from_millis(500);
