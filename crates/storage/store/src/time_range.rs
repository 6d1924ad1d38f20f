//! A closed range of milliseconds.

use serde::{Deserialize, Serialize};

/// From `start_ms` to `end_ms`, both included.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TimeRange {
    /// First millisecond.
    pub start_ms: i64,
    /// Last millisecond.
    pub end_ms: i64,
}

impl TimeRange {
    /// Contains nothing. Widening it by another range gives that range.
    pub(crate) const EMPTY: Self = Self::new(i64::MAX, i64::MIN);
    pub(crate) const ALL: Self = Self::new(i64::MIN, i64::MAX);

    pub(crate) const fn new(start_ms: i64, end_ms: i64) -> Self {
        Self { start_ms, end_ms }
    }

    /// Returns the shortest range that contains all `times`.
    pub(crate) fn spanning(times: impl Iterator<Item = i64>) -> Self {
        times.fold(Self::EMPTY, |span, time| span.widened(time, time))
    }

    pub(crate) fn widened(self, first_ms: i64, last_ms: i64) -> Self {
        Self::new(self.start_ms.min(first_ms), self.end_ms.max(last_ms))
    }

    pub(crate) fn joined(self, other: Self) -> Self {
        self.widened(other.start_ms, other.end_ms)
    }

    /// Returns the time that both have.
    pub(crate) fn clipped(self, other: Self) -> Self {
        Self::new(self.start_ms.max(other.start_ms), self.end_ms.min(other.end_ms))
    }

    /// Extends it at both ends.
    pub(crate) fn padded(self, ms: i64) -> Self {
        Self::new(self.start_ms.saturating_sub(ms), self.end_ms.saturating_add(ms))
    }

    pub(crate) fn covers(self, other: Self) -> bool {
        self.start_ms <= other.start_ms && other.end_ms <= self.end_ms
    }

    /// Returns whether both have some time in common.
    pub(crate) fn meets(self, other: Self) -> bool {
        !self.clipped(other).is_empty()
    }

    pub(crate) fn is_empty(self) -> bool {
        self.end_ms < self.start_ms
    }

    #[inline]
    pub(crate) fn contains(self, time_ms: i64) -> bool {
        self.start_ms <= time_ms && time_ms <= self.end_ms
    }

    /// Returns whether it overlaps `first_ms..=last_ms`. Check [`Self::is_empty`] first if it can be empty.
    #[inline]
    pub(crate) fn overlaps(self, first_ms: i64, last_ms: i64) -> bool {
        first_ms <= self.end_ms && self.start_ms <= last_ms
    }
}
