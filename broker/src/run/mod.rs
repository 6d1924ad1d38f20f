//! Starts and stops the broker. Each feature's threads are in its own `run/`.
//!
//! ```text
//! network loop ── WriteCommand (bounded) ──▶ writer ── WriteEvent ──▶ network loop
//! network loop ── IncomingRequest (bounded) ──▶ request pools ── QueuedResponse ──▶ network loop
//! network loop ◀─ PlaneCommand (bounded), PlaneMessage ─▶ control plane
//! operator's socket: one thread accepts, and a short-lived one serves each connection
//! in the background: liveness, findings, host checks, drain, scaling, schemas of the live feed, and two threads for Redis
//! alerting: one thread has the dispatcher's steps agreed, one watches the cluster, and one sends each message
//! ```
//!
//! When the writer is behind, agents are not read (they keep their frames) and remote-write is answered with 503.
//! When a request pool is behind, a request is answered with 503.

pub(crate) mod config;
pub(crate) mod lifecycle;
pub(crate) mod named_files;
mod seeded;
pub(crate) mod signals;
