//! The timing and the limits of a node.

use crate::failpoint::PlantedBug;
use std::time::Duration;

/// How quickly brokers detect a failure. All brokers of a cluster use the same timing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RaftTiming {
    /// The interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// An election begins when the leader has been silent for 1 to 1.5 times this long.
    pub election_min: Duration,
}

/// The settings of a [`crate::ClusterNode`].
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// An election begins when the leader has been silent for 1 to 1.5 times this long.
    pub election_min: Duration,
    /// Applied entries that are kept for lagging followers. One that lags further gets a snapshot.
    pub log_keep: u64,
    /// After this long, a proposal's outcome is reported as unknown, and a read as failed.
    pub patience: Duration,
    /// Bytes of one chunk of a snapshot.
    pub chunk_bytes: usize,
    /// The rate of rebalancing. The shards of a failed broker move at once, regardless of it.
    pub moves_per_second: usize,
    /// The seed from which election timeouts are drawn.
    pub seed: u64,
    /// A bug to inject; does nothing without the feature `plant`.
    pub plant: Option<PlantedBug>,
}

impl RaftTiming {
    /// The default timing of a broker.
    pub const USUAL: Self =
        Self { heartbeat: Duration::from_millis(500), election_min: Duration::from_secs(1) };
}

impl NodeConfig {
    /// Returns the default settings of a broker.
    #[must_use]
    pub fn usual(seed: u64) -> Self {
        Self::paced(seed, RaftTiming::USUAL)
    }

    /// Returns the default settings with another timing.
    #[must_use]
    pub fn paced(seed: u64, RaftTiming { heartbeat, election_min }: RaftTiming) -> Self {
        Self {
            heartbeat,
            election_min,
            log_keep: 4096,
            patience: Duration::from_secs(10),
            chunk_bytes: 64 << 10,
            moves_per_second: 16,
            seed,
            plant: None,
        }
    }

    /// The length of one of raft's ticks.
    pub(crate) fn tick(&self) -> Duration {
        self.heartbeat / HEARTBEAT_TICKS
    }

    pub(crate) fn raft(&self, id: u64, applied: u64) -> raft::Config {
        let tick_us = self.tick().as_micros().max(1);
        let election = usize::try_from(self.election_min.as_micros().div_ceil(tick_us));

        // Raft counts in ticks, and refuses an election timeout that is not longer than a heartbeat.
        let election = election.unwrap_or(usize::MAX / 4).max(2 * HEARTBEAT_TICKS as usize);

        raft::Config {
            id,
            applied,
            heartbeat_tick: HEARTBEAT_TICKS as usize,
            election_tick: election,
            min_election_tick: election,
            max_election_tick: election + election / 2,
            max_size_per_msg: MESSAGE_BYTES,
            max_inflight_msgs: IN_FLIGHT_MESSAGES,
            max_uncommitted_size: UNCOMMITTED_BYTES,
            max_committed_size_per_ready: READY_BYTES,
            // A leader that is cut off steps down, and a node that was cut off cannot depose a working
            // leader with its higher term when it returns.
            check_quorum: true,
            pre_vote: true,
            ..raft::Config::default()
        }
    }
}

/// A tick is 50 ms at the default heartbeat.
const HEARTBEAT_TICKS: u32 = 10;
const MESSAGE_BYTES: u64 = 256 << 10;
const IN_FLIGHT_MESSAGES: usize = 64;
const UNCOMMITTED_BYTES: u64 = 8 << 20;
const READY_BYTES: u64 = 1 << 20;
const _: () = assert!(MESSAGE_BYTES <= UNCOMMITTED_BYTES);
