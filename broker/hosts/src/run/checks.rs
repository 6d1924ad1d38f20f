//! The threads that check machines: one loop, and as many workers as the checks need.
//!
//! ```text
//!   strobe-lookout: the check loop
//!        | CheckJob (bounded)       ^ CheckMessage: outcomes, machines found, changes, stop
//!        v                          |
//!   strobe-check × 0…64        strobe-find, during a round of discovery        strobe-probe, for each probe that runs
//! ```
//!
//! With nothing to check, the loop wakes once in [`IDLE_REFRESH_EVERY`], and none of the other threads exists. The
//! loop also learns the names of other brokers' hosts.

use super::agent_addresses::AgentAddressWatch;
use super::check_worker::run_worker;
use super::discovery::discover;
use super::probes::ProbeRunner;
use super::takeover::CheckTakeover;
use crate::HostServices;
use crate::check_labels::{CheckLabelTable, CheckLabels};
use crate::check_service::{CheckMessage, CheckService};
use crate::checks::{CheckAction, CheckJob, HostChecks};
use crate::host_service::HostService;
use crate::jobs::{DashboardWatch, JobService, JobWatch};
use crate::machine_service::parse_checks;
use crate::own_checks::OwnChecks;
use crate::standing_series::StandingSeries;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::newest;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::host_checks::checks_for_all;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, spawn};
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_cluster::NodeRole;
use strobe_cluster::kinds::targets::{self, TargetChange, TargetRecord};
use strobe_discovery::FoundMachine;
use strobe_store::RemoteSeries;

struct CheckLoop {
    plane: Arc<PlaneHandle>,
    service: Arc<CheckService>,
    hosts: Arc<HostService>,
    queries: Arc<QueryService>,
    writes: Arc<WriteService>,
    stopping: StopFlag,
    /// Decides what is due. It does no I/O itself.
    checks: HostChecks,
    probes: ProbeRunner,
    agent_addresses: AgentAddressWatch,
    job_watch: JobWatch,
    dashboard_watch: DashboardWatch,
    job_service: Arc<JobService>,
    for_all: Vec<AnyCheck>,
    labels: CheckLabelTable,
    /// Identifies the state of the agreed targets that `labels` has.
    labels_mark: Option<u128>,
    info_series: StandingSeries,
    own_checks: OwnChecks,
    /// Set while queries may return series that the schedules do not know.
    takeover: Option<CheckTakeover>,
    /// Whether `takeover` is to have a turn.
    is_takeover_due: bool,
    /// Until then, this broker stores results without asking whether it still leads.
    lease_ends_at: Instant,
    /// The origin of the times that `checks` is given.
    started_at: Instant,
    jobs: SyncSender<CheckJob>,
    job_queue: Arc<Mutex<Receiver<CheckJob>>>,
    worker_count: usize,
    jobs_in_flight: usize,
    /// Identifies the state of the agreed targets that `checks` has. `None` while checking is not this broker's task.
    targets_mark: Option<u128>,
    has_targets: bool,
    refresh_at: Instant,
    followed_at: Option<Instant>,
    /// Whether this round of discovery has already logged a machine that could not be kept.
    has_warned: bool,
}

/// Starts the loop, which ends at [`CheckMessage::Stop`].
pub(crate) fn start(
    parts: &BrokerParts,
    services: &HostServices,
    messages: Receiver<CheckMessage>,
) -> Result<(), BrokerError> {
    let now = monotonic();
    let (jobs, job_queue) = sync_channel(WORKERS_MAX);

    let check_loop = CheckLoop {
        plane: Arc::clone(&parts.plane),
        service: Arc::clone(&services.checks),
        hosts: Arc::clone(&services.hosts),
        queries: Arc::clone(&services.queries),
        writes: Arc::clone(&services.writes),
        stopping: parts.threads.stop_flag(),
        checks: HostChecks::new(parts.config.lookout.clone(), 0),
        probes: ProbeRunner::new(&parts.config, Arc::clone(&services.checks))?,
        agent_addresses: AgentAddressWatch::new(services),
        job_watch: JobWatch::default(),
        dashboard_watch: DashboardWatch::default(),
        job_service: Arc::clone(&services.jobs),
        for_all: checks_for_all(&parts.config.settings).unwrap_or_default(),
        labels: CheckLabelTable::default(),
        labels_mark: None,
        info_series: StandingSeries::default(),
        own_checks: OwnChecks::default(),
        takeover: None,
        is_takeover_due: false,
        lease_ends_at: now,
        started_at: now,
        jobs,
        job_queue: Arc::new(Mutex::new(job_queue)),
        worker_count: 0,
        jobs_in_flight: 0,
        targets_mark: None,
        has_targets: false,
        refresh_at: now,
        followed_at: None,
        has_warned: false,
    };
    parts.threads.spawn("strobe-lookout", move || check_loop.run(&messages))
}

