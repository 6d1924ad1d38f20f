//! The copy of `wal+redis` lines in Redis, and their recovery from it.
//!
//! ```text
//! copier:  store ──parts──▶ open page ──1 MiB or 10 min──▶ sealed page ──retention──▶ removed
//! keeper:  heartbeat stops ──▶ the copy is adopted ──pages that the store lacks──▶ the log writer
//! ```
//!
//! Each store has one copy. Runs keep their sources and positions, so a line counts once however often it is copied
//! or recovered, and the positions say exactly what Redis lacks. The local store is the queue: after a restart, an
//! outage or a loss in Redis, it is scanned for those.
//!
//! Invariants:
//! - A reply is released only when every line of its class that was committed before it, and that is within the
//!   retention, is in some store's copy.
//! - A copy changes only by a transaction that requires its previous mark. So a failover that lost writes, an empty
//!   restart and a second writer are all noticed at the next write, or within a second.
//! - Recovery leaves the pages where they are, until they expire. So it needs no memory in Redis, a line never has
//!   only one home, and the owner may come back. The adopter applies retention and deletions meanwhile.

mod budget;
pub(super) mod copier;
mod index;
pub(super) mod keeper;
mod page;
mod registry;
pub(super) mod session;
mod upkeep;
