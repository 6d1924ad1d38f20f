//! Bounds how many threads do something at once.

use super::threads::lock;
use std::sync::{Condvar, Mutex, PoisonError};

/// A counting semaphore.
#[derive(Debug)]
pub(crate) struct PermitPool {
    free: Mutex<usize>,
    returned: Condvar,
}

/// One of a pool's permits, until it is dropped.
#[derive(Debug)]
pub(crate) struct HeldPermit<'a>(&'a PermitPool);

impl PermitPool {
    pub(crate) const fn new(count: usize) -> Self {
        Self { free: Mutex::new(count), returned: Condvar::new() }
    }

    /// Waits for a permit.
    pub(crate) fn acquire(&self) -> HeldPermit<'_> {
        let free = self.returned.wait_while(lock(&self.free), |free| *free == 0);
        *free.unwrap_or_else(PoisonError::into_inner) -= 1;
        HeldPermit(self)
    }
}

impl Drop for HeldPermit<'_> {
    fn drop(&mut self) {
        *lock(&self.0.free) += 1;
        self.0.returned.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    #[test]
    fn no_more_threads_hold_a_permit_than_there_are() {
        let (pool, holders) = (PermitPool::new(2), AtomicUsize::new(0));
        let hold = || {
            for _ in 0..100 {
                let _permit = pool.acquire();
                assert!(holders.fetch_add(1, SeqCst) < 2);
                std::thread::yield_now();
                holders.fetch_sub(1, SeqCst);
            }
        };
        std::thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(hold))));
    }
}
