//! Formats that others define and Strobe reads. Bytes go in and samples come out; there is no I/O and no
//! clock.

pub mod escaped_name;
pub mod go_regex;
#[cfg(feature = "log-push")]
pub mod line_metrics;
#[cfg(feature = "log-push")]
pub mod log_push;
pub mod native_histogram;
#[cfg(feature = "log-push")]
pub mod otlp_metrics;
#[cfg(feature = "log-push")]
pub mod prometheus_proto;
pub mod prometheus_text;
mod protobuf;
#[cfg(feature = "log-push")]
pub mod regex_budget;
pub mod remote_write;
pub mod syslog;
#[cfg(feature = "log-push")]
pub mod tsdb;
