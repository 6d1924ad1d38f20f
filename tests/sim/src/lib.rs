//! A whole cluster in one process and one thread, on virtual clocks, with faults from a seed.
//!
//! **Real:** the agents' sealer, ring and uplink; every link (QUIC and TLS); the brokers' sessions, ingest, write
//! loop, registry and store, with WAL, sealing, rollups and recovery; the control plane with its node, controller
//! and redb. In two seeds of seven also the log uplink, the log writer and the log store.
//!
//! **Simulated:**
//! - Time, each machine's clocks, and the interleaving of threads.
//! - The network. It loses, duplicates, delays, reorders and damages datagrams. Links are cut one way or both,
//!   flap and congest.
//! - The disks. They die at any call, and tear, flip or forget what was not synced. They are full (with or without
//!   notice), nearly full or slow, and fail a sync of a file, a directory or the control plane. Journals commit by
//!   plain calls on one disk and as with io_uring on the next.
//! - The agents' lives, each from a start to a restart. Half of them spool in memory what their ring cannot hold.
//! - Operators, who move shards, add and drain brokers, transfer the leadership and write the configuration.
//! - Redis, at the level of its protocol, in five seeds of sixteen. The brokers' mirror and log write to it, and
//!   at the end a store with an empty disk reads from it.
//!
//! A quarter of the seeds has a single broker. Some brokers keep raw samples for minutes only, some have little space.
//!
//! ```text
//!  RunPlan::of(seed) --faults--> World: form | inject faults | heal | settle | check --> RunStats, or a panic
//!       ^                          |   after every turn: AgreementChecker (raft, owners, state)
//!       +--- shrink: fewer --------+   at the end: FrameLedger (rows, losses, duplicates), log lines
//! ```
//!
//! Every decision comes from the plan, its seed and the virtual clocks. Keys are derived from numbers, signatures
//! have a fixed length, and connection ids and whatever else affects a datagram's length come from seeds. What is
//! still random (TLS nonces) decides nothing. So a plan determines its run, down to the last datagram.
//!
//! A violated invariant panics with a message that names it. Agents and brokers do not link this crate; `strobe`
//! does, for `strobe sim`.

mod agent;
mod agreement;
mod broker;
mod clock;
mod disk;
mod failpoint;
mod keys;
mod ledger;
pub mod linearizability;
mod live_settings;
mod logs;
mod machine;
mod mirror;
mod network;
mod plan;
mod random;
mod redis;
mod run_stats;
mod shrink;
mod trace;
mod turn;
mod world;

pub use failpoint::PlantedBug;
pub use keys::FleetKeys;
pub use logs::PlantedLogBug;
pub use plan::{FaultKind, PlannedFault, RedisMode, RunPlan};
pub use run_stats::{RunStats, TROUBLES};
pub use shrink::shrink;
pub use trace::TraceSink;
pub use world::OutageRecovery;

use world::World;

/// Everyone's keys, the same for every run.
#[must_use]
pub fn keys() -> FleetKeys {
    FleetKeys::new(&world::HOSTS)
}

/// Runs a plan.
///
/// # Panics
/// An invariant is violated.
#[must_use]
pub fn run(plan: RunPlan, keys: &FleetKeys, trace: TraceSink) -> RunStats {
    World::new(plan, keys, None, trace).with_logs(None).run()
}

/// Cuts the hosts of a plan off from a single broker for `outage_ms`, and measures how they catch up from
/// their spools on disk. The plan's faults are left out.
///
/// # Panics
/// An invariant is violated.
#[must_use]
pub fn run_outage(plan: &RunPlan, keys: &FleetKeys, outage_ms: u64) -> OutageRecovery {
    let plan = RunPlan { brokers: 1, troubles: Vec::new(), ..plan.clone() };
    World::new(plan, keys, None, TraceSink::default()).run_outage(outage_ms)
}

/// Like [`run_outage`], with rings that fill before the first acknowledgement can come.
///
/// # Panics
/// An invariant is violated.
#[must_use]
pub fn run_outage_with_small_rings(
    plan: &RunPlan,
    keys: &FleetKeys,
    outage_ms: u64,
) -> OutageRecovery {
    let plan = RunPlan { brokers: 1, troubles: Vec::new(), ..plan.clone() };
    World::new(plan, keys, None, TraceSink::default()).with_small_rings().run_outage(outage_ms)
}

/// Breaks each kind of link among three brokers and their agents for `cut_ms`. Returns how often hosts moved.
///
/// # Panics
/// An invariant is violated.
#[must_use]
pub fn run_broken_links(plan: &RunPlan, keys: &FleetKeys, cut_ms: u64) -> usize {
    let plan = RunPlan {
        brokers: 3,
        hosts: 3,
        shared: RedisMode::Nothing,
        troubles: Vec::new(),
        ..plan.clone()
    };
    World::new(plan, keys, None, TraceSink::default()).run_broken_links(cut_ms)
}

/// Kills or freezes one of three brokers `count` times. Returns, for each time, the longest that an agent
/// went without an acknowledgement, in milliseconds. The plan's faults are left out.
///
/// # Panics
/// An invariant is violated.
#[must_use]
pub fn kills(plan: &RunPlan, keys: &FleetKeys, count: u64, trace: TraceSink) -> Vec<u64> {
    let plan =
        RunPlan { brokers: 3, shared: RedisMode::Nothing, troubles: Vec::new(), ..plan.clone() };
    World::new(plan, keys, None, trace).run_kills(count)
}

/// Runs a plan with a planted bug in the path of logs.
///
/// # Panics
/// An invariant is violated, which means that the bug was found.
#[cfg(feature = "plant")]
#[must_use]
pub fn run_planted_in_logs(plan: RunPlan, keys: &FleetKeys, plant: PlantedLogBug) -> RunStats {
    World::new(plan, keys, None, TraceSink::default()).with_logs(Some(plant)).run()
}

/// Runs a plan with a planted bug.
///
/// # Panics
/// An invariant is violated, which means that the bug was found.
#[cfg(feature = "plant")]
#[must_use]
pub fn run_planted(
    plan: RunPlan,
    keys: &FleetKeys,
    plant: PlantedBug,
    trace: TraceSink,
) -> RunStats {
    use strobe_store::redis;
    redis::plant(if let PlantedBug::Redis(bug) = plant { Some(bug) } else { None });
    strobe_journal::plant(if let PlantedBug::Journal(bug) = plant { Some(bug) } else { None });

    // These two bugs are switched on outside the world, so they must be switched off after a panic too.
    let stats = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        World::new(plan, keys, Some(plant), trace).run()
    }));
    redis::plant(None);
    strobe_journal::plant(None);
    stats.unwrap_or_else(|why| std::panic::resume_unwind(why))
}
