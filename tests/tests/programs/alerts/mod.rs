//! Alerting in the real programs, from a sample or a posted alert to the message at a webhook.

mod api_v2;
mod bad_input;
mod failover;
mod karma;
mod limits;
mod people;
mod proof;
pub(crate) mod receiver;
mod receivers;
mod reference;
mod rehearsal;
mod reload;
mod routing;
mod rules;
mod support;

// The tests of logs share the receiver, and have these of their own.
use support::now_ms;
