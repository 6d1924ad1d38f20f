//! This broker's commands that have no outcome yet. They are sent again until they have one or time out.
//!
//! An outcome is known when the command is applied *here*, or is found in a received snapshot. Every node
//! applies everything, so nobody has to be asked. Sending again is harmless, because a command is applied
//! only once. After the timeout the outcome is [`ProposalOutcome::Unknown`].

use crate::command::{self, COMMAND_BYTES_MAX, CommandEnvelope, CommandId, IN_FLIGHT_MAX};
use crate::kinds::EncodedCommand;
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// What became of a proposal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProposalOutcome {
    /// It was applied. The meaning of the value depends on the kind.
    Applied(u64),
    /// It changed nothing, for this reason.
    Refused(CommandRefusal),
    /// It timed out. It may have been applied, or may be applied later.
    Unknown,
}

/// A proposal whose outcome has become known.
pub(crate) struct SettledProposal {
    pub(crate) id: CommandId,
    pub(crate) outcome: ProposalOutcome,
}

#[derive(Debug)]
pub(crate) struct PendingProposals {
    broker: u64,
    life: u64,
    next: u64,
    waiting: BTreeMap<u64, PendingProposal>,
}

#[derive(Debug)]
struct PendingProposal {
    command: EncodedCommand,
    retry_at: Instant,
    expires_at: Instant,
}

impl PendingProposals {
    pub(crate) fn new(broker: u64, life: u64) -> Self {
        Self { broker, life, next: 1, waiting: BTreeMap::new() }
    }

    /// Numbers and queues a command. Returns `None` if too many wait, or it is too large.
    pub(crate) fn add(
        &mut self,
        now: Instant,
        command: EncodedCommand,
        timeout: Duration,
    ) -> Option<CommandId> {
        // The state accepts a window of numbers that begins at the oldest waiting command. So the limit is
        // on the distance from that one, not on how many wait.
        let oldest = self.waiting.first_key_value().map_or(self.next, |(&number, _)| number);
        if oldest + IN_FLIGHT_MAX <= self.next || COMMAND_BYTES_MAX < command.body.len() {
            return None;
        }

        let number = self.next;
        self.next += 1;
        self.waiting
            .insert(number, PendingProposal { command, retry_at: now, expires_at: now + timeout });
        Some(self.id(number))
    }

    /// Returns the next command that is due to be sent, and schedules its retry after `pause`.
    pub(crate) fn next_due(&mut self, now: Instant, pause: Duration) -> Option<Bytes> {
        // Each command tells the state which outcomes it may forget, including those that timed out here.
        let settled = self.waiting.first_key_value().map_or(self.next, |(&number, _)| number);
        let (&number, waiting) =
            self.waiting.iter_mut().find(|(_, waiting)| waiting.retry_at <= now)?;
        waiting.retry_at = now + pause;

        let EncodedCommand { kind, ref body } = waiting.command;
        let (broker, life, body) = (self.broker, self.life, body.clone());
        let envelope = CommandEnvelope { broker, life, number, settled, kind, body };
        Some(envelope.encode_to_vec().into())
    }

    /// Makes every command due at once, for a new leader.
    pub(crate) fn retry_all(&mut self, now: Instant) {
        self.waiting.values_mut().for_each(|waiting| waiting.retry_at = now);
    }

    /// Removes a command that was applied here. Returns whether it was waiting.
    pub(crate) fn settle(&mut self, id: CommandId) -> bool {
        self.is_own(id) && self.waiting.remove(&id.number).is_some()
    }

    /// Removes and returns the commands whose outcomes are in the state of a received snapshot.
    pub(crate) fn settle_from_snapshot(&mut self, state: &AgreedState) -> Vec<SettledProposal> {
        let look_up = |&number| {
            let id = self.id(number);
            Some(SettledProposal {
                id,
                outcome: ProposalOutcome::from_result(command::outcome(state, id)?),
            })
        };
        let settled: Vec<_> = self.waiting.keys().filter_map(look_up).collect();

        for proposal in &settled {
            self.waiting.remove(&proposal.id.number);
        }
        settled
    }

    /// Removes and returns one command that has timed out.
    pub(crate) fn pop_expired(&mut self, now: Instant) -> Option<CommandId> {
        let (&number, _) = self.waiting.iter().find(|(_, waiting)| waiting.expires_at <= now)?;
        self.waiting.remove(&number);
        Some(self.id(number))
    }

    pub(crate) fn waiting_ids(&self) -> Vec<CommandId> {
        self.waiting.keys().map(|&number| self.id(number)).collect()
    }

    pub(crate) fn is_waiting(&self, id: CommandId) -> bool {
        self.is_own(id) && self.waiting.contains_key(&id.number)
    }

    fn is_own(&self, id: CommandId) -> bool {
        (id.broker, id.life) == (self.broker, self.life)
    }

    fn id(&self, number: u64) -> CommandId {
        CommandId { broker: self.broker, life: self.life, number }
    }
}

impl ProposalOutcome {
    pub(crate) fn from_result(outcome: Result<u64, CommandRefusal>) -> Self {
        match outcome {
            Ok(value) => Self::Applied(value),
            Err(refusal) => Self::Refused(refusal),
        }
    }
}
