//! Filters out messages that no correct peer can send. Raft panics on some of them.

use super::requests::READ_CONTEXT_BYTES;
use super::{ClusterNode, NodeError};
use crate::codec;
use bytes::Bytes;
use raft::eraftpb::{Message, MessageType};

impl ClusterNode {
    /// Passes a peer's message to raft, if it is plausible. `image` is empty except for a snapshot.
    pub(super) fn step_raft(
        &mut self,
        message: codec::MessageRecord,
        image: Bytes,
        from: u64,
    ) -> Result<(), NodeError> {
        // A snapshot is accepted only from a completed transfer, which is where an image comes from.
        let has_image = !image.is_empty();
        let message = message.into_raft(image).ok().filter(|m| (m.from, m.to) == (from, self.id()));
        let Some(message) = message.filter(|message| has_image == is_snapshot(message)) else {
            self.refused += 1;
            return Ok(());
        };
        let raft = &self.raft.raft;
        if message.get_msg_type() == MessageType::MsgHeartbeat
            && raft.term <= message.term
            && raft.raft_log.last_index() < message.commit
        {
            return self.on_lost_entries(message);
        }
        if !self.is_plausible(&message) || self.must_abstain(&message) {
            self.refused += 1;
            return Ok(());
        }

        // Raft's own refusals, such as of a peer that was removed, need no action.
        drop(self.raft.step(message));
        Ok(())
    }

    fn is_plausible(&self, message: &Message) -> bool {
        let raft = &self.raft.raft;
        let last = raft.raft_log.last_index();
        if message.term < raft.term {
            // Raft does not look at the contents of a message from an earlier term.
            return true;
        }

        let entries = &message.entries;
        match message.get_msg_type() {
            MessageType::MsgAppend => {
                // Entries must be consecutive, from no future term, and must not replace a committed one.
                let mut index = message.index;
                let committed = raft.raft_log.committed;
                entries.iter().all(|entry| {
                    index = index.saturating_add(1);
                    let has_same_term =
                        || raft.raft_log.term(index).is_ok_and(|term| term == entry.term);
                    let is_compacted = index < raft.raft_log.first_index();
                    entry.index == index
                        && entry.term <= message.term
                        && (committed < index || is_compacted || has_same_term())
                })
            }
            // A follower cannot have accepted more than this node has to send.
            MessageType::MsgAppendResponse => message.index <= last || message.reject,
            MessageType::MsgHeartbeatResponse => true,
            MessageType::MsgReadIndex => {
                entries.len() == 1
                    && entries.first().is_some_and(|e| e.data.len() == READ_CONTEXT_BYTES)
            }
            MessageType::MsgSnapshot => message.get_snapshot().get_metadata().term <= message.term,
            _ => true,
        }
    }
}

fn is_snapshot(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgSnapshot
}
