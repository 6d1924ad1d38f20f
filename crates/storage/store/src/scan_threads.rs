//! The threads that help all scans of samples and of logs, which together never take more than the machine has.
//!
//! A query always works on its own thread, and takes only helpers that are free. So a small query never waits for a large
//! one. With more than two cores, one is left for ingest.

use hugepage_config::{available, heap};
use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LazyLock, Mutex};
use std::thread;
use strobe_wire::sync::lock;

/// The right to run some helpers, until this is dropped.
#[derive(Debug)]
pub struct ScanThreads {
    helper_count: usize,
}

impl ScanThreads {
    /// Returns the most threads that one scan can get, its own included.
    #[must_use]
    pub fn count_max() -> usize {
        *HELPERS_MAX + 1
    }

    /// Takes helpers for a scan that could use `wanted` threads in all, as far as they are free.
    #[must_use]
    pub fn take(wanted: usize) -> Self {
        let mut helper_count = 0;
        let add = |busy: usize| {
            helper_count = wanted.saturating_sub(1).min(*HELPERS_MAX - busy);
            (helper_count > 0).then_some(busy + helper_count)
        };
        _ = BUSY_HELPERS.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
        Self { helper_count }
    }

    /// Returns how many threads the scan has, its own included.
    #[must_use]
    pub fn count(&self) -> usize {
        self.helper_count + 1
    }

    /// Divides `items` among free threads, each of which gets at least `items_min`. Returns the results in order.
    pub fn map_chunks<I: Sync, R: Send>(
        items: &[I],
        items_min: usize,
        work: impl Fn(&[I]) -> R + Sync,
    ) -> Vec<R> {
        let threads = Self::take(items.len() / items_min);
        let chunk_length = items.len().div_ceil(threads.count()).max(1);
        let chunks = Mutex::new(items.chunks(chunk_length).enumerate());

        let mut results: Vec<BTreeMap<usize, R>> =
            (0..threads.count()).map(|_| BTreeMap::new()).collect();
        threads.run(&mut results, |results| {
            let next = || lock(&chunks).next();
            while let Some((index, chunk)) = next() {
                results.insert(index, work(chunk));
            }
        });
        BTreeMap::from_iter(results.into_iter().flatten()).into_values().collect()
    }

    /// Calls `work` on each thread with one of the `states`, and waits for all. The calls have to share the work among
    /// themselves, because a helper that cannot be started is left out.
    pub fn run<S: Send>(&self, states: &mut [S], work: impl Fn(&mut S) + Sync) {
        let Some((own, others)) = states.split_first_mut() else { return };
        if self.helper_count == 0 {
            return work(own);
        }

        thread::scope(|scope| {
            let helpers = others.iter_mut().take(self.helper_count).flat_map(|state| {
                thread::Builder::new().spawn_scoped(scope, || {
                    work(state);
                    heap::take_growth()
                })
            });
            let helpers: Vec<_> = helpers.collect();
            work(own);

            // What the helpers have allocated counts against the memory of this thread's query.
            for helper in helpers {
                heap::add_growth(
                    helper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                );
            }
        });
    }
}

impl Drop for ScanThreads {
    fn drop(&mut self) {
        BUSY_HELPERS.fetch_sub(self.helper_count, Ordering::Relaxed);
    }
}

fn helpers_for(cores: usize, memory_bytes: u64) -> usize {
    let threads = if cores > 2 { cores - 1 } else { cores };
    let fitting = usize::try_from(memory_bytes / MEMORY_BYTES_PER_THREAD).unwrap_or(usize::MAX);
    threads.min(fitting).saturating_sub(1)
}

/// Relaxed: it is only a count.
static BUSY_HELPERS: AtomicUsize = AtomicUsize::new(0);
/// The standard library counts only the cores that the control group allows.
static HELPERS_MAX: LazyLock<usize> = LazyLock::new(|| {
    helpers_for(thread::available_parallelism().map_or(1, NonZero::get), available::memory_bytes())
});
const MEMORY_BYTES_PER_THREAD: u64 = 256 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn helpers_follow_the_cores_and_the_memory() {
        assert_eq!([1, 2, 3, 64].map(|cores| helpers_for(cores, 64 << 30)), [0, 1, 1, 62]);
        assert_eq!([64 << 20, 1 << 30].map(|bytes| helpers_for(64, bytes)), [0, 3]);
    }

    #[test]
    fn a_scan_keeps_its_own_thread_while_all_helpers_are_taken() {
        let large = ScanThreads::take(usize::MAX);
        let small = ScanThreads::take(2);
        assert!(large.count() + small.count() <= ScanThreads::count_max() + 1);

        let mut has_run = [false; 2];
        small.run(&mut has_run, |has_run| *has_run = true);
        assert!(has_run[0]);
    }
}
