//! Scrapes the targets of a `prometheus.yml`. `strobe-scrape` says what the file means; this does the I/O.
//!
//! ```text
//! files ─► discovery ─► plan ─┬─► scheduler ─► workers: client ─► slot ─► metrics/scrape_buffer ─► writer
//!        other brokers ─► roster
//! ```
//!
//! Every broker reads its own file and discovers all of its targets.

pub(crate) mod files;
pub(crate) mod keys;
mod service;

pub(crate) mod discovery;
pub(crate) mod kubernetes;
mod plan;

mod body;
pub(crate) mod client;
mod left_over_series;
mod services;
mod slot;

mod agent_targets;
mod report;
pub(crate) mod routes;
mod run;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use service::{ScrapeService, TARGET_IDS_PATH};
