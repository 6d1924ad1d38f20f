//! What the broker reads from Kubernetes besides the targets of `prometheus.yml`.

use super::client::ApiClient;
use std::collections::BTreeMap;
use std::path::PathBuf;
use strobe_broker_base::settings::config::split_list;
use strobe_scrape::kubernetes::config::ApiServer;
use strobe_wire::settings::{Settings, SettingsError, boolean};

/// What is watched in a Kubernetes cluster.
#[derive(Clone, Debug)]
pub struct KubeSettings {
    pub(super) kubeconfig: Option<PathBuf>,
    pub(super) has_pod_states: bool,
    pub(super) has_nodes: bool,
    /// Those in which the operator's objects are read.
    pub(super) namespaces: BTreeMap<String, NamespaceTrust>,
}

/// How far the objects of a namespace may reach.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum NamespaceTrust {
    Confined,
    Trusted,
}

impl KubeSettings {
    /// Parses and checks the settings.
    pub fn of(settings: &Settings) -> Result<Self, SettingsError> {
        let mut namespaces = BTreeMap::new();
        for (key, trust) in [
            ("broker.kubernetes.monitor_namespaces", NamespaceTrust::Confined),
            ("broker.kubernetes.trusted_namespaces", NamespaceTrust::Trusted),
        ] {
            let names = settings.parse(key, namespace_names)?;
            namespaces.extend(names.into_iter().map(|name| (name, trust)));
        }
        Ok(Self {
            kubeconfig: std::path::absolute(settings.text("broker.kubernetes.kubeconfig")).ok(),
            has_pod_states: settings.parse("broker.kubernetes.pod_states", boolean)?,
            has_nodes: settings.parse("broker.kubernetes.nodes", boolean)?,
            namespaces,
        })
    }

    /// Returns the namespaces whose objects may act only within them.
    pub fn confined_namespaces(&self) -> impl Iterator<Item = &str> {
        let confined =
            self.namespaces.iter().filter(|(_, trust)| **trust == NamespaceTrust::Confined);
        confined.map(|(name, _)| name.as_str())
    }

    /// Returns the memory that the patterns of a namespace's rules may take. Those of its monitors may take as much.
    pub(super) fn pattern_bytes_max(&self, trust: NamespaceTrust) -> usize {
        if trust == NamespaceTrust::Trusted {
            return usize::MAX;
        }
        let share = CONFINED_PATTERN_BYTES_MAX / self.confined_namespaces().count().max(1);
        share.min(NAMESPACE_PATTERN_BYTES_MAX)
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.has_pod_states || !self.namespaces.is_empty()
    }

    /// Reads the kubeconfig file, if one is named.
    pub fn check_files(&self) -> Result<(), String> {
        self.kubeconfig.as_ref().map_or(Ok(()), |_| ApiClient::new(&self.server()).map(drop))
    }

    pub(super) fn server(&self) -> ApiServer {
        self.kubeconfig.clone().map_or(ApiServer::InCluster, ApiServer::Kubeconfig)
    }
}

fn namespace_names(text: &str) -> Result<Vec<String>, String> {
    let names = split_list(text);
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match names.iter().find(|name| !name.bytes().all(is_allowed)) {
        Some(name) => Err(format!("{name:?} is not the name of a namespace")),
        None => Ok(names),
    }
}

const NAMESPACE_PATTERN_BYTES_MAX: usize = 16 << 20;
/// Of all confined namespaces together.
const CONFINED_PATTERN_BYTES_MAX: usize = 128 << 20;
