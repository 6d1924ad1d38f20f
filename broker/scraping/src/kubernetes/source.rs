//! The targets of one item of `kubernetes_sd_configs`.

use super::client::ACCOUNT_DIR;
use super::watch::{ResourceWatch, WatchedKind, WatchedResource};
use foldhash::HashSet;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeSet;
use std::sync::Arc;
use strobe_broker_base::system::threads::lock;
use strobe_scrape::groups::TargetGroup;
use strobe_scrape::kubernetes::config::KubeDiscovery;
use strobe_scrape::kubernetes::targets::ObjectIndex;
use strobe_wire::secret_source::SecretSource;

#[derive(Default)]
pub(crate) struct KubeSource {
    pub(crate) groups: Vec<Arc<TargetGroup>>,
    pub(crate) errors: Vec<String>,
    /// For each namespace, a watch of each kind.
    watches: Vec<Vec<Arc<ResourceWatch>>>,
    /// The sum of the revisions from which the groups were made.
    revision: u64,
    is_truncated: bool,
}

impl KubeSource {
    pub(crate) fn poll(&mut self, config: &KubeDiscovery) {
        let mut errors = BTreeSet::new();
        if self.watches.is_empty() {
            errors.extend(start_watches(config).map(|all| self.watches = all).err());
        }

        let mut revision = 0;
        for watch in self.watches.iter().flatten() {
            let state = lock(&watch.state);
            revision += state.revision;
            errors.extend(state.error.iter().map(|why| {
                format!(
                    "discovery failed, so its last targets are kept: {}: {why}",
                    watch.resource.path
                )
            }));
        }
        if std::mem::replace(&mut self.revision, revision) != revision {
            self.rebuild(config);
        }
        errors.extend(
            self.is_truncated.then(|| {
                "targets are ignored, as Kubernetes has too many; use selectors".to_owned()
            }),
        );
        self.errors = errors.into_iter().collect();
    }

    fn rebuild(&mut self, config: &KubeDiscovery) {
        let old: HashSet<Arc<TargetGroup>> = self.groups.drain(..).collect();
        self.is_truncated = false;

        // Until all kinds are listed, a target would lack labels, and its series would change their names.
        for watches in
            self.watches.iter().filter(|all| all.iter().all(|it| lock(&it.state).revision > 0))
        {
            let objects = watches.iter().map(|watch| lock(&watch.state).objects.clone());
            let index = ObjectIndex(config.watched.keys().copied().zip(objects).collect());
            self.is_truncated |= !index.visit_groups(config, &mut |group| {
                self.groups.push(old.get(&group).cloned().unwrap_or_else(|| group.into()));
            });
        }
    }
}

fn start_watches(config: &KubeDiscovery) -> Result<Vec<Vec<Arc<ResourceWatch>>>, String> {
    let own = config
        .has_own_namespace
        .then(|| SecretSource::parse("namespace").relative_to(ACCOUNT_DIR.as_ref()).read());
    let own = own.transpose().map_err(|why| why.to_string())?;
    let mut names = Vec::from_iter(
        config
            .namespaces
            .iter()
            .chain(&own)
            .map(|it| Some(utf8_percent_encode(it, IN_NAME).to_string())),
    );
    names.sort();
    // Nodes are in no namespace.
    names.dedup_by_key(|name| config.role.path(name.as_deref()));
    names.extend(names.is_empty().then_some(None));

    let watches_in = |namespace: &Option<String>| {
        Vec::from_iter(config.watched.iter().map(|(&kind, selector)| {
            ResourceWatch::shared(WatchedResource {
                server: config.server.clone(),
                kind: WatchedKind::Discovered(kind),
                path: kind.path(namespace.as_deref()),
                selector: selector.clone(),
            })
        }))
    };
    Ok(names.iter().map(watches_in).collect())
}

const IN_NAME: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');
