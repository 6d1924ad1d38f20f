//! Starts the rule threads, and is the loop that hands out rounds and reports their alerts.

use super::source::RuleEnvironment;
use super::tenure::RuleTenure;
use super::worker::{RoundEvent, RoundJob, RuleWorker};
use crate::AlertingServices;
use crate::alert_service::AlertService;
use crate::rules::rule_set::RuleSet;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_scraping::kubernetes::settings::KubeSettings;
use strobe_promql::LabelScope;

struct RuleCoordinator {
    environment: RuleEnvironment,
    alerts: Arc<AlertService>,
    loaded: Arc<Mutex<Option<Arc<RuleSet>>>>,
    jobs: Sender<RoundJob>,
    events: Receiver<RoundEvent>,
    idle_count: usize,
    tenure: Option<RuleTenure>,
    /// Counts on across tenures, so that the result of a cancelled round fits no group.
    last_group_id: u64,
}

/// Starts the threads, which sleep while another broker does the alerting.
pub(crate) fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    let kubernetes = KubeSettings::of(&parts.config.settings).expect("checked with the config");
    let scope_of = |namespace| {
        LabelScope::parse(&format!("namespace={namespace:?}"))
            .expect("a namespace has a plain name")
    };
    let environment = RuleEnvironment {
        auth: Arc::clone(&services.delivery.auth),
        namespace_scopes: kubernetes.confined_namespaces().map(scope_of).collect(),
        queries: Arc::new(services.queries.with_peers(parts.peers.for_rules())),
        waiting_queries: Arc::clone(&services.queries),
        log_queries: services.log_queries.with_peers(parts.peers.for_rules()),
        partial_recordings: Arc::default(),
        restarted_at: (parts.logs.stats().entries > 0).then(monotonic),
        writes: Arc::clone(&services.writes),
        rules: Arc::clone(&services.rules),
        alerts: Arc::clone(&services.alerts),
        plane: Arc::clone(&parts.plane),
        registry: parts.registry.clone(),
        peers: Arc::clone(&services.alert_peers),
        members: parts.peers.clone(),
        scraping: Arc::clone(&services.scraping),
        health: parts.health.clone(),
    };
    let ((jobs, job_queue), (event_sender, events)) = (channel(), channel());
    let worker = Arc::new(RuleWorker {
        environment: environment.clone(),
        jobs: Mutex::new(job_queue),
        events: event_sender,
        coordinator: OnceLock::new(),
    });
    for worker in std::iter::repeat_n(Arc::clone(&worker), WORKERS) {
        parts.threads.spawn("strobe-rule-eval", move || worker.run())?;
    }

    let (alerts, loaded) = (Arc::clone(&services.alerts), Arc::default());
    let coordinator = RuleCoordinator {
        environment,
        alerts,
        loaded,
        jobs,
        events,
        idle_count: WORKERS,
        tenure: None,
        last_group_id: 0,
    };
    start_loader(parts, &coordinator, Arc::clone(&worker))?;

    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-rules", move || {
        worker.coordinator.get_or_init(thread::current);
        coordinator.run(&stopping);
    })
}

/// Parsing megabytes takes seconds, during which the old rules have to go on. It is done at every broker, so that
/// a successor is ready.
fn start_loader(
    parts: &BrokerParts,
    coordinator: &RuleCoordinator,
    worker: Arc<RuleWorker>,
) -> Result<(), BrokerError> {
    let (alerts, loaded) = (Arc::clone(&coordinator.alerts), Arc::clone(&coordinator.loaded));
    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-rule-load", move || {
        alerts.unpark_on_change(thread::current());
        while !stopping.is_set() {
            let rule_set = worker.environment.rules.rule_set();
            *lock(&loaded) = Some(rule_set);
            worker.coordinator.get().inspect(|coordinator| coordinator.unpark());
            thread::park();
        }
    })
}

impl RuleCoordinator {
    fn run(mut self, stopping: &StopFlag) {
        self.alerts.unpark_on_change(thread::current());
        loop {
            // A stopping broker cancels its queries, and that is no failure of a rule to be reported.
            let events: Vec<_> = self.events.try_iter().collect();
            if stopping.is_set() {
                return;
            }

            // This is done without a tenure too, so that a successor knows of its own disk and clock.
            self.environment.observe_outages();
            self.follow_tenure();
            for event in events {
                // A round of an earlier tenure frees its worker too.
                self.idle_count += usize::from(matches!(event, RoundEvent::Finished(_)));
                if let Some(tenure) = &mut self.tenure {
                    tenure.on_event(event);
                }
            }

            // Waiting for a write or a peer can use up a wake-up, and the clock may step, so no wait is long.
            let wait_ms = self
                .turn()
                .map_or(WAIT_MS_MAX, |due_ms| (due_ms - wall_ms()).clamp(0, WAIT_MS_MAX));
            thread::park_timeout(Duration::from_millis(wait_ms.unsigned_abs()));
        }
    }

    fn follow_tenure(&mut self) {
        let number = self.alerts.tenure();
        if self.tenure.as_ref().map(|tenure| tenure.number) == number {
            return;
        }

        // The rules are read after the tenure has begun. Older ones would end the alerts of rules that they lack.
        self.tenure = None;
        self.tenure =
            number.and_then(|number| RuleTenure::begin(number, &self.environment, &self.alerts));
        if let Some(tenure) = &mut self.tenure {
            tenure.load(self.environment.rules.rule_set(), &mut self.last_group_id);
        }
    }

    /// Returns when the next round is due.
    fn turn(&mut self) -> Option<i64> {
        let tenure = self.tenure.as_mut()?;
        // Loading rules replaces the ledger, so what it holds has to be reported first.
        tenure.report(&self.alerts);

        let loaded = lock(&self.loaded).take();
        if let Some(rule_set) = loaded {
            tenure.load(rule_set, &mut self.last_group_id);
            tenure.report(&self.alerts);
        }

        while let Some(job) = tenure.next_job(self.idle_count) {
            self.jobs.send(job).ok()?;
            self.idle_count -= 1;
        }
        tenure.schedule.next_due_ms()
    }
}

/// The groups that are evaluated at once. Much of a round is waiting for other brokers and for the disk.
const WORKERS: usize = 4;
const WAIT_MS_MAX: i64 = 1_000;
