//! Running a broker or a cluster, which involves all other features: health, backups, configuration rollouts,
//! membership, drains and scaling.

pub mod backup;
pub(crate) mod backup_service;
pub(crate) mod cluster_service;
pub(crate) mod config_diff;
mod config_history;
pub(crate) mod config_preview_service;
pub(crate) mod config_service;
mod copy_findings;
mod deletion_service;
pub(crate) mod expiry_guard;
pub(crate) mod finding_series;
pub mod findings;
pub(crate) mod health_service;
mod idle_rules;
mod join_check;
pub(crate) mod keys;
mod read_positions;
pub(crate) mod redis_sharing_service;
pub(crate) mod restore;
mod retention_wait;
mod room;
pub(crate) mod routes;
pub(crate) mod run;
pub mod scaling;
mod services;
pub(crate) mod settings_applier;
pub(crate) mod takeover_service;
mod trusted_clock;
pub mod vitals;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::OperationServices;
