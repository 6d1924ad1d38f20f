//! Keeps the scrape jobs of ServiceMonitors and PodMonitors current.
//!
//! Each object is translated by itself, so a bad one costs only its own jobs. Secrets are fetched one by one, and again
//! each minute: a watch would need the right to read them all.

use super::client::{ApiClient, KubeError};
use super::pod_states::RefusedObject;
use super::settings::{KubeSettings, NamespaceTrust};
use super::watch::{ResourceWatch, WatchedResource, spec_of};
use crate::plan::{JobOrigin, PlannedJob};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::system::threads::lock;
use strobe_formats::regex_budget::PatternCosts;
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::kubernetes::config::ApiServer;
use strobe_scrape::kubernetes::monitor::{KeyReference, Monitor, MonitorError, MonitorKind};
use strobe_scrape::kubernetes::object::KubeObject;

/// The monitors of all namespaces.
pub(crate) struct MonitorJobs {
    settings: KubeSettings,
    sources: Vec<MonitorSource>,
}

/// One kind of monitor in one namespace.
struct MonitorSource {
    kind: MonitorKind,
    namespace: String,
    trust: NamespaceTrust,
    watch: Arc<ResourceWatch>,
    /// By `NAMESPACE/NAME`.
    translated: BTreeMap<Box<str>, TranslatedMonitor>,
}

struct TranslatedMonitor {
    object: Arc<KubeObject>,
    /// The one whose `global` its jobs inherit.
    config: Arc<PrometheusConfig>,
    /// When its Secrets are to be read again.
    outdated_at: Option<Instant>,
    /// What the jobs were read from. While it stays the same, so do they, with their connections.
    texts: Vec<String>,
    jobs: Vec<PlannedJob>,
    /// Those of the jobs' relabeling, in a confined namespace.
    patterns: PatternCosts,
    /// Why it is refused, or what of it has no effect.
    problems: Vec<String>,
}

/// What the other monitors of a namespace leave of its budget for patterns.
struct PatternRoom {
    used: PatternCosts,
    bytes_max: usize,
}

/// Fetches Secrets and ConfigMaps during one update.
struct KeyFetcher {
    server: ApiServer,
    client: Option<ApiClient>,
    /// By path.
    fetched: BTreeMap<String, Result<Value, MonitorError>>,
    /// After this, the remaining objects wait for the next update.
    deadline: Instant,
}

impl MonitorJobs {
    /// Starts the watches.
    pub(crate) fn start(settings: &KubeSettings) -> Self {
        let mut sources = Vec::new();
        for (namespace, trust) in &settings.namespaces {
            for (kind, plural) in
                [(MonitorKind::Service, "servicemonitors"), (MonitorKind::Pod, "podmonitors")]
            {
                let watch = ResourceWatch::shared(WatchedResource::definitions(
                    settings.server(),
                    namespace,
                    plural,
                ));
                let namespace = namespace.clone();
                sources.push(MonitorSource {
                    kind,
                    namespace,
                    trust: *trust,
                    watch,
                    translated: BTreeMap::new(),
                });
            }
        }
        Self { settings: settings.clone(), sources }
    }

    /// Translates the objects that have changed. It may block on the API server.
    pub(crate) fn update(&mut self, config: &Arc<PrometheusConfig>, now: Instant) {
        let server = self.settings.server();
        let mut fetcher = KeyFetcher {
            server,
            client: None,
            fetched: BTreeMap::new(),
            deadline: now + FETCHING_MAX,
        };
        for source in &mut self.sources {
            let objects = lock(&source.watch.state).objects.clone();
            let objects: BTreeMap<_, _> = objects.into_iter().take(source.objects_max()).collect();
            source.translated.retain(|key, _| objects.contains_key(key));

            for (key, object) in objects {
                let is_current = source.translated.get(&key).is_some_and(|known| {
                    Arc::ptr_eq(&known.object, &object)
                        && Arc::ptr_eq(&known.config, config)
                        && known.outdated_at.is_none_or(|at| now < at)
                });
                if is_current {
                    continue;
                }

                let monitor = Monitor {
                    kind: source.kind,
                    namespace: &source.namespace,
                    name: key.split_once('/').unwrap_or_default().1,
                    spec: &spec_of(&object),
                    is_trusted: source.trust == NamespaceTrust::Trusted,
                    kubeconfig: self.settings.kubeconfig.as_deref(),
                };
                let mut translated = TranslatedMonitor::new(object, config);
                let before = source.translated.remove(&key);

                // The two kinds of monitors each have half of the namespace's budget.
                let bytes_max = self.settings.pattern_bytes_max(source.trust) / 2;
                let mut room = PatternRoom { used: PatternCosts::default(), bytes_max };
                if !monitor.is_trusted {
                    source.translated.values().for_each(|other| room.used.merge(&other.patterns));
                }
                translated.translate(&monitor, before, room, &mut fetcher, now);
                source.translated.insert(key, translated);
            }
        }
    }

