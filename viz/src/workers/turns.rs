//! Gives the next request to the worker that has been idle for the shortest time.
//!
//! Each thread has a heap of its own, which keeps what its largest query has needed. If all workers took turns, one
//! dashboard would grow every heap, and always find the processor's caches cold.

use std::sync::Mutex;
use std::sync::mpsc::{SyncSender, sync_channel};
use strobe_wire::sync::lock;

/// The workers that wait for their turn, the latest last. It is `None` while it is nobody's turn.
#[derive(Default)]
pub(super) struct WorkerTurns(Mutex<Option<Vec<SyncSender<()>>>>);

impl WorkerTurns {
    /// Runs `receive` on one thread at a time.
    pub(super) fn take<T>(&self, receive: impl FnOnce() -> T) -> T {
        let (sender, turn) = sync_channel(0);
        match &mut *lock(&self.0) {
            Some(waiting) => waiting.push(sender),
            nobody => {
                *nobody = Some(Vec::new());
                drop(sender);
            }
        }

        // Nothing is sent: a turn begins when its sender is dropped.
        _ = turn.recv();
        let received = receive();

        let mut waiting = lock(&self.0);
        if waiting.as_mut().and_then(Vec::pop).is_none() {
            *waiting = None;
        }
        received
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worker_that_came_last_goes_first() {
        let turns = &WorkerTurns::default();
        let order = &Mutex::new(Vec::new());
        std::thread::scope(|scope| {
            turns.take(|| {
                for worker in 1..=3 {
                    scope.spawn(move || turns.take(|| lock(order).push(worker)));
                    while lock(&turns.0).as_ref().unwrap().len() < worker {
                        std::thread::yield_now();
                    }
                }
            });
        });
        assert_eq!(turns.take(|| lock(order).clone()), [3, 2, 1]);
    }
}
