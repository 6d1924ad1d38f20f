//! Builds this feature's services, and gives each the parts that it needs.

use super::backup_service::{BackupService, last_backup_ms};
use super::cluster_service::ClusterService;
use super::config_preview_service::ConfigPreviewService;
use super::config_service::ConfigService;
use super::deletion_service::DeletionService;
use super::expiry_guard::{ExpiryGuard, downtime_ms};
use super::health_service::HealthService;
use super::instability::RecentEvents;
use super::redis_sharing_service::RedisSharingService;
use super::restore::gap::RestoreGap;
use super::takeover_service::TakeoverService;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use strobe_broker_access::AccessServices;
use strobe_broker_access::audit_service::AuditService;
use strobe_broker_access::auth_service::AuthService;
use strobe_broker_alerting::AlertingServices;
use strobe_broker_alerting::alert_service::AlertService;
use strobe_broker_alerting::document_service::DocumentService;
use strobe_broker_alerting::peer_service::AlertPeerService;
use strobe_broker_alerting::rule_service::RuleService;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::StorageServices;
use strobe_broker_base::storage::bucket::stranded_history;
use strobe_broker_base::storage::encryption_service::EncryptionService;
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::lock;
use strobe_broker_copies::CopyService;
use strobe_broker_forwarding::ForwardingService;
use strobe_broker_hosts::HostServices;
use strobe_broker_hosts::host_service::HostService;
use strobe_broker_hosts::question_service::HostQuestionService;
use strobe_broker_hosts::token_service::TokenService;
use strobe_broker_hosts::version_service::RunningVersionService;
use strobe_broker_logs::LogServices;
use strobe_broker_logs::analysis::state::LogAnalysis;
use strobe_broker_logs::handover::LogHandover;
use strobe_broker_logs::series::LogSeriesWriter;
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct OperationServices {
    pub health: Arc<HealthService>,
    pub(crate) redis_sharing: Arc<RedisSharingService>,
    pub(crate) takeover: Arc<TakeoverService>,
    pub(crate) backup: Arc<BackupService>,
    pub(super) deletions: Arc<DeletionService>,
    pub cluster: ClusterService,
    pub(crate) config: ConfigService,
    pub(crate) config_preview: ConfigPreviewService,

    // From other features.
    pub(super) redis: Arc<RedisService>,
    pub(super) encryption: Option<Arc<EncryptionService>>,
    pub(super) auth: Arc<AuthService>,
    pub(super) audit: Arc<AuditService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) writes: Arc<WriteService>,
    pub(super) log_handover: Arc<LogHandover>,
    pub(super) log_analysis: Arc<LogAnalysis>,
    pub(super) log_series: LogSeriesWriter,
    pub(super) hosts: Arc<HostService>,
    pub(super) tokens: Arc<TokenService>,
    pub(super) running_versions: Arc<RunningVersionService>,
    pub(super) host_questions: Arc<HostQuestionService>,
    pub(super) alert_peers: Arc<AlertPeerService>,
    pub(super) alerts: Arc<AlertService>,
    pub(super) documents: Arc<DocumentService>,
    pub(super) rules: Arc<RuleService>,
}

