//! What the routes and threads of scraping share.

use super::files::read_config;
use super::keys::{config_path, dialect, version_warning};
use super::plan::ScrapePlan;
use crate::metrics::write_service::WriteService;
use crate::parts::BrokerParts;
use crate::peers::PeerClient;
use crate::settings::config::BrokerConfig;
use crate::system::clock::wall_ms;
use crate::system::threads::lock;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use strobe_rules::yaml::FileProblem;
use strobe_scrape::config::PrometheusConfig;
use strobe_scrape::exposition::{ExpositionReader, MetricMetadata};
use strobe_scrape::sharing::ScraperRoster;
use strobe_store::Store;

#[derive(Debug)]
pub(crate) struct ScrapeService {
    pub(super) path: Option<PathBuf>,
    pub(super) loaded: Mutex<LoadedConfig>,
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
    pub(super) writes: Arc<WriteService>,
}

#[derive(Debug, Default)]
pub(super) struct LoadedConfig {
    pub(super) config: Option<Arc<PrometheusConfig>>,
    pub(super) at_ms: i64,
    pub(super) has_reload_failed: bool,
}

#[derive(Debug)]
pub(super) struct ScraperMembership {
    pub(super) roster: Arc<ScraperRoster>,
    pub(super) is_leaving: bool,
}

impl ScrapeService {
    pub(crate) fn new(parts: &BrokerParts, writes: Arc<WriteService>) -> Self {
        let roster = Arc::new(ScraperRoster { is_passive: true, ..ScraperRoster::default() });
        let path = config_path(&parts.config.settings);
        version_warning(&parts.config.settings)
            .filter(|_| path.is_some())
            .inspect(|text| log::warn!("{text}"));
        Self {
            path,
            loaded: Mutex::default(),
            plan: Mutex::default(),
            membership: Mutex::new(ScraperMembership { roster, is_leaving: false }),
            metadata: Mutex::default(),
            started_ms: wall_ms(),
            skipped_at_ms: AtomicI64::new(0),
            store: parts.store.clone(),
            broker: Arc::clone(&parts.config),
            peers: parts.peers.clone(),
            writes,
        }
    }

    /// Reads the file again. After an error the previous one stays in force.
    pub(crate) fn reload(&self) -> Result<(), FileProblem> {
        let Some(path) = &self.path else { return Ok(()) };
        let config = read_config(path, dialect(&self.broker.settings))
            .inspect_err(|_| self.note_failed_reload())?;
        log::info!("loaded {}; scrape jobs: {}", path.display(), config.jobs.len());
        config.warnings.iter().for_each(|warning| log::warn!("{warning}"));
        *lock(&self.loaded) = LoadedConfig {
            config: Some(Arc::new(config)),
            at_ms: wall_ms(),
            has_reload_failed: false,
        };
        Ok(())
    }

    pub(crate) fn note_failed_reload(&self) {
        lock(&self.loaded).has_reload_failed = self.path.is_some();
    }

    pub(super) fn note_skip(&self, now_ms: i64) {
        self.writes.scraped.skipped_scrapes.fetch_add(1, Ordering::Relaxed);
        self.skipped_at_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(crate) fn config(&self) -> Option<Arc<PrometheusConfig>> {
        lock(&self.loaded).config.clone()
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

pub(crate) const TARGET_IDS_PATH: &str = "/peer/v1/scrape-target-ids";
