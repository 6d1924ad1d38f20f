//! Builds this feature's services, and gives each the parts that it needs.

use super::alert_service::AlertService;
use super::blind_rules::BlindRuleCache;
use super::causes::CauseFinder;
use super::delivery_service::DeliveryService;
use super::document_service::DocumentService;
use super::documents::ReloadScope;
use super::peer_service::AlertPeerService;
use super::rule_service::RuleService;
use super::rules::outage_watch::OutageWatch;
use std::sync::{Arc, Condvar, Mutex};
use strobe_broker_access::AccessServices;
use strobe_broker_access::audit_service::AuditService;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::WakeSignal;
use strobe_broker_dashboards::DashboardService;
use strobe_broker_logs::LogServices;
use strobe_broker_logs::query_service::LogQueryService;
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_scraping::ScrapeService;
use strobe_log_store::LogStore;

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct AlertingServices {
    pub alert_peers: Arc<AlertPeerService>,
    pub documents: Arc<DocumentService>,
    pub(crate) delivery: Arc<DeliveryService>,
    pub alerts: Arc<AlertService>,
    pub rules: Arc<RuleService>,
    pub(crate) started_ms: i64,
    pub(super) blind_rules: BlindRuleCache,

    // From other features.
    pub(super) audit: Arc<AuditService>,
    /// Their files are reloaded together with the rule files.
    pub(super) dashboards: Arc<DashboardService>,
    pub(super) scraping: Arc<ScrapeService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) log_queries: LogQueryService,
    pub(super) log_store: LogStore,
    pub(super) writes: Arc<WriteService>,
}

impl AlertingServices {
    /// Builds the services. No thread is started.
    pub fn new(
        parts: &BrokerParts,
        access: &AccessServices,
        metrics: &MetricServices,
        logs: &LogServices,
        dashboards: &Arc<DashboardService>,
        scraping: &Arc<ScrapeService>,
    ) -> Self {
        let BrokerParts { gate, config, plane, .. } = parts;
        let audit = access.audit.clone();
        let dashboards = dashboards.clone();
        let queries = metrics.queries.clone();
        let writes = metrics.writes.clone();

        let alert_peers = Arc::new(AlertPeerService {
            plane: plane.clone(),
            gate: gate.clone(),
            own_answer: Mutex::default(),
            started_at: monotonic(),
        });
        let documents = Arc::new(DocumentService::new(
            config.clone(),
            plane.clone(),
            alert_peers.clone(),
            queries.clone(),
        ));
        let delivery = Arc::new(DeliveryService {
            documents: documents.clone(),
            queries: queries.clone(),
            log_queries: logs.queries.clone(),
            auth: access.auth.clone(),
            plane: plane.clone(),
            causes: CauseFinder::new(queries.clone(), logs.queries.clone()),
            charting: Mutex::default(),
        });
        let alerts = Arc::new(AlertService {
            peers: alert_peers.clone(),
            documents: documents.clone(),
            delivery: delivery.clone(),
            coordinator: Mutex::default(),
            progress: Condvar::new(),
            work: WakeSignal::default(),
            observers: Mutex::default(),
            forwarding: Mutex::default(),
            outage_alerts: Mutex::default(),
        });
        let outages = OutageWatch::new(parts.store.newest_sealed_ms());
        let rules = Arc::new(RuleService::new(documents.clone(), outages));
        let started_ms = wall_ms();
        Self {
            alert_peers,
            documents,
            delivery,
            alerts,
            rules,
            started_ms,
            blind_rules: BlindRuleCache::default(),
            audit,
            dashboards,
            scraping: scraping.clone(),
            queries,
            log_queries: logs.queries.clone(),
            log_store: parts.logs.clone(),
            writes,
        }
    }

    /// Reads the rule files, the routing and `prometheus.yml` again. If one is invalid, none changes.
    pub fn reload(&self, scope: ReloadScope, author: &str) -> Result<String, ServiceError> {
        let outcome = self.documents.reload(scope, author);
        match &outcome {
            Err(why) if !why.is_temporary() => self.scraping.note_failed_reload(),
            // Scraping needs no quorum.
            _ => self.scraping.reload().map_err(ServiceError::invalid)?,
        }
        outcome
    }
}
