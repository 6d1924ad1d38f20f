//! What the broker can do, as small services. Request handlers (`api/`) and background threads (`run/`) call them.
//!
//! A service holds only the parts that it needs, and takes parsed values, never a request. Its methods block the
//! calling thread, and several threads may call them at once. Each service uses only those listed before it in
//! [`Services`], which is the order in which they are built.

pub(crate) mod accounts;
pub(crate) mod alert_peers;
pub(crate) mod alerts;
pub(crate) mod audit;
pub(crate) mod auth;
pub(crate) mod backup;
pub(crate) mod checks;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod config_preview;
pub(crate) mod delivery;
pub(crate) mod documents;
pub(crate) mod encryption;
pub(crate) mod error;
pub(crate) mod health;
pub(crate) mod host_questions;
pub(crate) mod hosts;
pub(crate) mod machines;
pub(crate) mod queries;
pub(crate) mod redis;
pub(crate) mod redis_sharing;
pub(crate) mod rules;
pub(crate) mod running_versions;
pub(crate) mod session_reports;
pub(crate) mod sign_in;
pub(crate) mod takeover;
pub(crate) mod tokens;
mod wiring;
pub(crate) mod writes;

pub(crate) use wiring::{BrokerParts, Services};
