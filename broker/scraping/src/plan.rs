//! All targets at one moment. A plan does not change; its successor takes over the slots of the targets that stay.

use super::client::ConfiguredClient;
use super::discovery::{FoundGroups, TargetSources};
use super::slot::TargetSlot;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use strobe_broker_base::http::client::parse_url;
use strobe_config::labels::LabelSet;
use strobe_scrape::config::ScrapeJob;
use strobe_scrape::kubernetes::monitor::CONFINED_INTERVAL_MS_MIN;
use strobe_scrape::relabel::unwanted_port;
use strobe_scrape::sharing::TargetId;
use strobe_scrape::target::{ScrapeTarget, TargetError};

#[derive(Debug, Default)]
pub(super) struct ScrapePlan {
    pub(super) pools: BTreeMap<String, Arc<ScrapePool>>,
    pub(super) targets: BTreeMap<TargetId, PlannedTarget>,
    /// The keys of `targets`, as other brokers get them.
    pub(super) encoded_ids: Vec<u8>,
    pub(super) problems: Vec<String>,
}

/// A job, and where it comes from.
#[derive(Clone, Debug)]
pub(crate) struct PlannedJob {
    pub(super) job: Arc<ScrapeJob>,
    pub(super) origin: JobOrigin,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JobOrigin {
    /// `prometheus.yml`, or a monitor in a trusted namespace.
    Configured,
    /// A monitor in another namespace, which may scrape only that namespace's pods.
    Confined,
    /// The broker itself, which also makes the page.
    PodStates,
}

/// A job with its targets.
#[derive(Debug)]
pub(super) struct ScrapePool {
    pub(super) job: Arc<ScrapeJob>,
    pub(super) origin: JobOrigin,
    pub(super) client: Arc<ConfiguredClient>,
    pub(super) active: Vec<DiscoveredTarget<Arc<ScrapeTarget>>>,
    pub(super) dropped: Vec<DiscoveredTarget<TargetError>>,
    found: FoundGroups,
    is_truncated: bool,
    /// The ports of what a monitor selects, if none of them is the one that it names.
    other_ports: BTreeSet<String>,
}

/// What became of an address. Its discovered labels are made again when somebody asks for them.
#[derive(Debug)]
pub(super) struct DiscoveredTarget<T> {
    pub(super) id: TargetId,
    pub(super) outcome: T,
    /// The index of its group, and that of its address.
    place: [usize; 2],
}

#[derive(Clone, Debug)]
pub(super) struct PlannedTarget {
    pub(super) id: TargetId,
    pub(super) pool: Arc<ScrapePool>,
    pub(super) slot: Arc<TargetSlot>,
    index: usize,
}

impl ScrapePlan {
    /// Returns `None` if nothing has changed.
    pub(super) fn successor(
        &self,
        jobs: &BTreeMap<String, PlannedJob>,
        sources: &TargetSources,
    ) -> Option<Self> {
        let mut next = Self::default();
        let mut has_changed = self.pools.len() != jobs.len();
        for (name, planned) in jobs {
            let job = &planned.job;
            let found = sources.found(&job.discovery);
            let old = self.pools.get(name);
            let same = old.filter(|old| Arc::ptr_eq(&old.job, job) && old.found == found).cloned();
            has_changed |= same.is_none();
            next.pools.insert(
                name.clone(),
                same.unwrap_or_else(|| Arc::new(ScrapePool::new(planned, found, old))),
            );
        }
        if !has_changed {
            return None;
        }

        // Small jobs go first, so that the limit hits the one that has exploded.
        let mut pools: Vec<_> = next.pools.values().cloned().collect();
        pools.sort_by_key(|pool| pool.active.len());
        pools.iter().for_each(|pool| next.add_targets(pool, self));
        next.encoded_ids = next.targets.keys().flat_map(|id| id.0.to_le_bytes()).collect();
        Some(next)
    }

