//! Processes a `Ready`, raft's batch of pending work, in two halves. `begin_ready` queues the messages that
//! need not wait for the disk. `finish_ready` applies and writes, and then queues the rest.

use super::{ClusterNode, NodeError, NodeEvent};
use crate::codec;
use crate::command;
use crate::failpoint::PlantedBug;
use crate::kinds;
use crate::log_position::{LogPosition, position_of};
use crate::peer::PeerPayload;
use crate::proposals::{ProposalOutcome, SettledProposal};
use crate::state::AgreedState;
use crate::store::{ReadyBatch, ReceivedSnapshot};
use raft::StateRole;
use raft::eraftpb::{ConfChangeV2, Entry, EntryType, Message, MessageType};
use std::time::Instant;

impl ClusterNode {
    /// Takes the next Ready, and queues what a leader may send before it is on its own disk.
    pub(super) fn begin_ready(&mut self, now: Instant) {
        let mut ready = self.raft.ready();
        self.send_all(now, ready.take_messages());
        if self.planted_bugs.has(PlantedBug::SendBeforePersist) {
            self.send_all(now, ready.take_persisted_messages());
        }
        self.ready = Some(ready);
    }

    /// Writes the Ready that is under way, if any, and does what had to wait for it.
    pub(super) fn finish_ready(&mut self, now: Instant) -> Result<(), NodeError> {
        if self.has_failed {
            return Err(NodeError::Over);
        }
        let Some(mut ready) = self.ready.take() else { return Ok(()) };

        // Any early return below leaves memory and disk out of step, so the node counts as failed until the
        // end.
        self.has_failed = true;
        let mut batch = ReadyBatch {
            hard: ready.hs().cloned(),
            entries: ready.take_entries(),
            sync: ready.must_sync(),
            ..ReadyBatch::default()
        };
        if !ready.snapshot().is_empty() {
            let meta = ready.snapshot().get_metadata();
            let position = LogPosition { index: meta.index, term: meta.term };
            let state =
                AgreedState::of_image(&ready.snapshot().data).map_err(crate::StoreError::from)?;
            batch.conf = Some(meta.get_conf_state().clone());
            batch.snapshot = Some(ReceivedSnapshot { position, state });
        }
        let snapshot_position = batch.snapshot.as_ref().map(|snapshot| snapshot.position);

        // Entries are applied before the write, so that their changes and the applied index share a
        // transaction.
        let committed = ready.take_committed_entries();
        let access_mark = kinds::access_mark(self.raft.store().state());
        let events = self.apply(&committed, &mut batch)?;
        let applied = batch.applied;

        // After a crash, entries are applied again only once there is a leader. Until then a revoked key would work.
        batch.sync |= access_mark != kinds::access_mark(self.raft.store().state());

        // With the members of before a change, there may never be a leader again: the removed one has stopped.
        batch.sync |= batch.conf.is_some();

        // A Ready with nothing but messages, such as heartbeats, does not touch the disk.
        if batch.hard.is_some()
            || !batch.entries.is_empty()
            || applied.is_some()
            || snapshot_position.is_some()
        {
            self.raft.mut_store().commit(batch)?;
        }

        for read in ready.take_read_states() {
            self.on_read_state(&read);
        }
        let persisted = ready.take_persisted_messages();

        // With the asynchronous calls, whatever this write lets raft commit comes in the next Ready, and so
        // gets a transaction too.
        let number = ready.number();
        self.raft.advance_append_async(ready);
        self.raft.on_persist_ready(number);
        if let Some(applied) = applied.or(snapshot_position) {
            self.raft.advance_apply_to(applied.index);
        }
        self.has_failed = false;

        // Votes and acknowledgements are promises about the disk, so they may leave only now.
        self.send_all(now, persisted);
        for event in events {
            match event {
                NodeEvent::Outcome(id, outcome) => self.report_outcome(id, outcome),
                event => self.emit(event),
            }
        }

        // Commands that a snapshot covers are never applied here, but the new state has their outcomes.
        if snapshot_position.is_some() {
            for SettledProposal { id, outcome } in
                self.proposals.settle_from_snapshot(self.raft.store().state())
            {
                self.report_outcome(id, outcome);
            }
        }
        if snapshot_position.is_some() || applied.is_some() {
            self.check_life()?;
            self.emit(NodeEvent::Changed);
            self.answer_reads();
        }
        self.observe_leadership(now);
        Ok(())
    }

