//! One memory budget for all pushed requests, from their decompression until their answer.
//!
//! A request asks before each step for what that step may take. While the budget is used up it waits, and then gets 503.
//! The oldest large request never waits, so there is no deadlock, and the sum stays within the budget plus one request.
//! Small ones are not counted: the number of threads bounds their sum.

use super::threads::lock;
use std::collections::BTreeMap;
use std::sync::{Condvar, LazyLock, Mutex, PoisonError};
use std::thread::{self, ThreadId};
use std::time::Duration;

/// The memory that the bodies of all requests share.
#[derive(Debug)]
pub struct RequestMemoryPool {
    budget_bytes: usize,
    timeout: Duration,
    /// The large leases, the oldest first.
    held: Mutex<BTreeMap<u64, HeldMemory>>,
    released: Condvar,
}

#[derive(Debug)]
struct HeldMemory {
    bytes: usize,
    /// A request stays on one thread, and may take further leases there.
    thread: ThreadId,
}

/// A request's part of the pool, until it is dropped.
#[derive(Debug)]
pub struct RequestMemory<'a> {
    pool: &'a RequestMemoryPool,
    /// `None` while it is small.
    id: Option<u64>,
    bytes: usize,
}

/// Other requests have held the budget for too long.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("the requests in progress need all the memory that is set aside for them; retry later")]
pub struct MemoryBusy;

impl RequestMemoryPool {
    fn new(budget_bytes: usize, timeout: Duration) -> Self {
        Self { budget_bytes, timeout, held: Mutex::default(), released: Condvar::new() }
    }

    /// Returns an empty lease for one request.
    pub fn lease(&self) -> RequestMemory<'_> {
        RequestMemory { pool: self, id: None, bytes: 0 }
    }
}

impl RequestMemory<'_> {
    /// Adds to the lease. Fails if the pool has no room in time.
    pub fn grow(&mut self, more_bytes: usize) -> Result<(), MemoryBusy> {
        let bytes = self.bytes.saturating_add(more_bytes);
        if bytes > SMALL_BYTES_MAX {
            let RequestMemoryPool { budget_bytes, timeout, held, released } = self.pool;
            let mut held = lock(held);
            let id = *self
                .id
                .get_or_insert_with(|| held.last_key_value().map_or(0, |(last, _)| last + 1));
            let thread = thread::current().id();
            let own_bytes = held.entry(id).or_insert(HeldMemory { bytes: 0, thread }).bytes;

            let must_wait = |held: &mut BTreeMap<u64, HeldMemory>| {
                let held_bytes: usize = held.values().map(|it| it.bytes).sum();
                held.values().next().is_some_and(|oldest| oldest.thread != thread)
                    && held_bytes - own_bytes + bytes > *budget_bytes
            };
            let (mut held, wait) = released
                .wait_timeout_while(held, *timeout, must_wait)
                .unwrap_or_else(PoisonError::into_inner);
            if wait.timed_out() {
                return Err(MemoryBusy);
            }
            held.insert(id, HeldMemory { bytes, thread });
        }
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for RequestMemory<'_> {
    fn drop(&mut self) {
        let Some(id) = self.id else { return };

        // The next request runs on another thread's heap, and could not use what this one has freed.
        if self.bytes > self.pool.budget_bytes / 8 {
            hugepage_config::resident::give_back_heap();
        }
        lock(&self.pool.held).remove(&id);
        self.pool.released.notify_all();
    }
}

/// The pool of this process.
pub static REQUEST_MEMORY: LazyLock<RequestMemoryPool> = LazyLock::new(|| {
    let budget_bytes = hugepage_config::available::memory_bytes() / BUDGET_DIVISOR;
    RequestMemoryPool::new(usize::try_from(budget_bytes).unwrap_or(usize::MAX), WAIT_TIMEOUT)
});
const BUDGET_DIVISOR: u64 = 6;
const SMALL_BYTES_MAX: usize = 3 << 20;
/// With the time for the work itself, this is below the 10 s after which many senders give a request up.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_request_and_small_ones_go_beyond_the_budget() {
        let pool = RequestMemoryPool::new(100 << 20, Duration::from_millis(1));
        let [mut oldest, mut nested, mut second, mut small] = [(); 4].map(|()| pool.lease());
        assert!(oldest.grow(40 << 20).is_ok() && grows_elsewhere(&mut second, 40 << 20));
        assert_eq!([oldest.grow(500 << 20), nested.grow(500 << 20)], [Ok(()), Ok(())]);
        assert!(grows_elsewhere(&mut small, 1 << 20) && !grows_elsewhere(&mut second, 1));

        drop((oldest, nested));
        assert_eq!([small.grow(60 << 20), small.grow(1)], [Err(MemoryBusy), Ok(())]);
    }

    fn grows_elsewhere(memory: &mut RequestMemory<'_>, bytes: usize) -> bool {
        thread::scope(|scope| scope.spawn(|| memory.grow(bytes).is_ok()).join().unwrap())
    }
}
