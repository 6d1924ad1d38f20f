//! Rules, silences and notifications. One broker runs them, and sends each notification once:
//!
//! ```text
//!  rules, API ─► AlertDispatcher ─ step ─► RecordWriter ─ commands ─► agreed state
//!                      ▲                        │ once they are applied
//!                      └── outcome ── sender ◄──┘
//! ```
//!
//! [`coordinator`] owns both for as long as this broker holds the epoch, and [`outage`] speaks up when no broker
//! does. These are state machines: `alerting/run/dispatch.rs` and `alerting/run/watch.rs` drive them, and so does the
//! simulation. [`files`] reads the configuration, and [`documents`] is its form in the agreed state.

mod alert_scope;
pub(crate) mod alert_service;
mod blind_rules;
mod causes;
pub(crate) mod configuration;
pub(crate) mod coordinator;
pub(crate) mod delivery_service;
mod destination;
pub(crate) mod document_service;
pub(crate) mod documents;
pub(crate) mod files;
pub(crate) mod keys;
pub(crate) mod links;
mod log_excerpts;
pub(crate) mod loki_files;
pub(crate) mod notify;
pub(crate) mod outage;
pub(crate) mod peer_service;
pub(crate) mod record_writer;
pub(crate) mod routes;
pub(crate) mod rule_service;
pub(crate) mod rules;
pub(crate) mod run;
mod send_queue;
mod services;
pub(crate) mod settings;
pub(crate) mod view;
pub(crate) mod visibility;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::AlertingServices;

#[cfg(test)]
mod simulation_tests;
