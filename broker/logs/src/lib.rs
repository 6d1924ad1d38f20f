//! Logs: ingest from agents and by push, the writer, queries, and the handover in a drain.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod adoption;
pub mod analysis;
mod compaction;
mod doubled_pushes;
pub mod fleet_version;
mod follower;
pub mod forwarded_push;
pub mod handover;
pub mod ingest;
mod keyless_pushes;
pub mod keys;
pub mod live_settings;
pub mod mysql;
pub mod own_entries;
pub mod pipelines;
mod query_peers;
pub mod query_service;
pub mod redis;
pub mod reply_gate;
pub mod routes;
pub mod run;
pub mod series;
mod services;
pub mod settings;
pub mod stream_owners;

pub use ingest::queue::LogReply;
pub use ingest::queue::{LogIngest, LogJob, LogPayload};
pub use routes::table::routes;
pub use services::LogServices;
