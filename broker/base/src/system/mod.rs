//! Clocks, threads, redb files, and the errors with which a broker fails to start.

pub mod broker_health;
pub mod clock;
pub mod config_files;
pub(crate) mod database;
pub mod disk_health;
pub mod error;
pub mod intake_pauses;
pub mod line_buffer;
pub mod query_memory;
pub mod replace;
pub mod request_memory;
pub(crate) mod sectors;
pub mod state_errors;
pub mod threads;
