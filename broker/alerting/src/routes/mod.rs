//! The routes for alerts, silences, channels and rules. Times in Strobe's own are in ms since 1970.

pub mod acks;
mod alert_lines;
pub mod alertmanager;
mod audit_subjects;
pub mod channel_form;
pub mod channels;
pub(crate) mod configuration;
pub mod default_rules;
mod exporter_silences;
pub mod history;
mod known_names;
pub(crate) mod links;
pub mod list;
pub mod listed_alert;
pub(crate) mod params;
mod refusal;
pub(crate) mod rehearsal;
pub mod rule_explanation;
pub(crate) mod rule_lists;
pub(crate) mod rule_selection;
pub mod rule_status;
mod ruler;
pub mod rules;
mod selection;
pub mod silences;
pub(crate) mod table;
mod typed_rules;
