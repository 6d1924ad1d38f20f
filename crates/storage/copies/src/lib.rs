//! Keeps a byte-for-byte copy of a broker's stores on another broker. It is internal to Strobe.
//!
//! ```text
//!  origin                                                  holder
//!  WalMirror ──── committed WAL bytes ──┐
//!                                       ├─ MirrorSession ─▶ HeldCopy ── link_to ──▶ a directory that opens as a store
//!  HistoryMirror ── files, manifest ────┘
//! ```
//!
//! A copy is always a state in which the origin could have crashed: the files of one moment, and a WAL that may go
//! further. Files are written first, then the manifest, and only then is anything removed. Nothing is decoded or
//! decrypted.
//!
//! The origin drives everything. After any error it opens a new session, which learns what the holder really has.
//! This crate reads no clock and has no sockets.

mod error;
mod files;
mod held_copy;
mod history;
mod layout;
mod lineage;
mod listing;
mod manifest;
mod protocol;
mod scrub;
mod session;
mod wal_mirror;

pub use error::CopyError;
pub use held_copy::{CloneReport, HeldCopy};
pub use history::{HistoryMirror, MirrorSource};
pub use layout::{StoreKind, WalEnds, WalPosition};
pub use lineage::{RunHistory, RunMark, StartReport};
pub use protocol::CopyRequest;
pub use scrub::ScrubOutcome;
pub use session::MirrorSession;
pub use wal_mirror::WalMirror;

#[cfg(test)]
mod tests;
