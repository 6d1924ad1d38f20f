//! What the Go templates of rules, notifications and LogQL share: parsing, execution, times and numbers.

// Only Strobe's own programs use this crate, so its API may change in any release.
#![doc(hidden)]

pub mod builtins;
pub mod calendar;
pub mod executor;
pub mod float_format;
pub mod go_time;
pub mod parser;
pub mod time_parser;
