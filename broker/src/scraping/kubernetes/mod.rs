//! Follows a Kubernetes API server: for scrape targets, the labels of pods' logs, the states of pods, and the objects
//! of the Prometheus Operator.

mod client;
mod kubeconfig;
pub(super) mod monitors;
pub(crate) mod nodes;
pub(crate) mod pod_labels;
pub(super) mod pod_states;
pub(crate) mod rule_objects;
pub(crate) mod settings;
pub(super) mod source;
mod watch;
