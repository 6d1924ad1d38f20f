//! The routes for health, backups, the fleet's configuration and the cluster.

mod archive;
mod audit_subjects;
pub(crate) mod backup;
pub(crate) mod cluster;
pub(crate) mod config;
pub mod config_types;
mod copies;
mod deletions;
mod expiry;
pub(crate) mod health;
pub(crate) mod metrics;
pub mod overview;
pub(crate) mod peer_fleet;
pub(crate) mod peer_handover;
mod space;
pub(crate) mod table;
