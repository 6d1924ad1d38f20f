//! Tells a broker that has lost only its leader where the shards are now.
//!
//! If the link between the leader and one follower breaks, the leader moves that follower's shards, and the follower
//! never gets those entries of the log. It would keep its agents, whose new owners would report them as down. So it says
//! in its messages that it lacks a leader, and a follower that has one answers with the owners that it has applied.
//!
//! What a peer has applied is committed, and a shard's epoch only grows. So the higher epoch is right, wherever it is from.

use super::{ClusterNode, NodeEvent};
use crate::kinds::shards::{self, ShardOwnership};
use crate::peer::{OwnerList, PeerPayload};
use raft::StateRole;
use strobe_wire::shard::Shard;

impl ClusterNode {
    /// Returns the shards of which a peer knows a later owner than the local state does.
    #[must_use]
    pub fn later_owners(&self) -> Vec<ShardOwnership> {
        let later = self.heard_owners.iter().filter(|(shard, heard)| {
            shards::owned(self.state(), Shard(**shard)).epoch < heard.epoch
        });
        later.map(|(_, heard)| heard.clone()).collect()
    }

    pub(super) fn lacks_leader(&self) -> bool {
        self.raft.raft.leader_id == raft::INVALID_ID
    }

    pub(super) fn tell_owners(&mut self, to: u64) {
        // A leader sends its log instead. Whoever stands for election has no news for another candidate.
        if self.raft.raft.state == StateRole::Follower && !self.lacks_leader() {
            let owners = Shard::all().map(|shard| shards::owned(self.state(), shard)).collect();
            self.send(to, PeerPayload::Owners(OwnerList { owners }));
        }
    }

    pub(super) fn on_owners(&mut self, list: &OwnerList) {
        let mut is_news = false;
        for (shard, told) in Shard::all().zip(&list.owners) {
            let heard_epoch = self.heard_owners.get(&shard.0).map_or(0, |heard| heard.epoch);
            let known_epoch = shards::owned(self.state(), shard).epoch.max(heard_epoch);
            if told.shard == u32::from(shard.0) && known_epoch < told.epoch {
                self.heard_owners.insert(shard.0, told.clone());
                is_news = true;
            }
        }
        if is_news {
            self.emit(NodeEvent::Changed);
        }
    }

    /// Drops what the local state has caught up with, so that [`Self::later_owners`] usually costs nothing.
    pub(super) fn forget_applied_owners(&mut self) {
        if !self.heard_owners.is_empty() && self.later_owners().is_empty() {
            self.heard_owners.clear();
        }
    }
}
