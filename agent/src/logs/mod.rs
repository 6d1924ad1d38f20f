//! Log collection: the inputs that read lines, and the uplink that delivers them to a broker.
//!
//! ```text
//! files, journal, syslog (a thread each) ──▶ queue ──▶ log uplink (its own thread and connection) ──▶ broker
//!            ▲ commit the position                                                     acknowledgement │
//!            └─────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Batches pass through the pipelines (`pipelines/`) as they leave the queue.
//!
//! Nothing here has a thread, memory or a descriptor unless a log input is configured.

pub(crate) mod config;
mod context;
mod counters;
pub(crate) mod files;
mod gap;
mod queue;

mod journal;
pub(crate) mod kmsg;
mod records;
mod socket;
mod syslog;

mod backlog;
mod driver;
mod metrics;
pub(crate) mod pipelines;
mod run;
mod source_status;
pub mod sources;
mod uplink;

pub use backlog::ResolvedBatch;
pub(crate) use metrics::{LogReport, LogSection};
pub(crate) use run::{LogCollector, LogHost};
pub use uplink::{LogRoute, LogUplink, LogUplinkStatus};

#[cfg(test)]
mod record_sink;
