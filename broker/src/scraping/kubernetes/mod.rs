//! Follows a Kubernetes API server, for scrape targets and for the labels of pods' logs.

mod client;
mod kubeconfig;
pub(crate) mod pod_labels;
pub(super) mod source;
mod watch;
