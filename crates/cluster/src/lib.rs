//! How brokers agree: who is a member, who owns which shard, which configuration is in force.
//!
//! ```text
//!   propose, read, step(peer's bytes), on_timeout          poll -> bytes to peers, events
//!            |                                                          ^
//!            v                                                          |
//!   [ ClusterNode: raft | controller (leader only) | snapshot transfers | proposals ]
//!                                  |
//!                                  v  one transaction for each of raft's Readys
//!   [ RaftStore: redb: log, hard state, configuration, AgreedState ]
//! ```
//!
//! This is a crate of its own so that it is built and tested without the broker, and so that a broker
//! without a cluster need not build raft. It uses no socket and no clock: the simulation in `tests/` runs
//! whole clusters from a seed.
//!
//! No sample ever passes through here. To make brokers agree on something new, see [`kinds`].

mod batches;
pub mod codec;
mod command;
mod config;
mod controller;
mod failpoint;
pub mod kinds;
mod log_position;
mod node;
mod peer;
mod proposals;
mod records;
mod refusal;
mod session;
pub mod simulated_disk;
mod state;
mod storage_room;
mod store;
mod transfer;

pub use command::{CommandId, UnknownKind};
pub use config::{NodeConfig, RaftTiming};
pub use failpoint::PlantedBug;
pub use node::{ClusterNode, NodeError, NodeEvent, NodeOutput, NodeRole, NodeStatus, ReadTicket};
pub use proposals::ProposalOutcome;
pub use refusal::CommandRefusal;
pub use state::{AgreedState, ImageError};
pub use storage_room::StorageRoom;
pub use store::{NodeIdentity, RaftStore, StoreError};
