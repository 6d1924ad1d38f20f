//! Builds this feature's services, and gives each the parts that it needs.

use super::analysis::state::LogAnalysis;
use super::compaction::CompactionRequests;
use super::doubled_pushes::DoubledPushes;
use super::handover::LogHandover;
use super::ingest::queue::LogIngest;
use super::live_settings::LiveLogSettings;
use super::mysql::service::MysqlArchive;
use super::pipelines::LogPipelines;
use super::query_service::LogQueryService;
use super::redis::LogRedisService;
use super::reply_gate::LogReplyGate;
use super::series::LogSeriesWriter;
use super::settings::LogSettings;
use super::stream_owners::StreamOwners;
use std::path::PathBuf;
use std::sync::Arc;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_metrics::write_service::WriteService;
use strobe_log_store::LogStore;

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct LogServices {
    pub store: LogStore,
    pub(crate) state_dir: PathBuf,
    /// The broker's own. For retention and limits, which the fleet may change, use `live_settings`.
    pub(crate) settings: LogSettings,
    pub live_settings: Arc<LiveLogSettings>,
    pub(crate) pipelines: Arc<LogPipelines>,
    pub ingest: LogIngest,
    pub stream_owners: Arc<StreamOwners>,
    pub queries: LogQueryService,
    pub(crate) compactions: Arc<CompactionRequests>,
    pub archive: Option<Arc<MysqlArchive>>,
    pub redis: Arc<LogRedisService>,
    pub handover: Arc<LogHandover>,
    /// The replies that wait for another broker.
    pub copy_replies: Arc<LogReplyGate>,
    pub series: LogSeriesWriter,
    pub analysis: Arc<LogAnalysis>,
    /// For the protocols that have samples beside their lines.
    pub(crate) sample_writes: Arc<WriteService>,
}

impl LogServices {
    /// Builds the services. No thread is started.
    pub fn new(parts: &BrokerParts, sample_writes: Arc<WriteService>) -> Self {
        let settings = LogSettings::of(&parts.config.settings).expect("checked with the config");
        let ingest = LogIngest::new(parts.health.clone());
        let series = LogSeriesWriter::default();
        let archive = MysqlArchive::new(parts);

        let redis = Arc::new(LogRedisService::new(parts, settings.redis));
        let doubled = Arc::new(DoubledPushes::load(&parts.config.dir));
        let queries = LogQueryService::new(parts, parts.logs.clone(), settings.queries)
            .with_doubled_pushes(Arc::clone(&doubled))
            .with_archive(archive.clone())
            .with_redis(Arc::clone(&redis));
        let handover = Arc::new(LogHandover::new(parts, ingest.clone(), queries.clone()));

        let pipelines = Arc::new(LogPipelines::new(parts));
        let source = Arc::clone(&pipelines);
        series.add_source(move |batch| source.add_series(batch));

        Self {
            live_settings: Arc::new(LiveLogSettings::new(parts, settings.clone(), queries.clone())),
            pipelines,
            store: parts.logs.clone(),
            analysis: Arc::new(LogAnalysis::new(settings.analysis)),
            redis,
            state_dir: parts.config.dir.clone(),
            queries,
            settings,
            stream_owners: Arc::new(StreamOwners::new(
                parts.peers.clone(),
                ingest.clone(),
                doubled,
                Arc::clone(&parts.copy_gate),
            )),
            ingest,
            compactions: Arc::default(),
            copy_replies: Arc::new(LogReplyGate::for_peer()),
            archive,
            handover,
            series,
            sample_writes,
        }
    }
}
