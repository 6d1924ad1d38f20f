//! Filters out messages that no correct peer can send. Raft panics on some of them.

use super::requests::READ_CONTEXT_BYTES;
use super::{ClusterNode, NodeError};
use crate::codec;
use bytes::Bytes;
use raft::eraftpb::{EntryType, Message, MessageType};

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
        // Raft would parse a proposed change of membership with protobuf 2.28, which recurses without a bound
        // (RUSTSEC-2024-0437). Only a leader proposes one, and only to itself.
        if proposes_membership(message) {
            return false;
        }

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

fn proposes_membership(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgPropose
        && message.entries.iter().any(|entry| entry.get_entry_type() != EntryType::EntryNormal)
}

fn is_snapshot(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgSnapshot
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AgreedState, NodeConfig, NodeIdentity, RaftStore};
    use raft::eraftpb::Entry;
    use redb::{Database, backends::InMemoryBackend};
    use std::time::{Duration, Instant};

    #[test]
    fn a_deeply_nested_proposal_does_not_reach_raft() {
        let database = Database::builder().create_with_backend(InMemoryBackend::new()).unwrap();
        let identity = NodeIdentity { cluster: 7, broker: 1, disk: 1 };
        RaftStore::init(&database, identity, "a:1", &AgreedState::default()).unwrap();
        #[expect(clippy::disallowed_methods, reason = "the start of a simulated clock")]
        let mut now = Instant::now();
        let store = RaftStore::open(database).unwrap();
        let mut node = ClusterNode::new(store, NodeConfig::usual(1), now).unwrap();
        while !node.is_leader() {
            now += Duration::from_millis(50);
            node.on_timeout(now).unwrap();
            while node.poll(now).unwrap().is_some() {}
        }

        for kind in [EntryType::EntryConfChange, EntryType::EntryConfChangeV2] {
            // Each byte opens a group of the unknown field 15.
            let mut entry = Entry { data: vec![0x7b; 500_000].into(), ..Entry::default() };
            entry.set_entry_type(kind);
            let mut message = Message { from: 1, to: 1, ..Message::default() };
            message.set_msg_type(MessageType::MsgPropose);
            message.entries.push(entry);
            node.step_raft(codec::MessageRecord::of(&message), Bytes::new(), 1).unwrap();
        }
        assert_eq!(node.refused, 2);
    }
}
