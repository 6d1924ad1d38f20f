//! The samples of one series while they are collected from the head, blocks and other brokers.
//!
//! They arrive in *runs* that ascend in time. Usually the runs only have to be put in order, because they do not overlap.

use super::rows::Sample;
use std::ops::Range;
use strobe_wire::schema::STALE;

/// Times and values in the order of their arrival.
#[derive(Debug, Default)]
pub(crate) struct GatheredSeries {
    pub(super) times: Vec<i64>,
    pub(super) values: Vec<f64>,
    /// The index of each sample that is not later than the one before it.
    run_starts: Vec<usize>,
    /// See [`Self::mark_as_later`].
    later_count: usize,
}

impl GatheredSeries {
    pub(crate) fn len(&self) -> usize {
        self.times.len()
    }

    pub(crate) fn capacity(&self) -> usize {
        self.times.capacity()
    }

    pub(crate) fn clear(&mut self) {
        self.times.clear();
        self.values.clear();
        self.run_starts.clear();
        self.later_count = 0;
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Sample> {
        self.times.iter().zip(&self.values).map(|(&time_ms, &value)| Sample { time_ms, value })
    }

    #[inline]
    pub(crate) fn push(&mut self, sample: Sample) {
        self.note_next(sample.time_ms);
        self.times.push(sample.time_ms);
        self.values.push(sample.value);
    }

    /// Appends times that ascend strictly. The caller has to append as many values.
    pub(super) fn append_times(&mut self, times: &[i64]) {
        if let Some(&first_ms) = times.first() {
            self.note_next(first_ms);
        }
        self.times.extend_from_slice(times);
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&Sample) -> bool) {
        let all = std::mem::take(self);
        self.extend(all.iter().filter(is_kept));
    }

    /// Notes that the samples so far were written later than those that are gathered next.
    pub(crate) fn mark_as_later(&mut self) {
        self.later_count = self.len();
    }

    /// Puts the samples since [`Self::mark_as_later`] first, so that of two for one time the earlier write wins.
    pub(crate) fn put_earlier_first(&mut self) {
        let count = std::mem::take(&mut self.later_count);
        if count == 0 || self.len() <= count {
            return;
        }

        // Usually the earlier samples end before the later ones begin, and the ends of the runs show that.
        let (of_later, of_earlier) =
            self.run_starts.split_at(self.run_starts.partition_point(|start| *start <= count));
        let firsts = of_later.iter().copied().filter(|start| *start < count).chain([0]);
        let lasts = of_earlier.iter().copied().chain([self.len()]).map(|end| end - 1);
        if firsts.map(|at| self.times[at]).min() <= lasts.map(|at| self.times[at]).max() {
            self.times.rotate_left(count);
            self.values.rotate_left(count);
            let starts = (1..self.times.len()).filter(|&at| self.times[at - 1] >= self.times[at]);
            self.run_starts = starts.collect();
        }
    }

    /// Moves the samples into `times` and `values`, ascending and with one sample for each time.
    pub(crate) fn drain_sorted(&mut self, times: &mut Vec<i64>, values: &mut Vec<f64>) {
        times.clear();
        values.clear();

        if self.run_starts.is_empty() {
            std::mem::swap(times, &mut self.times);
            std::mem::swap(values, &mut self.values);
        } else if let Some(runs) = self.separate_runs() {
            for run in runs {
                times.extend_from_slice(&self.times[run.clone()]);
                values.extend_from_slice(&self.values[run]);
            }
        } else {
            // The sort is stable, so the first gathered sample wins, unless it is a stale marker: a row that comes
            // late may have the very time of one.
            let mut samples: Vec<Sample> = self.iter().collect();
            samples.sort_by_key(|sample| (sample.time_ms, sample.value.to_bits() == STALE));
            samples.dedup_by_key(|sample| sample.time_ms);
            times.extend(samples.iter().map(|sample| sample.time_ms));
            values.extend(samples.iter().map(|sample| sample.value));
        }
        self.clear();
    }

    #[inline]
    fn note_next(&mut self, time_ms: i64) {
        if self.times.last().is_some_and(|&last_ms| last_ms >= time_ms) {
            self.run_starts.push(self.times.len());
        }
    }

    /// Returns the runs in the order of their times, unless any two overlap.
    fn separate_runs(&self) -> Option<Vec<Range<usize>>> {
        let starts = [0].into_iter().chain(self.run_starts.iter().copied());
        let ends = self.run_starts.iter().copied().chain([self.len()]);
        let mut runs: Vec<Range<usize>> = starts.zip(ends).map(|(start, end)| start..end).collect();

        runs.sort_unstable_by_key(|run| self.times[run.start]);
        let are_separate = runs
            .array_windows()
            .all(|[run, next]| self.times[run.end - 1] < self.times[next.start]);
        are_separate.then_some(runs)
    }
}

impl Extend<Sample> for GatheredSeries {
    #[inline]
    fn extend<T: IntoIterator<Item = Sample>>(&mut self, samples: T) {
        samples.into_iter().for_each(|sample| self.push(sample));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn the_first_sample_of_each_time_is_kept(runs in prop::collection::vec((0..60_i64, 0..8_i64), 0..6)) {
            let mut gathered = GatheredSeries::default();
            let mut expected = BTreeMap::new();
            for ((first_ms, count), value) in runs.into_iter().zip((0..).map(f64::from)) {
                let times = Vec::from_iter(first_ms..first_ms + count);
                gathered.append_times(&times);
                gathered.values.extend(times.iter().map(|_| value));
                times.into_iter().for_each(|time_ms| _ = expected.entry(time_ms).or_insert(value));
            }

            let (mut times, mut values) = (vec![7], vec![7.0]);
            gathered.drain_sorted(&mut times, &mut values);
            prop_assert_eq!(Vec::from_iter(times.into_iter().zip(values)), Vec::from_iter(expected));
        }
    }
}
