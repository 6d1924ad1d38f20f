//! The owner's proposals and reads, which are sent again until they are answered or time out.

use super::{ClusterNode, NodeEvent, ReadTicket};
use crate::command::{COMMAND_BYTES_MAX, CommandEnvelope, CommandId};
use crate::failpoint::PlantedBug;
use crate::peer::PeerPayload;
use crate::proposals::ProposalOutcome;
use crate::refusal::CommandRefusal;
use bytes::Bytes;
use prost::Message as _;
use std::time::Instant;

/// A read that waits for the leader's commit index, and then for that index to be applied here.
#[derive(Debug)]
pub(super) struct PendingRead {
    pub(super) retry_at: Instant,
    pub(super) expires_at: Instant,
    pub(super) attempt: u32,
    /// The index that has to be applied; `None` until the leader has answered.
    pub(super) index: Option<u64>,
}

impl ClusterNode {
    pub(super) fn expire_requests(&mut self, now: Instant) {
        // A proposal that timed out may still be committed later, so its outcome is unknown, not a refusal.
        while let Some(id) = self.proposals.pop_expired(now) {
            let guess = self.planted_bugs.has(PlantedBug::GuessOutcome);
            let refused = ProposalOutcome::Refused(CommandRefusal::Stale);
            self.report_outcome(id, if guess { refused } else { ProposalOutcome::Unknown });
        }

        let has_expired = |read: &PendingRead| read.expires_at <= now;
        let late: Vec<u64> =
            self.reads.iter().filter(|(_, read)| has_expired(read)).map(|(&t, _)| t).collect();
        for ticket in late {
            self.reads.remove(&ticket);
            self.emit(NodeEvent::Read(ReadTicket(ticket), false));
        }
    }

    pub(super) fn report_outcome(&mut self, id: CommandId, outcome: ProposalOutcome) {
        // The owner did not ask for the controller's proposals, and is not told their outcomes.
        if self.controller_proposal == Some(id) {
            self.controller_proposal = None;
        } else {
            self.emit(NodeEvent::Outcome(id, outcome));
        }
    }

    pub(super) fn send_proposals(&mut self, now: Instant) {
        // Without a leader the proposals stay due, and go out once there is one.
        let leader = self.raft.raft.leader_id;
        if leader == raft::INVALID_ID {
            return;
        }

        while let Some(command) = self.proposals.next_due(now, self.config.election_min) {
            if self.is_leader() {
                self.append(&command);
            } else {
                self.send(leader, PeerPayload::Propose(command));
            }
        }
    }

    /// Appends a command to the leader's log. If raft refuses, nobody is told: the proposer sends it again.
    pub(super) fn append(&mut self, command: &Bytes) {
        let appended = self.raft.propose(Vec::new(), command.to_vec()).is_ok();
        if self.planted_bugs.has(PlantedBug::AckEarly)
            && appended
            && let Ok(envelope) = CommandEnvelope::decode(command.clone())
        {
            let CommandEnvelope { broker, life, number, .. } = envelope;
            let id = CommandId { broker, life, number };
            if self.proposals.settle(id) {
                self.report_outcome(id, ProposalOutcome::Applied(0));
            }
        }
    }

    pub(super) fn on_propose(&mut self, from: u64, command: &Bytes) {
        // A broker may propose only in its own name, or it could use up another's command numbers.
        let is_senders_own =
            CommandEnvelope::decode(command.clone()).is_ok_and(|envelope| envelope.broker == from);
        if is_senders_own
            && self.is_leader()
            && command.len() <= COMMAND_BYTES_MAX + ENVELOPE_BYTES_MAX
        {
            self.append(command);
        } else {
            self.refused += 1;
        }
    }

    pub(super) fn send_reads(&mut self, now: Instant) {
        let (id, life, pause) = (self.id(), self.raft.store().life(), self.config.election_min);
        for (&ticket, read) in &mut self.reads {
            if read.index.is_none() && read.retry_at <= now {
                read.retry_at = now + pause;
                read.attempt += 1;

                // Raft ignores a read whose context is pending already, so each attempt gets a context of
                // its own.
                let mut context = Vec::with_capacity(READ_CONTEXT_BYTES);
                context.extend_from_slice(&id.to_le_bytes());
                context.extend_from_slice(&life.to_le_bytes());
                context.extend_from_slice(&ticket.to_le_bytes());
                context.extend_from_slice(&read.attempt.to_le_bytes());
                self.raft.read_index(context);
            }
        }
        self.answer_reads();
    }

    pub(super) fn answer_reads(&mut self) {
        // The leader's index covers all that was committed when the read began. The local state may still
        // lag behind it.
        let applied = self.raft.store().meta.applied.index;
        let done = |read: &PendingRead| read.index.is_some_and(|index| index <= applied);
        let done: Vec<u64> =
            self.reads.iter().filter(|(_, read)| done(read)).map(|(&t, _)| t).collect();

        for ticket in done {
            self.reads.remove(&ticket);
            self.emit(NodeEvent::Read(ReadTicket(ticket), true));
        }
    }
}

/// The context that identifies a read to raft: broker id, life, ticket and attempt.
pub(super) const READ_CONTEXT_BYTES: usize = 8 + 8 + 8 + 4;
/// The most that an envelope adds to a command.
const ENVELOPE_BYTES_MAX: usize = 64;
