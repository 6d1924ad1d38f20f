//! Adds the series of a scan to their groups on all of its threads.
//!
//! Sums round by their order. So series are queued in order, by one thread at a time, which costs little. Any thread then
//! takes a group and adds what waits for it.

use crate::fold::{Aggregation, RunningFold};
use crate::memory::{HeldBytes, QueryMemory};
use crate::step_values::StepValues;
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// The groups of one aggregation.
pub(crate) struct GroupFolds<'a> {
    aggregation: Aggregation,
    memory: &'a QueryMemory,
    /// `None` for a group without a series.
    folds: Vec<Mutex<Option<RunningFold>>>,
    queues: Mutex<GroupQueues>,
}

struct GroupQueues {
    by_group: Vec<Vec<StepValues>>,
    /// The groups for which something may wait.
    ready: Vec<usize>,
}

impl<'a> GroupFolds<'a> {
    /// `aggregation` must be one that a [`RunningFold`] computes.
    pub(crate) fn new(
        aggregation: Aggregation,
        group_count: usize,
        memory: &'a QueryMemory,
    ) -> Self {
        let folds = (0..group_count).map(|_| Mutex::default()).collect();
        let queues =
            Mutex::new(GroupQueues { by_group: vec![Vec::new(); group_count], ready: Vec::new() });
        Self { aggregation, memory, folds, queues }
    }

    /// Queues series by their groups. Their values have been charged.
    pub(crate) fn queue(&self, members: impl Iterator<Item = (usize, StepValues)>) {
        let GroupQueues { by_group, ready } = &mut *lock(&self.queues);
        for (group, values) in members {
            if by_group[group].is_empty() {
                ready.push(group);
            }
            by_group[group].push(values);
        }
    }

    /// Adds all that is queued, and frees it.
    pub(crate) fn add_queued(&self) {
        let next = || lock(&self.queues).ready.pop();
        while let Some(group) = next() {
            // The queue is taken under the group's lock, so no other thread can add later series first.
            let mut fold = lock(&self.folds[group]);
            let queued = std::mem::take(&mut lock(&self.queues).by_group[group]);
            let fold = fold.get_or_insert_with(|| RunningFold::new(self.aggregation));
            queued.iter().for_each(|values| fold.add(values.as_slice()));
            self.memory.release(queued.iter().map(StepValues::bytes).sum());
        }
    }

    /// Returns each group's fold, or `None` if it has had no series.
    pub(crate) fn finish(self) -> impl Iterator<Item = Option<RunningFold>> + use<> {
        self.folds.into_iter().map(|fold| lock(&fold).take())
    }
}