impl CheckLoop {
    fn run(mut self, messages: &Receiver<CheckMessage>) {
        loop {
            let first = match messages.recv_timeout(self.time_to_wait()) {
                Ok(message) => Some(message),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => return,
            };
            for message in first.into_iter().chain(messages.try_iter().take(MESSAGES_AT_ONCE)) {
                // Workers and discovery are not joined, so a silent name server or machine cannot delay the stop.
                // They end by themselves once nobody listens.
                if matches!(message, CheckMessage::Stop) {
                    return;
                }
                self.on_message(message);
            }

            if self.refresh_at <= monotonic() {
                self.refresh();
            }

            let free_workers = WORKERS_MAX.saturating_sub(self.jobs_in_flight);
            self.checks.on_timeout(self.now_ms(), wall_ms(), free_workers);
            while let Some(action) = self.checks.poll() {
                self.perform(action);
            }

            self.probes.start_due(self.now_ms());
            if let Some(mut samples) = self.probes.schedule.take_samples(self.now_ms()) {
                // The first result of a new check may come before the labels are due to be read again.
                if self.targets_mark.is_some() && self.labels_mark != self.targets_mark {
                    self.follow_hosts(self.targets_mark);
                }
                self.labels.add_to(&mut samples);
                self.store(samples);
            }
            self.end_inherited_series();
            self.service.publish_counts(self.probes.schedule.add_counts(self.checks.counts()));
        }
    }

    fn time_to_wait(&self) -> Duration {
        // Without a free worker nothing can begin before a check ends, and that sends a message.
        let due_ms = self.checks.timeout_ms().filter(|_| self.jobs_in_flight < WORKERS_MAX);
        let due_ms = due_ms.into_iter().chain(self.probes.schedule.timeout_ms()).min();
        let due = due_ms.map(|ms| self.started_at + Duration::from_millis(ms));
        let wake_at = due.map_or(self.refresh_at, |due| due.min(self.refresh_at));
        wake_at.saturating_duration_since(monotonic())
    }

    fn now_ms(&self) -> u64 {
        elapsed_ms(self.started_at)
    }

    fn on_message(&mut self, message: CheckMessage) {
        match message {
            CheckMessage::Checked(outcome, redirect) => {
                self.jobs_in_flight = self.jobs_in_flight.saturating_sub(1);
                self.checks.checked(&outcome);
                self.checks.explain(&outcome, redirect);
            }
            CheckMessage::Probed(job, result) => {
                self.probes.schedule.finish(&job, Some(&result), self.now_ms(), wall_ms());
            }
            CheckMessage::Found(method, machines) => self.checks.found(method, machines),
            CheckMessage::DiscoveryDone => {
                self.has_warned = false;
                self.checks.found_all(self.now_ms());
            }
            CheckMessage::TargetsChanged => self.refresh_at = monotonic(),
            CheckMessage::SearchDone => self.is_takeover_due = true,
            CheckMessage::DiscoverNow => {
                self.refresh_at = monotonic();
                self.checks.find_now();
            }
            CheckMessage::Stop => {}
        }
    }

    /// Follows the agreed state, and runs the slow tasks that are due.
    fn refresh(&mut self) {
        // One broker checks the fleet's machines: the leader, or a broker in no cluster.
        let mark = self.plane.read(targets::mark).ok();
        let is_clustered = self.plane.is_clustered();
        let is_leader = self.is_leader();
        self.load_targets(mark.filter(|_| !is_clustered || is_leader));
        self.probes.reload_credentials();

        let pause = if self.labels_mark == mark { LEARN_NAMES_EVERY } else { REFRESH_EVERY };
        if self.followed_at.is_none_or(|at| at + pause <= monotonic()) {
            self.follow_hosts(mark);
        }
        self.dashboard_watch.turn(&self.job_service, is_leader, wall_ms());
        if self.targets_mark.is_some() {
            self.agent_addresses.turn(monotonic());
            let mut samples = self.own_checks.take_samples(wall_ms());
            samples.extend(self.job_watch.turn(&self.job_service, wall_ms()));
            samples.extend(self.info_series.take_samples(wall_ms()));
            if !samples.is_empty() {
                self.store(samples);
            }
            self.is_takeover_due = true;
        }

        let is_busy = self.has_targets || self.checks.config().finds();
        self.refresh_at = monotonic() + if is_busy { REFRESH_EVERY } else { IDLE_REFRESH_EVERY };
    }

