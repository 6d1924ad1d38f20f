//! Alertmanager's configuration file: who hears of which alert, and when.
//!
//! Strobe adds `escalation` to routes and `rotas` to the file. An unknown key is an error, and a key of
//! Alertmanager's that has no effect here is a warning. `channels` reads the receivers.

mod config;
mod description;
mod ineffective_keys;
mod inhibit_rule;
mod local_time;
mod matcher_keys;
mod rota;
mod route_tree;
mod time_interval;

pub use config::RoutingConfig;
pub(crate) use inhibit_rule::InhibitRule;
pub use rota::OnCallShift;
pub(crate) use route_tree::{AlertRoute, ROUTE_TEXT_KEYS};
