//! The routes that read and write samples: Prometheus's HTTP API, bursts, and other brokers' queries.

pub(crate) mod bursts;
mod conflicts;
pub(crate) mod influx;
pub(crate) mod labels;
mod limit;
pub(crate) mod metadata;
mod otlp;
pub(crate) mod peer_samples;
pub(crate) mod query;
mod retention;
pub(crate) mod store_handler;
pub(crate) mod table;
mod usage;
pub(crate) mod write;

#[cfg(test)]
mod limit_tests;
