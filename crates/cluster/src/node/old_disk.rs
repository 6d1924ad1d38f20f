//! Lets a node go on whose disk has gone back in time, as after the restore of a snapshot.
//!
//! Such a node has forgotten entries that it acknowledged, and the numbers of its own commands.
//!
//! - A leader that counts on those entries never sends them again. So the node asks for a snapshot. Until it has that,
//!   it takes no part in elections, where it could help a candidate that lacks a committed entry.
//! - The agreed state refuses the commands of an earlier life, so the node begins one after all that it has had.

use super::{ClusterNode, NodeError};
use crate::codec::MessageRecord;
use crate::peer::PeerPayload;
use crate::proposals::{PendingProposals, ProposalOutcome};
use crate::records;
use crate::session::{self, ProposerSession};
use raft::eraftpb::{Message, MessageType};

impl ClusterNode {
    /// Returns whether the node lacks entries that it has acknowledged, and waits for a snapshot.
    #[must_use]
    pub fn lacks_entries(&self) -> bool {
        self.raft.store().meta.applied.index < self.acknowledged_index
    }

    /// Returns whether the node has found, since its start, that its disk is from an earlier time.
    #[must_use]
    pub fn has_old_disk(&self) -> bool {
        self.has_old_disk
    }

    /// Sends each member a message that has no effect, except that it tells this node if it was removed.
    pub fn greet_members(&mut self) {
        let status = self.status();
        for to in status.voters.into_iter().filter(|id| *id != self.id()).collect::<Vec<_>>() {
            // Nobody leads in the first term, so every receiver ignores it.
            self.send_bare(MessageType::MsgHeartbeatResponse, to, |message| message.term = 1);
        }
    }

    /// Handles a heartbeat whose commit index is beyond the log. A leader sends none beyond what was acknowledged.
    pub(super) fn on_lost_entries(&mut self, mut heartbeat: Message) -> Result<(), NodeError> {
        // Without any state the node does not even know whether it is the member that the leader takes it for.
        if self.raft.store().meta.applied.index == 0 {
            return Err(NodeError::LostLog);
        }
        self.has_old_disk = true;
        self.acknowledged_index = self.acknowledged_index.max(heartbeat.commit);

        let (leader, term) = (heartbeat.from, heartbeat.term);
        heartbeat.commit = self.raft.raft.raft_log.committed;
        drop(self.raft.step(heartbeat));

        // It may have voted in this term and forgotten that.
        if self.raft.raft.vote == raft::INVALID_ID {
            self.raft.raft.vote = leader;
        }

        // Raft's own request names the node's commit index. The leader would take that for a late message.
        let wanted_index = self.acknowledged_index;
        self.send_bare(MessageType::MsgAppendResponse, leader, |message| {
            message.term = term;
            message.reject = true;
            message.index = BEYOND_ANY_INDEX;
            message.request_snapshot = wanted_index;
        });
        Ok(())
    }

    /// Returns whether the node has to ignore a message until it has its entries back.
    pub(super) fn must_abstain(&self, message: &Message) -> bool {
        use MessageType::{MsgRequestPreVote, MsgRequestVote, MsgTimeoutNow};
        self.lacks_entries()
            && matches!(message.get_msg_type(), MsgRequestVote | MsgRequestPreVote | MsgTimeoutNow)
    }

    /// Looks in the agreed state for a life of this broker that its disk does not know of.
    pub(super) fn check_life(&mut self) -> Result<(), NodeError> {
        let store = self.raft.store();
        let session: Option<ProposerSession> =
            records::load(store.state(), &session::key(self.id()));
        let seen = session.map_or(0, |session| session.life);
        if seen <= store.previous_life || seen == store.life() {
            return Ok(());
        }

        self.has_old_disk = true;
        if seen < store.life() {
            return Ok(());
        }
        self.raft.mut_store().begin_life_after(seen)?;
        let renewed = PendingProposals::new(self.id(), self.raft.store().life());
        for id in std::mem::replace(&mut self.proposals, renewed).waiting_ids() {
            self.report_outcome(id, ProposalOutcome::Unknown);
        }
        Ok(())
    }

    fn send_bare(&mut self, kind: MessageType, to: u64, fill: impl FnOnce(&mut Message)) {
        let mut message = Message::default();
        message.set_msg_type(kind);
        message.from = self.id();
        message.to = to;
        fill(&mut message);
        self.send(to, PeerPayload::Raft(MessageRecord::of(&message)));
    }
}

/// It leaves room for the additions that raft does with it.
const BEYOND_ANY_INDEX: u64 = u64::MAX / 2;
