//! Extrapolates the change between a window's first and last samples to the whole window.
//!
//! Nearly all of that depends only on the samples' times, which the series of one scrape share. The arithmetic is in the
//! order of Prometheus, since unit tests of rules compare every bit.

use crate::value::{count, seconds};
use crate::version::PromQlVersion;

/// Where the samples of a window lie.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct WindowCoverage {
    /// From the window's start to the first sample.
    pub(crate) to_start_ms: i64,
    /// From the first sample to the last.
    pub(crate) covered_ms: i64,
    /// From the last sample to the window's end.
    pub(crate) to_end_ms: i64,
    /// One less than the number of samples, and at least 1.
    pub(crate) gap_count: usize,
}

/// The part of an extrapolation that depends only on the times. All of them are in seconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WindowStretch {
    covered: f64,
    distance: f64,
    to_start: f64,
    to_end: f64,
    /// What the change is multiplied by, unless a counter would have been zero within the window.
    pub(crate) factor: f64,
}

impl WindowStretch {
    pub(crate) fn new(coverage: WindowCoverage) -> Self {
        let covered = seconds(coverage.covered_ms);
        let distance = covered / count(coverage.gap_count);
        let [to_start, to_end] = [coverage.to_start_ms, coverage.to_end_ms].map(seconds);

        let times = Self { covered, distance, to_start, to_end, factor: f64::NAN };
        Self { factor: times.factor_from(times.bridge(to_start)), ..times }
    }

    /// Returns the factor for a counter, which is never extrapolated back beyond the time at which it would have been zero.
    pub(crate) fn counter_factor(&self, first: f64, change: f64, version: PromQlVersion) -> f64 {
        let reaches_zero = change > 0.0 && first >= 0.0;
        if !reaches_zero {
            return self.factor;
        }

        let to_zero = self.covered * (first / change);
        self.factor_from(match version {
            PromQlVersion::V2 => self.bridge(self.to_start.min(to_zero)),
            PromQlVersion::V3 => self.bridge(self.to_start).min(to_zero),
        })
    }

    /// Returns a ratio of a counter's first value to its change, above which [`Self::counter_factor`] is [`Self::factor`].
    pub(crate) fn safe_ratio(&self) -> f64 {
        self.to_start / self.covered * (1.0 + ROUNDING_MARGIN)
    }

    fn factor_from(&self, before: f64) -> f64 {
        (self.covered + before + self.bridge(self.to_end)) / self.covered
    }

    /// A gap of about one sample distance means that the series goes on beyond the window. A longer one means that it
    /// begins or ends inside, which is taken to be half a distance from the outermost sample.
    fn bridge(&self, gap: f64) -> f64 {
        if gap < self.distance * 1.1 { gap } else { self.distance / 2.0 }
    }
}

/// Returns the length of a window. Go adds the whole seconds of a duration to their fraction, which rounds twice.
pub(crate) fn range_seconds(range_ms: i64) -> f64 {
    seconds(range_ms - range_ms % 1000) + seconds(range_ms % 1000)
}

/// Far more than the rounding of a few operations.
const ROUNDING_MARGIN: f64 = 1e-9;