    fn add_targets(&mut self, pool: &Arc<ScrapePool>, old: &Self) {
        let room = TARGETS_MAX - self.targets.len();
        let mut twins = 0;
        for (index, target) in pool.active.iter().enumerate().take(room) {
            let is_twin = self.targets.contains_key(&target.id);
            twins += usize::from(is_twin);
            let id = if is_twin {
                target.id.with(&pool.job.name).with(&target.outcome.url)
            } else {
                target.id
            };
            let slot = old.targets.get(&id).map_or_else(Arc::default, |it| Arc::clone(&it.slot));
            self.targets.insert(id, PlannedTarget { id, pool: Arc::clone(pool), slot, index });
        }

        let mut invalid = pool.dropped.iter().filter(|it| it.outcome != TargetError::Dropped);
        let problems = [
            (pool.active.len() > room).then(|| {
                format!(
                    "{} targets are not scraped, as the limit is {TARGETS_MAX}",
                    pool.active.len() - room
                )
            }),
            pool.is_truncated.then(|| {
                format!(
                    "targets are ignored, as those discovered exceed {} MiB",
                    DISCOVERED_BYTES_MAX >> 20
                )
            }),
            (twins > 0).then(|| {
                format!("targets with the same labels as another, whose series are mixed: {twins}")
            }),
            (!pool.other_ports.is_empty()).then(|| {
                let ports = Vec::from_iter(pool.other_ports.iter().take(SHOWN_PORTS_MAX));
                format!(
                    "nothing is scraped, as its port is none of those that it selects: {ports:?}"
                )
            }),
            invalid.next().map(|first| {
                format!("invalid targets: {}; the first: {}", 1 + invalid.count(), first.outcome)
            }),
        ];
        let problems = pool.found.errors.iter().chain(problems.iter().flatten());
        self.problems.extend(problems.map(|text| format!("job {:?}: {text}", pool.job.name)));
    }
}

impl ScrapePool {
    fn new(planned: &PlannedJob, found: FoundGroups, old: Option<&Arc<Self>>) -> Self {
        let job = &planned.job;
        let mut active = Vec::new();
        let mut dropped = Vec::new();
        let mut seen = HashSet::new();
        let mut bytes = 0;
        let places =
            found.groups.iter().enumerate().flat_map(|(at, group)| {
                (0..group.addresses.len()).map(move |address| [at, address])
            });
        // One pod that changes must not have all others relabeled.
        let key = |found: &FoundGroups, [group, address]: [usize; 2]| {
            (Arc::as_ptr(&found.groups[group]), address)
        };
        let mut known = HashMap::new();
        if let Some(old) = old.filter(|old| Arc::ptr_eq(&old.job, job)) {
            known.extend(
                old.active.iter().map(|it| (key(&old.found, it.place), (it.id, Ok(&it.outcome)))),
            );
            known.extend(
                old.dropped.iter().map(|it| (key(&old.found, it.place), (it.id, Err(it.outcome)))),
            );
        }

        for place in places {
            let group = &found.groups[place[0]];
            let own_texts = texts(&group.labels).chain([&group.addresses[place[1]]]);
            bytes += TARGET_BYTES
                + own_texts.map(|text| size_of::<String>() + text.len()).sum::<usize>();
            if bytes > DISCOVERED_BYTES_MAX {
                break;
            }

            let relabeled = || {
                let labels = labels_at(job, &found, place);
                (
                    texts(&labels).fold(TargetId(0).with(&job.name), |id, text| id.with(text)),
                    planned.target(labels).map(Arc::new),
                )
            };
            let (id, outcome) =
                known.get(&key(&found, place)).map_or_else(relabeled, |it| (it.0, it.1.cloned()));
            match outcome {
                Ok(outcome) => {
                    let id = TargetId::of(&outcome.labels);
                    active.extend(seen.insert(id.with(&outcome.url)).then_some(DiscoveredTarget {
                        id,
                        outcome,
                        place,
                    }));
                }
                Err(outcome) => dropped.push(DiscoveredTarget { id, outcome, place }),
            }
        }

        let client = old.filter(|old| old.job.http == job.http).map_or_else(
            || Arc::new(ConfiguredClient::new(&job.http)),
            |old| Arc::clone(&old.client),
        );
        let is_monitor =
            job.name.starts_with("serviceMonitor/") || job.name.starts_with("podMonitor/");
        let examined = if is_monitor && active.is_empty() { EXAMINED_TARGETS_MAX } else { 0 };
        let other_ports = dropped.iter().take(examined).filter_map(|target| {
            unwanted_port(&job.relabeling, labels_at(job, &found, target.place))
        });
        Self {
            other_ports: other_ports.collect(),
            job: Arc::clone(job),
            origin: planned.origin,
            client,
            active,
            dropped,
            found,
            is_truncated: bytes > DISCOVERED_BYTES_MAX,
        }
    }

    pub(super) fn discovery_error(&self) -> Option<&String> {
        self.found.errors.first()
    }

    pub(super) fn discovered_labels<T>(&self, target: &DiscoveredTarget<T>) -> LabelSet {
        labels_at(&self.job, &self.found, target.place)
    }
}

impl PlannedJob {
    fn target(&self, discovered: LabelSet) -> Result<ScrapeTarget, TargetError> {
        let mut target = self.job.target(discovered)?;

        // Relabeling can set an interval too.
        if self.origin == JobOrigin::Confined {
            target.interval_ms = target.interval_ms.max(CONFINED_INTERVAL_MS_MIN);
        }
        Ok(target)
    }
}

impl PlannedTarget {
    /// Returns whether its URL leads to the pod that was discovered. Relabeling, or an Endpoints object that was
    /// written by hand, could make it lead anywhere.
    pub(super) fn is_at_its_pod(&self) -> bool {
        let discovered = self.pool.discovered_labels(self.discovered());
        let pod_ip = discovered.value("__meta_kubernetes_pod_ip").parse::<IpAddr>().ok();
        let uri = parse_url(&self.target().url).ok();
        let host = uri.and_then(|uri| uri.host()?.trim_matches(['[', ']']).parse::<IpAddr>().ok());
        host.is_some() && host == pod_ip
    }

    /// Returns whether it was discovered as a Kubernetes node.
    pub(super) fn is_kubelet(&self) -> bool {
        let discovered = self.pool.discovered_labels(self.discovered());
        discovered.value("__meta_kubernetes_namespace").is_empty()
            && !discovered.value("__meta_kubernetes_node_name").is_empty()
    }

    pub(super) fn discovered(&self) -> &DiscoveredTarget<Arc<ScrapeTarget>> {
        &self.pool.active[self.index]
    }

    pub(super) fn target(&self) -> &ScrapeTarget {
        &self.discovered().outcome
    }
}

fn texts(labels: &LabelSet) -> impl Iterator<Item = &String> {
    labels.0.iter().flat_map(|(name, value)| [name, value])
}

fn labels_at(job: &ScrapeJob, found: &FoundGroups, [group, address]: [usize; 2]) -> LabelSet {
    job.discovered_labels(
        &found.groups[group].addresses[address],
        &found.groups[group].all_labels(),
    )
}

/// Each is relabeled once more whenever the job's targets change.
const EXAMINED_TARGETS_MAX: usize = 5_000;
const SHOWN_PORTS_MAX: usize = 10;
const TARGETS_MAX: usize = 100_000;
/// Of one job's labels before relabeling. A group's labels are repeated for each of its addresses.
const DISCOVERED_BYTES_MAX: usize = 128 << 20;
/// What a target counts besides those. Labels from Kubernetes are shared, and do not count.
const TARGET_BYTES: usize = 200;
