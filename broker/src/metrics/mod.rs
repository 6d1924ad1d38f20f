//! Metrics: ingest of agents' frames, remote-write, the writer, queries and the live feed.

pub(crate) mod aggregation_windows;
pub(crate) mod deleted_ranges;
mod delta_totals;
mod earlier_totals;
pub(crate) mod ha_pairs;
mod influx_points;
pub mod ingest;
pub(crate) mod keys;
pub(crate) mod line_counts;
pub mod live_feed;
pub(crate) mod log_series_scope;
mod mixed_series;
pub(crate) mod otlp_senders;
pub(crate) mod point_claims;
pub(crate) mod query_service;
pub(crate) mod redis_ack_gate;
pub mod remote_write;
pub(crate) mod routes;
pub(crate) mod run;
mod sample_conflicts;
pub(crate) mod scrape_buffer;
pub(crate) mod series_intake;
pub(crate) mod series_limits;
pub(crate) mod series_owners;
mod services;
mod stored_samples;
mod unnamed_processes;
pub(crate) mod write_error;
mod write_outcome;
pub(crate) mod write_service;
pub mod writer;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::MetricServices;
