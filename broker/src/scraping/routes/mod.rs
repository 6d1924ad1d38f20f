//! Strobe's list of targets, and Prometheus' routes about targets, metadata and its own status.

pub(crate) mod metadata;
mod status;
pub(super) mod table;
mod targets;
pub(crate) mod types;
