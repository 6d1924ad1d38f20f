//! What the routes and threads of scraping share.

use super::files::read_config;
use super::keys::{config_path, dialect, version_warning};
use super::kubernetes::pod_states::PodStates;
use super::kubernetes::rule_objects::WantedRuleFiles;
use super::kubernetes::settings::KubeSettings;
use super::plan::{PlannedJob, ScrapePlan};
use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_config::yaml::FileProblem;
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::exposition::{ExpositionReader, MetricMetadata};
use strobe_scrape::sharing::ScraperRoster;
use strobe_store::DataOutage;
use strobe_store::Store;

/// What the threads and routes of scraping share.
#[derive(Debug)]
pub struct ScrapeService {
    pub(super) path: Option<PathBuf>,
    pub(super) loaded: Mutex<LoadedConfig>,
    pub(super) kubernetes: KubeSettings,
    pub(super) pod_states: Option<PodStates>,
    pub(super) generated: Mutex<GeneratedConfig>,
    /// `None` until the first round of discovery.
    pub(super) plan: Mutex<Option<Arc<ScrapePlan>>>,
    pub(super) membership: Mutex<ScraperMembership>,
    /// By the digest of a response's comments. The targets of one exporter share an entry.
    pub(super) metadata: Mutex<HashMap<u64, Weak<Vec<MetricMetadata>>>>,
    pub(super) started_ms: i64,
    /// When a scrape was last skipped. Relaxed: it guards no other data.
    pub(super) skipped_at_ms: AtomicI64,
    pub(super) store: Store,
    pub(super) broker: Arc<BrokerConfig>,
    pub(super) peers: PeerClient,
    pub(super) queries: Arc<QueryService>,
    pub(super) writes: Arc<WriteService>,
}

#[derive(Debug, Default)]
pub(super) struct LoadedConfig {
    pub(super) config: Option<Arc<PrometheusConfig>>,
    pub(super) at_ms: i64,
    pub(super) has_reload_failed: bool,
}

/// What is made of Kubernetes' objects.
#[derive(Debug, Default)]
pub(super) struct GeneratedConfig {
    pub(super) jobs: Vec<PlannedJob>,
    /// `None` until it is known which namespaces have been listed.
    pub(super) rule_files: Option<Arc<WantedRuleFiles>>,
    pub(super) problems: Vec<String>,
}

#[derive(Debug)]
pub(super) struct ScraperMembership {
    pub(super) roster: Arc<ScraperRoster>,
    pub(super) is_leaving: bool,
    /// By the broker that has failed.
    pub(super) outages: BTreeMap<u64, ScrapeOutage>,
}

/// A time in which a broker was silent, and had targets that no other takes over.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScrapeOutage {
    pub(super) began_at: Instant,
    pub(super) ended_at: Option<Instant>,
}

impl ScrapeService {
    /// Creates the service, which scrapes nothing until its threads start.
    pub fn new(parts: &BrokerParts, metrics: &MetricServices) -> Self {
        let roster = Arc::new(ScraperRoster { is_passive: true, ..ScraperRoster::default() });
        let path = config_path(&parts.config.settings);
        version_warning(&parts.config.settings)
            .filter(|_| path.is_some())
            .inspect(|text| log::warn!("{text}"));

        // Without any namespace, the rule files of an earlier configuration are known to be unwanted.
        let kubernetes = KubeSettings::of(&parts.config.settings).expect("checked with the config");
        let rule_files = (!kubernetes.is_enabled()).then(Arc::default);
        Self {
            path,
            loaded: Mutex::default(),
            pod_states: PodStates::start(&kubernetes, &metrics.queries),
            kubernetes,
            generated: Mutex::new(GeneratedConfig { rule_files, ..GeneratedConfig::default() }),
            plan: Mutex::default(),
            membership: Mutex::new(ScraperMembership {
                roster,
                is_leaving: false,
                outages: BTreeMap::new(),
            }),
            metadata: Mutex::default(),
            started_ms: wall_ms(),
            skipped_at_ms: AtomicI64::new(0),
            store: parts.store.clone(),
            broker: Arc::clone(&parts.config),
            peers: parts.peers.clone(),
            queries: Arc::clone(&metrics.queries),
            writes: Arc::clone(&metrics.writes),
        }
    }

