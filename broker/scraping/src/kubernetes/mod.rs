//! Follows a Kubernetes API server: for scrape targets, the labels of pods' logs, the states of pods, and the objects
//! of the Prometheus Operator.

mod client;
mod kubeconfig;
pub(super) mod monitors;
pub mod nodes;
pub mod pod_labels;
pub(super) mod pod_states;
pub mod rule_objects;
pub mod settings;
pub(super) mod source;
mod watch;