    fn is_leader(&self) -> bool {
        self.plane.report().is_ok_and(|report| report.role == NodeRole::Leader)
    }

    /// Learns the names and labels of the fleet's hosts.
    fn follow_hosts(&mut self, mark: Option<u128>) {
        // After a failure the old mark stays, so this is tried again.
        if self.labels_mark != mark
            && let Ok(targets) = self.plane.read(targets::targets)
        {
            self.labels_mark = mark;
            self.labels.set_targets(&targets, &self.for_all);
        }

        let at_peers = self.hosts.at_peers();
        if !self.labels.is_empty() {
            let mut fleet =
                newest(self.hosts.registered().into_iter().chain(at_peers.iter().cloned()));
            // Of two hosts with one name, the connected one is meant.
            fleet.sort_by_key(|host| host.connected);
            fleet.iter().for_each(|host| self.labels.note_host(&host.hello));
        }
        self.hosts.learn_names(at_peers);
        self.followed_at = Some(monotonic());
        if self.targets_mark.is_some() {
            self.info_series.replace(self.labels.info_series());
        }
    }

    fn load_targets(&mut self, mark: Option<u128>) {
        if self.targets_mark == mark {
            return;
        }

        if mark.is_none() {
            self.targets_mark = None;
            self.has_targets = false;
            self.probes.schedule.hand_over();
            self.labels.hand_over();
            self.job_watch = JobWatch::default();
            self.info_series = StandingSeries::default();
            self.own_checks = OwnChecks::default();
            self.takeover = None;
            return self.checks.hand_over(self.now_ms());
        }

        match self.plane.read(targets::targets) {
            Ok(mut targets) => {
                if self.targets_mark.is_none() {
                    self.takeover = Some(self.new_takeover());
                    self.followed_at = None;
                }

                // The end of a series would be lost if it had the millisecond of a result that has just come.
                sleep_until(monotonic() + Duration::from_millis(1));

                let authority = self.plane.authority().fingerprint();
                self.own_checks.set_targets(&targets, &self.for_all, authority);
                self.job_watch.set_targets(&targets);
                targets.iter_mut().for_each(keep_what_runs);
                self.agent_addresses.set_targets(&targets, !self.for_all.is_empty());
                self.targets_mark = mark;
                self.has_targets = !targets.is_empty();
                self.probes.schedule.set_targets(&targets, self.now_ms(), wall_ms());
                self.checks.set_targets(targets, self.now_ms(), wall_ms());
            }
            // The old mark stays, so the next refresh tries again.
            Err(why) => log::warn!("cannot read the replicated list of machines: {why}"),
        }
    }

    fn perform(&mut self, action: CheckAction) {
        match action {
            // Discovery is another broker's task, so this round ends at once.
            CheckAction::Find if self.targets_mark.is_none() => {
                self.checks.found_all(self.now_ms());
            }
            CheckAction::Find => self.start_discovery(),
            CheckAction::Propose(found, method) => self.propose_machine(&found, method),
            CheckAction::Check(job) => self.submit_job(job),
            CheckAction::Store(series) => self.store(series),
        }
    }

    fn store(&mut self, series: Vec<RemoteSeries>) {
        if let Some(takeover) = &mut self.takeover {
            takeover.inherited.note_written(&series);
        }
        self.commit(series);
    }

    fn commit(&mut self, series: Vec<RemoteSeries>) {
        let count = series.len();
        if !self.renew_lease() {
            log::info!(
                "discarding {count} health check samples: this broker is no longer the leader"
            );
            return self.load_targets(None);
        }
        let Err(why) = self.writes.store(series) else { return };
        log::warn!("cannot store {count} health check samples: {why}");
        self.checks.lost(count);

        // The schedules write an end only once, so a lost one has to be found as after a change of leader.
        if self.targets_mark.is_some() {
            let mut takeover = self.takeover.take().unwrap_or_else(|| self.new_takeover());
            takeover.begin_again(monotonic());
            self.takeover = Some(takeover);
            self.job_watch.repeat_soon();
            self.info_series.repeat_soon();
            self.own_checks.on_lost_write();
        }
    }

