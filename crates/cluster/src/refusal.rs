//! The reasons for refusing a command. Their numbers are stored in the agreed state, and never change.

/// Why a command changed nothing. The same on every node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error, prost::Enumeration)]
#[repr(i32)]
pub enum CommandRefusal {
    /// The command cannot be decoded.
    #[error("the command cannot be decoded")]
    Malformed = 1,
    /// The command, or the state that would result, exceeds a limit.
    #[error("a limit of the replicated state would be exceeded")]
    TooMuch = 2,
    /// There is no such broker.
    #[error("no broker in this cluster has that ID")]
    NoBroker = 3,
    /// The command does not apply to a broker in this stage.
    #[error("not allowed in the broker's current state")]
    BrokerState = 4,
    /// Without this voter there would be none.
    #[error("that broker is the last voter")]
    LastVoter = 5,
    /// The broker still owns shards.
    #[error("the broker still owns shards: drain it first")]
    OwnsShards = 6,
    /// The shard has changed owner since the move was planned.
    #[error("the shard's epoch has changed")]
    Epoch = 7,
    /// Another version came first.
    #[error("another version was applied in the meantime")]
    Version = 8,
    /// The record does not exist.
    #[error("it does not exist")]
    Missing = 9,
    /// The record exists already.
    #[error("it already exists")]
    Exists = 10,
    /// The token has expired, or was used or revoked.
    #[error("it is no longer valid")]
    Spent = 11,
    /// The command is from an earlier life, or its number is outside the window in flight.
    #[error("the command was sent before its broker restarted")]
    Stale = 12,
}
