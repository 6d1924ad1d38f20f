//! The thread that writes whether hosts are alive (the series `up`).
//!
//! In a cluster, the owner of a host's shard reports on it, and only while that broker knows who leads: a broker that
//! is cut off does not hear hosts that have gone elsewhere.

use crate::HostServices;
use crate::ephemeral;
use crate::host_service::HostService;
use crate::liveness::{HostAccount, LivenessTick, LivenessTracker};
use crate::session_counts::SessionCounts;
use std::collections::HashMap;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::{ClusterReport, host_record};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_scraping::kubernetes::nodes::{NodeState, NodeWatch};
use strobe_cluster::kinds::{hosts, targets};
use strobe_store::{HostSample, Store, StoreError};
use strobe_wire::ids::HostId;
use strobe_wire::message::HostInfo;
use strobe_wire::shard::Shard;

struct LivenessLoop {
    registry: HostRegistry,
    store: Store,
    plane: Arc<PlaneHandle>,
    hosts: Arc<HostService>,
    net_counts: Arc<Mutex<SessionCounts>>,
    writes: Arc<WriteService>,
    tracker: LivenessTracker,
    /// The origin of the tracker's times.
    started_at: Instant,
    shards: OwnShards,
    retired: RetiredHosts,
    nodes: Option<NodeWatch>,
    /// Hosts that other brokers have listed. Some may become this broker's one day, and never connect.
    hosts_at_peers: HashMap<HostId, HostInfo>,
    ask_peers_at: Instant,
    /// Since when it has had these shards, and has read their frames.
    listening_since: Instant,
    pending_write: Option<PendingWrite>,
}

/// The shards on whose hosts this broker reports.
#[derive(Clone, PartialEq, Eq, Debug)]
enum OwnShards {
    /// The broker is in no cluster.
    All,
    /// For each shard, whether this broker owns it.
    Some(Vec<bool>),
    /// The broker knows no leader, and reports on no host.
    Unknown,
}

/// The hosts that an operator has taken out of use.
#[derive(Debug)]
struct RetiredHosts {
    /// Identifies the state of the agreed targets that was last read.
    targets_mark: Option<u128>,
    /// When each was retired, by instance name.
    since_ms: HashMap<String, i64>,
    refresh_at: Instant,
}

/// Samples that are with the writer, kept in case they have to be submitted again.
struct PendingWrite {
    samples: Vec<HostSample>,
    result: Receiver<Result<(), StoreError>>,
}

/// Starts the thread, which ends soon after the broker begins to stop.
pub(crate) fn start(parts: &BrokerParts, services: &HostServices) -> Result<(), BrokerError> {
    let now = monotonic();
    let liveness = LivenessLoop {
        registry: parts.registry.clone(),
        store: parts.store.clone(),
        plane: Arc::clone(&parts.plane),
        hosts: Arc::clone(&services.hosts),
        net_counts: Arc::clone(&services.net_counts),
        writes: Arc::clone(&services.writes),
        tracker: LivenessTracker::default(),
        started_at: now,
        shards: OwnShards::Unknown,
        retired: RetiredHosts { targets_mark: None, since_ms: HashMap::new(), refresh_at: now },
        nodes: NodeWatch::start(&parts.config.settings),
        hosts_at_peers: HashMap::new(),
        ask_peers_at: now,
        listening_since: now,
        pending_write: None,
    };

    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-up", move || liveness.run(&stopping))
}

impl LivenessLoop {
    fn run(mut self, stopping: &StopFlag) {
        while !stopping.is_set() {
            self.refresh_own_hosts();
            self.observe_hosts();
            self.write_samples();

            // A stopping broker unparks this thread, but parking may also end for no reason.
            let wake_at = self.started_at + Duration::from_millis(self.tracker.wake_ms());
            while !stopping.is_set() {
                let left = wake_at.saturating_duration_since(monotonic());
                if left.is_zero() {
                    break;
                }
                std::thread::park_timeout(left);
            }
        }
    }

