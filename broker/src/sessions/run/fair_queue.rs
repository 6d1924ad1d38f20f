//! The requests that wait for the threads of one pool, where one requester cannot keep another waiting.
//!
//! The requester with the fewest running requests goes first. A pool's last idle thread is only for one who has none.
//! A full queue refuses the new request.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use strobe_broker_base::system::threads::lock;

/// The submitting end. Dropping it ends the threads.
pub(super) struct FairSender<T>(Arc<FairQueue<T>>);

/// The threads' end.
pub(super) struct FairQueue<T> {
    state: Mutex<QueueState<T>>,
    changed: Condvar,
    thread_count: usize,
}

struct QueueState<T> {
    waiting: VecDeque<WaitingItem<T>>,
    /// The share of each running request.
    running: Vec<u64>,
    is_closed: bool,
}

struct WaitingItem<T> {
    share: u64,
    item: T,
}

impl<T> FairSender<T> {
    pub(super) fn new(thread_count: usize) -> Self {
        let state = QueueState { waiting: VecDeque::new(), running: Vec::new(), is_closed: false };
        Self(Arc::new(FairQueue {
            state: Mutex::new(state),
            changed: Condvar::new(),
            thread_count,
        }))
    }

    pub(super) fn queue(&self) -> Arc<FairQueue<T>> {
        Arc::clone(&self.0)
    }

    /// Returns whether there was room.
    pub(super) fn try_send(&self, share: u64, item: T, waiting_max: usize) -> bool {
        let mut state = lock(&self.0.state);
        let has_room = state.waiting.len() < waiting_max;
        if has_room {
            state.waiting.push_back(WaitingItem { share, item });
            self.0.changed.notify_one();
        }
        has_room
    }
}

impl<T> Drop for FairSender<T> {
    fn drop(&mut self) {
        lock(&self.0.state).is_closed = true;
        self.0.changed.notify_all();
    }
}

impl<T> FairQueue<T> {
    /// Waits for the next request, and runs `handle` on it. Returns `None` once the sender is gone.
    pub(super) fn run_next<R>(&self, handle: impl FnOnce(T) -> R) -> Option<R> {
        let mut state = lock(&self.state);
        let WaitingItem { share, item } = loop {
            if state.is_closed {
                return None;
            }
            if let Some(next) = state.take_next(self.thread_count) {
                break next;
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        };
        drop(state);

        // This thread asks for more at once, so nobody has to be woken.
        let result = handle(item);
        let mut state = lock(&self.state);
        if let Some(index) = state.running.iter().position(|running| *running == share) {
            state.running.swap_remove(index);
        }
        Some(result)
    }
}

impl<T> QueueState<T> {
    fn take_next(&mut self, thread_count: usize) -> Option<WaitingItem<T>> {
        let running_of = |share: u64| self.running.iter().filter(|other| **other == share).count();
        let counts = self.waiting.iter().map(|waiting| running_of(waiting.share));
        let (index, count) = counts.enumerate().min_by_key(|(_, count)| *count)?;
        if count > 0 && self.running.len() + 1 >= thread_count {
            return None;
        }
        let next = self.waiting.remove(index)?;
        self.running.push(next.share);
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_thread_is_kept_for_another_requester() {
        let sender = FairSender::new(3);
        for (share, item) in [(1, "a"), (1, "b"), (1, "c")] {
            assert!(sender.try_send(share, item, 3));
        }
        assert!(!sender.try_send(2, "refused", 3));

        let next = || lock(&sender.0.state).take_next(3).map(|waiting| waiting.item);
        assert_eq!([next(), next(), next()], [Some("a"), Some("b"), None]);
        sender.try_send(2, "other", 3);
        assert_eq!(next(), Some("other"));
    }
}
