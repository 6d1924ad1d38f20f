//! One memory budget for all queries, PromQL and LogQL alike.
//!
//! Whenever a query checks its deadline, it reports what its thread has allocated since. Then it goes on, waits or
//! fails:
//!
//! | all queries hold | effect |
//! |---|---|
//! | over a quarter of the budget | those that may wait do so, except the largest of them |
//! | over the budget | the largest query fails |
//! | a quarter more | every query fails that is not small |
//!
//! The largest never waits, so there is no deadlock. Small queries, such as most rules, are never held up.

use super::threads::lock;
use hugepage_config::heap;
use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex};
use std::time::Duration;
use strobe_promql::{MemoryShortage, QueryError};

/// The budget, and the queries that run.
#[derive(Debug)]
pub struct QueryMemoryPool {
    ledger: Mutex<MemoryLedger>,
    released: Condvar,
}

/// A query's part of the pool, until it is dropped.
#[derive(Debug)]
pub struct QueryMemoryLease<'a> {
    pool: &'a QueryMemoryPool,
    id: u64,
}

/// What a query does while memory is short.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ShortagePolicy {
    /// Only for a query that holds no lock, and for which no other broker waits.
    Wait,
    #[default]
    Proceed,
}

/// The pool's metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueryMemoryCounts {
    pub budget_bytes: usize,
    pub used_bytes: usize,
    pub refusals: u64,
}

#[derive(Debug, Default)]
struct MemoryLedger {
    counts: QueryMemoryCounts,
    queries: BTreeMap<u64, QueryAccount>,
    last_id: u64,
}

#[derive(Debug, Default)]
struct QueryAccount {
    bytes: usize,
    peak_bytes: usize,
    bytes_max: usize,
    policy: ShortagePolicy,
    /// It stays, because a query frees its memory before it asks why it was stopped.
    refusal: Option<MemoryShortage>,
}

#[derive(PartialEq, Eq, Debug)]
enum MemoryVerdict {
    Proceed,
    Wait,
    Refuse(MemoryShortage),
}

impl QueryMemoryPool {
    /// Creates a pool of this size, with no query running.
    pub fn new(budget_bytes: usize) -> Self {
        Self { ledger: Mutex::new(MemoryLedger::new(budget_bytes)), released: Condvar::new() }
    }

    /// Begins a query on this thread. `bytes_max` is a limit of its own.
    pub fn lease(&self, bytes_max: usize, policy: ShortagePolicy) -> QueryMemoryLease<'_> {
        _ = heap::take_growth();
        QueryMemoryLease { pool: self, id: lock(&self.ledger).open(bytes_max, policy) }
    }

    /// Returns the counts for the broker's own metrics.
    pub fn counts(&self) -> QueryMemoryCounts {
        lock(&self.ledger).counts
    }
}

impl QueryMemoryLease<'_> {
    /// Forgets that the query was refused memory.
    pub fn forget_refusal(&self) {
        lock(&self.pool.ledger).account(self.id).refusal = None;
    }

    /// Reports this thread's allocations. Waits for memory only while `is_in_time`.
    pub fn check(&self, is_in_time: &dyn Fn() -> bool) -> Result<(), QueryError> {
        loop {
            let mut ledger = lock(&self.pool.ledger);
            let shortage = match ledger.report(self.id, heap::take_growth()) {
                MemoryVerdict::Proceed => return Ok(()),
                MemoryVerdict::Refuse(shortage) => shortage,
                MemoryVerdict::Wait if is_in_time() => {
                    drop(self.pool.released.wait_timeout(ledger, RECHECK_INTERVAL));
                    continue;
                }
                MemoryVerdict::Wait => ledger.refuse(self.id, MemoryShortage::Contended),
            };
            let own_max = ledger.account(self.id).bytes_max;
            return Err(shortage.error(if shortage == MemoryShortage::OwnLimit {
                own_max
            } else {
                ledger.counts.budget_bytes
            }));
        }
    }
}

impl Drop for QueryMemoryLease<'_> {
    fn drop(&mut self) {
        // The next query runs on another thread's heap, and could not use what this one has freed.
        let mut ledger = lock(&self.pool.ledger);
        let was_large = ledger.account(self.id).peak_bytes > ledger.counts.budget_bytes / 8;
        drop(ledger);
        if was_large {
            hugepage_config::resident::give_back_heap();
        }

        lock(&self.pool.ledger).close(self.id);
        self.pool.released.notify_all();
    }
}

impl MemoryLedger {
    fn new(budget_bytes: usize) -> Self {
        Self {
            counts: QueryMemoryCounts { budget_bytes, ..QueryMemoryCounts::default() },
            ..Self::default()
        }
    }

    fn open(&mut self, bytes_max: usize, policy: ShortagePolicy) -> u64 {
        self.last_id += 1;
        self.queries
            .insert(self.last_id, QueryAccount { bytes_max, policy, ..QueryAccount::default() });
        self.last_id
    }

