//! The state directory, the registry of hosts in it, encryption, and the connection to Redis.

pub(crate) mod bucket;
pub(crate) mod copy_gate;
pub(crate) mod deleted_patterns;
pub(crate) mod deleted_series;
pub(crate) mod encryption;
pub(crate) mod encryption_service;
pub(crate) mod grants;
pub mod host_events;
pub(crate) mod redis_service;
pub mod registry;
pub mod remote_config;
pub(crate) mod routes;
pub(crate) mod run;
pub mod seq_window;
mod services;
pub(crate) mod state_dir;
pub mod tokens;
pub mod trust;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::StorageServices;
