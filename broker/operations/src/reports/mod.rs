//! Tables for reporting, in the database of the MySQL archive: hourly rollups, alert history, rules and settings.
//!
//! The broker that does the alerting writes them. Every write is idempotent, so a failover may repeat it.

mod rollups;
mod run;
mod tables;

pub use run::start;
