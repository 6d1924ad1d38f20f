//! This feature's threads. One follows the replicated state, and starts the others once the broker is in a cluster.

mod marks;
mod sending;

use super::partner::PartnerKeeper;
use super::service::{CopyService, new_id, wal_ends};
use super::status::LAG_S_MAX;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{Builder, Scope, Thread, park_timeout};
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::stand_ins::LocalRequest;
use strobe_broker_base::settings::durability::{AUTO, WAL_PEER};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::fleet_version::{FleetVersion, FleetVersionSource};
use strobe_cluster::kinds::copies::CopyStage;
use strobe_copies::{RunHistory, StartReport, StoreKind};
use strobe_promql::CallerHandle;
use strobe_wire::fleet_config::DURABILITY;

/// Tells the gates whether acknowledgements wait, and queries where the data is.
struct StateFollower {
    service: Arc<CopyService>,
    versions: FleetVersionSource,
    version: Option<FleetVersion>,
    /// The value of `broker.durability`.
    durability: String,
}

/// Records where the last run ended. Call it before any thread writes to the stores.
pub fn begin_run(parts: &BrokerParts, is_damaged: bool) -> Result<RunHistory, BrokerError> {
    let damaged = [
        is_damaged.then_some(StoreKind::Samples),
        (parts.logs.stats().damaged > 0).then_some(StoreKind::Logs),
    ];
    let found = StartReport {
        starts: wal_ends(parts),
        damaged: damaged.into_iter().flatten().collect(),
        has_lost_files: parts.store.has_lost_segments(),
    };
    let begun = RunHistory::begin(&parts.config.dir, new_id(), &found);
    begun.map_err(std::io::Error::other).map_err(BrokerError::io("read the list of earlier runs"))
}

/// Starts the threads. When it returns, the durability is known.
pub fn start(
    parts: &BrokerParts,
    service: &Arc<CopyService>,
    runs: RunHistory,
) -> Result<(), BrokerError> {
    let service = Arc::clone(service);
    let mut follower = StateFollower {
        service: Arc::clone(&service),
        versions: FleetVersionSource::new(parts),
        version: None,
        durability: parts.config.settings.text(DURABILITY).to_owned(),
    };
    follower.turn();

    parts.threads.spawn("strobe-copies", move || {
        service.parts.peers.set_locations_reader(std::thread::current());
        while service.view().me == 0 {
            if service.is_stopping() {
                return;
            }
            park_timeout(STANDALONE_TURN);
            follower.turn();
        }

        let (sender, requests) = sync_channel(LOCAL_REQUESTS_MAX);
        let requests = Mutex::new(requests);
        service.parts.peers.set_local_copies(Some(sender));
        service.clear_stand_ins();
        std::thread::scope(|scope| {
            let threads = start_workers(scope, &service, runs, &requests);
            repeat(&service, || follower.turn());

            service.parts.peers.set_local_copies(None);
            service.wake_senders();
            threads.iter().for_each(Thread::unpark);
        });
        service.clear_stand_ins();
    })
}

impl StateFollower {
    fn turn(&mut self) {
        let service = &self.service;
        if service.parts.plane.is_clustered() {
            // Without a control plane, the last view stays in use.
            drop(service.refresh());
        }
        if let Some(version) = self.versions.current()
            && !self.version.as_ref().is_some_and(|known| known.is_same(&version))
            && !self.versions.is_rejected(version.text().number)
        {
            let config = &service.parts.config;
            let values = version
                .text()
                .document
                .iter()
                .flat_map(strobe_wire::fleet_config::FleetConfig::of_brokers);
            let overlay = config.settings.overlay_fleet(
                version.text().number,
                &Vec::from_iter(values),
                &config.locked,
            );
            overlay.settings.text(DURABILITY).clone_into(&mut self.durability);
            self.version = Some(version);
        }

        let off = service.why_off();
        let view = service.view();
        let mut copies = view.own().into_iter().flat_map(|own| &own.copies);
        let has_full_copy =
            off.is_none() && copies.any(|copy| copy.stage() >= CopyStage::Following);

        let mut progress = lock(&service.progress);
        progress.is_peer_wanted = self.durability == WAL_PEER;
        if off.is_some() {
            progress.wanted_at = monotonic();
        }
        let problem = progress.link_problem.clone();
        let lag_s = progress.wal_lag_s();

        // This needs no quorum, so the table never calls such a copy synchronous.
        let is_only_partner_gone = problem.is_some() && view.other_voters().count() == 1;
        let lag_s_max = if is_only_partner_gone { ONLY_PARTNER_S_MAX } else { PARTNERLESS_S_MAX };
        let has_partner = has_full_copy && lag_s < lag_s_max;
        let is_wanted = progress.is_peer_wanted || self.durability == AUTO && has_partner;
        drop(progress);

        // After a change to `wal`, the table has to say so before anything is acknowledged without a copy.
        let gate = &service.parts.copy_gate;
        let is_required = is_wanted || gate.is_required() && view.has_synchronous_copy();
        if gate.is_required() && !is_required && has_full_copy && !has_partner {
            log::warn!(
                "this broker has had no partner for {lag_s} s, and acknowledges from its own disk"
            );
        }
        let trouble = off.map(str::to_owned).or_else(|| problem.filter(|_| lag_s >= LAG_S_MAX));
        gate.set_required(is_required, trouble.clone());
        match trouble {
            _ if !is_required => service.log_replies.release(service.log_replies.ticket()),
            Some(why) => service.log_replies.set_trouble(why),
            None => {}
        }
    }
}