    /// Finds out on which hosts this broker has to report.
    fn refresh_own_hosts(&mut self) {
        let shards = match self.plane.is_clustered().then(|| self.plane.report()) {
            None => OwnShards::All,
            Some(Ok(report)) => OwnShards::of(&report),
            Some(Err(_)) => OwnShards::Unknown,
        };
        let have_changed = self.shards != shards;
        self.shards = shards;
        if have_changed {
            self.listening_since = monotonic();
        }

        // Peers are also asked while nothing changes, so that a host that dies together with its broker is known.
        let now = monotonic();
        if matches!(self.shards, OwnShards::Some(_)) && (have_changed || self.ask_peers_at <= now) {
            self.ask_peers_at = now + ASK_PEERS_EVERY;
            self.register_inherited_hosts();
            self.reconcile_with_agreed_hosts();
        }

        if self.retired.refresh_at <= now {
            self.retired.refresh_at = now + REFRESH_RETIRED_EVERY;
            self.retired.refresh(&self.plane, &self.hosts);
        }
    }

    /// Registers the hosts whose shards this broker owns by now, and that were never connected here.
    fn register_inherited_hosts(&mut self) {
        let listed = self.hosts.at_peers();
        self.hosts_at_peers.extend(listed.into_iter().map(|info| (HostId(info.hello.host), info)));

        for (id, info) in self.hosts_at_peers.extract_if(|id, _| self.shards.contain(*id)) {
            // The peer's list may be a minute old or more, so it never replaces what is known here.
            // Of a known host only the times are merged, on which an ephemeral one retires.
            if self.registry.host(id).is_none() || self.registry.grants().hosts.contains_key(&id) {
                self.registry.restore(HostInfo { connected: false, ..info });
            }
        }
    }

    /// Registers the hosts that only the agreed state still knows, as after a power cut from which their broker has not
    /// returned. In turn it has those recorded that have not said hello since the cluster was created.
    fn reconcile_with_agreed_hosts(&self) {
        // If the plane does not answer, the next turn will do.
        let shards = self.shards.clone();
        let Ok(mut agreed) = self.plane.read(move |state| {
            HashMap::<_, _>::from_iter(hosts::all(state).filter(|(id, _)| shards.contain(*id)))
        }) else {
            return;
        };

        let mut unrecorded = Vec::new();
        self.registry.each_host(&mut |info, _| {
            let id = HostId(info.hello.host);
            let is_own = self.shards.contain(id);
            if agreed.remove(&id).is_none() && is_own && info.connected {
                unrecorded.push(info.clone());
            }
        });

        for (id, record) in agreed {
            self.registry.restore(host_record::host_info(id, record));
        }
        for info in unrecorded.iter().take(RECORDED_AT_ONCE) {
            // With the present time, a host that was just retired would seem to have sent since.
            if !self.plane.register_host(&info.hello, info.last_seen_ms) {
                break;
            }
        }
    }

    fn observe_hosts(&mut self) {
        // While this broker reads no frames, a host's silence says nothing about the host.
        let now = monotonic();
        let counts = lock(&self.net_counts).clone();
        let is_reading = counts.turned_at.is_some_and(|at| now < at + NETWORK_STALL);
        let is_listening = counts.storing && is_reading;
        let now_ms = elapsed_ms(self.started_at);
        self.tracker.begin_pass(LivenessTick { now_ms, wall_ms: wall_ms(), is_listening });

        if !is_listening {
            self.listening_since = now;
        }

        let grants = self.registry.grants();
        let searching = self.registry.take_searching();
        let mut changes = Vec::new();
        self.registry.each_host(&mut |info, certificates| {
            let id = HostId(info.hello.host);
            let grant = grants
                .hosts
                .get(&id)
                .filter(|it| it.terms.ephemeral_ms.is_some() && self.shards.contain(id));
            let change = grant.and_then(|it| {
                let node = self.nodes.as_mut().map(|nodes| nodes.state_of(&info.hello.instance));
                ephemeral::change_for(
                    it,
                    info,
                    node.unwrap_or(NodeState::Absent),
                    wall_ms(),
                    elapsed_ms(self.listening_since).cast_signed(),
                )
            });
            changes.extend(change.map(|it| it.command(Some(id))));
            let has_left = grant.is_some()
                && (grants.is_retired(info) || self.registry.events().was_stopped(id));

            // Nobody expects a revoked or retired host to send, so it is not reported as down.
            let is_expected =
                !certificates.is_revoked() && !self.retired.contains(info) && !has_left;

            // Without a leader, nobody may be reporting on the host.
            if is_expected && (searching.contains(&id) || self.shards == OwnShards::Unknown) {
                self.tracker.await_samples(&info.hello);
            }
            if is_expected && self.shards.contain(id) {
                let HostInfo { hello, last_seen_ms, .. } = info;
                self.tracker.observe_host(HostAccount { hello, last_seen_ms: *last_seen_ms });
            }
        });

        self.store.set_awaited_hosts(self.tracker.awaited_hosts());
        self.store.set_awaited_hosts_expiry(self.tracker.awaited_hosts_expiry_ms());

        // The next pass finds the others, and those that were lost.
        changes
            .into_iter()
            .take(CHANGES_AT_ONCE)
            .for_each(|it| self.plane.propose_without_waiting(it));
    }

