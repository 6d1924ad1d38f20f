//! The counters and gauges of the network side, for `/metrics` and a broker's vitals.

use super::certificates::CertificateCounts;
use std::time::Instant;
use strobe_broker_metrics::ingest::IngestCounts;

/// A snapshot of the network side's counters and gauges.
#[derive(Clone, Debug, Default)]
pub struct SessionCounts {
    /// Frames accepted, refused and lost.
    pub ingest: IngestCounts,
    /// Open sessions of agents.
    pub sessions: usize,
    /// Open connections of all kinds.
    pub connections: usize,
    /// Streams subscribed to the live feed.
    pub subscribers: usize,
    /// Frames handed to the writer and not yet on disk.
    pub frames_in_flight: usize,
    /// Acknowledgements sent.
    pub acks: u64,
    /// Agents' streams whose acknowledgements wait for Redis.
    pub acks_waiting: usize,
    /// An upper bound of the 99th percentile of recent acknowledgement latencies.
    pub ack_ms_p99: Option<u64>,
    /// Certificates issued, renewed, expired and revoked.
    pub certificates: CertificateCounts,
    /// TLS handshakes that failed.
    pub handshakes_failed: u64,
    /// Connections refused for lack of room or because of their role.
    pub connections_refused: u64,
    /// Whether the store accepts frames.
    pub storing: bool,
    /// `None` unless this broker is in a cluster.
    pub cluster: Option<PeerCounts>,
    /// When the snapshot was taken. The network loop fills this in.
    pub turned_at: Option<Instant>,
}

/// The counters and gauges that only a broker in a cluster has.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PeerCounts {
    /// Other brokers that this one is connected to.
    pub connected: usize,
    /// Messages for the control plane that were dropped because its queue was full.
    pub dropped: u64,
    /// Agents redirected to another broker.
    pub redirects: u64,
    /// Shards that this broker owns.
    pub shards: usize,
}