fn start_workers<'s>(
    scope: &'s Scope<'s, '_>,
    service: &'s CopyService,
    runs: RunHistory,
    requests: &'s Mutex<Receiver<LocalRequest>>,
) -> Vec<Thread> {
    let mut keeper = PartnerKeeper::new(service, runs);
    let mut reporter = marks::MarkReporter::new();
    #[expect(clippy::type_complexity, reason = "a name and a closure")]
    let workers: [(&str, Box<dyn FnOnce() + Send>); 9] = [
        ("copy-partner", Box::new(move || repeat(service, || keeper.turn()))),
        ("copy-marks", Box::new(move || repeat(service, || reporter.turn(service)))),
        ("copy-wal", Box::new(|| sending::follow_wal(service, StoreKind::Samples))),
        ("copy-log-wal", Box::new(|| sending::follow_wal(service, StoreKind::Logs))),
        ("copy-history", Box::new(|| sending::mirror_history(service))),
        ("copy-stand-in", Box::new(|| repeat(service, || service.update_stand_ins()))),
        ("copy-recovery", Box::new(|| tend_holdings(service))),
        ("copy-query", Box::new(|| answer_own_queries(service, requests))),
        ("copy-query", Box::new(|| answer_own_queries(service, requests))),
    ];

    // Without a thread the copy falls behind, which is reported.
    let started = workers.into_iter().flat_map(|(name, work)| {
        let started = Builder::new().name(name.to_owned()).spawn_scoped(scope, work);
        started.inspect_err(|why| log::error!("cannot start the thread {name}: {why}"))
    });
    started.map(|handle| handle.thread().clone()).collect()
}

fn tend_holdings(service: &CopyService) {
    let mut tended_at = None;
    let mut problem = None;
    let mut retry_at = monotonic();
    repeat(service, || {
        let is_due = tended_at.is_none_or(|at| elapsed_ms(at) >= TEND_EVERY_MS);
        // Each attempt replays the WAL, so one that fails may take only a small share of the time.
        let started_at = monotonic();
        if is_due && started_at >= retry_at || problem.is_none() {
            let earlier = std::mem::replace(
                &mut problem,
                service.recover_orphans().err().map(|why| why.to_string()),
            );
            problem.iter().filter(|_| earlier != problem).for_each(|why| log::warn!("{why}"));
            lock(&service.progress).recovery_problem.clone_from(&problem);
            retry_at = monotonic() + (5 * (monotonic() - started_at)).min(RETRY_PAUSE_MAX);
        }
        if is_due {
            service
                .tidy_holdings()
                .unwrap_or_else(|why| log::debug!("unused copies stay for now: {why}"));
            let key_problem = service.check_keys().err();
            lock(&service.progress).key_problem = key_problem;
            tended_at = Some(monotonic());
        }
    });
}

fn answer_own_queries(service: &CopyService, requests: &Mutex<Receiver<LocalRequest>>) {
    loop {
        let next = lock(requests).recv();
        let Ok(LocalRequest { ticket, request }) = next else { return };
        let peers = &service.parts.peers;
        if peers.is_awaited(ticket) {
            peers.deliver(
                ticket,
                Some(service.answer_from_copy(&request, &CallerHandle::default())),
            );
        }
    }
}

fn repeat(service: &CopyService, mut turn: impl FnMut()) {
    while !service.is_stopping() {
        turn();
        park_timeout(TURN);
    }
}

/// With `auto`, a broker acknowledges from its own disk once no partner has been current for so long.
const PARTNERLESS_S_MAX: u64 = 60;
/// The same in a cluster of two, where no other partner can be found. Pushes wait longer, so none is refused.
const ONLY_PARTNER_S_MAX: u64 = 3;
const TURN: Duration = Duration::from_millis(200);
const STANDALONE_TURN: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(120);
const TEND_EVERY_MS: u64 = 5_000;
/// With one more, the query warns that the copy could not be asked.
const LOCAL_REQUESTS_MAX: usize = 64;