    /// Applies committed entries to the state. An earlier Ready has written them to disk.
    fn apply(
        &mut self,
        entries: &[Entry],
        batch: &mut ReadyBatch,
    ) -> Result<Vec<NodeEvent>, NodeError> {
        let mut events = Vec::new();
        for entry in entries {
            match entry.get_entry_type() {
                // Every new leader appends an empty entry.
                EntryType::EntryNormal if entry.data.is_empty() => {}
                EntryType::EntryNormal => {
                    let state = self.raft.mut_store().state_mut();
                    let Some(applied) = command::apply(state, &entry.data)? else { continue };
                    let outcome = ProposalOutcome::from_result(applied.outcome);
                    if applied.is_fresh {
                        events.push(NodeEvent::Taken(entry.index, applied.id, outcome));
                    }

                    // Even a duplicate or stale command has an outcome, which this node may be waiting for.
                    if self.proposals.settle(applied.id) {
                        events.push(NodeEvent::Outcome(applied.id, outcome));
                    }
                }
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    let change =
                        codec::change(&entry.data).unwrap_or_else(|_| ConfChangeV2::default());
                    // An invalid change fails on every node alike, so ignoring it keeps them in agreement.
                    if let Ok(conf) = self.raft.apply_conf_change(&change) {
                        batch.conf = Some(conf);
                        self.step_down_if_removed();
                    }
                }
            }
        }

        if let Some(last) = entries.last() {
            batch.applied = Some(position_of(last));
            let cut = last.index.saturating_sub(self.config.log_keep);

            // The log is compacted in large steps, because that touches more pages than an append.
            let store_cut = self.raft.store().cut();
            batch.cut = (store_cut + self.config.log_keep / 2 < cut).then_some(cut);

            // The log is in memory too, where thousands of the largest commands would take half a gigabyte.
            if entries.iter().any(|entry| LARGE_ENTRY_BYTES < entry.data.len()) {
                batch.cut = batch.cut.max(self.raft.store().cut_by_size(last.index));
            }
        }
        Ok(events)
    }

    /// Raft lets a removed leader stay leader, and then panics when a peer answers it.
    fn step_down_if_removed(&mut self) {
        let raft = &mut self.raft.raft;
        if raft.state == StateRole::Leader && raft.prs().get(raft.id).is_none() {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
    }

    fn on_read_state(&mut self, read: &raft::ReadState) {
        let number = |from: usize| {
            let bytes = read.request_ctx.get(from..from + 8)?;
            Some(u64::from_le_bytes(bytes.try_into().ok()?))
        };

        // The context begins with broker id, life and ticket. Tickets start over in each life, so a late
        // answer to an earlier life must not complete a new read.
        let own = (Some(self.id()), Some(self.raft.store().life()));
        let Some(ticket) = number(16).filter(|_| (number(0), number(8)) == own) else { return };
        if let Some(waiting) = self.reads.get_mut(&ticket) {
            waiting.index = Some(read.index);
        }
    }

    fn send_all(&mut self, now: Instant, messages: Vec<Message>) {
        for message in messages {
            // A snapshot can be far too large for one message, so it is sent in chunks.
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.begin_snapshot(now, message);
            } else {
                self.send(message.to, PeerPayload::Raft(codec::MessageRecord::of(&message)));
            }
        }
    }
}

/// A log of smaller entries is bounded well enough by their number.
const LARGE_ENTRY_BYTES: usize = 4 << 10;
