//! Keeps the targets of static, file, DNS, HTTP, Kubernetes, Docker, Consul and EC2 discovery current.
//!
//! A source has *parts*: its files, its names, its services, or its one URL. A part that fails keeps its last targets. Each refresh
//! over the network has a thread of its own, so a source that hangs delays no other.

use super::body::BodyLimit;
use super::client::{ConfiguredClient, OutgoingRequest};
use super::files::{self, DOCUMENT_BYTES_MAX};
use super::kubernetes::source::KubeSource;
use super::services::{FoundParts, ServiceClient};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::config_files::matching_files;
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_config::labels::LabelSet;
use strobe_discovery::records::{RecordTarget, look_up};
use strobe_scrape::config::{DiscoveryConfig, DiscoveryKind};
use strobe_scrape::dialect::ScrapeDialect;
use strobe_scrape::groups::TargetGroup;
use strobe_wire::secret_url::SecretUrl;

/// Sources by their digests.
#[derive(Default)]
pub struct TargetSources(BTreeMap<u64, Arc<TargetSource>>);

struct TargetSource {
    config: DiscoveryConfig,
    client: OnceLock<ConfiguredClient>,
    /// Only the thread of the current refresh uses it.
    service: Mutex<Option<ServiceClient>>,
    state: Mutex<SourceState>,
}

#[derive(Default)]
struct SourceState {
    parts: BTreeMap<String, SourcePart>,
    started_at: Option<Instant>,
    is_refreshing: bool,
    kubernetes: KubeSource,
    /// The inode, size and change time of each file.
    stamps: Vec<Option<[i128; 4]>>,
}

#[derive(Default)]
struct SourcePart {
    groups: Vec<Arc<TargetGroup>>,
    error: Option<String>,
}

/// A group that has not changed keeps its allocation, so these are quick to compare.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FoundGroups {
    pub groups: Vec<Arc<TargetGroup>>,
    pub errors: Vec<String>,
}

impl TargetSources {
    /// Refreshes the sources that are due, and forgets all but `configs`.
    pub fn refresh(&mut self, configs: &[&DiscoveryConfig]) {
        let wanted: BTreeSet<u64> = configs.iter().map(|config| config.digest).collect();
        // The others live until their successors have taken over the watches that they share.
        let _outdated = Vec::from_iter(self.0.extract_if(.., |digest, _| !wanted.contains(digest)));
        for &config in configs {
            self.0.entry(config.digest).or_insert_with(|| {
                Arc::new(TargetSource {
                    config: config.clone(),
                    client: OnceLock::new(),
                    service: Mutex::default(),
                    state: Mutex::default(),
                })
            });
        }
        self.0.values().for_each(TargetSource::poll);
    }

    /// Returns the targets that these discoveries have found.
    pub fn found(&self, configs: &[DiscoveryConfig]) -> FoundGroups {
        let mut found = FoundGroups::default();
        for source in configs.iter().filter_map(|config| self.0.get(&config.digest)) {
            if let DiscoveryKind::Static(groups) = &source.config.kind {
                found.groups.extend_from_slice(groups);
            }
            let state = lock(&source.state);
            found.groups.extend_from_slice(&state.kubernetes.groups);
            found.errors.extend_from_slice(&state.kubernetes.errors);
            for part in state.parts.values() {
                found.groups.extend_from_slice(&part.groups);
                found.errors.extend(part.error.clone());
            }
        }
        found.errors.dedup();
        found
    }
}

impl TargetSource {
    fn poll(self: &Arc<Self>) {
        let mut state = lock(&self.state);
        let is_due = state
            .started_at
            .is_none_or(|at| elapsed_ms(at) >= self.config.refresh_ms.unsigned_abs());
        match &self.config.kind {
            DiscoveryKind::Kubernetes(config) => state.kubernetes.poll(config),
            DiscoveryKind::Files(patterns) => {
                state.poll_files(patterns, self.config.dialect, is_due);
            }
            DiscoveryKind::Dns { .. }
            | DiscoveryKind::Http { .. }
            | DiscoveryKind::Service { .. }
                if is_due && !state.is_refreshing =>
            {
                let source = Arc::clone(self);
                state.started_at = Some(monotonic());
                state.is_refreshing =
                    spawn("strobe-discover", move || source.refresh_remote()).is_ok();
            }
            _ => {}
        }
    }

    fn refresh_remote(&self) {
        let record = |name: &str, outcome| lock(&self.state).record(name, outcome);
        match &self.config.kind {
            DiscoveryKind::Dns { names, record_type, port } => {
                names.iter().for_each(|name| record(name, resolve(name, record_type, *port)));
            }
            DiscoveryKind::Http { url, http } => {
                record(
                    "",
                    self.fetch(self.client.get_or_init(|| ConfiguredClient::new(http)), url),
                );
            }
            DiscoveryKind::Service { kind, http } => {
                let found = lock(&self.service)
                    .get_or_insert_with(|| ServiceClient::new(kind, http))
                    .refresh(kind);
                lock(&self.state).record_parts(found);
            }
            DiscoveryKind::Static(_) | DiscoveryKind::Files(_) | DiscoveryKind::Kubernetes(_) => {}
        }
        lock(&self.state).is_refreshing = false;
    }

