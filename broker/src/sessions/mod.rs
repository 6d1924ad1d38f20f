//! The network side of the broker: agents' sessions, dashboards' requests and subscriptions, enrolments,
//! and the connections to other brokers.
//!
//! [`SessionServer`] is a state machine. It reads no clock, and its only I/O goes through the registry.
//!
//! ```text
//! agent stream ──frames──▶ ingest ──batch──▶ writer ──WriteEvent──▶ Ack (`wal+redis`: once Redis has it)
//! log stream ──batches──▶ log writer ──LogReply──▶ same stream, in order
//! viz stream ──ApiRequest──▶ query pool ──answer──▶ same stream, finished
//! viz stream ──Subscribe──▶ live feed ──updates──▶ same stream
//! enrol stream ──Enrol──▶ registry (token), certificates ──▶ Enrolled
//! agent, viz ◀──RenewDue── certificates ◀──Renew── ──▶ Enrolled
//! peer stream ◀──control plane's bytes──▶ control plane
//! peer stream ◀──ApiRequest, ApiResponse──▶ queries across the cluster
//! peer stream ──Subscribe──▶ live feed, local frames only ──▶ the peer's live feed
//! ```
//!
//! The server only dispatches. The state, and the decisions, are with its parts:
//!
//! | module | owns |
//! |---|---|
//! | `connections`, `stream` | open connections and streams, their buffers, the order of reading |
//! | `agents` | agents' sessions, and the checks of their frames (`Ingest`) |
//! | `log_sessions` | agents' log streams, and their batches until they are answered |
//! | `write_pipeline` | the next batch, and the batches that are with the writer |
//! | `pending_acks` | durability classes, and acknowledgements that wait for Redis |
//! | `enrolment` | issuing, renewing and revoking certificates |
//! | `admissions` | the queues to the thread that checks reusable tokens, their hosts, and the cluster's secret |
//! | `agreements` | enrolments and joins that wait for the cluster |
//! | `config_rollout` | which version of the configuration each host runs, and is offered |
//! | `host_router` | which broker a host belongs to |
//! | `cluster_link` | connections to other brokers, and the queue to the control plane |
//! | `peer_questions` | requests sent to other brokers |
//! | `feeds` | subscribers of the live feed, and subscriptions at other brokers |
//!
//! **Parts do not send.** They queue or return a message, and the server sends it. Any send may find its
//! stream closed, and every part has to forget that stream before the next step; only the server knows
//! them all.
//!
//! **Backpressure.** While the writer is behind or the disk is full, agents' streams are not read. QUIC's
//! flow control then stops the agents, which keep their frames. Dashboards are still answered.

mod ack_latencies;
mod admissions;
mod agents;
mod agreements;
mod clocks;
mod cluster_link;
mod config_rollout;
mod connections;
mod enrolment;
mod error;
mod fallback;
mod feeds;
mod host_router;
mod isolation;
mod log_relay;
mod log_sessions;
mod peer_questions;
mod pending_acks;
pub(crate) mod run;
mod schema_cache;
mod server;
mod stream;
mod write_pipeline;

pub use log_relay::{AnsweredLogBatch, InlineLogWriter, LogRelay};
pub use log_sessions::{LogTicket, ReceivedLogBatch};
pub use server::{IncomingRequest, SessionParts, SessionServer};
pub use stream::StreamAddress;
pub use strobe_broker_base::cluster::run::ClusterLinkParts;
pub use strobe_broker_hosts::session_counts::{PeerCounts, SessionCounts};
pub use strobe_broker_logs::LogReply;
pub use write_pipeline::TURNS_MAX;
