//! The values of one series, from the first step at which it exists to the last.
//!
//! ```text
//! steps    0  1  2  3  4  5  6  7  8  9
//! stored            a  b  -  c              first_step = 3; the gap holds ABSENT
//! ```

use std::ops::Range;

/// A value for each of some consecutive steps. At all others it is [`ABSENT`].
#[derive(Clone, PartialEq, Debug, Default)]
pub struct StepValues {
    pub(crate) first_step: usize,
    pub(crate) stored: Vec<f64>,
}

/// The borrowed form of [`StepValues`].
#[derive(Clone, Copy)]
pub(crate) struct StepSlice<'a> {
    pub(crate) first_step: usize,
    pub(crate) stored: &'a [f64],
}

impl StepValues {
    pub(crate) fn from_fn(steps: Range<usize>, value_at: impl FnMut(usize) -> f64) -> Self {
        Self { first_step: steps.start, stored: steps.map(value_at).collect() }
    }

    /// Returns the steps outside of which it has no sample.
    #[must_use]
    pub fn steps(&self) -> Range<usize> {
        self.as_slice().steps()
    }

    /// Returns the value at any step.
    #[must_use]
    #[inline]
    pub fn at(&self, step: usize) -> f64 {
        self.as_slice().at(step)
    }

    /// Returns each step that has a sample, with its value.
    pub fn samples(&self) -> impl Iterator<Item = (usize, f64)> {
        self.as_slice().samples()
    }

    pub(crate) fn samples_mut(&mut self) -> impl Iterator<Item = (usize, &mut f64)> {
        (self.first_step..).zip(&mut self.stored).filter(|(_, value)| !is_absent(**value))
    }

    pub(crate) fn has_samples(&self) -> bool {
        self.samples().next().is_some()
    }

    #[inline]
    pub(crate) fn as_slice(&self) -> StepSlice<'_> {
        StepSlice { first_step: self.first_step, stored: &self.stored }
    }

    /// `steps` must be among [`Self::steps`].
    pub(crate) fn within(&self, steps: &Range<usize>) -> &[f64] {
        &self.stored[steps.start - self.first_step..steps.end - self.first_step]
    }

    /// Returns the values of `steps`, after making room for them. New steps get `filler`.
    pub(crate) fn cover(&mut self, steps: Range<usize>, filler: f64) -> &mut [f64] {
        if steps.is_empty() {
            return &mut [];
        }
        if self.stored.is_empty() {
            self.first_step = steps.start;
        }
        if steps.start < self.first_step {
            self.stored.splice(..0, std::iter::repeat_n(filler, self.first_step - steps.start));
            self.first_step = steps.start;
        }

        let end = steps.end - self.first_step;
        if end > self.stored.len() {
            self.stored.resize(end, filler);
        }
        &mut self.stored[steps.start - self.first_step..end]
    }

    pub(crate) fn slot(&mut self, step: usize) -> &mut f64 {
        &mut self.cover(step..step + 1, ABSENT)[0]
    }

    /// Adds the samples of `other`. Returns whether both had a sample at some step.
    pub(crate) fn merge(&mut self, other: &Self) -> bool {
        let mut has_clash = false;
        for (slot, &value) in self.cover(other.steps(), ABSENT).iter_mut().zip(&other.stored) {
            if !is_absent(value) {
                has_clash |= !is_absent(*slot);
                *slot = value;
            }
        }
        has_clash
    }
}

/// Values from step 0 on.
impl From<Vec<f64>> for StepValues {
    fn from(stored: Vec<f64>) -> Self {
        Self { first_step: 0, stored }
    }
}

impl StepSlice<'_> {
    pub(crate) fn steps(self) -> Range<usize> {
        self.first_step..self.first_step + self.stored.len()
    }

    #[inline]
    pub(crate) fn at(self, step: usize) -> f64 {
        self.stored.get(step.wrapping_sub(self.first_step)).copied().unwrap_or(ABSENT)
    }

    pub(crate) fn samples(self) -> impl Iterator<Item = (usize, f64)> {
        (self.first_step..).zip(self.stored.iter().copied()).filter(|(_, value)| !is_absent(*value))
    }
}

/// Returns the shortest range that contains all these steps.
pub(crate) fn spanning(all: impl IntoIterator<Item = Range<usize>>) -> Range<usize> {
    let filled = all.into_iter().filter(|steps| !steps.is_empty());
    filled.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)).unwrap_or_default()
}

/// Whether a step holds no sample (or a stored sample is a stale marker).
#[must_use]
#[inline]
pub fn is_absent(value: f64) -> bool {
    value.to_bits() == ABSENT.to_bits()
}

/// No sample at this step; Prometheus' stale marker.
pub const ABSENT: f64 = f64::from_bits(0x7ff0_0000_0000_0002);
