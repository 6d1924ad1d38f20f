//! Strobe's list of targets, and Prometheus' routes about targets, metadata and its own status.

pub mod metadata;
mod status;
pub(super) mod table;
mod targets;
pub mod types;
