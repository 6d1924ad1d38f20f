//! Adds the series of a scan to their groups on all of its threads.
//!
//! Sums round by their order. So series are queued in order, by one thread at a time, which costs little. Any thread then
//! takes a group and adds what waits for it.

use crate::error::QueryError;
use crate::fold::{Aggregation, RunningFold};
use crate::memory::QueryMemory;
use std::collections::VecDeque;
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// The groups of one aggregation.
pub(crate) struct GroupFolds<'a> {
    aggregation: Aggregation,
    step_count: usize,
    memory: &'a QueryMemory,
    /// `None` for a group without a series.
    folds: Vec<Mutex<Option<RunningFold>>>,
    queues: Mutex<GroupQueues>,
}

struct GroupQueues {
    /// `None` for a group without a series.
    by_group: Vec<Option<VecDeque<Vec<f64>>>>,
    /// The groups for which something may wait.
    ready: Vec<usize>,
}

impl<'a> GroupFolds<'a> {
    /// `aggregation` must be one that a [`RunningFold`] computes.
    pub(crate) fn new(
        aggregation: Aggregation,
        group_count: usize,
        step_count: usize,
        memory: &'a QueryMemory,
    ) -> Self {
        let folds = (0..group_count).map(|_| Mutex::default()).collect();
        let queues =
            Mutex::new(GroupQueues { by_group: vec![None; group_count], ready: Vec::new() });
        Self { aggregation, step_count, memory, folds, queues }
    }

    /// Queues a series, whose values have been charged.
    pub(crate) fn queue(&self, group: usize, values: Vec<f64>) -> Result<(), QueryError> {
        let GroupQueues { by_group, ready } = &mut *lock(&self.queues);
        if by_group[group].is_none() {
            self.memory.charge(RunningFold::bytes_for(self.step_count))?;
        }
        let queue = by_group[group].get_or_insert_default();
        if queue.is_empty() {
            ready.push(group);
        }
        queue.push_back(values);
        Ok(())
    }

    /// Adds all that is queued, and frees it.
    pub(crate) fn add_queued(&self) {
        let next = || lock(&self.queues).ready.pop();
        while let Some(group) = next() {
            // The queue is taken under the group's lock, so no other thread can add later series first.
            let mut fold = lock(&self.folds[group]);
            let queued = lock(&self.queues).by_group[group].replace(VecDeque::new());
            if fold.is_none() {
                *fold = RunningFold::new(self.aggregation, self.step_count);
            }
            for values in queued.into_iter().flatten() {
                fold.iter_mut().for_each(|fold| fold.add(&values));
                self.memory.release(size_of_val(&values[..]));
            }
        }
    }

    /// Returns each group's values.
    pub(crate) fn finish(self) -> Vec<Option<Vec<f64>>> {
        self.folds.iter().map(|fold| lock(fold).take().map(RunningFold::finish)).collect()
    }
}