    fn close(&mut self, id: u64) {
        self.counts.used_bytes -= self.queries.remove(&id).map_or(0, |account| account.bytes);
    }

    fn report(&mut self, id: u64, growth: isize) -> MemoryVerdict {
        let account = self.account(id);

        let before = account.bytes;
        account.bytes = before.saturating_add_signed(growth);
        account.peak_bytes = account.peak_bytes.max(account.bytes);
        let QueryAccount { bytes, bytes_max, policy, refusal, .. } = *account;
        self.counts.used_bytes = self.counts.used_bytes - before + bytes;
        if let Some(shortage) = refusal {
            return MemoryVerdict::Refuse(shortage);
        }

        let QueryMemoryCounts { budget_bytes, used_bytes, .. } = self.counts;
        let larger = || self.queries.values().filter(|other| other.bytes > bytes);
        let excess = used_bytes.saturating_sub(budget_bytes);
        let shortage = if bytes > bytes_max {
            MemoryShortage::OwnLimit
        } else if bytes <= budget_bytes / SMALL_DIVISOR || used_bytes <= budget_bytes / 4 {
            return MemoryVerdict::Proceed;
        } else if policy == ShortagePolicy::Wait && larger().any(|other| other.policy == policy) {
            return MemoryVerdict::Wait;
        } else if excess == 0 || excess <= budget_bytes / 4 && larger().next().is_some() {
            return MemoryVerdict::Proceed;
        } else if bytes > budget_bytes - budget_bytes / SMALL_DIVISOR {
            MemoryShortage::WholeBudget
        } else {
            MemoryShortage::Contended
        };
        MemoryVerdict::Refuse(self.refuse(id, shortage))
    }

    fn refuse(&mut self, id: u64, shortage: MemoryShortage) -> MemoryShortage {
        self.counts.refusals += 1;
        *self.account(id).refusal.insert(shortage)
    }

    fn account(&mut self, id: u64) -> &mut QueryAccount {
        self.queries.get_mut(&id).expect("a lease has an account")
    }
}

/// A query is small up to this part of the budget. The number of threads bounds their sum.
const SMALL_DIVISOR: usize = 32;
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use super::MemoryVerdict::{Proceed, Refuse, Wait};
    use super::*;

    #[test]
    fn wide_queries_take_turns_and_small_ones_pass() {
        let mut ledger = MemoryLedger::new(1000);
        let [first, second, small] =
            [(); 3].map(|()| ledger.open(usize::MAX, ShortagePolicy::Wait));
        assert_eq!(ledger.report(first, 200), Proceed);
        assert_eq!(ledger.report(second, 100), Wait);
        assert_eq!(ledger.report(first, 600), Proceed);
        assert_eq!(ledger.report(small, 20), Proceed);

        ledger.close(first);
        assert_eq!(ledger.report(second, 700), Proceed);
    }

    #[test]
    fn the_largest_query_fails_and_stays_failed() {
        let mut ledger = MemoryLedger::new(1000);
        let [large, rule] = [(); 2].map(|()| ledger.open(usize::MAX, ShortagePolicy::Proceed));
        assert_eq!(ledger.report(large, 900), Proceed);
        assert_eq!(ledger.report(rule, 200), Proceed);
        assert_eq!(ledger.report(large, 0), Refuse(MemoryShortage::Contended));
        assert_eq!(ledger.report(large, -900), Refuse(MemoryShortage::Contended));
        assert_eq!((ledger.counts.refusals, ledger.counts.used_bytes), (1, 200));
    }

    #[test]
    fn a_smaller_attempt_may_follow_a_refused_one() {
        let pool = QueryMemoryPool::new(1000);
        let lease = pool.lease(usize::MAX, ShortagePolicy::Proceed);
        heap::add_growth(2000);
        assert!(lease.check(&|| false).is_err());
        heap::add_growth(-2000);
        lease.forget_refusal();
        assert!(lease.check(&|| false).is_ok());
    }

    #[test]
    fn others_cannot_grow_without_bound_while_the_largest_is_blocked() {
        let mut ledger = MemoryLedger::new(1000);
        let [blocked, other] = [(); 2].map(|()| ledger.open(usize::MAX, ShortagePolicy::Proceed));
        assert_eq!(ledger.report(blocked, 900), Proceed);
        assert_eq!(ledger.report(other, 400), Refuse(MemoryShortage::Contended));
    }

    #[test]
    fn a_query_that_can_never_fit_is_not_told_to_retry() {
        let mut ledger = MemoryLedger::new(1000);
        let [limited, unlimited] = [10, 5000].map(|max| ledger.open(max, ShortagePolicy::Wait));
        assert_eq!(ledger.report(limited, 11), Refuse(MemoryShortage::OwnLimit));
        assert_eq!(ledger.report(unlimited, 1001), Refuse(MemoryShortage::WholeBudget));
    }
}
