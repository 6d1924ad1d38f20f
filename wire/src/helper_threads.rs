//! Threads that take parts of a loop's turn off it. The loop waits for them, so it stays the only owner of its state.
//!
//! They are kept between turns, which are too short to start threads for. The loop does every part that no helper has
//! begun, so it does not wait for one to wake up. Waking a thread is costly, so the loop wakes only one, and each
//! helper wakes two more while parts are left.

use crate::sync::lock;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::{io, thread};

/// The helpers of one loop, by default none. They end when this is dropped.
#[derive(Debug, Default)]
pub struct HelperThreads {
    first: Option<SyncSender<Arc<dyn HelperTask>>>,
    helper_count: usize,
    is_reserve: bool,
}

/// One call of [`HelperThreads::run`], whatever its type of parts.
trait HelperTask: Send + Sync {
    fn waiting_count(&self) -> usize;
    /// Does parts until none is waiting.
    fn work(&self);
}

struct SharedParts<P> {
    work: fn(&mut P),
    lists: Mutex<PartLists<P>>,
    /// Signalled when the last part has ended.
    ended: Condvar,
}

struct PartLists<P> {
    waiting: Vec<P>,
    done: Vec<P>,
    /// The parts that are waiting or being worked on.
    unended_count: usize,
}

/// Counts a part as ended, also if its thread panics.
struct PartGuard<'a, P>(&'a SharedParts<P>);

impl HelperThreads {
    /// Starts `count` threads.
    ///
    /// # Errors
    /// The system refuses a thread.
    pub fn start(name: &str, count: usize) -> io::Result<Self> {
        Ok(Self { first: start_tree(name, count)?, helper_count: count, is_reserve: false })
    }

    /// Uses them only for turns as large as those of a loop that is near its limit. Dividing work costs CPU time.
    #[must_use]
    pub fn in_reserve(self) -> Self {
        Self { is_reserve: true, ..self }
    }

    /// Returns whether the loop works alone.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.helper_count == 0
    }

    /// Returns the number of threads, with the loop's own.
    #[must_use]
    pub fn thread_count(&self) -> usize {
        self.helper_count + 1
    }

    /// Returns into how many parts to divide `items`, of which it takes `items_min` to be worth waking a helper.
    #[must_use]
    pub fn part_count(&self, items: usize, items_min: usize) -> usize {
        // Tests have few hosts, and would otherwise never use a helper.
        let items_min = if cfg!(debug_assertions) { 1 } else { items_min };
        let items_min = if self.is_reserve { RESERVE_FACTOR * items_min } else { items_min };
        (items / items_min).clamp(1, self.thread_count())
    }

    /// Calls `work` once for each part, and returns the parts in any order.
    ///
    /// # Panics
    /// `work` has panicked.
    pub fn run<P: Send + 'static>(&self, parts: Vec<P>, work: fn(&mut P)) -> Vec<P> {
        let count = parts.len();
        let lists =
            PartLists { waiting: parts, done: Vec::with_capacity(count), unended_count: count };
        let shared =
            Arc::new(SharedParts { work, lists: Mutex::new(lists), ended: Condvar::new() });
        if let Some(first) = self.first.as_ref().filter(|_| count > 1) {
            // One whose queue is full gets no CPU, and is of no help.
            drop(first.try_send(shared.clone()));
        }
        shared.work();

        let ended = shared.ended.wait_while(lock(&shared.lists), |lists| lists.unended_count > 0);
        let parts = std::mem::take(&mut ended.unwrap_or_else(PoisonError::into_inner).done);
        assert!(parts.len() == count, "a helper thread has panicked");
        parts
    }
}

impl<P: Send> HelperTask for SharedParts<P> {
    fn waiting_count(&self) -> usize {
        lock(&self.lists).waiting.len()
    }

    fn work(&self) {
        let next = || lock(&self.lists).waiting.pop();
        while let Some(mut part) = next() {
            let _guard = PartGuard(self);
            (self.work)(&mut part);
            lock(&self.lists).done.push(part);
        }
    }
}

impl<P> Drop for PartGuard<'_, P> {
    fn drop(&mut self) {
        let mut lists = lock(&self.0.lists);
        lists.unended_count -= 1;
        let is_last = lists.unended_count == 0;
        drop(lists);

        if is_last {
            self.0.ended.notify_one();
        }
    }
}

/// Starts `count` helpers, and returns the queue of the one that wakes the others. They end when that is dropped.
fn start_tree(name: &str, count: usize) -> io::Result<Option<SyncSender<Arc<dyn HelperTask>>>> {
    let Some(other_count) = count.checked_sub(1) else { return Ok(None) };
    let others = [start_tree(name, other_count.div_ceil(2))?, start_tree(name, other_count / 2)?];

    let (sender, tasks) = sync_channel::<Arc<dyn HelperTask>>(TASKS_MAX);
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        for task in tasks {
            // One waiting part is for this helper.
            for other in others.iter().flatten().take(task.waiting_count().saturating_sub(1)) {
                drop(other.try_send(Arc::clone(&task)));
            }
            task.work();
        }
    })?;
    Ok(Some(sender))
}

/// The current one, and one that was finished before the helper woke up.
const TASKS_MAX: usize = 2;
const RESERVE_FACTOR: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn each_part_is_done_once() {
        for helper_count in [0, 1, 3] {
            let helpers = HelperThreads::start("test", helper_count).unwrap();
            for count in (0..8).cycle().take(500) {
                let mut parts = helpers.run((0..count).collect(), |part| *part += 1);
                parts.sort_unstable();
                assert_eq!(parts, Vec::from_iter(1..=count));
            }
        }
    }

    #[test]
    fn every_helper_is_woken_if_there_is_a_part_for_it() {
        let barrier = Arc::new(Barrier::new(8));
        let parts = HelperThreads::start("test", 7).unwrap().run(vec![barrier; 8], |barrier| {
            barrier.wait();
        });
        assert_eq!(parts.len(), 8);
    }

    #[test]
    #[should_panic(expected = "a helper thread has panicked")]
    fn parts_run_together_and_a_lost_one_is_not_waited_for() {
        let barrier = Arc::new(Barrier::new(2));
        HelperThreads::start("helper", 1).unwrap().run(vec![barrier; 2], |barrier| {
            barrier.wait();
            assert_ne!(thread::current().name(), Some("helper"));
        });
    }
}
