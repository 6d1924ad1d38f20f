//! Metrics: ingest of agents' frames, remote-write, the writer, queries and the live feed.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod aggregation_windows;
pub mod deleted_ranges;
mod delta_point;
mod delta_totals;
mod earlier_totals;
pub mod ha_pairs;
mod influx_points;
pub mod ingest;
pub mod keys;
pub mod line_counts;
pub mod live_feed;
mod log_series_scope;
mod mixed_series;
pub mod otlp_senders;
pub mod point_claims;
pub mod query_service;
mod redis_ack_gate;
pub mod remote_write;
pub mod routes;
pub mod run;
mod sample_conflicts;
pub mod scrape_buffer;
pub mod series_intake;
pub mod series_limits;
pub mod series_owners;
mod services;
mod stored_samples;
mod unnamed_processes;
pub mod write_error;
pub mod write_origin;
mod write_outcome;
pub mod write_service;
pub mod writer;

pub use routes::table::routes;
pub use run::start;
pub use services::MetricServices;
