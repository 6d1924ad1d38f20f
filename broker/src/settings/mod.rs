//! The broker's typed settings, and the values that are in force while it runs.

pub(crate) mod check_spec;
pub(crate) mod config;
pub(crate) mod desired;
pub mod durability;
pub(crate) mod host_checks;
pub(crate) mod ingest_threads;
pub(crate) mod job_spec;
pub(crate) mod keys;
pub(crate) mod live;
mod on_calendar;
pub(crate) mod running;
pub(crate) mod scaling;
pub(crate) mod size_defaults;
