//! Slides a window over the samples of one series. This is what a range function is given to work with.
//!
//! A window holds the samples of `[end - range, end]`, both ends included (PromQL 3 leaves
//! the start out). Its times ascend, and stale markers have been removed.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::step_values::ABSENT;
use crate::stretch::{WindowCoverage, WindowStretch, range_seconds};
use crate::value::StepGrid;
use crate::version::PromQlVersion;
use std::ops::Range;
use strobe_store::TimeRange;

/// The times at which a selector or subquery looks at its samples.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LeafTiming {
    /// The steps of the expression around it.
    pub(crate) steps: StepGrid,
    /// The `@` modifier: one reference time for all steps.
    pub(crate) at_ms: Option<i64>,
    /// The `offset` modifier; a positive one looks back.
    pub(crate) offset_ms: i64,
    /// How far an instant selector looks back, if not as far as usual.
    pub(crate) lookback_ms: Option<i64>,
    pub(crate) version: PromQlVersion,
    /// Whether overlapping windows may share partial sums, which changes the last bits. Unit tests of rules compare
    /// every bit, so an instant query does not allow it.
    pub(crate) may_share_sums: bool,
}

/// Which samples each step's window has. The series of one scrape have the same times, so this is kept from one series
/// to the next.
#[derive(Debug, Default)]
pub(crate) struct WindowBounds {
    /// What they were found for: a timing, a range in ms, and `times`.
    found_for: Option<(LeafTiming, i64)>,
    times: Vec<i64>,
    pub(crate) by_step: Vec<Range<usize>>,
    /// The number of samples in all windows together.
    pub(crate) total: usize,
    /// Empty until a function asks for them.
    stretches: Vec<StepStretch>,
}

/// What `rate` and its kind need of one window.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepStretch {
    /// The indices of its first and last samples. They are equal if it has fewer than two.
    pub(crate) first: usize,
    pub(crate) last: usize,
    pub(crate) stretch: WindowStretch,
    /// The stretch's factor divided by the window's length.
    pub(crate) rate_factor: f64,
    pub(crate) safe_ratio: f64,
}

/// The windows of one series, one for each step.
pub(crate) struct SeriesWindows<'a> {
    pub(crate) times: &'a [i64],
    pub(crate) values: &'a [f64],
    pub(crate) timing: LeafTiming,
    pub(crate) range_ms: i64,
    /// The function's scalar arguments, each with one value for each step.
    pub(crate) parameters: &'a [Vec<f64>],
    pub(crate) meter: &'a WorkMeter<'a>,
    /// They have been found for these times.
    pub(crate) bounds: &'a mut WindowBounds,
}

/// One window, with at least one sample.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SampleWindow<'a> {
    pub(crate) times: &'a [i64],
    pub(crate) values: &'a [f64],
    pub(crate) start_ms: i64,
    pub(crate) end_ms: i64,
    /// The time of the step itself, which differs from `end_ms` by `offset` and `@`.
    pub(crate) step_at_ms: i64,
    /// The function's scalar arguments at this step, in order; 0 where it has none.
    pub(crate) parameters: [f64; 2],
    pub(crate) version: PromQlVersion,
}

impl LeafTiming {
    /// Returns the time from which a step looks back.
    pub(crate) fn reference_ms(&self, step: usize) -> i64 {
        self.at_ms.unwrap_or_else(|| self.steps.at(step)).saturating_sub(self.offset_ms)
    }

    /// Returns the time that all steps together see, if each looks back by `back_ms`.
    pub(crate) fn span(&self, back_ms: i64) -> TimeRange {
        let end_ms = self.reference_ms(self.steps.count.saturating_sub(1));
        TimeRange { start_ms: self.reference_ms(0).saturating_sub(back_ms), end_ms }
    }
}

impl WindowBounds {
    /// Finds the windows of `range_ms` among `times`, unless the last call has done so.
    pub(crate) fn find(&mut self, times: &[i64], timing: LeafTiming, range_ms: i64) {
        if self.found_for == Some((timing, range_ms)) && self.times == times {
            return;
        }

        // For a few steps, comparing the times would take longer than searching them.
        let is_kept =
            timing.steps.count * SAMPLES_PER_STEP_MAX >= times.len() && timing.steps.count > 1;
        self.found_for = is_kept.then_some((timing, range_ms));
        self.times.clear();
        self.times.extend_from_slice(if is_kept { times } else { &[] });
        self.stretches.clear();
        self.by_step.clear();

        let [mut start, mut end] = [TimeCursor::default(); 2];
        self.by_step.extend((0..timing.steps.count).map(|step| {
            let end_ms = timing.reference_ms(step);
            let first_ms = timing.version.first_ms(end_ms.saturating_sub(range_ms));
            let end = end.pass(times, |time| time <= end_ms);
            start.pass(times, |time| time < first_ms).min(end)..end
        }));
        self.total = self.by_step.iter().map(Range::len).sum();
    }
}

/// A place among ascending times that only moves forward.
#[derive(Clone, Copy, Default)]
struct TimeCursor {
    index: usize,
    last_move: usize,
}