impl OperationServices {
    /// Builds the services. No thread is started.
    #[expect(clippy::too_many_arguments, reason = "one for each feature below this one")]
    #[expect(clippy::too_many_lines, reason = "one flat list: every service once, in order")]
    pub fn new(
        parts: &BrokerParts,
        storage: &StorageServices,
        access: &AccessServices,
        metrics: &MetricServices,
        logs: &LogServices,
        host_feature: &HostServices,
        alerting: &AlertingServices,
        copies: &Arc<CopyService>,
        forwarding: &ForwardingService,
    ) -> Self {
        let BrokerParts { config, settings, store, registry, plane, peers, threads, .. } = parts;
        let redis = storage.redis.clone();
        let encryption = storage.encryption.clone();
        let auth = access.auth.clone();
        let audit = access.audit.clone();
        let queries = metrics.queries.clone();
        let writes = metrics.writes.clone();
        let hosts = host_feature.hosts.clone();
        let tokens = host_feature.tokens.clone();
        let running_versions = host_feature.running_versions.clone();
        let host_questions = host_feature.host_questions.clone();
        let alert_peers = alerting.alert_peers.clone();
        let alerts = alerting.alerts.clone();
        let documents = alerting.documents.clone();

        let is_full = strobe_journal::free_bytes(&config.dir)
            .is_ok_and(|free| free < settings.hot().free_bytes_min);
        let downtime_ms = downtime_ms(&config.dir);
        lock(&alerting.rules.outages).note_start(downtime_ms, !is_full);
        if downtime_ms > 0 {
            let downtime = Duration::from_millis(downtime_ms.unsigned_abs());
            parts.health.pauses().note_restart(downtime, monotonic());
        }

        let health = Arc::new(HealthService {
            dir: parts.config.dir.clone(),
            store: store.clone(),
            peers: peers.clone(),
            queries: queries.clone(),
            redis: redis.clone(),
            checks: host_feature.checks.clone(),
            stopping: threads.stop_flag(),
            net_counts: host_feature.net_counts.clone(),
            scaling_proposal: Mutex::default(),
            drain_status: Mutex::default(),
            unready: Mutex::default(),
            links: Mutex::default(),
            expiry: Arc::new(ExpiryGuard::new(parts, logs.live_settings.clone())),
            restore_gap: RestoreGap::load(parts),
            crashes: RecentEvents::crashes(&config.dir),
            leader_changes: Mutex::default(),
            auth: Arc::clone(&auth),
            idle_rules: Mutex::default(),
            registry: registry.clone(),
            certificate_life_s: config.certificate_life_s,
            lost_frames: Mutex::default(),
            damaged_blocks: Mutex::default(),
            writes: writes.clone(),
            refused_series: Mutex::default(),
            log_store: logs.store.clone(),
            log_ingest: logs.ingest.clone(),
            log_redis: Arc::clone(&logs.redis),
            deferred_logs: Mutex::default(),
            log_archive: logs.archive.clone(),
            unarchived_logs: Mutex::default(),
            findings: metrics.findings.clone(),
            copies: Arc::clone(copies),
            alert_documents: documents.clone(),
            forwarding: Arc::clone(&forwarding.status),
            scraping: Arc::clone(&forwarding.scraping),
            stranded_history: parts
                .bucket
                .is_none()
                .then(|| stranded_history(&parts.config.dir))
                .flatten(),
            bucket: parts.bucket.clone(),
            lacked_log_segments: !super::health_service::absent_segments(&parts.logs).is_empty(),
            backup_ms: Arc::new(Mutex::new(last_backup_ms(&config.dir))),
        });
        let redis_sharing = Arc::new(RedisSharingService {
            redis: redis.clone(),
            plane: plane.clone(),
            peers: peers.clone(),
            last_attempt: Mutex::default(),
        });
        let takeover = Arc::new(TakeoverService {
            store: store.clone(),
            registry: registry.clone(),
            plane: plane.clone(),
            peers: peers.clone(),
            writes: writes.clone(),
            stopping: threads.stop_flag(),
            settings: settings.clone(),
            chosen_by: Mutex::default(),
            sending: Mutex::default(),
        });
        let deletions = Arc::new(DeletionService {
            parts: parts.clone(),
            health: health.clone(),
            applied: Mutex::default(),
        });
        let backup = Arc::new(BackupService {
            dir: config.dir.clone(),
            plane: plane.clone(),
            writes: writes.clone(),
            logs: logs.store.clone(),
            bucket: parts.bucket.clone(),
            is_running: AtomicBool::new(false),
            staging: Mutex::default(),
            last_ms: Arc::clone(&health.backup_ms),
            store: store.clone(),
        });
        let cluster = ClusterService {
            config: config.clone(),
            plane: plane.clone(),
            registry: registry.clone(),
            health: health.clone(),
            own_instance: OnceLock::new(),
        };
        let config_preview = ConfigPreviewService {
            config: config.clone(),
            store: store.clone(),
            logs: logs.store.clone(),
            hosts: hosts.clone(),
            queries: queries.clone(),
        };
        let config = ConfigService {
            documents: documents.clone(),
            queries: queries.clone(),
            config: config.clone(),
            settings: settings.clone(),
            plane: plane.clone(),
            hosts: hosts.clone(),
            redis: redis.clone(),
            health: health.clone(),
            running_versions: running_versions.clone(),
        };

        Self {
            health,
            redis_sharing,
            takeover,
            backup,
            deletions,
            cluster,
            config,
            config_preview,
            redis,
            encryption,
            auth,
            audit,
            queries,
            writes,
            log_analysis: logs.analysis.clone(),
            log_series: logs.series.clone(),
            log_handover: logs.handover.clone(),
            hosts,
            tokens,
            running_versions,
            host_questions,
            alert_peers,
            alerts,
            documents,
            rules: alerting.rules.clone(),
        }
    }
}
