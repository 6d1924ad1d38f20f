//! Holds back requests with credentials while a restarted broker's accounts may be out of date.
//!
//! The gate opens once, and stays open: when a quorum has confirmed the state, or when none can be reached.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use strobe_broker_base::system::threads::lock;

/// Closed at first.
#[derive(Debug, Default)]
pub struct CatchUpGate {
    /// Set with `Release` after the new state is in place, and read with `Acquire` before it is used.
    is_open: AtomicBool,
    /// Held while the flag is set, so that no waiter misses `opened`.
    waiters: Mutex<()>,
    opened: Condvar,
}

impl CatchUpGate {
    /// Returns whether this broker has caught up.
    pub fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Acquire)
    }

    pub(crate) fn open(&self) {
        let _waiters = lock(&self.waiters);
        self.is_open.store(true, Ordering::Release);
        self.opened.notify_all();
    }

    /// Returns whether the gate has opened within `timeout`.
    pub(crate) fn wait(&self, timeout: Duration) -> bool {
        let waited =
            self.opened.wait_timeout_while(lock(&self.waiters), timeout, |()| !self.is_open());
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }
}
