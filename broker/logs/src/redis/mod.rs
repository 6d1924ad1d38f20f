//! Logs in Redis: the hot tier that other programs read, and the copy that `wal+redis` acknowledges from.
//!
//! ```text
//! writer ──commit──▶ log store ──tail──▶ hot/:  recent lines, counters, leaderboards
//!    │                   └──tail, scan──▶ copy/: pages of compressed runs ──▶ recovery, by any broker
//!    └──replies──▶ gate ◀──release────────┘
//! ```
//!
//! Both follow the store on threads of their own, so the writer never waits for Redis. Only the replies to batches
//! of the class `wal+redis` do. docs/reference/redis-keys.md has the layout, and
//! docs/operate/redis-durability.md the guarantees.

mod classes;
mod copy;
pub mod counts;
mod eraser;
mod error;
pub(crate) mod gated_writer;
mod hot;
mod key_names;
mod memory;
mod positions;
pub mod run;
mod service;
pub(crate) mod settings;
mod transaction;

pub use service::LogRedisService;
