//! The thread that surveys the brokers and publishes their findings as series.
//!
//! Only the broker that evaluates rules does it: the leader, or one outside any cluster.

use crate::OperationServices;
use crate::finding_series::{BrokerSurvey, FindingSeries, NO_BROKER};
use crate::health_service::HealthService;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::Duration;
use strobe_broker_alerting::rule_service::RuleService;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::write_service::WriteService;
use strobe_store::{StoreError, TimeRange};

struct FindingLoop {
    plane: Arc<PlaneHandle>,
    health: Arc<HealthService>,
    writes: Arc<WriteService>,
    rules: Arc<RuleService>,
    series: FindingSeries,
    last_write: Option<Receiver<Result<(), StoreError>>>,
}

/// Starts the thread, which ends soon after the broker begins to stop.
pub(crate) fn start(parts: &BrokerParts, services: &OperationServices) -> Result<(), BrokerError> {
    let mut findings = FindingLoop {
        plane: Arc::clone(&parts.plane),
        health: Arc::clone(&services.health),
        writes: Arc::clone(&services.writes),
        rules: Arc::clone(&services.rules),
        series: FindingSeries::new(services.health.findings.clone()),
        last_write: None,
    };

    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-findings", move || {
        while !stopping.is_set() {
            findings.survey();
            std::thread::park_timeout(SURVEY_EVERY);
        }
    })
}

impl FindingLoop {
    fn survey(&mut self) {
        // Until the network loop has turned once, its counts say that nothing is stored.
        if self.health.net_counts().turned_at.is_none() {
            return;
        }
        let report = self.plane.is_clustered().then(|| self.plane.report());
        if let Some(leader) = report.iter().flatten().find_map(|report| report.leader) {
            lock(&self.health.leader_changes).observe(leader, wall_ms());
        }
        let report = match report {
            None => None,
            Some(Ok(report)) if report.leader == Some(report.me) => Some(report),
            Some(_) => {
                lock(&self.rules.outages).surveyed_fault = None;
                return self.series.withdraw();
            }
        };

        let start_ms = wall_ms();
        let vitals = self.health.cluster_reports(report.as_ref().map_or(NO_BROKER, |it| it.me));
        let asked = TimeRange { start_ms, end_ms: wall_ms() };
        let survey = BrokerSurvey { report: report.as_ref(), vitals: &vitals, asked };
        let history = self.series.update(survey);
        lock(&self.rules.outages).surveyed_fault = survey.data_fault();

        // Rules read memory. The history is for charts, so it has a gap rather than pile up behind a bad disk.
        let last_result = self.last_write.as_ref().map(Receiver::try_recv);
        let is_waiting = matches!(last_result, Some(Err(TryRecvError::Empty)));
        if !history.is_empty() && !is_waiting && self.health.net_counts().storing {
            self.last_write = Some(self.writes.submit_findings(history));
        }
    }
}

const SURVEY_EVERY: Duration = Duration::from_secs(2);
