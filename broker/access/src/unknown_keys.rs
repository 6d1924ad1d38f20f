//! Makes sure that a key is invalid before a broker of a cluster says so. It may only be lagging, and Prometheus drops
//! the samples that are answered with 401.
//!
//! An invalid key stays cheap. Requests that arrive together share one question to the quorum, a key that was found
//! invalid is remembered, and while there is no quorum only one request at a time waits for it.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use strobe_broker_base::system::threads::lock;

#[derive(Debug, Default)]
pub(super) struct UnknownKeys {
    /// How many attempts to catch up have begun.
    attempts: AtomicU64,
    /// The number of the last attempt that has ended. It is locked for the whole of an attempt.
    ended_attempt: Mutex<u64>,
    /// Whether that attempt has failed.
    is_cut_off: AtomicBool,
    /// Hashes of the credentials that were unknown even after catching up.
    invalid: Mutex<HashSet<u64>>,
    hasher: RandomState,
}

impl UnknownKeys {
    pub(super) fn is_invalid(&self, authorization: &str) -> bool {
        lock(&self.invalid).contains(&self.hasher.hash_one(authorization))
    }

    pub(super) fn note_invalid(&self, authorization: &str) {
        let mut invalid = lock(&self.invalid);
        if invalid.len() >= INVALID_MAX {
            invalid.clear();
        }
        invalid.insert(self.hasher.hash_one(authorization));
    }

    /// Returns whether an `attempt` that began after this call, of this thread or another, has succeeded.
    pub(super) fn catch_up(&self, attempt: impl FnOnce() -> bool) -> bool {
        let begun_before = self.attempts.load(Ordering::SeqCst);
        let mut ended_attempt = match self.ended_attempt.try_lock() {
            Ok(guard) => guard,
            Err(_) if self.is_cut_off.load(Ordering::SeqCst) => return false,
            Err(_) => lock(&self.ended_attempt),
        };

        // An attempt that was already under way may have asked before the key was made.
        if *ended_attempt <= begun_before {
            let number = self.attempts.fetch_add(1, Ordering::SeqCst) + 1;
            self.is_cut_off.store(!attempt(), Ordering::SeqCst);
            *ended_attempt = number;
        }
        !self.is_cut_off.load(Ordering::SeqCst)
    }
}

const INVALID_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_later_request_asks_again() {
        let keys = UnknownKeys::default();
        for outcome in [true, false, false, true] {
            assert_eq!(keys.catch_up(|| outcome), outcome);
        }
    }

    #[test]
    fn without_a_quorum_only_one_request_waits() {
        let keys = UnknownKeys::default();
        assert!(!keys.catch_up(|| false));
        assert!(keys.catch_up(|| !keys.catch_up(|| unreachable!("another request is asking"))));
    }

    #[test]
    fn invalid_keys_are_remembered_up_to_a_limit() {
        let keys = UnknownKeys::default();
        (0..=INVALID_MAX).for_each(|number| keys.note_invalid(&number.to_string()));
        assert!(keys.is_invalid(&INVALID_MAX.to_string()) && !keys.is_invalid("0"));
    }
}
