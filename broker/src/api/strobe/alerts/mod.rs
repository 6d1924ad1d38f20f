//! Handlers of what the alerts page and `strobe alerts`, `ack` and `silence` ask. Times are in ms since 1970.

pub(crate) mod acks;
pub(crate) mod channels;
pub(crate) mod history;
pub(crate) mod links;
pub(crate) mod list;
mod listed_alert;
mod selection;
pub(crate) mod silences;