    pub(crate) fn jobs(&self) -> impl Iterator<Item = &PlannedJob> {
        self.sources
            .iter()
            .flat_map(|source| source.translated.values())
            .flat_map(|monitor| &monitor.jobs)
    }

    /// Returns a sentence for each object that is not in force as it is written.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for source in &self.sources {
            let kind = source.kind_name();
            let namespace = &source.namespace;
            let state = lock(&source.watch.state);
            if let Some(why) = state.error.as_ref().filter(|_| !state.is_absent) {
                problems.push(format!(
                    "cannot watch the {kind}s of {namespace}, so the last ones stay: {why}"
                ));
            }
            if state.objects.len() > source.objects_max() {
                problems.push(format!(
                    "only the first {} {kind}s of {namespace} are read",
                    source.objects_max()
                ));
            }
            for (key, monitor) in &source.translated {
                problems.extend(monitor.problems.iter().map(|why| format!("{kind} {key}: {why}")));
            }
        }
        problems
    }

    /// Returns the monitors that are not scraped. Of those beyond a namespace's limit, it returns the first.
    pub(crate) fn refused(&self) -> Vec<RefusedObject> {
        let mut refused = Vec::new();
        for source in &self.sources {
            let failed = source
                .translated
                .iter()
                .filter(|(_, monitor)| monitor.jobs.is_empty() && !monitor.problems.is_empty());
            let state = lock(&source.watch.state);
            let unread = state.objects.keys().nth(source.objects_max());
            let keys = failed.map(|(key, _)| key).chain(unread).cloned();
            refused.extend(keys.map(|key| RefusedObject { kind: source.kind_name(), key }));
        }
        refused
    }
}

impl MonitorSource {
    fn kind_name(&self) -> &'static str {
        if self.kind == MonitorKind::Pod { "PodMonitor" } else { "ServiceMonitor" }
    }

    fn objects_max(&self) -> usize {
        if self.trust == NamespaceTrust::Trusted {
            TRUSTED_OBJECTS_MAX
        } else {
            CONFINED_OBJECTS_MAX
        }
    }
}

impl TranslatedMonitor {
    fn new(object: Arc<KubeObject>, config: &Arc<PrometheusConfig>) -> Self {
        let config = Arc::clone(config);
        Self {
            object,
            config,
            outdated_at: None,
            texts: Vec::new(),
            jobs: Vec::new(),
            patterns: PatternCosts::default(),
            problems: Vec::new(),
        }
    }

    fn translate(
        &mut self,
        monitor: &Monitor<'_>,
        before: Option<Self>,
        mut room: PatternRoom,
        fetcher: &mut KeyFetcher,
        now: Instant,
    ) {
        let mut has_secrets = false;
        let jobs = monitor.jobs(&mut |reference| {
            has_secrets = true;
            fetcher.value(monitor.namespace, reference)
        });
        let pause = if jobs.is_ok() { SECRETS_EVERY } else { RETRY_AFTER };
        self.outdated_at = has_secrets.then(|| now + pause);

        let mut patterns = PatternCosts::default();
        if let (Ok(jobs), false) = (&jobs, monitor.is_trusted) {
            jobs.iter().flat_map(relabeling_patterns).for_each(|pattern| patterns.add(&pattern));
        }
        room.used.merge(&patterns);
        if let Some(why) = room.used.excess("this namespace's monitors", room.bytes_max) {
            self.problems = vec![format!("not scraped: {why}")];
            self.outdated_at = Some(now + SECRETS_EVERY);
            return;
        }

        match (jobs, before) {
            (Ok(jobs), before) => {
                self.texts = jobs.iter().map(Value::to_string).collect();
                self.patterns = patterns;
                self.read_jobs(monitor.is_trusted);
                let is_same = |before: &Self| {
                    before.texts == self.texts && Arc::ptr_eq(&before.config, &self.config)
                };
                if let Some(before) = before.filter(is_same) {
                    self.jobs = before.jobs;
                }
            }
            (Err(MonitorError::Unavailable(why)), Some(before)) if !before.jobs.is_empty() => {
                self.jobs = before.jobs;
                self.patterns = before.patterns;
                self.problems = vec![format!("its last credentials stay: {why}")];
            }
            (Err(why), _) => self.problems = vec![format!("not scraped: {why}")],
        }
    }

