//! Rules, silences and notifications. One broker runs them, and sends each notification once:
//!
//! ```text
//!  rules, API ─► AlertDispatcher ─ step ─► RecordWriter ─ commands ─► agreed state
//!                      ▲                        │ once they are applied
//!                      └── outcome ── sender ◄──┘
//! ```
//!
//! [`coordinator`] owns both for as long as this broker holds the epoch, and [`outage`] speaks up when no broker
//! does. These are state machines: `run/dispatch.rs` and `run/watch.rs` drive them, and so does the
//! simulation. [`files`] reads the configuration, and [`documents`] is its form in the agreed state.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

mod alert_scope;
pub mod alert_service;
mod blind_rules;
mod causes;
pub mod configuration;
pub mod coordinator;
mod delivery_service;
mod destination;
pub mod document_service;
pub mod documents;
pub mod files;
pub mod keys;
pub mod links;
mod log_excerpts;
pub mod loki_files;
mod notify;
mod outage;
pub mod peer_service;
pub mod record_writer;
pub mod routes;
pub mod rule_service;
pub mod rules;
pub mod run;
mod send_queue;
mod services;
pub mod settings;
pub mod view;
mod visibility;

pub use routes::table::routes;
pub use run::rule_objects::RuleObjectReader;
pub use run::start;
pub use services::AlertingServices;

#[cfg(test)]
mod simulation_tests;
