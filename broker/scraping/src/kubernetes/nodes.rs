//! Tells a node that has crashed from one that was removed, by its Node object.

use super::settings::KubeSettings;
use super::watch::{ResourceWatch, WatchedKind, WatchedResource};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::lock;
use strobe_scrape::kubernetes::config::ObjectKind;
use strobe_wire::settings::Settings;

/// What Kubernetes says of the Node that has a host's name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeState {
    /// It exists, or the list of Nodes is not known. A silent host is then down.
    MayExist,
    /// It has lately been deleted.
    Deleted,
    /// There is none, or Nodes are not watched.
    Absent,
}

/// Follows the Nodes of a Kubernetes cluster, to tell which hosts are gone.
pub struct NodeWatch {
    nodes: Arc<ResourceWatch>,
    /// When each host that was asked about last had a Node.
    seen_at: HashMap<String, Instant>,
    logged_error: Option<String>,
}

impl NodeWatch {
    /// Begins to watch the Nodes, if that is configured.
    pub fn start(settings: &Settings) -> Option<Self> {
        let settings = KubeSettings::of(settings).expect("checked with the config");
        let kind = ObjectKind::Node;
        settings.has_nodes.then(|| {
            let resource = WatchedResource::all(
                settings.server(),
                WatchedKind::Discovered(kind),
                kind.path(None),
            );
            Self {
                nodes: ResourceWatch::shared(resource),
                seen_at: HashMap::new(),
                logged_error: None,
            }
        })
    }

    /// Returns what is known of the Node with this name.
    pub fn state_of(&mut self, name: &str) -> NodeState {
        let state = lock(&self.nodes.state);
        if state.error != self.logged_error {
            if let Some(why) = &state.error {
                log::warn!("no ephemeral host is retired while the Nodes cannot be listed: {why}");
            }
            self.logged_error.clone_from(&state.error);
        }
        if state.revision == 0 || state.error.is_some() {
            return NodeState::MayExist;
        }

        // An object's key begins with its namespace, and a Node has none.
        let now = monotonic();
        if state.objects.contains_key(format!("/{name}").as_str()) {
            if self.seen_at.insert(name.to_owned(), now).is_none() {
                self.seen_at.retain(|_, seen_at| now < *seen_at + REMEMBERED);
            }
            return NodeState::MayExist;
        }
        match self.seen_at.get(name) {
            Some(seen_at) if now < *seen_at + REMEMBERED => NodeState::Deleted,
            _ => NodeState::Absent,
        }
    }
}

/// A machine may run for a while after its Node has gone. After this, its silence alone retires it.
const REMEMBERED: Duration = Duration::from_secs(3600);
