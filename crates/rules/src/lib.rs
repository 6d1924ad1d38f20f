//! When people are told: rules, the states of alerts, routes, silences and inhibition.
//!
//! ```text
//! rule file ─► rule + query result ─► ReportedAlert ─► route, group, inhibit, silence ─► Notification
//! ```
//!
//! Everything here takes the time and values as arguments. There is no socket and no clock, so a broker, a
//! rehearsal and the simulation run the same code.

// What passes from one stage to the next.
pub mod alert;
pub mod alert_timer;
pub use strobe_config::labels;
pub mod notification;

// What all configuration files are read with.
pub use strobe_config::{duration, yaml};

// What the templates of rules and of notifications share.
mod go_template;

// From a rule file to alerts.
pub mod log_rules;
pub mod rule_file;
mod rule_kinds;
pub mod rule_state;
mod rule_template;

// From alerts to notifications.
pub mod dispatch;
pub mod matcher;
pub mod routing;
pub mod routing_outline;

// What a notification says, and where it goes.
pub mod channels;
pub mod message_template;

// Rules that are on from the start, and trying rules out.
pub mod default_rules;
pub mod rehearsal;
pub mod unit_test;
