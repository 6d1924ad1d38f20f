//! The plan of a run. It is drawn from the seed before the run begins, so that faults that do not matter
//! for a failure can be left out one by one.

use crate::random::random_stream;
use strobe_wire::random::SeededRandom;

/// Everything that determines a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunPlan {
    /// The seed of all decisions made during the run: losses, delays, torn writes, how long a restart
    /// takes.
    pub seed: u64,
    /// Brokers at the beginning; 1 is a broker by itself, in no cluster.
    pub brokers: u64,
    /// Hosts, each with its agent.
    pub hosts: u64,
    /// The Redis that the brokers share.
    pub shared: RedisMode,
    /// The faults, in order of time.
    pub troubles: Vec<PlannedFault>,
    /// How long the faults go on before everything is healed.
    pub suffering_ms: u64,
}

/// Which Redis brokers write to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RedisMode {
    /// No Redis.
    Nothing,
    /// One server, with a replica.
    Server,
    /// Three servers, each with a part of the shards and a replica.
    Cluster,
    /// One server, which must have a row before it is acknowledged: `durability = "wal+redis"`. There is
    /// one broker, or a cluster whose owners recover what lost brokers have left there.
    Log,
}

/// Something that goes wrong, or is done by an operator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlannedFault {
    /// Its number in the seed's whole plan, counted from 1.
    pub number: usize,
    /// When it happens, counted from the start of the faults.
    pub at_ms: u64,
    /// The kind of fault.
    pub what: FaultKind,
    /// Selects the machine that it hits, modulo the number of candidates at that time.
    pub who: u64,
    /// Selects a second machine in the same way.
    pub whom: u64,
    /// How long it lasts.
    pub for_ms: u64,
    /// A parameter whose meaning depends on the kind: a percentage, a number of calls, a choice.
    pub much: u64,
}

/// A kind of fault or operator's action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FaultKind {
    /// A machine with a broker loses power.
    Kill,
    /// A machine loses power during a call to the disk of its store.
    DieAtStore,
    /// A machine loses power during a call to the disk of its control plane.
    DieAtControl,
    /// A broker's process is frozen for a while.
    Stop,
    /// A disk is full.
    FullDisk,
    /// A disk is nearly full.
    LowDisk,
    /// A disk is slow.
    SlowDisk,
    /// A sync of the store fails once.
    FailSync,
    /// A sync of a directory fails once.
    FailDirectory,
    /// A sync of the control plane's store fails once.
    FailControl,
    /// A broker is partitioned from one other machine or from all, in one direction or both.
    Part,
    /// An agent is partitioned from all brokers, in one direction or both.
    PartAgent,
    /// A link gets slow, and drops what waits too long.
    Clog,
    /// The whole network loses, delays and damages.
    BadNetwork,
    /// All faults of the network end.
    GoodNetwork,
    /// An agent starts again.
    RestartAgent,
    /// An agent's wall clock is set an hour ahead or back.
    AgentClock,
    /// A broker's wall clock is set some seconds ahead or back.
    BrokerClock,
    /// An operator moves the shard of a host.
    Move,
    /// Another broker joins.
    Join,
    /// A broker is drained.
    Drain,
    /// The lead is handed over.
    Transfer,
    /// A version of the configuration is written.
    Configure,
    /// A host is registered.
    Register,
    /// A Redis fails over to a replica that lacks the last writes.
    LagRedis,
    /// A Redis starts again with nothing.
    EmptyRedis,
    /// A Redis closes its connections between two commands.
    CutRedis,
    /// A Redis answers nobody for a time.
    HangRedis,
    /// A Redis is out of memory.
    FullRedis,
}

