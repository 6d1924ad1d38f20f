//! Lets another thread take the steps of maintenance, so that no commit waits for a segment.
//!
//! ```text
//! writer   tick: hands out a step ── appends, commits ── tick: collects its outcome ── tick: the next step …
//! worker                          └──────── step ────────┘
//! ```
//!
//! At most one step is out, and meanwhile the writer only appends and commits. Those meet a step at the lock of
//! a source, as readers do. So steps follow each other just as without a worker, which is how the simulation
//! runs them.

use super::task::{MaintenanceTask, StepOutcome};
use crate::state::StoreState;
use crate::{Store, StoreError, StoreWriter};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};

/// Takes the steps of a store's maintenance. Give it a thread of its own.
#[derive(Debug)]
pub struct MaintenanceWorker {
    shared: Arc<StoreState>,
    tasks: Receiver<MaintenanceTask>,
    outcomes: SyncSender<Result<StepOutcome, StoreError>>,
}

/// The writer's end of the queues. Each holds one item, and so is never full.
#[derive(Debug)]
pub(super) struct WorkerHandle {
    tasks: SyncSender<MaintenanceTask>,
    outcomes: Receiver<Result<StepOutcome, StoreError>>,
    is_working: bool,
}

impl StoreWriter {
    /// Has [`Self::tick`] leave all slow work to the returned worker from now on.
    ///
    /// # Panics
    /// It has a worker already.
    #[must_use]
    pub fn maintenance_worker(&mut self) -> MaintenanceWorker {
        assert!(self.maintenance.worker.is_none(), "a store has one worker");
        let (task_sender, tasks) = sync_channel(1);
        let (outcome_sender, outcomes) = sync_channel(1);

        self.maintenance.worker =
            Some(WorkerHandle { tasks: task_sender, outcomes, is_working: false });
        MaintenanceWorker { shared: Arc::clone(&self.shared), tasks, outcomes: outcome_sender }
    }
}

impl Store {
    /// Runs `work` between two steps. Ask for [`StoreWriter::link_to`] in it, or commits may wait for a slow archive.
    pub fn between_steps<T>(&self, work: impl FnOnce() -> T) -> T {
        self.shared.is_held.store(true, Ordering::Relaxed);
        drop(self.shared.stepping.lock());
        let outcome = work();
        self.shared.is_held.store(false, Ordering::Relaxed);
        outcome
    }
}

impl MaintenanceWorker {
    /// Waits for the next step and takes it. Returns `false` once the writer has been dropped.
    #[must_use]
    pub fn work(&self) -> bool {
        self.tasks.recv().is_ok_and(|task| {
            let _stepping = self.shared.stepping.lock();
            self.outcomes.send(task.step(&self.shared)).is_ok()
        })
    }
}

impl WorkerHandle {
    pub(super) fn hand_out(&mut self, task: MaintenanceTask) -> Result<(), StoreError> {
        assert!(!self.is_working, "the last step is collected first");
        self.tasks.send(task).map_err(|_| worker_gone())?;
        self.is_working = true;
        Ok(())
    }

    pub(super) fn is_working(&self) -> bool {
        self.is_working
    }

    /// Returns the outcome of the step that is out, if it is done.
    pub(super) fn poll(&mut self) -> Option<Result<StepOutcome, StoreError>> {
        if !self.is_working {
            return None;
        }

        let outcome = match self.outcomes.try_recv() {
            Ok(outcome) => outcome,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Disconnected) => Err(worker_gone()),
        };
        self.is_working = false;
        Some(outcome)
    }

    /// Waits for the step that is out, if there is one.
    pub(super) fn wait(&mut self) -> Option<Result<StepOutcome, StoreError>> {
        let outcome = || self.outcomes.recv().unwrap_or_else(|_| Err(worker_gone()));
        std::mem::take(&mut self.is_working).then(outcome)
    }
}

fn worker_gone() -> StoreError {
    StoreError::Visitor("the compaction thread has stopped; restart the broker".to_owned())
}

#[cfg(test)]
mod tests;
