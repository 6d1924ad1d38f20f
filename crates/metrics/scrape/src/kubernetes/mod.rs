//! What Kubernetes' objects mean as targets. The labels are those of Prometheus 2.53.
//!
//! ```text
//! JSON ─ object ─► KubeObject, with only its labels and references ─ targets ─► TargetGroup
//! ```

pub mod config;
mod json_fields;
pub mod labels;
pub mod monitor;
pub mod object;
pub mod states;
pub mod targets;

#[cfg(test)]
mod tests;