    fn read_jobs(&mut self, is_trusted: bool) {
        let origin = if is_trusted { JobOrigin::Configured } else { JobOrigin::Confined };
        let mut warnings = Vec::new();
        let read = |text: &String| {
            let job = self.config.read_generated_job(text.as_bytes(), &mut warnings);
            job.map(|job| PlannedJob { job: Arc::new(job), origin })
        };

        // The positions in the generated text would mean nothing to the object's author.
        match self.texts.iter().map(read).collect() {
            Ok(jobs) => {
                self.jobs = jobs;
                self.problems = warnings.into_iter().map(|warning| warning.message).collect();
            }
            Err(problem) => self.problems = vec![format!("not scraped: {}", problem.message)],
        }
    }
}

impl KeyFetcher {
    fn value(&mut self, namespace: &str, reference: &KeyReference) -> Result<String, MonitorError> {
        let KeyReference { is_secret, name, key } = reference;
        let [kind, plural] =
            if *is_secret { ["Secret", "secrets"] } else { ["ConfigMap", "configmaps"] };
        let path = format!("/api/v1/namespaces/{namespace}/{plural}/{name}");
        if !self.fetched.contains_key(&path) {
            let data = self.fetch(&path).map_err(|why| match why {
                KubeError::Absent(_) => {
                    MonitorError::Invalid(format!("there is no {kind} {name:.253}"))
                }
                _ => {
                    MonitorError::Unavailable(format!("cannot read the {kind} {name:.253}: {why}"))
                }
            });
            self.fetched.insert(path.clone(), data);
        }

        let data = self.fetched[&path].as_ref().map_err(MonitorError::clone)?;
        let decode = |text: &str| String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok();
        let value = data[key]
            .as_str()
            .and_then(|text| if *is_secret { decode(text) } else { Some(text.to_owned()) });
        value.ok_or_else(|| {
            MonitorError::Invalid(format!(
                "the {kind} {name} has no text under the key {key:.253?}"
            ))
        })
    }

    fn fetch(&mut self, path: &str) -> Result<Value, KubeError> {
        let left =
            self.deadline.checked_duration_since(strobe_broker_base::system::clock::monotonic());
        let left = left.ok_or_else(|| KubeError::Failed("the API server is slow".to_owned()))?;
        let client = match &mut self.client {
            Some(client) => client,
            none => none.insert(ApiClient::new(&self.server).map_err(KubeError::Failed)?),
        };

        let mut bytes = Vec::new();
        client.get(path, left)?.take(OBJECT_BYTES_MAX).read_to_end(&mut bytes)?;

        // The parser's message could quote the secret.
        let object: Option<Value> = serde_json::from_slice(&bytes).ok();
        let data = object.and_then(|mut object| object.get_mut("data").map(Value::take));
        Ok(data.unwrap_or_default())
    }
}

fn relabeling_patterns(job: &Value) -> impl Iterator<Item = String> {
    let lists = ["relabel_configs", "metric_relabel_configs"].into_iter();
    let rules = lists.filter_map(|list| job[list].as_array()).flatten();
    rules.filter_map(|rule| rule["regex"].as_str().map(str::to_owned))
}

const SECRETS_EVERY: Duration = Duration::from_secs(60);
/// A chart often creates a monitor just before its Secret.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const FETCHING_MAX: Duration = Duration::from_secs(10);
/// Kubernetes limits the data to 1 MiB, which grows in base64 and may be repeated in an annotation.
const OBJECT_BYTES_MAX: u64 = 4 << 20;
const CONFINED_OBJECTS_MAX: usize = 100;
const TRUSTED_OBJECTS_MAX: usize = 2_000;
