//! What a store has been told about keeping raw samples beyond their retention: see [`crate::compact::spare`].

use crate::StoreConfig;
use serde::{Deserialize, Serialize};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// What the owner of a store allows beyond its limits. By default, nothing.
///
/// The atomics are relaxed, since they publish nothing.
#[derive(Debug, Default)]
pub(crate) struct SpareState {
    pub(crate) is_standalone: AtomicBool,
    /// Whether a broker of version 0.1.3 may read its rollups.
    pub(crate) has_older_peers: AtomicBool,
    /// What another disk that has a copy of the store lacks, until the next retention pass has made that room.
    pub(crate) copy_shortfall_bytes: AtomicU64,
    /// Whether raw files that should go are waiting for their minutes.
    pub(crate) awaits_minutes: AtomicBool,
    pub(crate) held: Mutex<HeldRetention>,
}

/// Retentions that hold beside a store's own, so that shortening those deletes nothing yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct HeldRetention {
    pub raw_ms: i64,
    pub minutes_ms: i64,
    pub hours_ms: i64,
    /// Whether raw samples may outlast `raw_ms`.
    pub is_minimum: bool,
}

impl HeldRetention {
    /// Returns retentions that keep whatever either of the two keeps.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            raw_ms: self.raw_ms.max(other.raw_ms),
            minutes_ms: self.minutes_ms.max(other.minutes_ms),
            hours_ms: self.hours_ms.max(other.hours_ms),
            is_minimum: self.is_minimum || other.is_minimum,
        }
    }

    /// Returns whether `other` lets any samples expire sooner.
    #[must_use]
    pub fn outlasts(self, other: Self) -> bool {
        let longest_ms = |it: Self| {
            let spare_ms = if it.is_minimum { it.raw_ms.max(it.minutes_ms) } else { it.raw_ms };
            [it.raw_ms, spare_ms, it.minutes_ms, it.hours_ms]
        };
        longest_ms(self).into_iter().zip(longest_ms(other)).any(|(own, others)| own > others)
    }

    pub(crate) fn of(config: &StoreConfig, is_minimum: bool) -> Self {
        Self {
            raw_ms: config.raw_retention_ms,
            minutes_ms: config.minute_retention_ms,
            hours_ms: config.hour_retention_ms,
            is_minimum,
        }
    }
}
