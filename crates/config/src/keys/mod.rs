//! Checks a section of YAML against a description of its keys, and gives access to the result.

mod reader;
mod schema;
mod settings;

pub use reader::{SettingsReader, host_of};
pub use schema::{KeyGroup, KeyType};
pub use settings::{ChannelSettings, TemplateField};
