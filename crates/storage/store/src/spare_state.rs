//! What a store has been told about keeping raw samples beyond their retention: see [`crate::compact::spare`].

use crate::HeldRetention;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// What the owner of a store allows beyond its limits. By default, nothing.
///
/// The atomics are relaxed: `is_retention_minimum` is used under the lock of the limits, and the others publish nothing.
#[derive(Debug, Default)]
pub(crate) struct SpareState {
    pub(crate) is_retention_minimum: AtomicBool,
    pub(crate) is_standalone: AtomicBool,
    /// What another disk that has a copy of the store lacks, until the next retention pass has made that room.
    pub(crate) copy_shortfall_bytes: AtomicU64,
    /// Whether raw files that should go are waiting for their minutes.
    pub(crate) awaits_minutes: AtomicBool,
    pub(crate) held: Mutex<HeldRetention>,
}
