//! Handlers of Alertmanager's API, `/api/v2/…`, which `amtool`, karma and Prometheus servers call.
//!
//! Names, defaults and the order of lists are Alertmanager's. An error is a JSON string, as its clients expect.

pub(crate) mod alerts;
mod receivers;
pub(crate) mod silences;
pub(crate) mod status;
mod values;

/// What all of its paths begin with.
pub const PREFIX: &str = "/api/v2/";
