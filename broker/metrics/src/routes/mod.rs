//! The routes that read and write samples: Prometheus's HTTP API, bursts, and other brokers' queries.

pub mod bursts;
mod conflicts;
pub mod influx;
pub(crate) mod labels;
mod limit;
pub mod metadata;
mod otlp;
pub mod peer_samples;
pub(crate) mod query;
mod retention;
pub mod store_handler;
pub mod table;
mod usage;
pub mod write;
