//! Where notifications go: the sections `global`, `receivers` and `templates` of `alertmanager.yml`.
//!
//! Each kind of channel is an entry in `kinds/` that lists its keys, their types and their defaults. One
//! reader checks all kinds against these lists. The broker's `notify/` does the sending.

mod set;

mod config;
mod kinds;
mod mail_address;
mod schema;

#[cfg(test)]
mod tests;

pub use config::{ChannelConfig, RateLimit};
pub use mail_address::{MailAddress, MailAddressError};
pub use set::ChannelSet;
pub use strobe_config::http_settings::HttpSettings;
pub use strobe_config::keys::ChannelSettings;
