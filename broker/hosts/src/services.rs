//! Builds this feature's services, and gives each the parts that it needs.

use super::check_service::CheckService;
use super::grant_service::GrantService;
use super::host_service::HostService;
use super::jobs::JobService;
use super::machine_service::MachineService;
use super::question_service::HostQuestionService;
use super::session_counts::SessionCounts;
use super::token_service::TokenService;
use super::version_service::RunningVersionService;
use std::sync::{Arc, Mutex};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_logs::LogServices;
use strobe_broker_logs::own_entries::OwnEntryWriter;
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct HostServices {
    pub hosts: Arc<HostService>,
    pub checks: Arc<CheckService>,
    pub jobs: Arc<JobService>,
    pub tokens: Arc<TokenService>,
    pub grants: Arc<GrantService>,
    pub running_versions: Arc<RunningVersionService>,
    pub machines: Arc<MachineService>,
    pub host_questions: Arc<HostQuestionService>,
    /// A copy that the network loop renews twice a second.
    pub net_counts: Arc<Mutex<SessionCounts>>,

    // From other features.
    pub(super) queries: Arc<QueryService>,
    pub(super) writes: Arc<WriteService>,
}

impl HostServices {
    /// Builds the services. No thread is started.
    pub fn new(
        parts: &BrokerParts,
        metrics: &MetricServices,
        logs: &LogServices,
        checks: CheckService,
    ) -> Self {
        let BrokerParts { config, settings, store, registry, plane, peers, waker, .. } = parts;
        let queries = metrics.queries.clone();
        let writes = metrics.writes.clone();

        let checks = Arc::new(checks);
        let hosts = Arc::new(HostService {
            registry: registry.clone(),
            store: store.clone(),
            peers: peers.clone(),
            plane: plane.clone(),
            waker: waker.clone(),
            certificate_life_s: config.certificate_life_s,
            removed_ms: Mutex::default(),
        });
        let running_versions = Arc::new(RunningVersionService {
            registry: registry.clone(),
            settings: settings.clone(),
            peers: peers.clone(),
        });
        let tokens = Arc::new(TokenService { registry: registry.clone(), plane: plane.clone() });
        let jobs =
            Arc::new(JobService::new(parts, metrics.live_feed.clone(), OwnEntryWriter::new(logs)));
        let machines = MachineService {
            jobs: jobs.clone(),
            config: config.clone(),
            plane: plane.clone(),
            gate: parts.gate.clone(),
            editing: Mutex::default(),
            hosts: hosts.clone(),
            checks: checks.clone(),
            queries: queries.clone(),
            running_versions: running_versions.clone(),
        };
        let host_questions = Arc::new(HostQuestionService {
            registry: registry.clone(),
            peers: peers.clone(),
            waker: waker.clone(),
        });
        let net_counts = Arc::default();
        Self {
            hosts,
            checks,
            jobs,
            tokens,
            grants: Arc::new(GrantService {
                registry: registry.clone(),
                plane: plane.clone(),
                gate: parts.gate.clone(),
                refreshing: Mutex::default(),
            }),
            running_versions,
            machines: Arc::new(machines),
            host_questions,
            net_counts,
            queries,
            writes,
        }
    }
}
