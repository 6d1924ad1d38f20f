//! "What changed?": ranks the series and log streams that differ most between a time range and the time before it.
//!
//! ```text
//! metrics ─ PromQL, a few hosts at a time ─► signal ─► score ─► ranking ─┐
//! logs ──── LogQL, lines by service and level ───────► score ────────────┼─► route
//! patterns ─ LogQL, lines by service and pattern ────► score ────────────┘
//! ```
//!
//! Everything is read through the query engines, so an answer covers the cluster and only what the requester may see.
//! `grid`, `signal`, `score` and `ranking` only compute; `fault_tests` measures how well they find a cause.

mod consumers;
mod culprits;
mod grid;
mod logs;
mod metrics;
mod patterns;
mod ranking;
mod route;
mod score;
mod signal;

#[cfg(test)]
mod fault_tests;
#[cfg(test)]
mod test_fleet;

pub use route::{ChangeServices, routes};
