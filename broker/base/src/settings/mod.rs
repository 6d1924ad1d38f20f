//! The broker's typed settings, and the values that are in force while it runs.

pub mod check_spec;
pub mod config;
pub mod desired;
pub mod durability;
pub mod host_checks;
pub mod ingest_threads;
pub mod job_spec;
pub mod keys;
pub mod live;
pub mod on_calendar;
pub mod operator_command;
pub mod running;
pub mod scaling;
pub mod size_defaults;
