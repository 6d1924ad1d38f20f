//! What the Go templates of rules, notifications and LogQL share: parsing, execution, times and numbers.

pub mod builtins;
pub mod calendar;
mod error;
pub mod executor;
pub mod float_format;
pub mod go_time;
pub mod parser;
pub mod time_parser;

pub use error::RenderError;
