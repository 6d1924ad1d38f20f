//! A set of the series of one [`super::name_index`], with a bit for each.

use std::ops::Range;

#[derive(Clone, Debug)]
pub(crate) struct SeriesSet(Vec<u64>);

impl SeriesSet {
    /// Returns the union of `runs`, which all lie below `series_count`.
    pub(crate) fn of_runs(
        series_count: usize,
        runs: impl IntoIterator<Item = Range<usize>>,
    ) -> Self {
        let mut words = vec![0; series_count.div_ceil(64)];
        runs.into_iter().for_each(|run| masks(run).for_each(|(word, mask)| words[word] |= mask));
        Self(words)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    pub(crate) fn intersect(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= other);
    }

    pub(crate) fn subtract(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= !other);
    }

    /// Returns its members within `run`, ascending.
    pub(crate) fn within(&self, run: Range<usize>) -> impl Iterator<Item = usize> {
        masks(run).flat_map(|(word, mask)| {
            let mut bits = self.0[word] & mask;
            std::iter::from_fn(move || {
                let lowest = bits.trailing_zeros() as usize;
                bits &= bits.checked_sub(1)?;
                Some(word * 64 + lowest)
            })
        })
    }
}

/// Returns each word that a run touches, with the run's bits in it.
fn masks(run: Range<usize>) -> impl Iterator<Item = (usize, u64)> {
    (run.start / 64..run.end.div_ceil(64)).map(move |word| {
        let from_start = u64::MAX << run.start.saturating_sub(word * 64);
        let until_end = u64::MAX >> ((word + 1) * 64).saturating_sub(run.end);
        (word, from_start & until_end)
    })
}
