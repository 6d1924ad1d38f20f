//! The hot tier: recent lines, per-minute counters and leaderboards, for other programs to read.
//!
//! ```text
//! store's tail ──▶ HotBatch ──▶ counters: one transaction; lines: one pipeline ──▶ Redis
//! ```
//!
//! Strobe never reads any of it back, except to apply deletions. While Redis is away, lines wait in the store's tail.
//! Those that leave it are missing here, and are counted.

pub(super) mod batch;
pub(super) mod publisher;
mod recent_line;
mod removal;
mod services;
