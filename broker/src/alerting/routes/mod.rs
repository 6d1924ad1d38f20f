//! The routes for alerts, silences, channels and rules. Times in Strobe's own are in ms since 1970.

pub(crate) mod acks;
mod alert_lines;
pub(crate) mod alertmanager;
mod audit_subjects;
pub(crate) mod channel_form;
pub(crate) mod channels;
pub(crate) mod configuration;
pub(crate) mod default_rules;
mod exporter_silences;
pub(crate) mod history;
mod known_names;
pub(crate) mod links;
pub(crate) mod list;
pub(crate) mod listed_alert;
pub(crate) mod params;
pub(crate) mod rehearsal;
pub(crate) mod rule_explanation;
pub(crate) mod rule_lists;
pub(crate) mod rule_selection;
pub(crate) mod rule_status;
mod ruler;
pub(crate) mod rules;
mod selection;
pub(crate) mod silences;
pub(crate) mod table;
mod typed_rules;
