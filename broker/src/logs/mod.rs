//! Logs: ingest from agents and by push, the writer, queries, and the handover in a drain.

pub(crate) mod adoption;
pub(crate) mod analysis;
pub(crate) mod compaction;
mod doubled_pushes;
pub(crate) mod fleet_version;
mod follower;
pub(crate) mod forwarded_push;
pub(crate) mod handover;
pub(crate) mod ingest;
mod keyless_pushes;
pub(crate) mod keys;
pub(crate) mod live_settings;
pub(crate) mod mysql;
pub(crate) mod own_entries;
pub(crate) mod pipelines;
mod query_peers;
pub(crate) mod query_service;
pub(crate) mod redis;
pub(crate) mod reply_gate;
pub(crate) mod routes;
pub(crate) mod run;
pub(crate) mod series;
mod services;
pub(crate) mod settings;
pub(crate) mod stream_owners;

pub use ingest::queue::LogReply;
pub(crate) use ingest::queue::{LogIngest, LogJob, LogPayload};
pub(crate) use routes::table::routes;
pub(crate) use services::LogServices;
