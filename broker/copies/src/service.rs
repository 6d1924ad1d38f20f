//! What the threads and routes of this feature share, and how they change the replicated table.

use super::holdings::CopyHoldings;
use super::keys::CopySettings;
use super::link::CopyLink;
use super::progress::CopyProgress;
use super::stand_in::StandIns;
use super::view::CopyView;
use super::witness::Witness;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::stand_ins::DataLocations;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, sleep_until};
use strobe_broker_base::system::threads::{WakeSignal, lock};
use strobe_broker_logs::LogServices;
use strobe_broker_logs::adoption::LogAdoption;
use strobe_broker_logs::query_service::LogQueryService;
use strobe_broker_logs::reply_gate::LogReplyGate;
use strobe_broker_metrics::MetricServices;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_cluster::kinds::copies::{BrokerCopies, CopyStage, CopyTable, DataCopy, LostRange};
use strobe_cluster::{CommandRefusal, ProposalOutcome};
use strobe_copies::{StoreKind, WalEnds, WalPosition};

/// What the threads and routes of copies share, as an origin and as a holder.
#[derive(Debug)]
pub struct CopyService {
    pub(super) parts: BrokerParts,
    pub(super) settings: CopySettings,
    pub(super) writes: Arc<WriteService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) log_queries: LogQueryService,
    pub(super) log_adoption: LogAdoption,
    pub(super) log_replies: Arc<LogReplyGate>,
    pub(super) holdings: CopyHoldings,
    pub(super) stand_ins: StandIns,
    pub(super) witness: Witness,
    pub(super) link: Mutex<Option<Arc<CopyLink>>>,
    pub(super) progress: Mutex<CopyProgress>,
    pub(super) history_work: WakeSignal,
    pub(super) view: Arc<Mutex<Arc<CopyView>>>,
    /// Held from reading a view to publishing it, so that an older one never replaces a newer one.
    refreshing: Mutex<()>,
}

impl CopyService {
    /// Creates the service, which copies nothing until its threads start.
    pub fn new(parts: &BrokerParts, metrics: &MetricServices, logs: &LogServices) -> Self {
        Self {
            parts: parts.clone(),
            settings: CopySettings::of(&parts.config.settings).expect("checked with the config"),
            writes: Arc::clone(&metrics.writes),
            queries: Arc::clone(&metrics.queries),
            log_queries: logs.queries.clone(),
            log_adoption: LogAdoption::new(logs),
            log_replies: Arc::clone(&logs.copy_replies),
            holdings: CopyHoldings::new(&parts.config.dir),
            stand_ins: StandIns::default(),
            witness: Witness::new(&parts.config.dir),
            link: Mutex::default(),
            progress: Mutex::new(CopyProgress::new()),
            history_work: WakeSignal::default(),
            view: Arc::default(),
            refreshing: Mutex::default(),
        }
    }

    /// Returns on how many disks the cluster keeps its data.
    pub fn count(&self) -> u32 {
        self.view().table.count.max(1)
    }

    /// Returns the ranges of data that are known to be lost.
    pub fn losses(&self) -> Vec<LostRange> {
        self.view().table.losses.clone()
    }

    /// Returns the brokers that have to recover a removed one's data; 0 stands for data without a copy.
    pub fn recovering_brokers(&self, origin: u64) -> Vec<u64> {
        let view = self.refresh().unwrap_or_else(|_| self.view());
        view.table
            .orphans
            .iter()
            .filter(|it| it.origin == origin)
            .map(|it| it.copy.holder)
            .collect()
    }

    /// Returns whether a copy's origin has lost the data.
    pub fn is_orphan(&self, copy: u64) -> bool {
        self.view().table.orphans.iter().any(|it| it.copy.id == copy)
    }

    /// Returns the most complete copy of a member's data.
    pub fn best_copy(&self, origin: u64) -> Option<DataCopy> {
        self.view().table.broker(origin)?.best_copy(|_| true)
    }

    /// Fails while this broker's departure would take a copy with it.
    pub fn check_holds_nothing(&self) -> Result<(), String> {
        let view = self.refresh().map_err(|why| why.message)?;
        let held = view.table.held_by(view.me).next();
        held.map_or(Ok(()), |(origin, _)| {
            Err(format!("it holds a copy of broker {origin}'s data, which has to move first: see `strobe cluster copies`"))
        })
    }

    /// Records that these brokers have taken over data which their copies lack.
    pub fn note_adoptions(&self, successors: &[u64]) -> Result<(), String> {
        let note = |table: &mut CopyTable| {
            table
                .brokers
                .iter_mut()
                .filter(|it| successors.contains(&it.origin))
                .for_each(BrokerCopies::note_adoption);
        };
        self.change(note).map_err(|why| why.message)
    }