    /// Returns whether this broker may store results. One that was frozen would revive what the next leader has ended.
    fn renew_lease(&mut self) -> bool {
        let now = monotonic();
        if now < self.lease_ends_at || !self.plane.is_clustered() {
            return true;
        }

        // The others' answers tell a former leader that it is none. Slow ones must not cost a leader its results.
        self.plane.try_to_catch_up(CONFIRMATION_WAIT_MAX);
        let is_leader = self.is_leader();
        if is_leader {
            self.lease_ends_at = now + LEASE;
        }
        is_leader
    }

    fn new_takeover(&self) -> CheckTakeover {
        CheckTakeover::new(Arc::clone(&self.queries), Arc::clone(&self.service), monotonic())
    }

    fn end_inherited_series(&mut self) {
        // An end would hide a result of the same series that is older, and not stored yet.
        let is_current =
            self.labels_mark == self.targets_mark && !self.probes.schedule.has_samples();
        if !is_current || !std::mem::take(&mut self.is_takeover_due) {
            return;
        }
        let Some(takeover) = &mut self.takeover else { return };

        let mut ends = takeover.turn(&self.own_checks, monotonic());
        self.own_checks.defer_ends(&mut ends);
        self.takeover.take_if(|takeover| takeover.is_over(monotonic()));
        if !ends.is_empty() {
            self.commit(ends);
        }
    }

    fn propose_machine(&mut self, found: &FoundMachine, method: &'static str) {
        let address = found.address.map(|address| address.to_string()).unwrap_or_default();
        match self.plane.propose(TargetChange::found(&found.name, &address, method, wall_ms())) {
            Ok(_) => log::info!("{} was found by {method} {address}", found.name),
            // A range may have more machines than the fleet keeps. One warning is enough.
            Err(_) if self.has_warned => {}
            Err(why) => {
                self.has_warned = true;
                log::warn!(
                    "cannot save the discovered machine {}, and possibly others: {why}",
                    found.name
                );
            }
        }

        // The machine is checked only once it has been read back from the agreed state.
        self.refresh_at = monotonic();
    }

    fn submit_job(&mut self, job: CheckJob) {
        // A check blocks its thread, so the pool grows to the most checks that were ever in flight.
        self.jobs_in_flight += 1;
        if self.worker_count < self.jobs_in_flight.min(WORKERS_MAX) {
            let (queue, service) = (Arc::clone(&self.job_queue), Arc::clone(&self.service));
            let config = self.checks.config().clone();
            match spawn("strobe-check", move || run_worker(&queue, &config, &service)) {
                Ok(_) => self.worker_count += 1,
                Err(why) => log::error!("cannot start the health check thread: {why}"),
            }
        }

        // No more jobs are started than there are free workers, and the queue holds as many.
        let is_sent = self.jobs.try_send(job).is_ok();
        debug_assert!(is_sent, "the health check queue is full");
    }

    fn start_discovery(&mut self) {
        let (config, service) = (self.checks.config().clone(), Arc::clone(&self.service));
        let stopping = self.stopping.clone().into_atomic();
        if let Err(why) = spawn("strobe-find", move || discover(&config, &service, &stopping)) {
            log::error!("cannot start the discovery thread: {why}");
            // The next round is scheduled only when this one has ended.
            self.checks.found_all(self.now_ms());
        }
    }
}

/// Leaves out the paused checks, and the labels of the others, which the schedules do not know.
fn keep_what_runs(target: &mut TargetRecord) {
    let running = parse_checks(target).into_iter().filter(|check| !check.is_paused);
    target.checks =
        running.map(|check| AnyCheck { labels: CheckLabels::new(), ..check }.to_string()).collect();
}

/// Checks that may be in flight at once, each on its own thread.
const WORKERS_MAX: usize = 64;
const MESSAGES_AT_ONCE: usize = 1024;
/// Shorter than the time for which a new leader looks for what the former one has still written.
const LEASE: Duration = Duration::from_secs(5);
const CONFIRMATION_WAIT_MAX: Duration = Duration::from_secs(1);
/// How soon a change of the agreed state is seen.
const REFRESH_EVERY: Duration = Duration::from_secs(1);
/// The same while there is nothing to check or discover.
const IDLE_REFRESH_EVERY: Duration = Duration::from_secs(5);
/// How soon a renamed host has the same name at all brokers.
const LEARN_NAMES_EVERY: Duration = Duration::from_secs(10);
