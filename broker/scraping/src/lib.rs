//! Scrapes the targets of a `prometheus.yml`. `strobe-scrape` says what the file means; this does the I/O.
//!
//! ```text
//! files ─► discovery ─► plan ─┬─► scheduler ─► workers: client ─► slot ─► metrics/scrape_buffer ─► writer
//!        other brokers ─► roster
//! ```
//!
//! Every broker reads its own file and discovers all of its targets.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod files;
pub mod keys;
mod service;

pub mod discovery;
pub mod kubernetes;
mod plan;

mod body;
pub mod client;
mod left_over_series;
mod services;
mod slot;

mod agent_targets;
mod report;
pub mod routes;
mod run;

pub use routes::table::routes;
pub use run::start;
pub use service::{ScrapeService, TARGET_IDS_PATH};
