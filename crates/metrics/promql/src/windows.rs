//! Slides a window over the samples of one series. This is what a range function is given to work with.
//!
//! A window holds the samples of `[end - range, end]`, both ends included (PromQL 3 leaves
//! the start out). Its times ascend, and stale markers have been removed.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::value::{ABSENT, StepGrid};
use crate::version::PromQlVersion;
use strobe_store::TimeRange;

/// The times at which a selector or subquery looks at its samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeafTiming {
    /// The steps of the expression around it.
    pub(crate) steps: StepGrid,
    /// The `@` modifier: one reference time for all steps.
    pub(crate) at_ms: Option<i64>,
    /// The `offset` modifier; a positive one looks back.
    pub(crate) offset_ms: i64,
    pub(crate) version: PromQlVersion,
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

impl SeriesWindows<'_> {
    /// Computes one value for each step. It is [`ABSENT`] if the window is empty or `function` returns `None`.
    ///
    /// This is generic so that every function gets a loop of its own, without a dispatch at each step.
    pub(crate) fn map(
        &self,
        function: impl Fn(&SampleWindow<'_>) -> Option<f64>,
    ) -> Result<Vec<f64>, QueryError> {
        let Self { times, values, timing, range_ms, parameters, meter } = *self;
        let parameters = [0, 1].map(|index| parameters.get(index).map_or(&[][..], Vec::as_slice));
        let mut out = Vec::with_capacity(timing.steps.count);

        // Windows only move forward, so both ends are searched from where they were at the step before.
        let (mut start, mut end) = (0, 0);
        for step in 0..timing.steps.count {
            let end_ms = timing.reference_ms(step);
            let start_ms = end_ms.saturating_sub(range_ms);
            end += advance(times.get(end..).unwrap_or(&[]), |time| time <= end_ms);
            let first_ms = timing.version.first_ms(start_ms);
            start += advance(times.get(start..).unwrap_or(&[]), |time| time < first_ms);
            if end <= start {
                out.push(ABSENT);
                continue;
            }

            // Overlapping windows read a sample many times, so each window is charged in full.
            meter.spend(end - start)?;
            let value = function(&SampleWindow {
                times: times.get(start..end).unwrap_or(&[]),
                values: values.get(start..end).unwrap_or(&[]),
                start_ms,
                end_ms,
                step_at_ms: timing.steps.at(step),
                version: timing.version,
                parameters: parameters.map(|by_step| by_step.get(step).copied().unwrap_or(0.0)),
            });
            out.push(value.unwrap_or(ABSENT));
        }
        Ok(out)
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
