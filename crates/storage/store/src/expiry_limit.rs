//! What a store may take for granted when it removes data. Removal cannot be undone, so it must not follow a wrong
//! clock, or limits that are about to be replaced.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

/// Restrains the retention of one store. By default it restrains nothing.
#[derive(Debug, Default)]
pub struct ExpiryLimit {
    /// 0 while the wall clock is trusted without question. Relaxed: it publishes nothing but itself.
    trusted_ms: AtomicI64,
    /// Cleared with `Release` after the store has got its limits, so read it before those.
    is_suspended: AtomicBool,
}

impl ExpiryLimit {
    /// Sets the latest time from which ages may be counted.
    pub fn set_trusted_ms(&self, trusted_ms: i64) {
        self.trusted_ms.store(trusted_ms.max(1), Ordering::Relaxed);
    }

    /// Returns that time, if one is set.
    #[must_use]
    pub fn trusted_ms(&self) -> Option<i64> {
        Some(self.trusted_ms.load(Ordering::Relaxed)).filter(|&ms| ms != 0)
    }

    /// Returns the time from which ages are counted when the wall clock reads `now_ms`.
    #[must_use]
    pub fn clamp_ms(&self, now_ms: i64) -> i64 {
        self.trusted_ms().map_or(now_ms, |ms| ms.min(now_ms))
    }

    /// Returns the time from which ages are counted, in nanoseconds.
    #[must_use]
    pub fn clamp_ns(&self, now_ns: i64) -> i64 {
        self.trusted_ms().map_or(now_ns, |ms| ms.saturating_mul(1_000_000).min(now_ns))
    }

    /// Stops or resumes all removal, by age and by size.
    pub fn set_suspended(&self, is_suspended: bool) {
        self.is_suspended.store(is_suspended, Ordering::Release);
    }

    /// Returns whether the retention in force is unknown, so that nothing may be removed.
    #[must_use]
    pub fn is_suspended(&self) -> bool {
        self.is_suspended.load(Ordering::Acquire)
    }

    /// Returns whether `now_ms` is further ahead of the trusted time than the pause between two updates explains.
    pub(crate) fn is_after_jump(&self, now_ms: i64) -> bool {
        now_ms - self.clamp_ms(now_ms) > 60_000
    }

    /// Like [`Self::clamp_ms`], but 0 while suspended, when nothing is old.
    pub(crate) fn expiry_ms(&self, now_ms: i64) -> i64 {
        if self.is_suspended() { 0 } else { self.clamp_ms(now_ms) }
    }
}
