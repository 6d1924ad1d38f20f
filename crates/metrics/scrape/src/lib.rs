//! What `prometheus.yml` means: which targets there are, and which samples a response holds. No I/O, no clock.
//!
//! ```text
//! PrometheusConfig ─► ScrapeJob + TargetGroup ─ relabel ─► ScrapeTarget + response ─ SeriesCache ─► samples
//! ```
//!
//! Where versions of Prometheus differ, [`dialect::ScrapeDialect`] chooses. The crate is internal to the broker: its API may change.

pub mod config;
pub mod dialect;
pub mod groups;
pub mod kubernetes;
pub mod label_limits;
pub mod relabel;
pub mod services;
pub mod target;

pub mod cache;
pub mod exposition;
mod series_labels;

pub mod sharing;

#[cfg(test)]
mod tests;
