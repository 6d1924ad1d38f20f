//! The uplink's status, as other threads see it.

/// A snapshot of an uplink's state and counters.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct UplinkStatus {
    /// Whether a broker takes frames now.
    pub streaming: bool,
    /// The broker dialled last.
    pub broker: String,
    /// Connections made.
    pub connections: u64,
    /// Frames handed to QUIC, repetitions included.
    pub frames_sent: u64,
    /// The last sequence number acknowledged.
    pub acknowledged_seq: u64,
    /// Frames waiting for an acknowledgement.
    pub unacknowledged: usize,
    /// Frames that could not be sent. Either their schema was evicted, which is reported as a loss, or they
    /// do not open, which is a bug.
    pub unsendable: u64,
    /// Ticks whose rows the sampler's thread sent, with the network's asleep.
    pub quiet_ticks: u64,
    /// Connections in a row that ended, or were not made, before anything was acknowledged.
    pub failures: u32,
    /// Why the last connection ended, or was not made.
    pub last_error: String,
}
