//! Applies the commands of the log, each exactly once however often it was sent.
//!
//! A command is identified by (broker, life, number), where a life is one run of a broker between restarts.
//! A broker numbers the commands of each life from 1, and has at most [`IN_FLIGHT_MAX`] without an outcome.
//! [`crate::session`] remembers the outcomes by which duplicates are recognised.

use crate::failpoint::PlantedBug;
use crate::kinds;
use crate::kinds::members;
use crate::records;
use crate::refusal::CommandRefusal;
use crate::session::{self, ProposerSession, RecordedOutcome};
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// Identifies a command across the cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct CommandId {
    /// The broker that proposed it.
    pub broker: u64,
    /// The life of that broker: how often it had opened its store.
    pub life: u64,
    /// The command's number within that life.
    pub number: u64,
}

/// A command as it is in the log.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct CommandEnvelope {
    #[prost(uint64, tag = "1")]
    pub(crate) broker: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) life: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) number: u64,
    /// The proposer no longer waits for any command with a lower number.
    #[prost(uint64, tag = "4")]
    pub(crate) settled: u64,
    #[prost(uint32, tag = "5")]
    pub(crate) kind: u32,
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) body: Bytes,
}

/// A command that this version does not know. It must not be skipped, since newer brokers apply it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the cluster uses a command kind ({kind}) that this broker does not support: upgrade it")]
pub struct UnknownKind {
    kind: u32,
}

/// The result of applying a log entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct AppliedEntry {
    pub(crate) id: CommandId,
    pub(crate) outcome: Result<u64, CommandRefusal>,
    /// Whether the command was executed now. Otherwise it was a duplicate, stale, or from no member.
    pub(crate) is_fresh: bool,
}

/// Applies one log entry to the state. Returns `None` if the entry is no command.
pub(crate) fn apply(
    state: &mut AgreedState,
    data: &[u8],
) -> Result<Option<AppliedEntry>, UnknownKind> {
    // Every node skips the same undecodable bytes, so they stay in agreement.
    let Ok(envelope) = CommandEnvelope::decode(data) else { return Ok(None) };
    let CommandEnvelope { broker, life, number, settled, kind, ref body } = envelope;
    let id = CommandId { broker, life, number };
    let refused = |refusal| Ok(Some(AppliedEntry { id, outcome: Err(refusal), is_fresh: false }));

    // Only members have a session, which bounds the number of sessions.
    if !members::is_member(state, broker) {
        return refused(CommandRefusal::NoBroker);
    }

    // A broker that restarted numbers from 1 again, and no longer waits for its earlier commands.
    let mut session: ProposerSession =
        records::load(state, &session::key(broker)).unwrap_or_default();
    if life < session.life {
        return refused(CommandRefusal::Stale);
    }
    if session.life < life {
        session = ProposerSession { life, ..ProposerSession::default() };
    }

    // A duplicate gets the first outcome again, and changes nothing.
    let known = session.outcomes.iter().find(|recorded| recorded.number == number);
    if let Some(recorded) = known.filter(|_| !state.planted_bugs.has(PlantedBug::ForgetDedup)) {
        return Ok(Some(AppliedEntry { id, outcome: recorded.outcome(), is_fresh: false }));
    }

    // Below the window a duplicate could no longer be recognised. Above it, the outcomes to be kept would
    // have no bound.
    let forgets_dedup = state.planted_bugs.has(PlantedBug::ForgetDedup);
    let settled = session.settled.max(settled.min(number)).max(1);
    if (number < settled && !forgets_dedup) || settled.saturating_add(IN_FLIGHT_MAX) <= number {
        return refused(CommandRefusal::Stale);
    }

    let outcome = kinds::apply(state, kind, body).ok_or(UnknownKind { kind })?;

    // A refusal is recorded like a success. Otherwise a duplicate could succeed against a later state,
    // after the proposer was told that the command changed nothing.
    session.settled = settled;
    session
        .outcomes
        .retain(|recorded| session.settled <= recorded.number && recorded.number != number);
    session.outcomes.push(RecordedOutcome::new(number, outcome));
    session.outcomes.sort_unstable_by_key(|recorded| recorded.number);

    // The command may have removed its own proposer, whose session must not come back.
    if members::is_member(state, broker) {
        records::save(state, session::key(broker), &session);
    }
    Ok(Some(AppliedEntry { id, outcome, is_fresh: true }))
}

/// Returns the outcome of a command, if the state still has it.
pub(crate) fn outcome(state: &AgreedState, id: CommandId) -> Option<Result<u64, CommandRefusal>> {
    let session: ProposerSession = records::load(state, &session::key(id.broker))?;
    let recorded = session.outcomes.iter().find(|recorded| recorded.number == id.number)?;
    (session.life == id.life).then(|| recorded.outcome())
}

/// Commands of one broker that may wait for their outcome at once.
pub(crate) const IN_FLIGHT_MAX: u64 = 64;
/// Bytes of one command.
pub(crate) const COMMAND_BYTES_MAX: usize = 128 << 10;
const _: () = assert!(crate::batches::PART_BYTES + 1024 <= COMMAND_BYTES_MAX);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::hosts;

    fn send(state: &mut AgreedState, life: u64, number: u64, settled: u64) -> AppliedEntry {
        let kinds::EncodedCommand { kind, body } = hosts::HostChange::forget(u128::from(number));
        let envelope = CommandEnvelope { broker: 1, life, number, settled, kind, body };
        apply(state, &envelope.encode_to_vec()).unwrap().unwrap()
    }

    #[test]
    fn a_command_counts_once() {
        let mut state = members::first_state(1, "a:1", 7);
        let first = send(&mut state, 1, 1, 1);
        let hash = state.hash();
        assert!(first.is_fresh);
        assert_eq!(send(&mut state, 1, 1, 1), AppliedEntry { is_fresh: false, ..first });
        assert_eq!(state.hash(), hash);
        assert!(send(&mut state, 1, 3, 2).is_fresh);
        assert!(send(&mut state, 1, 2, 2).is_fresh, "they may come in any order");
        assert_eq!(
            send(&mut state, 1, 1, 2).outcome,
            Err(CommandRefusal::Stale),
            "it said it knows"
        );
        assert!(send(&mut state, 2, 1, 1).is_fresh, "another life");
        assert_eq!(send(&mut state, 1, 4, 4).outcome, Err(CommandRefusal::Stale));
        assert_eq!(send(&mut state, 2, 65, 1).outcome, Err(CommandRefusal::Stale), "too far ahead");
        assert!(send(&mut state, 2, 65, 65).is_fresh, "it knows all before");
    }
}