impl TimeCursor {
    /// Moves past the times that satisfy `holds`, and returns its index.
    #[inline]
    fn pass(&mut self, times: &[i64], holds: impl Fn(i64) -> bool) -> usize {
        // With regular samples it moves as far as the last time.
        let guess = self.index + self.last_move;
        let is_right = matches!(times.get(guess.wrapping_sub(1)..guess + 1), Some(&[before, at]) if holds(before) && !holds(at));
        if !is_right {
            self.last_move = advance(times.get(self.index..).unwrap_or(&[]), holds);
        }
        self.index += self.last_move;
        self.index
    }
}

impl SeriesWindows<'_> {
    /// Computes one value for each step. It is [`ABSENT`] if the window is empty or `function` returns `None`.
    ///
    /// This is generic so that every function gets a loop of its own, without a dispatch at each step.
    pub(crate) fn map(
        &self,
        function: impl Fn(&SampleWindow<'_>) -> Option<f64>,
    ) -> Result<Vec<f64>, QueryError> {
        self.map_indexed(|_, window| function(window))
    }

    /// Like [`Self::map`]. `function` also gets the indices of the window's samples.
    pub(crate) fn map_indexed(
        &self,
        mut function: impl FnMut(Range<usize>, &SampleWindow<'_>) -> Option<f64>,
    ) -> Result<Vec<f64>, QueryError> {
        let Self { times, values, timing, range_ms, parameters, meter, .. } = *self;
        let parameters = [0, 1].map(|index| parameters.get(index).map_or(&[][..], Vec::as_slice));
        let mut out = Vec::with_capacity(timing.steps.count);
        let mut work = 0;

        for (step, indices) in self.bounds.by_step.iter().enumerate() {
            if indices.is_empty() {
                out.push(ABSENT);
                continue;
            }

            // Overlapping windows may read a sample many times, so each is charged in full. The threads of a scan share
            // the meter, so that is done in batches.
            work += indices.len();
            if work >= WORK_PER_CHARGE {
                meter.spend(std::mem::take(&mut work))?;
            }

            let end_ms = timing.reference_ms(step);
            let window = SampleWindow {
                times: times.get(indices.clone()).unwrap_or(&[]),
                values: values.get(indices.clone()).unwrap_or(&[]),
                start_ms: end_ms.saturating_sub(range_ms),
                end_ms,
                step_at_ms: timing.steps.at(step),
                version: timing.version,
                parameters: parameters.map(|by_step| by_step.get(step).copied().unwrap_or(0.0)),
            };
            out.push(function(indices.clone(), &window).unwrap_or(ABSENT));
        }
        meter.spend(work)?;
        Ok(out)
    }

    /// Returns what each step's extrapolation needs of the times.
    pub(crate) fn stretches(&mut self) -> &[StepStretch] {
        let Self { times, timing, range_ms, .. } = *self;
        let WindowBounds { by_step, stretches, .. } = &mut *self.bounds;
        if !stretches.is_empty() {
            return stretches;
        }

        let of_coverage = |coverage| {
            let stretch = WindowStretch::new(coverage);
            let rate_factor = stretch.factor / range_seconds(range_ms);
            StepStretch {
                first: 0,
                last: 0,
                stretch,
                rate_factor,
                safe_ratio: stretch.safe_ratio(),
            }
        };
        let mut last_coverage =
            WindowCoverage { to_start_ms: 0, covered_ms: 1, to_end_ms: 0, gap_count: 1 };
        let mut known = of_coverage(last_coverage);

        stretches.extend(by_step.iter().enumerate().map(|(step, indices)| {
            let Some(&[first_ms, .., last_ms]) = times.get(indices.clone()) else { return known };
            let end_ms = timing.reference_ms(step);
            let coverage = WindowCoverage {
                to_start_ms: first_ms - end_ms.saturating_sub(range_ms),
                covered_ms: last_ms - first_ms,
                to_end_ms: end_ms - last_ms,
                gap_count: indices.len() - 1,
            };

            // Regular samples lie alike in one window after another.
            if coverage != last_coverage {
                last_coverage = coverage;
                known = of_coverage(coverage);
            }
            StepStretch { first: indices.start, last: indices.end - 1, ..known }
        }));
        stretches
    }

    /// Like [`Self::map`], for a function that needs only the values and always has a result.
    pub(crate) fn map_values(
        &self,
        function: impl Fn(&[f64]) -> f64,
    ) -> Result<Vec<f64>, QueryError> {
        self.map(|window| Some(function(window.values)))
    }
}

/// Returns how many of the first times satisfy `holds`, like `partition_point`.
pub(crate) fn advance(times: &[i64], holds: impl Fn(i64) -> bool) -> usize {
    // From one step to the next a window moves by a few samples, so the search gallops from the front.
    if let [first, second, ..] = *times
        && !holds(second)
    {
        return holds(first).into();
    }
    let mut bound = 1;
    while times.get(bound - 1).is_some_and(|&time| holds(time)) {
        bound *= 2;
    }

    let known = bound / 2;
    let rest = times.get(known..times.len().min(bound)).unwrap_or(&[]);
    known + rest.partition_point(|&time| holds(time))
}

const SAMPLES_PER_STEP_MAX: usize = 32;
const WORK_PER_CHARGE: usize = 1 << 14;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advance_equals_partition_point() {
        let times: Vec<i64> = (0..37).collect();
        for bound in -1..40 {
            let wanted = times.partition_point(|&time| time <= bound);
            assert_eq!(advance(&times, |time| time <= bound), wanted, "{bound}");
        }
    }
}
