//! What the configuration files of Prometheus and Alertmanager share: YAML, durations, labels and `http_config`.
//!
//! It is internal to Strobe. `strobe-rules` exports the parts that are public.

pub mod duration;
pub mod labels;
pub mod yaml;

pub mod http_settings;
pub mod keys;
