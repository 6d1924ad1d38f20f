//! The threads that evaluate rules, at the broker that does the alerting.
//!
//! ```text
//! loader ── parsed rules ──► coordinator ── a due group ──► workers: queries, recording
//!                                 │  ▲────── its new state ────┘
//!                                 └── changed alerts ──► routing
//! ```
//!
//! A worker evaluates a copy of a group's state. So a reload or the end of a tenure waits for no query: the
//! coordinator goes on from the last finished round, and ignores the result of the one that it has cancelled.
//! The queues need no bound of their own, since a job is sent only to an idle worker.

mod coordinator;
mod source;
mod tenure;
mod worker;

pub(crate) use coordinator::start;
