//! Sends samples on, and aggregates them. `strobe-aggregator` has the logic; this does the I/O.
//!
//! ```text
//! WAL ─┬─► output ─► HttpReceiver: remote-write or InfluxDB
//!      ├─► output ─► PluginProcess ─ a processor's lines ─► ingest
//!      └─► windows ─► the merging broker ─ aggregates ─► ingest
//! ```
//!
//! Each reads the WAL on a thread of its own, so it can only lag. Every broker sends what it has stored itself.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod keys;
mod service;
pub mod status;

mod cursor;
mod http_receiver;
mod plugin_process;

pub mod routes;
mod run;

pub use routes::federate::quoted_label;
pub use routes::table::routes;
pub use run::start;
pub use service::{ForwardingService, WINDOW_PATH};
