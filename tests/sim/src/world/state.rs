//! The state of a run, which the other files of this folder act on.

use crate::agreement::AgreementChecker;
use crate::failpoint::PlantedBug;
use crate::keys::FleetKeys;
use crate::ledger::FrameLedger;
use crate::linearizability::RegisterOperation;
use crate::logs::PlantedLogBug;
use crate::machine::{BrokerMachine, HostMachine};
use crate::mirror::RedisSetup;
use crate::network::SimNetwork;
use crate::plan::RunPlan;
use crate::random::random_stream;
use crate::run_stats::RunStats;
use crate::trace::TraceSink;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;
use strobe_wire::ids::HostId;
use strobe_wire::random::SeededRandom;

/// The whole state of one run.
pub(crate) struct World<'a> {
    pub(super) plan: RunPlan,
    pub(super) keys: &'a FleetKeys,
    pub(super) planted_bug: Option<PlantedBug>,
    pub(super) has_logs: bool,
    pub(super) planted_log_bug: Option<PlantedLogBug>,
    pub(super) trace: TraceSink,
    /// The Redis that the brokers share, if any.
    pub(super) redis_setup: Option<RedisSetup>,
    /// Microseconds since the beginning.
    pub(super) now: u64,
    pub(super) start: Instant,
    /// The wall time of the run's beginning. Moving it makes all wall clocks jump.
    pub(super) base_ns: i64,
    /// Decides the details of machines and faults.
    pub(super) rng: SeededRandom,
    /// Decides how long the brokers' work takes.
    pub(super) work_rng: SeededRandom,
    pub(super) hosts: Vec<HostMachine>,
    pub(super) machines: BTreeMap<u64, BrokerMachine>,
    pub(super) network: SimNetwork,
    pub(super) tick_next: u64,
    pub(super) injects_faults: bool,
    /// Whether rows are spared from being given a wrong time.
    pub(super) has_exact_times: bool,
    pub(super) root: PathBuf,
    pub(super) ledger: FrameLedger,
    pub(super) agreement: AgreementChecker,
    pub(super) history: OperationHistory,
    pub(super) stats: RunStats,
}

/// The reads and writes made at the control plane, for the check of linearizability.
pub(super) struct OperationHistory {
    pub(super) rng: SeededRandom,
    pub(super) operations: Vec<RegisterOperation>,
    /// The indices of the writes that were refused, and so must have had no effect.
    pub(super) refused: Vec<usize>,
}

impl OperationHistory {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: random_stream(seed, 5), operations: Vec::new(), refused: Vec::new() }
    }
}

impl Drop for World<'_> {
    fn drop(&mut self) {
        // The brokers close their files before the directory is removed.
        self.machines.clear();
        let _ = std::fs::remove_dir_all(&self.root);
    }
}

/// The fleet; a run has the first one, two or three. Their shards differ.
pub(crate) const HOSTS: [HostId; 3] = [HostId(1), HostId(2), HostId(3)];
/// Added to a machine's number to give the id of its disk.
pub(super) const DISKS: u64 = 100;
pub(super) const DAY_END_NS: i64 = 20_700 * 86_400_000_000_000;
/// The short retention that some brokers have. It expires everything from before the clocks' jump.
pub(super) const RETENTION_MS: i64 = 660_000;
