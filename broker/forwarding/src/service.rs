//! What the routes and threads of forwarding share.

use super::status::AggregatorStatus;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use strobe_aggregator::config::AggregatorConfig;
use strobe_aggregator::windows::WindowPage;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::threads::{StopFlag, join, lock};
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_scraping::ScrapeService;
use strobe_config::labels::LabelSet;

/// What the threads and routes of outputs and aggregation share.
#[derive(Debug)]
pub struct ForwardingService {
    pub status: Arc<AggregatorStatus>,
    pub(super) parts: BrokerParts,
    pub(super) config: AggregatorConfig,
    /// Ends the outputs. That comes before the broker's own stop, so a processor's last lines are still stored.
    pub(super) stopping: StopFlag,
    pub(super) supervisor: Mutex<Option<JoinHandle<()>>>,
    /// It has the outputs' cursors and the backlog, and exists only while something follows the WAL.
    pub(super) dir: PathBuf,
    pub scraping: Arc<ScrapeService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) writes: Arc<WriteService>,
}

/// What the merging broker asks another.
#[derive(Serialize, Deserialize)]
pub(super) struct WindowRequest {
    pub(super) rule: u64,
    pub(super) end_ms: i64,
    pub(super) offset: u64,
}

impl ForwardingService {
    /// Call it before the writer starts, which releases WAL files.
    pub fn new(
        parts: &BrokerParts,
        metrics: &MetricServices,
        scraping: &Arc<ScrapeService>,
        config: AggregatorConfig,
    ) -> Self {
        let dir = parts.config.dir.join("forwarding");
        parts.store.keep_backlog_in(dir.clone());
        Self {
            status: Arc::default(),
            parts: parts.clone(),
            config,
            stopping: StopFlag::default(),
            supervisor: Mutex::default(),
            dir,
            scraping: Arc::clone(scraping),
            queries: Arc::clone(&metrics.queries),
            writes: Arc::clone(&metrics.writes),
        }
    }

    /// Stops the outputs, and waits for them.
    pub fn stop(&self) {
        self.stopping.set();
        let supervisor = lock(&self.supervisor).take();
        join(supervisor.inspect(|it| it.thread().unpark()));
    }

    pub(super) fn external_labels(&self) -> LabelSet {
        self.scraping.config().map(|it| it.external_labels.clone()).unwrap_or_default()
    }

    /// Returns `None` while the window is open.
    pub(super) fn window_page(
        &self,
        request: &WindowRequest,
    ) -> Result<Option<WindowPage>, String> {
        let own = &self.writes.aggregation;
        let at = own
            .rules
            .iter()
            .position(|rule| rule.id == request.rule)
            .ok_or("it does not have this rule")?;
        Ok(lock(&own.windows[at]).page(request.end_ms, request.offset))
    }
}

/// The route that returns a broker's part of an aggregation window.
pub const WINDOW_PATH: &str = "/peer/v1/aggregation-window";
