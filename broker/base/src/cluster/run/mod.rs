//! The control plane's thread, which keeps the agreed state, and the handle by which other threads reach it.
//!
//! In a cluster the thread runs Raft; `cluster.redb` in the state directory says that the broker is in one. A broker
//! by itself has a thread that takes the same commands and keeps the state in a plain file.

pub mod formation;
mod handle;
pub mod join;
pub mod queues;
mod raft_thread;
pub mod reformation;
mod single_node;

pub use handle::{PlaneHandle, RAFT_FILE, no_reply};
pub use join::{TermsAnswer, ask_for_terms};
pub use queues::ClusterLinkParts;
pub use queues::{PlaneMessage, PlaneReceivers, queues};
