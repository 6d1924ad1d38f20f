//! What a range function needs to know of some consecutive samples, in a few numbers.
//!
//! The summaries of two neighbouring stretches give that of both together. So a window that slides is kept as
//! a few summaries ([`crate::standing`]), and its samples are not read again in every round.

use crate::statistics::{CompensatedSum, differ, largest, smallest};
use crate::value::{Sample, count, seconds};
use crate::windows::SampleWindow;
use std::any::Any;
use std::fmt::Debug;
use std::num::NonZeroUsize;

/// A summary of one or more consecutive samples, none of them a stale marker.
pub(crate) trait SampleSummary: Copy + Debug + Send + 'static {
    fn of(sample: Sample) -> Self;

    /// Returns the summary of these samples followed by those of `later`.
    fn then(self, later: Self) -> Self;

    /// Returns `false` if an infinity or a NaN has made the result depend on the order of the arithmetic.
    fn is_reliable(&self) -> bool {
        true
    }

    /// Returns `false` if reading the samples one by one, as Prometheus does, may give other leading digits.
    fn rounds_as_its_samples(&self) -> bool {
        self.is_reliable()
    }
}

/// The summary that a function is computed from, and how. The window is passed without its samples.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SummaryUse {
    Change(fn(&ChangeSummary, &SampleWindow<'_>) -> Option<f64>),
    Tail(fn(&TailSummary, &SampleWindow<'_>) -> Option<f64>),
    Total(fn(&TotalSummary, &SampleWindow<'_>) -> Option<f64>),
    Extremes(fn(&ExtremesSummary, &SampleWindow<'_>) -> Option<f64>),
    Jumps(fn(&JumpsSummary, &SampleWindow<'_>) -> Option<f64>),
    Moments(fn(&MomentsSummary, &SampleWindow<'_>) -> Option<f64>),
}

/// Whether a fall of the value is a reset (counter) or a real change (gauge).
#[derive(Clone, Copy)]
pub(crate) enum MetricKind {
    Counter,
    Gauge,
}

/// How far a value has moved.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeSummary {
    pub(crate) count: NonZeroUsize,
    pub(crate) first: Sample,
    pub(crate) last: Sample,
    /// The sum of the values before each fall.
    pub(crate) lost_in_resets: f64,
}

/// The last two samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TailSummary {
    pub(crate) before: Option<Sample>,
    pub(crate) last: Sample,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct TotalSummary {
    pub(crate) count: NonZeroUsize,
    pub(crate) sum: CompensatedSum,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ExtremesSummary {
    pub(crate) min: f64,
    pub(crate) max: f64,
}

/// How often a value has changed, and how often it has fallen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JumpsSummary {
    first: f64,
    last: f64,
    pub(crate) changes: usize,
    pub(crate) resets: usize,
}

/// Means, and sums of products of the deviations from them. Times (in seconds) and values count from the first
/// sample, so that large ones lose no precision and a constant series has no slope at all.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MomentsSummary {
    pub(crate) count: f64,
    pub(crate) first: Sample,
    pub(crate) mean_time: f64,
    pub(crate) mean_value: f64,
    pub(crate) time_squares: f64,
    pub(crate) value_squares: f64,
    pub(crate) products: f64,
}

impl SummaryUse {
    /// Computes the function. `summary` must be of the kind that it takes.
    pub(crate) fn finish(self, summary: &dyn Any, window: &SampleWindow<'_>) -> Option<f64> {
        const KIND: &str = "summaries are kept by their kind";
        match self {
            Self::Change(finish) => finish(summary.downcast_ref().expect(KIND), window),
            Self::Tail(finish) => finish(summary.downcast_ref().expect(KIND), window),
            Self::Total(finish) => finish(summary.downcast_ref().expect(KIND), window),
            Self::Extremes(finish) => finish(summary.downcast_ref().expect(KIND), window),
            Self::Jumps(finish) => finish(summary.downcast_ref().expect(KIND), window),
            Self::Moments(finish) => finish(summary.downcast_ref().expect(KIND), window),
        }
    }
}

impl SampleSummary for ChangeSummary {
    fn of(sample: Sample) -> Self {
        Self { count: NonZeroUsize::MIN, first: sample, last: sample, lost_in_resets: 0.0 }
    }

    fn then(self, later: Self) -> Self {
        let between = if later.first.value < self.last.value { self.last.value } else { 0.0 };
        Self {
            count: self.count.saturating_add(later.count.get()),
            first: self.first,
            last: later.last,
            lost_in_resets: self.lost_in_resets + between + later.lost_in_resets,
        }
    }
}

impl SampleSummary for TailSummary {
    fn of(sample: Sample) -> Self {
        Self { before: None, last: sample }
    }

    fn then(self, later: Self) -> Self {
        Self { before: later.before.or(Some(self.last)), last: later.last }
    }
}

impl TotalSummary {
    /// The mean of equal values is exactly that value, and none lies outside the extremes.
    pub(crate) fn mean(&self) -> f64 {
        let n = count(self.count.get());
        let rounded = self.sum.sum / n;

        // A fused multiplication gives exactly what the division has left over.
        let remainder = (-rounded).mul_add(n, self.sum.sum) + self.sum.lost;
        if remainder.is_finite() { rounded + remainder / n } else { rounded }
    }
}

impl SampleSummary for TotalSummary {
    fn of(sample: Sample) -> Self {
        Self { count: NonZeroUsize::MIN, sum: CompensatedSum::of(sample.value) }
    }

    fn then(self, later: Self) -> Self {
        Self { count: self.count.saturating_add(later.count.get()), sum: self.sum.plus(later.sum) }
    }

    fn is_reliable(&self) -> bool {
        self.sum.value().is_finite()
    }
}

impl SampleSummary for ExtremesSummary {
    fn of(sample: Sample) -> Self {
        Self { min: sample.value, max: sample.value }
    }

    fn then(self, later: Self) -> Self {
        Self { min: smallest(&[self.min, later.min]), max: largest(&[self.max, later.max]) }
    }
}

impl SampleSummary for JumpsSummary {
    fn of(sample: Sample) -> Self {
        Self { first: sample.value, last: sample.value, changes: 0, resets: 0 }
    }

    fn then(self, later: Self) -> Self {
        Self {
            first: self.first,
            last: later.last,
            changes: self.changes + usize::from(differ(self.last, later.first)) + later.changes,
            resets: self.resets + usize::from(later.first < self.last) + later.resets,
        }
    }
}

impl SampleSummary for MomentsSummary {
    fn of(first: Sample) -> Self {
        let [mean_time, mean_value, time_squares, value_squares, products] = [0.0; 5];
        Self { count: 1.0, first, mean_time, mean_value, time_squares, value_squares, products }
    }

    fn then(self, later: Self) -> Self {
        // The distance between the two means adds a spread of its own, weighted by n·m / (n + m).
        let time = seconds(later.first.at_ms - self.first.at_ms) + later.mean_time - self.mean_time;
        let value = later.first.value - self.first.value + later.mean_value - self.mean_value;
        let share = later.count / (self.count + later.count);
        let weight = self.count * share;

        Self {
            count: self.count + later.count,
            first: self.first,
            mean_time: self.mean_time + time * share,
            mean_value: self.mean_value + value * share,
            time_squares: self.time_squares + later.time_squares + time * time * weight,
            value_squares: self.value_squares + later.value_squares + value * value * weight,
            products: self.products + later.products + time * value * weight,
        }
    }

    fn is_reliable(&self) -> bool {
        (self.first.value * self.first.value + self.value_squares).is_finite()
    }

    /// Prometheus' variance loses a digit for each power of ten by which the level exceeds the spread.
    fn rounds_as_its_samples(&self) -> bool {
        const SPREADS_MAX: f64 = 1000.0;
        let level = self.first.value / SPREADS_MAX;
        let is_constant = self.value_squares == 0.0;
        self.is_reliable() && (is_constant || level * level * self.count <= self.value_squares)
    }
}
