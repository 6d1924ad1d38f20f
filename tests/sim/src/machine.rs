//! What outlives a process: a broker's machine with its disks and clock, and a monitored host.

use super::agent::SimAgent;
use super::broker::SimBroker;
use super::clock::SimClock;
use super::disk::SimDisk;
use super::ledger::SeriesSample;
use super::logs::{SimLogAgent, SimLogFile};
use std::collections::{BTreeSet, VecDeque};
use std::sync::mpsc::Receiver;
use strobe_broker::cluster::PlaneResponse;
use strobe_cluster::simulated_disk::RedbDisk;
use strobe_store::StoreConfig;

/// The machine of a broker. All times are the world's, in microseconds.
pub(crate) struct BrokerMachine {
    pub(crate) clock: SimClock,
    pub(crate) disk: SimDisk,
    pub(crate) control_disk: RedbDisk,
    pub(crate) config: StoreConfig,
    /// It belongs to the cluster.
    pub(crate) joined: bool,
    pub(crate) broker: Option<SimBroker>,
    pub(crate) lives: u64,
    /// When a crashed broker starts again. `u64::MAX` is never.
    pub(crate) back_at: u64,
    pub(crate) stopped_until: u64,
    pub(crate) wake_at: u64,
    pub(crate) turned_at: u64,
    pub(crate) slow_until: u64,
    pub(crate) full_until: u64,
    pub(crate) low_until: u64,
    pub(crate) skewed_until: u64,
    /// When an operator restarts the broker, because its control plane has ended.
    pub(crate) restart_at: Option<u64>,
    /// The samples that departing brokers handed over to this one.
    pub(crate) adopted: BTreeSet<SeriesSample>,
    /// Those too that it began to adopt. After a crash it may have some of them, although another broker took over.
    pub(crate) offered: BTreeSet<SeriesSample>,
    /// The broker that took this one's samples when it was drained.
    pub(crate) adopted_by: Option<u64>,
    /// The operators' requests that wait for a response.
    pub(crate) pending_requests: VecDeque<(Receiver<PlaneResponse>, OperatorRequest)>,
}

/// What an operator waits for.
pub(crate) enum OperatorRequest {
    /// The admission of the broker on this machine.
    Join(u64),
    /// A new version of the configuration: the number of its base, and its text.
    Version(u64, String),
    /// The registration of this host.
    Register(u128),
    /// The write of this number in the history.
    Write(usize),
    /// The read of this number in the history, and where its value arrives.
    Read(usize, Receiver<u64>),
    /// Anything else.
    Other,
}

/// A host's log file, and what sends it.
pub(crate) struct HostLogs {
    pub(crate) file: SimLogFile,
    pub(crate) agent: SimLogAgent,
}

/// A monitored host with its agent.
pub(crate) struct HostMachine {
    pub(crate) agent: SimAgent,
    /// `None` in a run without logs.
    pub(crate) logs: Option<HostLogs>,
    pub(crate) clock: SimClock,
    pub(crate) wake_at: u64,
    pub(crate) skewed_until: u64,
}
