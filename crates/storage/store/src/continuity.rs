//! What the store knows of gaps in what hosts have sent.
//!
//! [`crate::write::interruptions`] notices them, and [`crate::read::late_hosts`] tells queries of those still to be filled.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use strobe_wire::ids::{BootId, HostId};

/// A moment before which series of a host may have ended without a stale marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HostInterruption {
    pub host: HostId,
    /// The time of the first row after it, or of the `up` sample that reports the host as down.
    pub at_ms: i64,
    pub is_down: bool,
}

/// A time in which samples were not stored or were held up, or were dated by a clock that has been set since.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DataOutage {
    /// A clause for people, such as "broker 2 cannot store samples".
    pub reason: String,
    pub length_ms: i64,
    /// 0 while it lasts.
    pub ended_ago_ms: i64,
}

/// Follows the newest frames of one host. Spooled frames are older, and interrupt nothing.
#[derive(Debug, Default)]
pub(crate) struct FrameContinuity {
    pub(crate) newest: Option<(BootId, u64)>,
    /// Whether frames are missing since the last row.
    pub(crate) is_interrupted: bool,
    /// The time of the first row after the last interruption.
    pub(crate) resumed_ms: i64,
    /// The time of the last spooled row. A spool is sent oldest first, so nothing earlier is still to come.
    pub(crate) spooled_ms: i64,
    /// Whether its last `up` was 0 or stale, and no row has come since.
    pub(crate) is_down: bool,
}

/// A host that is not known to be up or down, or has only just been heard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AwaitedHost {
    pub host: HostId,
    /// It is late unless it has a row after this time.
    pub due_ms: i64,
    /// The longest usual time between two of its rows.
    pub silence_ms: i64,
}

/// Both maps are by source. A query clones their `Arc`s, so that nobody waits for it.
#[derive(Debug, Default)]
pub(crate) struct LateHosts {
    pub(crate) awaited: Mutex<Arc<HashMap<u128, AwaitedHost>>>,
    /// When each began to send its spool.
    pub(crate) replays_began_ms: Mutex<Arc<HashMap<u128, i64>>>,
    pub(crate) clock: Mutex<AwaitedHostsClock>,
}

/// Tells whether the list of awaited hosts is current. The store reads no clock itself.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AwaitedHostsClock {
    /// `None` if nobody keeps the list.
    pub(crate) expiry_ms: Option<i64>,
    /// The wall time of the latest query.
    pub(crate) now_ms: i64,
}
