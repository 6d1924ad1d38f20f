//! Builds a world: its machines and hosts, with their disks and links.

use super::shared_redis;
use super::state::{DAY_END_NS, DISKS, HOSTS, OperationHistory, RETENTION_MS, World};
use crate::agent::{SavedAgentState, SimAgent};
use crate::agreement::AgreementChecker;
use crate::clock::SimClock;
use crate::disk::SimDisk;
use crate::failpoint::PlantedBug;
use crate::keys::{BROKERS_MAX, FleetKeys};
use crate::ledger::FrameLedger;
use crate::machine::{BrokerMachine, HostMachine};
use crate::network::{SimNetwork, agent_address, broker_address};
use crate::plan::{RedisMode, RunPlan};
use crate::random::random_stream;
use crate::run_stats::RunStats;
use crate::trace::TraceSink;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::time::Instant;
use strobe_agent::remote_config::PushedVersion;
use strobe_cluster::NodeIdentity;
use strobe_cluster::simulated_disk::RedbDisk;
use strobe_journal::CommitMethod;
use strobe_store::StoreConfig;
use strobe_wire::ids::BootId;
use strobe_wire::link::{LinkConfig, LinkSide, QuicLink};
use strobe_wire::pki::TlsIdentity;

impl<'a> World<'a> {
    pub(crate) fn new(
        plan: RunPlan,
        keys: &'a FleetKeys,
        plant: Option<PlantedBug>,
        trace: TraceSink,
    ) -> Self {
        #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
        let start = Instant::now();

        let seed = plan.seed;
        let mut rng = random_stream(seed, 1);
        // Start less than a minute before midnight, when blocks and the rollups of minutes and hours fall
        // due.
        let base_ns = DAY_END_NS - 1_000_000_000 * rng.below(60_i64);
        let mut network = SimNetwork::new(seed);
        network.loss_percent = [0, 0, 2, 10, 25][rng.index(5)];

        let recovers_from_redis = plan.shared == RedisMode::Log && 1 < plan.brokers;
        let mut world = Self {
            root: folder(seed),
            redis_setup: shared_redis::install_redis(seed, plan.shared),
            keys,
            planted_bug: plant,
            has_logs: false,
            planted_log_bug: None,
            trace,
            now: 1_000,
            start,
            base_ns,
            rng,
            work_rng: random_stream(seed, 2),
            hosts: Vec::new(),
            machines: BTreeMap::new(),
            network,
            tick_next: 0,
            injects_faults: true,
            has_exact_times: false,
            ledger: FrameLedger::new(recovers_from_redis),
            agreement: AgreementChecker::default(),
            history: OperationHistory::new(seed),
            stats: RunStats::default(),
            plan,
        };

        // Machines that may join later exist from the start, because the disks are installed only once.
        for number in 1..=u64::from(BROKERS_MAX) {
            world.add_machine(number);
        }
        let disks = world.machines.values().map(|machine| machine.disk.clone());
        SimDisk::install(disks.collect());
        for number in 1..=world.plan.hosts {
            world.add_host(number);
        }
        world
    }

    fn add_machine(&mut self, id: u64) {
        let root = self.root.join(id.to_string());
        let ignores_syncs = self.planted_bug == Some(PlantedBug::NoSync);

        // The brokers of a cluster alternate between the two ways to commit.
        let uses_uring = (self.plan.seed / 4 + id).is_multiple_of(2);
        let commit_method = if uses_uring { CommitMethod::Uring } else { CommitMethod::Plain };
        let disk = SimDisk::new(
            &root,
            random_stream(self.plan.seed, 16 + id),
            commit_method,
            ignores_syncs,
        );

        // With a small head a store seals early all the time; with a large one, only when a window ends.
        let head_bytes_max = [2 << 10, 16 << 10, 1 << 20][self.rng.index(3)];
        let at = StoreConfig::at(root.join("state"));
        let mut config = StoreConfig { head_bytes_max, ..at };

        // Some stores keep raw samples for minutes only, and some have little space. A run that has to keep
        // everything draws the number too, but shifts it past both cases.
        match self.rng.index(4) + 4 * usize::from(self.keeps_everything()) {
            0 => config.raw_retention_ms = RETENTION_MS,
            1 => (config.bytes_max, config.wal_file_bytes) = (ROOM_BYTES, ROOM_BYTES / 8),
            _ => {}
        }

        // Monotonic clocks run up to 5 % fast or slow, and start up to 100 s apart.
        let (rate, ahead) = (950 + self.rng.below(101), self.rng.below(100_000_000));
        let machine = BrokerMachine {
            clock: SimClock::new(self.start, rate, ahead),
            disk,
            control_disk: RedbDisk::default(),
            config,
            joined: false,
            broker: None,
            lives: 0,
            back_at: u64::MAX,
            stopped_until: 0,
            wake_at: u64::MAX,
            turned_at: 0,
            slow_until: 0,
            full_until: 0,
            low_until: 0,
            skewed_until: 0,
            restart_at: None,
            adopted: BTreeSet::new(),
            offered: BTreeSet::new(),
            adopted_by: None,
            pending_requests: VecDeque::new(),
        };
        self.machines.insert(id, machine);
    }

