//! Handlers of Strobe's own API: `/api/strobe/v1/…`, health and metrics. Their routes stand in `api/route.rs`.

pub(super) mod access;
pub(super) mod alert_config;
pub(super) mod alerts;
pub(super) mod audit;
pub(super) mod backup;
pub(super) mod bursts;
pub(super) mod cluster;
pub(super) mod config;
pub(super) mod encryption;
pub(super) mod health;
pub(super) mod history;
pub(super) mod host_list;
pub(super) mod hosts;
pub(super) mod metrics;
pub(super) mod openapi;
pub(super) mod overview;
pub(super) mod rehearsal;
pub(super) mod rules;
pub(super) mod single_sign_on;
pub(super) mod tokens;
pub(super) mod whoami;
