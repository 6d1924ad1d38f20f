//! Clocks, threads, redb files, and the errors with which a broker fails to start.

pub(crate) mod broker_health;
pub(crate) mod clock;
pub(crate) mod config_files;
pub(crate) mod database;
pub(crate) mod disk_health;
pub(crate) mod error;
pub(crate) mod intake_pauses;
pub(crate) mod line_buffer;
pub(crate) mod query_memory;
pub(crate) mod replace;
pub(crate) mod request_memory;
pub(crate) mod sectors;
pub(crate) mod state_errors;
pub(crate) mod threads;
