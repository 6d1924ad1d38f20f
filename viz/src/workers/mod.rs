//! The workers: threads that answer requests, and may block on the broker while they do.
//!
//! ```text
//! event loop ──▶ RequestQueue ── one Unix socket ──▶ tiny_http ──▶ worker ──▶ routes
//!                     ▲                                              │
//!                     └────────── the whole response, by channel ────┘
//! ```
//!
//! tiny_http alone ends at the first `EMFILE` and on one huge `Content-Length`. So it listens in a private
//! directory and sees only whole, bounded requests, whose heads the event loop wrote. They are pipelined on one
//! connection, and tiny_http gives each to the next free worker. Responses do not return on that connection,
//! where a slow one would hold up all later ones.
//!
//! Who asks, and whether they still wait, is never written as a header. It travels in a ticket that the
//! worker looks up by the request's number, so nothing that a client sends can pose as it.

mod pools;
mod queue;
mod socket_dir;
mod threads;
mod turns;

pub(crate) use pools::{WorkerPool, WorkerShare};
pub(crate) use queue::{FinishedRequest, RequestQueue, ResponseTarget};
pub(crate) use threads::HttpWorkers;