    /// Fails until their copies have caught up, unless they are not meant to have any.
    pub fn check_copied(&self, successors: &[u64]) -> Result<(), String> {
        let view = self.view();
        let is_behind = |it: &&BrokerCopies| {
            it.active_copy().is_none_or(|copy| copy.stage() < CopyStage::Following)
        };
        match successors.iter().filter_map(|id| view.table.broker(*id)).find(is_behind) {
            Some(successor) if view.table.count > 1 && view.other_voters().count() > 1 => {
                Err(format!(
                    "broker {} has its data, and is making a second copy: see `strobe cluster copies`",
                    successor.origin
                ))
            }
            _ => Ok(()),
        }
    }

    /// Edits the replicated table, again if another broker came first.
    pub fn change(&self, edit: impl Fn(&mut CopyTable)) -> Result<(), ServiceError> {
        for _ in 0..ATTEMPTS_MAX {
            let view = self.refresh()?;
            let mut table = view.table.clone();
            edit(&mut table);
            if table == view.table {
                return Ok(());
            }

            match self.parts.gate.propose(table.command())? {
                ProposalOutcome::Applied(_) => return self.refresh().map(drop),
                ProposalOutcome::Refused(CommandRefusal::Version) => {}
                ProposalOutcome::Refused(why) => return Err(ServiceError::refused(why)),
                ProposalOutcome::Unknown => break,
            }
        }
        Err(ServiceError::unavailable("the cluster did not commit a change of the copies in time"))
    }

    pub(super) fn change_own(&self, edit: impl Fn(&mut BrokerCopies)) -> Result<(), String> {
        let me = self.view().me;
        self.change(|table| table.broker_mut(me).into_iter().for_each(&edit))
            .map_err(|why| why.message)
    }

    pub(super) fn view(&self) -> Arc<CopyView> {
        Arc::clone(&lock(&self.view))
    }

    /// Reads the replicated state, and tells queries of it.
    pub(super) fn refresh(&self) -> Result<Arc<CopyView>, ServiceError> {
        let _refreshing = lock(&self.refreshing);
        let me = match self.view().me {
            0 => self.parts.plane.report()?.me,
            me => me,
        };
        let view = Arc::new(self.parts.plane.read(move |state| CopyView::of(state, me))?);
        let has_only_logs = self.parts.store.has_redis();
        self.parts.peers.set_locations(DataLocations { has_only_logs, ..view.locations() });
        *lock(&self.view) = Arc::clone(&view);
        Ok(view)
    }

    pub(super) fn open_link(&self) -> Option<Arc<CopyLink>> {
        lock(&self.link).clone().filter(|link| link.failure().is_none())
    }

    /// Gives the partner a moment to get all that is stored. Its copy answers while this broker is stopped, and tells
    /// what a sender repeats from what is new.
    pub fn finish_sending(&self) {
        let asked_at = monotonic();
        let is_current =
            || lock(&self.progress).wal_current_at.iter().all(|at| *at >= Some(asked_at));
        while self.open_link().is_some() && !is_current() && elapsed_ms(asked_at) < FINISH_MS_MAX {
            self.parts.copy_gate.work.raise();
            self.log_replies.work.raise();
            sleep_until(monotonic() + FINISH_POLL);
        }
    }

    pub(super) fn wake_senders(&self) {
        self.parts.copy_gate.work.raise();
        self.log_replies.work.raise();
        self.history_work.raise();
    }

    pub(super) fn own_bytes(&self) -> u64 {
        let counts = self.parts.store.counts();
        let segment_bytes = if self.parts.store.has_redis() { 0 } else { counts.segment_bytes };
        segment_bytes + counts.wal_bytes + self.parts.logs.stats().bytes
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.parts.threads.stop_flag().is_set()
    }
}

pub(super) fn wal_end(parts: &BrokerParts, store: StoreKind) -> WalPosition {
    match store {
        StoreKind::Samples => parts.store.wal_end().into(),
        StoreKind::Logs => parts.logs.wal_end().into(),
    }
}

/// Notes that this broker has created a cluster. The count is proposed only when a second broker has joined, since
/// it would stop one of an older version.
pub fn note_new_cluster(dir: &std::path::Path) -> std::io::Result<()> {
    std::fs::File::create(dir.join(NEW_CLUSTER_FILE))?;
    strobe_journal::disk::sync_dir(dir)
}

pub(super) fn wal_ends(parts: &BrokerParts) -> WalEnds {
    WalEnds(StoreKind::ALL.map(|store| wal_end(parts, store)))
}

/// Returns a number that is unique, but no secret, and never 0.
pub(super) fn new_id() -> u64 {
    RandomState::new().hash_one(0) | 1
}

pub(super) const NEW_CLUSTER_FILE: &str = "new-cluster";
const ATTEMPTS_MAX: usize = 10;
const FINISH_MS_MAX: u64 = 1_000;
const FINISH_POLL: Duration = Duration::from_millis(5);
