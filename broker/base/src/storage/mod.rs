//! The state directory, the registry of hosts in it, encryption, and the connection to Redis.

pub mod bucket;
pub mod copy_gate;
pub mod deleted_patterns;
pub mod deleted_series;
pub mod encryption;
pub mod encryption_service;
pub mod grants;
pub mod host_events;
pub mod redis_service;
pub mod registry;
pub mod remote_config;
pub mod routes;
pub mod run;
pub mod seq_window;
mod services;
pub mod state_dir;
pub mod tokens;
pub mod trust;

pub use routes::table::routes;
pub use run::start;
pub use services::StorageServices;
