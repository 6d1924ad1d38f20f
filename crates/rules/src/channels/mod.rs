//! Where notifications go: the sections `global`, `receivers` and `templates` of `alertmanager.yml`.
//!
//! Each kind of channel is an entry in `kinds.rs` that lists its keys, their types and their defaults. One
//! reader checks all kinds against these lists. The broker's `notify/` does the sending.

mod set;

mod config;
mod http_settings;
mod kinds;
mod mail_address;
mod more_kinds;
mod reader;
mod schema;
mod settings;

#[cfg(test)]
mod tests;

pub use config::{ChannelConfig, RateLimit};
#[doc(hidden)]
pub use http_settings::HttpSettings;
#[doc(hidden)]
pub use mail_address::{MailAddress, MailAddressError};
pub use set::ChannelSet;
pub use settings::ChannelSettings;
