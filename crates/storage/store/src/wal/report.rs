//! What opening a store reports to its owner.

use strobe_wire::ids::{BootId, HostId};

/// What was found when the store was opened.
#[derive(Clone, Debug, Default)]
pub struct RecoveryReport {
    /// Frames that the WAL still holds, as ranges of sequence numbers.
    pub seen: Vec<DurableFrames>,
    /// WAL records that were replayed.
    pub records: u64,
    /// One message for each damaged place. Everything else was kept.
    pub damage: Vec<String>,
    /// The first of them that is not a torn record, which any crash can leave.
    pub serious_damage: Option<String>,
}

/// Frames of one boot of one host that are durable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DurableFrames {
    /// The host.
    pub host: HostId,
    /// Its boot.
    pub boot: BootId,
    /// First and last sequence numbers, both included, ascending.
    pub ranges: Vec<(u64, u64)>,
}
