//! Sends snapshots to lagging followers, and receives them from the leader. The end of every outgoing
//! transfer is reported to raft, which sends that follower no entries until then.

use super::{ClusterNode, NodeError};
use crate::codec;
use crate::log_position::LogPosition;
use crate::peer::{PeerPayload, SnapshotAck, SnapshotChunk, SnapshotVerdict};
use crate::transfer::{IncomingSnapshot, OutgoingSnapshot, TransferStep};
use raft::SnapshotStatus;
use raft::eraftpb::Message;
use std::time::Instant;

impl ClusterNode {
    /// Begins to send the state as it is applied now, which may be newer than when raft asked for it.
    pub(super) fn begin_snapshot(&mut self, now: Instant, mut message: Message) {
        let to = message.to;
        if self.sending.contains_key(&to) {
            // Raft asks again although a transfer is still going on. Starting over each time might never
            // finish. That transfer's end will be reported, and what the follower still lacks is sent then.
            return;
        }

        let store = self.raft.store();
        message.set_snapshot(store.snapshot_of_applied());
        let image = store.state().image().into();
        self.sending
            .insert(to, OutgoingSnapshot::new(now, codec::MessageRecord::of(&message), image));
        self.send_chunks(to);
    }

    pub(super) fn on_chunk(&mut self, from: u64, chunk: SnapshotChunk) -> Result<(), NodeError> {
        let Some(message) = &chunk.message else { return Ok(()) };
        let Some(LogPosition { index, term }) = message.snapshot_position() else { return Ok(()) };

        // Raft sees the message only after the last chunk, so a deposed leader is turned away here.
        if !message.is_between(from, self.id()) || message.term() < self.raft.raft.term {
            self.refused += 1;
            return Ok(());
        }

        // This node has all of it already, perhaps because its final ack was lost. The sender can stop.
        if index <= self.raft.store().meta.applied.index {
            let ack =
                SnapshotAck { index, term, through: 0, verdict: SnapshotVerdict::Taken.into() };
            self.send(from, PeerPayload::Ack(ack));
            return Ok(());
        }

        match IncomingSnapshot::receive(&mut self.receiving, chunk) {
            None => {}
            Some(TransferStep::Ack(ack)) => self.send(from, PeerPayload::Ack(ack)),
            Some(TransferStep::Complete(ack, message, image)) => {
                // The ack only ends the transfer. Raft sends its own confirmation once the snapshot is
                // written.
                self.step_raft(*message, image, from)?;
                self.send(from, PeerPayload::Ack(ack));
            }
        }
        Ok(())
    }

    pub(super) fn on_snapshot_ack(&mut self, now: Instant, from: u64, ack: SnapshotAck) {
        let Some(sending) = self.sending.get_mut(&from) else { return };
        match sending.on_ack(now, ack) {
            Some(status) => self.end_snapshot(from, status),
            None => self.send_chunks(from),
        }
    }

    pub(super) fn retry_snapshots(&mut self, now: Instant) {
        let ids: Vec<u64> = self.sending.keys().copied().collect();
        for id in ids {
            // A timeout rewinds the transfer to its last ack. Without one, the window is still full or all
            // is sent, and nothing goes out twice.
            let pause = self.config.election_min;
            let alive = self.sending.get_mut(&id).is_some_and(|s| s.on_timeout(now, pause));
            if alive {
                self.send_chunks(id);
            } else {
                self.end_snapshot(id, SnapshotStatus::Failure);
            }
        }
    }

    pub(super) fn send_chunks(&mut self, to: u64) {
        let chunk_bytes = self.config.chunk_bytes;
        while let Some(chunk) = self.sending.get_mut(&to).and_then(|s| s.next_chunk(chunk_bytes)) {
            self.send(to, PeerPayload::Chunk(chunk));
        }
    }

    pub(super) fn end_snapshot(&mut self, to: u64, status: SnapshotStatus) {
        self.sending.remove(&to);
        self.raft.report_snapshot(to, status);
    }
}
