//! Replaces a peer at once whose process is known to have ended, instead of waiting out its silence.
//!
//! A leader counts that peer as down. If it was the leader, its followers stand for election one after the
//! other, by their ids. The hurry lasts for one election timeout; then raft's own timers take over.
//!
//! A false report is harmless. A follower that stands alone is ignored in the pre-vote, and a peer that is
//! heard again is up again.

use super::{ClusterNode, NodeError};
use crate::kinds::members;
use std::time::Instant;

/// The time after a peer's end in which the node acts between raft's ticks.
#[derive(Clone, Copy, Debug)]
pub(super) struct FailoverHurry {
    until: Instant,
    pub(super) check_at: Instant,
    /// When to stand for election, as long as there is no leader.
    campaign_at: Option<Instant>,
}

impl ClusterNode {
    /// Reports that the process of `peer` has ended.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn peer_ended(&mut self, now: Instant, peer: u64) -> Result<(), NodeError> {
        self.finish_ready(now)?;
        if peer == self.id() || self.raft.raft.prs().get(peer).is_none() || !self.ended.insert(peer)
        {
            return Ok(());
        }

        // A follower refuses to vote while it believes in a leader.
        let was_leader = self.raft.raft.leader_id == peer;
        if was_leader {
            self.raft.raft.leader_id = raft::INVALID_ID;
            self.observe_leadership(now);
        }

        let first_turn = self.campaign_rank().map(|rank| now + self.config.tick() * rank);
        let campaign_at =
            if was_leader { first_turn } else { self.hurry.and_then(|it| it.campaign_at) };
        self.hurry = Some(FailoverHurry {
            until: now + self.config.election_min,
            check_at: now,
            campaign_at,
        });
        Ok(())
    }

    /// Stands for election if it is this node's turn, and sets the next check.
    pub(super) fn advance_hurry(&mut self, now: Instant) {
        self.hurry = self.hurry.filter(|hurry| now < hurry.until && !self.lacks_entries());
        let Some(hurry) = &mut self.hurry else { return };
        hurry.check_at = now + self.config.tick() / CHECKS_PER_TICK;

        if hurry.campaign_at.is_some_and(|at| at <= now) {
            // Raft declines while a change of members is pending. Its own timer follows then.
            drop(self.raft.campaign());
            self.postpone_campaign(now);
        }
    }

    /// Gives the election that is under way time to finish, or notes that it has.
    pub(super) fn postpone_campaign(&mut self, now: Instant) {
        if self.hurry.is_none_or(|hurry| hurry.campaign_at.is_none()) {
            return;
        }

        let rank = self.campaign_rank().filter(|_| self.raft.raft.leader_id == raft::INVALID_ID);
        let campaign_at = rank.map(|rank| now + self.config.tick() * (ELECTION_TICKS + rank));
        self.hurry = self.hurry.map(|hurry| FailoverHurry { campaign_at, ..hurry });
    }

    /// Returns how many voters stand before this one, or `None` if it is no voter.
    fn campaign_rank(&self) -> Option<u32> {
        let is_up = |id: &u64| {
            let is_down = members::member(self.state(), *id).is_some_and(|member| member.down);
            *id == self.id() || !is_down && !self.ended.contains(id)
        };

        let rank = self.status().voters.into_iter().filter(is_up).position(|id| id == self.id())?;
        u32::try_from(rank).ok()
    }
}

/// An election, the report of the peer and the move of its shards follow each other within milliseconds.
const CHECKS_PER_TICK: u32 = 10;
/// Two round trips and two writes to the disk fit into this.
const ELECTION_TICKS: u32 = 2;