    fn fetch(
        &self,
        client: &ConfiguredClient,
        url: &SecretUrl,
    ) -> Result<Vec<TargetGroup>, String> {
        let interval = Duration::from_millis(self.config.refresh_ms.unsigned_abs());
        let request = OutgoingRequest {
            url: url.reveal(),
            headers: &[
                ["accept", "application/json"],
                ["x-prometheus-refresh-interval-seconds", &interval.as_secs_f64().to_string()],
            ],
            body: None,
            deadline: monotonic() + interval,
            limit: BodyLimit::of(DOCUMENT_BYTES_MAX),
        };
        let response = client.send(&request, &mut None).map_err(|why| format!("{url}: {why}"))?;
        if !response.content_type.to_ascii_lowercase().starts_with("application/json") {
            return Err(format!("{url}: the content type is not application/json"));
        }
        parse_groups(&url.to_string(), &response.body.bytes, "__meta_url", self.config.dialect)
    }
}

impl SourceState {
    fn poll_files(&mut self, patterns: &[String], dialect: ScrapeDialect, is_due: bool) {
        let paths: Vec<PathBuf> =
            match patterns.iter().map(|it| matching_files(it)).collect::<Result<Vec<_>, _>>() {
                Ok(paths) => paths.concat(),
                Err(why) => return self.record("", Err(why)),
            };
        self.parts.remove("");
        let stamp = |path: &PathBuf| {
            path.metadata().ok().map(|it| {
                [it.ino().into(), it.size().into(), it.ctime().into(), it.ctime_nsec().into()]
            })
        };
        let stamps: Vec<_> = paths.iter().map(stamp).collect();
        if stamps == self.stamps && !is_due {
            return;
        }

        self.stamps = stamps;
        self.started_at = Some(monotonic());
        let names: BTreeSet<String> = paths.iter().map(|path| path.display().to_string()).collect();
        self.parts.retain(|name, _| names.contains(name));
        for name in names {
            let bytes = files::read(Path::new(&name)).map_err(|why| why.to_string());
            self.record(
                &name,
                bytes.and_then(|bytes| parse_groups(&name, &bytes, "__meta_filepath", dialect)),
            );
        }
    }

    /// Without the list of parts, all of them keep their targets.
    fn record_parts(&mut self, found: Result<FoundParts, String>) {
        match found {
            Ok(found) => {
                self.parts.retain(|name, _| found.contains_key(name));
                found.into_iter().for_each(|(name, outcome)| self.record(&name, outcome));
            }
            Err(why) => self.record("", Err(why)),
        }
    }

    fn record(&mut self, name: &str, outcome: Result<Vec<TargetGroup>, String>) {
        let part = self.parts.entry(name.to_owned()).or_default();
        part.error = outcome
            .as_ref()
            .err()
            .map(|why| format!("discovery failed, so its last targets are kept: {why}"));
        if let Some(groups) =
            outcome.ok().filter(|groups| groups.iter().ne(part.groups.iter().map(Arc::as_ref)))
        {
            part.groups = groups.into_iter().map(Arc::new).collect();
        }
    }
}

fn parse_groups(
    name: &str,
    bytes: &[u8],
    name_label: &str,
    dialect: ScrapeDialect,
) -> Result<Vec<TargetGroup>, String> {
    let mut groups = TargetGroup::parse_all(name, bytes, dialect).map_err(|why| why.to_string())?;
    groups.iter_mut().for_each(|group| group.labels.set(name_label, name));
    Ok(groups)
}

fn resolve(name: &str, record_type: &str, default_port: u16) -> Result<Vec<TargetGroup>, String> {
    let group = |RecordTarget { host, port }| {
        let mut labels = LabelSet::from_iter([("__meta_dns_name", name)]);
        if !matches!(record_type, "A" | "AAAA") {
            labels.set(
                &format!("__meta_dns_{}_record_target", record_type.to_ascii_lowercase()),
                &format!("{host}."),
            );
        }
        labels
            .0
            .extend(port.map(|port| ("__meta_dns_srv_record_port".to_owned(), port.to_string())));
        TargetGroup {
            addresses: vec![format!("{host}:{}", port.unwrap_or(default_port))],
            labels,
            ..TargetGroup::default()
        }
    };

    // Without the file, a server on this machine is asked.
    let resolv_conf = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let records = look_up(&resolv_conf, name, record_type).map_err(|why| why.to_string())?;
    Ok(records.into_iter().map(group).collect())
}
