//! Builds this feature's services, and gives each the parts that it needs.

use super::keys::MetricSettings;
use super::live_feed::LiveFeed;
use super::mixed_series::MixedSeries;
use super::query_service::QueryService;
use super::write_service::WriteService;
use crate::writer::WriterInput;
use strobe_aggregator::rule::AggregationRule;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::SyncSender;
use strobe_broker_base::parts::BrokerParts;
use strobe_promql::{PromQlVersion, QueryEngine, ReadOptions, SeriesOverlay};

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct MetricServices {
    pub live_feed: LiveFeed,
    pub queries: Arc<QueryService>,
    pub writes: Arc<WriteService>,
    /// The current findings about brokers, which queries read as series.
    pub findings: SeriesOverlay,
    pub(super) promoted_attributes: Vec<String>,
    pub(super) prometheus: PromQlVersion,
}

impl MetricServices {
    /// Builds the services. No thread is started.
    pub fn new(
        parts: &BrokerParts,
        write_commands: SyncSender<WriterInput>,
        aggregations: &[Arc<AggregationRule>],
    ) -> Self {
        let BrokerParts { settings, store, peers, threads, .. } = parts;

        let MetricSettings { prometheus, promql, promoted_attributes, .. } =
            MetricSettings::of(&parts.config.settings).expect("`config::parse` has checked them");
        let findings = SeriesOverlay::default();
        let mut options = ReadOptions::default();
        options.overlay = Some(findings.clone());
        let queries = Arc::new(QueryService {
            memory: Arc::clone(&parts.query_memory),
            engine: QueryEngine::new(store.clone())
                .with_peers(peers.clone())
                .with_options(options)
                .with_version(promql),
            settings: settings.clone(),
            stopping: threads.stop_flag(),
            abandoned: AtomicU64::new(0),
            subquery_step_ms: Arc::default(),
            mixed_series: Arc::new(MixedSeries::new(parts)),
        });
        let writes = Arc::new(WriteService::new(write_commands, parts, aggregations));

        Self {
            live_feed: LiveFeed::default(),
            queries,
            writes,
            findings,
            promoted_attributes,
            prometheus,
        }
    }
}