    /// Whether this run expires nothing for age or space, so that the stores' limits may be changed.
    pub(super) fn keeps_everything(&self) -> bool {
        self.redis_setup.is_some() || self.plan.seed % 3 == 2
    }

    fn add_host(&mut self, number: u64) {
        let clock =
            SimClock::new(self.start, 950 + self.rng.below(101), self.rng.below(100_000_000));

        // An agent is configured with at most two brokers, and has to learn of the others.
        let brokers = (1..=self.plan.brokers.min(2)).map(|id| broker_address(id).to_string());
        let kept = SavedAgentState { brokers: brokers.collect(), config: PushedVersion::default() };
        let agent = self.start_agent(number, 1, kept, clock.at(self.now));
        self.hosts.push(HostMachine {
            agent,
            logs: None,
            clock,
            wake_at: self.now,
            skewed_until: 0,
        });
    }

    /// Starts a new life of the agent of host `number`.
    pub(super) fn start_agent(
        &self,
        number: u64,
        life: u64,
        kept: SavedAgentState,
        now: Instant,
    ) -> SimAgent {
        let index = usize::try_from(number - 1).expect("few hosts");
        let (host, boot) = (HOSTS[index], BootId(life.into()));
        let link = link(&self.keys.agents[index], LinkSide::Agent, host.0 << 32, boot.0);
        let mut agent = SimAgent::new(host, boot, agent_address(number, life), link, kept, now);
        agent.applies_partly = self.planted_bug == Some(PlantedBug::HalfApply);

        // In half of the runs agents have a spool. It is in memory, since only brokers have simulated
        // disks.
        if self.plan.seed.is_multiple_of(2) {
            agent.set_spool(NOWHERE.into());
        }
        agent
    }

    /// Creates the raft store of a broker.
    pub(super) fn create_raft_store(&mut self, id: u64) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        let identity = NodeIdentity { cluster: CLUSTER, broker: id, disk: DISKS + id };
        let database = machine.control_disk.database().expect("a new disk");

        // Broker 1 founds the cluster. The others start empty and get its state from the leader.
        let made = if id == 1 {
            let address = broker_address(1).to_string();
            strobe_cluster::RaftStore::init(
                &database,
                identity,
                &address,
                &strobe_cluster::AgreedState::default(),
            )
        } else {
            strobe_cluster::RaftStore::join(&database, identity)
        };
        made.expect("a new disk");
        machine.joined = true;
    }
}

/// Creates the run's directory, in memory if possible: a sync costs nothing there.
fn folder(seed: u64) -> PathBuf {
    let shared = PathBuf::from("/dev/shm");
    let root = if shared.is_dir() { shared } else { std::env::temp_dir() };

    // Several processes and test threads may run the same seed at once.
    let (pid, thread) = (std::process::id(), std::thread::current().id());
    let root = root.join(format!("strobe-simulation-{pid}-{thread:?}-{seed}"));
    let _ = std::fs::remove_dir_all(&root);
    std::fs::create_dir_all(&root).expect("a folder");
    root
}

pub(super) fn link(identity: &TlsIdentity, side: LinkSide, who: u128, life: u128) -> QuicLink {
    // Connection ids come from this seed: different for every machine and life, and the same in every run.
    let mut seed = [7; 32];
    seed[..16].copy_from_slice(&who.to_le_bytes());
    seed[16..].copy_from_slice(&life.to_le_bytes());

    QuicLink::new(&LinkConfig {
        identity: Some(identity.clone()),
        side,
        connections_max: 64,
        whole_datagrams: false,
        wall_s: u64::try_from(DAY_END_NS / 1_000_000_000).expect("positive"),
        seed: Some(seed),
        accept: None,
    })
    .expect("a link")
}

/// A path at which no directory can be created, which keeps a spool in memory.
const NOWHERE: &str = "/dev/null/spool";
const CLUSTER: u128 = 0x5afe;
/// Less than three hosts send in a run.
const ROOM_BYTES: u64 = 24 << 10;
