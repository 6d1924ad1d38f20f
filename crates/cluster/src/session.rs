//! The outcomes of each broker's recent commands, kept in the agreed state to recognise duplicates.
//!
//! Only members have a session, and it holds only outcomes that the broker may still be waiting for. That
//! bounds both the number of sessions and their size.

use crate::records;
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use prost::Message;

/// The recent commands of a broker's latest life.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ProposerSession {
    #[prost(uint64, tag = "1")]
    pub(crate) life: u64,
    /// Outcomes of commands with lower numbers have been forgotten.
    #[prost(uint64, tag = "2")]
    pub(crate) settled: u64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) outcomes: Vec<RecordedOutcome>,
}

/// The outcome of one command: a refusal, or else a value.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct RecordedOutcome {
    #[prost(uint64, tag = "1")]
    pub(crate) number: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) value: u64,
    #[prost(enumeration = "CommandRefusal", optional, tag = "3")]
    pub(crate) refusal: Option<i32>,
}

impl RecordedOutcome {
    pub(crate) fn new(number: u64, outcome: Result<u64, CommandRefusal>) -> Self {
        let value = outcome.unwrap_or(0);
        Self { number, value, refusal: outcome.err().map(i32::from) }
    }

    pub(crate) fn outcome(&self) -> Result<u64, CommandRefusal> {
        match self.refusal {
            None => Ok(self.value),
            Some(code) => Err(CommandRefusal::try_from(code).unwrap_or(CommandRefusal::Malformed)),
        }
    }
}

/// Removes the session of a broker that left.
pub(crate) fn forget(state: &mut AgreedState, broker: u64) {
    state.remove(&key(broker));
}

pub(crate) fn key(broker: u64) -> Vec<u8> {
    records::key(KIND, &broker.to_be_bytes())
}

/// The first byte of a session's key, which no kind may use.
pub(crate) const KIND: u8 = 0;