impl RunPlan {
    /// Draws the plan of a seed, with faults for half a minute or for the given hours.
    #[must_use]
    pub fn of(seed: u64, hours: Option<u64>) -> Self {
        let mut rng = random_stream(seed, 0);
        let brokers = if seed.is_multiple_of(4) { 1 } else { 3 + rng.below(3) };
        let hosts = 1 + rng.below(HOSTS_MAX);
        let shared = match seed % 16 {
            0 | 8 | 9 => RedisMode::Log,
            6 => RedisMode::Server,
            11 => RedisMode::Cluster,
            _ => RedisMode::Nothing,
        };

        let suffering_ms = hours.map_or(SUFFERING_MS, |hours| hours * 3_600_000);
        // Some runs have dense faults, others one now and then.
        let pause_ms = [300, 700, 2_000][rng.index(3)];
        let mut troubles = draw_faults(&mut rng, KINDS, pause_ms, suffering_ms, 1);

        // The faults of Redis have their own random stream, and are numbered after the others.
        if shared != RedisMode::Nothing {
            let mut rng = random_stream(seed, 3);
            let pause_ms = [1_000, 3_000, 8_000][rng.index(3)];
            let first = 1 + troubles.len();
            troubles.extend(draw_faults(&mut rng, REDIS, pause_ms, suffering_ms, first));
            troubles.sort_by_key(|fault| fault.at_ms);
        }
        Self { seed, brokers, hosts, shared, troubles, suffering_ms }
    }

    /// Keeps only the faults with these numbers, and heals everything after `suffering_ms`.
    #[must_use]
    pub fn only(mut self, numbers: &[usize], suffering_ms: u64) -> Self {
        self.troubles.retain(|fault| numbers.contains(&fault.number));
        self.suffering_ms = suffering_ms;
        self
    }
}

/// Draws faults of these kinds until `suffering_ms`, on average `pause_ms` apart, numbered from `first`.
fn draw_faults(
    rng: &mut SeededRandom,
    kinds: &[FaultKind],
    pause_ms: u64,
    suffering_ms: u64,
    first: usize,
) -> Vec<PlannedFault> {
    let (mut troubles, mut at_ms) = (Vec::new(), 0);
    loop {
        at_ms += 1 + rng.below(2 * pause_ms);
        if suffering_ms <= at_ms {
            return troubles;
        }

        let what = kinds[rng.index(kinds.len())];
        let for_ms = match what {
            FaultKind::FullDisk | FaultKind::PartAgent => rng.below(15_000),
            FaultKind::LowDisk | FaultKind::SlowDisk | FaultKind::AgentClock => rng.below(8_000),
            _ => 200 + rng.below(5_000),
        };

        // Which machines will be running is not known yet, so these are reduced when the fault is injected.
        let (who, whom, much) = (rng.below(1 << 20), rng.below(1 << 20), rng.below(1 << 20));
        let number = first + troubles.len();
        troubles.push(PlannedFault { number, at_ms, what, who, whom, for_ms, much });
    }
}

/// The kinds to draw from. One that is listed more often is drawn more often.
const KINDS: &[FaultKind] = &[
    FaultKind::Kill,
    FaultKind::Kill,
    FaultKind::DieAtStore,
    FaultKind::DieAtStore,
    FaultKind::DieAtControl,
    FaultKind::DieAtControl,
    FaultKind::Stop,
    FaultKind::Stop,
    FaultKind::FullDisk,
    FaultKind::LowDisk,
    FaultKind::SlowDisk,
    FaultKind::FailSync,
    FaultKind::FailSync,
    FaultKind::FailDirectory,
    FaultKind::FailControl,
    FaultKind::Part,
    FaultKind::Part,
    FaultKind::Part,
    FaultKind::PartAgent,
    FaultKind::PartAgent,
    FaultKind::Clog,
    FaultKind::BadNetwork,
    FaultKind::BadNetwork,
    FaultKind::GoodNetwork,
    FaultKind::RestartAgent,
    FaultKind::RestartAgent,
    FaultKind::AgentClock,
    FaultKind::BrokerClock,
    FaultKind::Move,
    FaultKind::Move,
    FaultKind::Move,
    FaultKind::Join,
    FaultKind::Drain,
    FaultKind::Transfer,
    FaultKind::Configure,
    FaultKind::Configure,
    FaultKind::Register,
];
/// The kinds of Redis faults, weighted in the same way.
const REDIS: &[FaultKind] = &[
    FaultKind::LagRedis,
    FaultKind::LagRedis,
    FaultKind::EmptyRedis,
    FaultKind::CutRedis,
    FaultKind::CutRedis,
    FaultKind::HangRedis,
    FaultKind::FullRedis,
];
pub(crate) const HOSTS_MAX: u64 = 3;
const SUFFERING_MS: u64 = 30_000;
