//! The archive of logs in MySQL or MariaDB. docs/reference/archive-tables.md describes its tables.
//!
//! ```text
//! log store ──copier──▶ batch ──one transaction──▶ lines, streams, positions ──reader──▶ LogQL
//! ```
//!
//! The log store is the queue, so ingest never waits for the database. The database keeps each source's archived
//! positions, and a batch adds to them in the transaction that inserts its lines, under a row lock. So one broker at a
//! time writes a source, and no crash, drain or failover loses or repeats a line.

mod batch;
mod boundary;
mod copier;
pub mod database;
mod deletions;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;
pub mod keys;
mod loss;
pub mod partitions;
mod progress;
pub(crate) mod reader;
pub(crate) mod run;
pub mod schema;
mod select;
pub mod service;
pub mod settings;
pub mod values;
mod writers;
