//! Sends samples on, and aggregates them. `strobe-aggregator` has the logic; this does the I/O.
//!
//! ```text
//! WAL ─┬─► output ─► HttpReceiver: remote-write or InfluxDB
//!      ├─► output ─► PluginProcess ─ a processor's lines ─► ingest
//!      └─► windows ─► the merging broker ─ aggregates ─► ingest
//! ```
//!
//! Each reads the WAL on a thread of its own, so it can only lag. Every broker sends what it has stored itself.

pub(crate) mod keys;
mod service;
pub(crate) mod status;

mod cursor;
mod http_receiver;
mod plugin_process;

mod routes;
mod run;

pub(crate) use routes::federate::quoted_label;
pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use service::{ForwardingService, WINDOW_PATH};