    /// Returns whether there is anything to scrape.
    pub(super) fn is_configured(&self) -> bool {
        self.path.is_some() || self.kubernetes.is_enabled()
    }

    /// Returns the rule files that PrometheusRule objects stand for, once that is known.
    pub fn wanted_rule_files(&self) -> Option<Arc<WantedRuleFiles>> {
        lock(&self.generated).rule_files.clone()
    }

    /// Reads the file again. After an error the previous one stays in force.
    pub fn reload(&self) -> Result<(), FileProblem> {
        let dialect = dialect(&self.broker.settings);
        let Some(path) = &self.path else {
            // Generated jobs take Prometheus' defaults.
            let mut loaded = lock(&self.loaded);
            if self.kubernetes.is_enabled() && loaded.config.is_none() {
                loaded.config = Some(Arc::new(PrometheusConfig::parse_as("", b"", dialect)?));
                loaded.at_ms = wall_ms();
            }
            return Ok(());
        };
        let config = read_config(path, dialect).inspect_err(|_| self.note_failed_reload())?;
        log::info!("loaded {}; scrape jobs: {}", path.display(), config.jobs.len());
        config.warnings.iter().for_each(|warning| log::warn!("{warning}"));
        *lock(&self.writes.otlp_translation) = Arc::new(config.otlp.clone());
        *lock(&self.loaded) = LoadedConfig {
            config: Some(Arc::new(config)),
            at_ms: wall_ms(),
            has_reload_failed: false,
        };
        Ok(())
    }

    /// Records that `prometheus.yml` could not be reloaded.
    pub fn note_failed_reload(&self) {
        lock(&self.loaded).has_reload_failed = self.path.is_some();
    }

    pub(super) fn note_skip(&self, now_ms: i64) {
        self.writes.scraped.skipped_scrapes.fetch_add(1, Ordering::Relaxed);
        self.skipped_at_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Returns the `prometheus.yml` that is in force, if any.
    pub fn config(&self) -> Option<Arc<PrometheusConfig>> {
        lock(&self.loaded).config.clone()
    }

    /// Returns a sentence for some jobs of `prometheus.yml` whose last discovery has failed.
    pub fn discovery_troubles(&self) -> Vec<String> {
        const SHOWN_MAX: usize = 5;
        let (Some(config), Some(plan)) = (self.config(), self.plan()) else { return Vec::new() };
        let troubles = config.jobs.keys().filter_map(|name| {
            Some(format!("job {name:?}: {}", plan.pools.get(name)?.discovery_error()?))
        });
        troubles.take(SHOWN_MAX).collect()
    }

    /// Returns the last time for which each broker has left targets without a scraper.
    pub fn outages(&self) -> Vec<DataOutage> {
        let now = monotonic();
        let in_ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        let describe = |(broker, outage): (&u64, &ScrapeOutage)| {
            let ended_at = outage.ended_at.unwrap_or(now);
            DataOutage {
                reason: format!("its target lacks scrapes, because broker {broker} has failed"),
                length_ms: in_ms(ended_at.saturating_duration_since(outage.began_at)),
                ended_ago_ms: in_ms(now.saturating_duration_since(ended_at)),
            }
        };
        lock(&self.membership).outages.iter().map(describe).collect()
    }

    pub(super) fn plan(&self) -> Option<Arc<ScrapePlan>> {
        lock(&self.plan).clone()
    }

    pub(super) fn roster(&self) -> Arc<ScraperRoster> {
        Arc::clone(&lock(&self.membership).roster)
    }

    pub(super) fn shared_metadata(
        &self,
        digest: u64,
        response: &ExpositionReader<'_>,
    ) -> Arc<Vec<MetricMetadata>> {
        let known = lock(&self.metadata).get(&digest).and_then(Weak::upgrade);
        known.unwrap_or_else(|| {
            let new = Arc::new(response.metadata());
            lock(&self.metadata).insert(digest, Arc::downgrade(&new));
            new
        })
    }
}

/// The route that lists the targets that a broker can scrape.
pub const TARGET_IDS_PATH: &str = "/peer/v1/scrape-target-ids";
