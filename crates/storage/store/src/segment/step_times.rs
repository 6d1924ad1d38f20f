//! What a query needs of a rollup's [`super::sample_times`]: when the samples of each step begin and end.
//!
//! A day has thousands of times and 24 hours, so it is this form that is cached.

use crate::block::CachedBytes;
use std::sync::Arc;

/// The steps in which one series has samples, ascending.
#[derive(Clone, Debug, Default)]
pub(crate) struct StepTimes(Arc<[ListedStep]>);

/// The step times of up to [`crate::block::GROUP_COLUMNS`] neighbouring series.
#[derive(Debug, Default)]
pub(crate) struct GroupStepTimes(pub(crate) Vec<StepTimes>);

/// The listed samples of one step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedStep {
    end_ms: i64,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) count: f64,
}

impl StepTimes {
    pub(crate) fn new(mut times: &[i64], step_ms: u32) -> Self {
        let steps = std::iter::from_fn(|| {
            let first_ms = *times.first()?;
            let end_ms =
                first_ms.saturating_add(first_ms.wrapping_neg().rem_euclid(step_ms.max(1).into()));
            let own = times.split_off(..times.partition_point(|time| *time <= end_ms))?;
            Some(ListedStep { end_ms, first_ms, last_ms: *own.last()?, count: own.len() as f64 })
        });
        Self(steps.collect())
    }

    pub(crate) fn ending_at(&self, end_ms: i64) -> Option<ListedStep> {
        self.0.binary_search_by_key(&end_ms, |step| step.end_ms).ok().map(|at| self.0[at])
    }
}

impl CachedBytes for GroupStepTimes {
    fn bytes(&self) -> usize {
        let distinct = self.0.chunk_by(|a, b| Arc::ptr_eq(&a.0, &b.0));
        128 + size_of_val(&self.0[..])
            + distinct.map(|equal| size_of_val(&*equal[0].0)).sum::<usize>()
    }
}