    /// Submits the samples that are due, once the previous ones are stored.
    fn write_samples(&mut self) {
        let samples = match self.pending_write.take() {
            None => self.tracker.finish_pass(|id| self.shards.contain(id)),
            Some(write) => match write.result.try_recv() {
                // Nothing piles up behind a slow writer: the next write reports how things are then.
                Err(TryRecvError::Empty) => {
                    self.pending_write = Some(write);
                    return;
                }
                Ok(Ok(())) => self.tracker.finish_pass(|id| self.shards.contain(id)),
                // The store failed, and logs why, or its queue was full. The same samples are tried again.
                Ok(Err(_)) | Err(TryRecvError::Disconnected) => write.samples,
            },
        };

        if !samples.is_empty() {
            let result = self.writes.submit_host_samples(samples.clone());
            self.pending_write = Some(PendingWrite { samples, result });
        }
    }
}

impl OwnShards {
    fn of(report: &ClusterReport) -> Self {
        if report.left {
            return Self::Some(Vec::new());
        }
        // Without a leader this broker may be cut off, and its shards may have other owners by now.
        if report.leader.is_none() {
            return Self::Unknown;
        }

        // A cluster of one gives out no shards at first, and takes every host.
        let is_only = report.members.len() == 1;
        let is_own = |owner: &u64| *owner == report.me || *owner == 0 && is_only;
        Self::Some(report.owners.iter().map(is_own).collect())
    }

    fn contain(&self, host: HostId) -> bool {
        match self {
            Self::All => true,
            Self::Some(own) => own.get(usize::from(Shard::of(host).0)).copied().unwrap_or(false),
            Self::Unknown => false,
        }
    }
}

impl RetiredHosts {
    /// Reads the retired hosts from the agreed state, and passes the removed ones on to `hosts`.
    fn refresh(&mut self, plane: &PlaneHandle, hosts: &HostService) {
        // The whole list is copied out of the plane's thread only when it has changed.
        let Ok(mark) = plane.read(targets::mark) else { return };
        if self.targets_mark == Some(mark) {
            return;
        }
        let Ok(all) = plane.read(targets::targets) else { return };

        let removed = all.iter().filter(|target| target.removed_ms != 0);
        hosts.set_removed(removed.map(|target| (target.name.clone(), target.removed_ms)).collect());
        // A removed host stays retired even if its name is in use again, for a check or by discovery.
        let ended =
            all.into_iter().map(|target| (target.name, target.retired_ms.max(target.removed_ms)));
        self.since_ms = ended.filter(|(_, since_ms)| *since_ms != 0).collect();
        self.targets_mark = Some(mark);
    }

    fn contains(&self, info: &HostInfo) -> bool {
        // A host that has sent since it was retired is in use again.
        let since_ms = self.since_ms.get(&info.hello.instance);
        since_ms.is_some_and(|since_ms| info.last_seen_ms <= *since_ms)
    }
}

/// The network loop publishes its counts twice a second. If they are older than this, it hears nobody.
const NETWORK_STALL: Duration = Duration::from_secs(2);
const ASK_PEERS_EVERY: Duration = Duration::from_secs(60);
const REFRESH_RETIRED_EVERY: Duration = Duration::from_secs(2);
/// A quarter of the queue to the control plane.
const RECORDED_AT_ONCE: usize = 1024;
const CHANGES_AT_ONCE: usize = 16;
