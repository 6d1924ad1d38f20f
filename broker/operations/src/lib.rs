//! Running a broker or a cluster, which involves all other features: health, backups, configuration rollouts,
//! membership, drains and scaling.

pub mod backup;
mod backup_service;
pub mod cluster_service;
mod config_diff;
mod config_history;
mod config_preview_service;
mod config_service;
mod copy_findings;
mod deletion_service;
mod expiry_guard;
pub mod finding;
mod finding_series;
pub mod findings;
pub mod health_service;
mod idle_rules;
pub mod instability;
mod join_check;
pub mod keys;
mod read_positions;
mod redis_sharing_service;
pub mod reports;
pub mod restore;
mod retention_wait;
mod room;
pub mod routes;
pub mod run;
pub mod scaling;
mod services;
pub mod settings_applier;
mod takeover_service;
mod trusted_clock;
pub mod vitals;

pub use routes::table::routes;
pub use run::start;
pub use services::OperationServices;
