//! Reduces the samples of one series to one value for each step.
//!
//! An instant selector takes the newest sample, looks back at most five minutes, and stops at a stale marker.
//! A range function is computed over the window that ends at the step.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::range_functions::RangeFunction;
use crate::step_values::{ABSENT, StepValues, is_absent};
use crate::value::seconds;
use crate::windows::{LeafTiming, SampleWindow, SeriesWindows, WindowBounds};
use std::ops::Range;
use strobe_store::{LOOKBACK_MS, TimeRange};

/// When and how a leaf of the expression, a selector or a subquery, looks at its samples.
#[derive(Debug)]
pub(crate) struct LeafReduction {
    pub(crate) timing: LeafTiming,
    pub(crate) reducer: StepReducer,
}

/// How the value of a step is found.
#[derive(Debug)]
pub(crate) enum StepReducer {
    /// The value of the newest sample within [`LOOKBACK_MS`].
    Newest,
    /// The time of that sample, in seconds.
    NewestTime,
    /// A function over the window of `range_ms` that ends at the step.
    Window {
        function: RangeFunction,
        range_ms: i64,
        /// The function's scalar arguments, each with one value for each step.
        parameters: Vec<Vec<f64>>,
    },
}

/// The samples of a series without its stale markers.
pub(crate) struct CleanColumn {
    pub(crate) times: Vec<i64>,
    pub(crate) values: Vec<f64>,
}

impl LeafReduction {
    /// Returns the time range of the samples that can affect the result.
    pub(crate) fn time_range(&self) -> TimeRange {
        self.timing.span(self.back_ms())
    }

    /// Returns how far each step looks back.
    pub(crate) fn back_ms(&self) -> i64 {
        match self.reducer {
            StepReducer::Newest | StepReducer::NewestTime => {
                self.timing.lookback_ms.unwrap_or(LOOKBACK_MS)
            }
            StepReducer::Window { range_ms, .. } => range_ms,
        }
    }

    /// Returns the steps that can see a sample of this time.
    pub(crate) fn steps_seeing(&self, span: TimeRange) -> Range<usize> {
        let LeafTiming { steps, at_ms, .. } = self.timing;
        if at_ms.is_some() || steps.count <= 1 {
            return 0..steps.count;
        }

        let first_ms = self.timing.reference_ms(0);
        let count_through = |ms: i64| match ms.saturating_sub(first_ms) {
            ..0 => 0,
            since_ms => usize::try_from(since_ms / steps.step_ms)
                .map_or(steps.count, |last| last.min(steps.count - 1) + 1),
        };
        let end = count_through(span.end_ms.saturating_add(self.back_ms()));
        count_through(span.start_ms.saturating_sub(1)).min(end)..end
    }

    /// Returns the same leaf with only some of its steps.
    pub(crate) fn with_steps(&self, steps: Range<usize>) -> Self {
        let grid = self.timing.steps.part(steps.clone());
        let reducer = match self.reducer {
            StepReducer::Newest => StepReducer::Newest,
            StepReducer::NewestTime => StepReducer::NewestTime,
            StepReducer::Window { function, range_ms, ref parameters } => {
                let cut =
                    |by_step: &Vec<f64>| by_step.get(steps.clone()).unwrap_or_default().to_vec();
                StepReducer::Window {
                    function,
                    range_ms,
                    parameters: parameters.iter().map(cut).collect(),
                }
            }
        };
        Self { timing: LeafTiming { steps: grid, ..self.timing }, reducer }
    }

    /// Returns the times and parameters of a step's window or lookback, for a caller that has no slices of samples.
    pub(crate) fn empty_window(&self, step: usize) -> SampleWindow<'static> {
        let parameter = |index: usize| match &self.reducer {
            StepReducer::Window { parameters, .. } => parameters.get(index)?.get(step).copied(),
            StepReducer::Newest | StepReducer::NewestTime => None,
        };
        let end_ms = self.timing.reference_ms(step);
        SampleWindow {
            times: &[],
            values: &[],
            start_ms: end_ms.saturating_sub(self.back_ms()),
            end_ms,
            step_at_ms: self.timing.steps.at(step),
            parameters: [0, 1].map(|index| parameter(index).unwrap_or(0.0)),
            version: self.timing.version,
        }
    }

    /// Like [`Self::reduce`], for only the steps that can see these samples. There may be stale markers among them.
    pub(crate) fn reduce_stored(
        &self,
        times: &[i64],
        values: &[f64],
        meter: &WorkMeter<'_>,
        bounds: &mut WindowBounds,
    ) -> Result<Option<StepValues>, QueryError> {
        // An instant selector has to see the markers, since they end a series, but a window must not.
        // Most columns have none, or one at their end, and are not copied.
        if matches!(self.reducer, StepReducer::Window { .. }) {
            let count =
                values.iter().rposition(|value| !is_absent(*value)).map_or(0, |last| last + 1);
            if count < values.len() {
                return self.reduce_stored(&times[..count], &values[..count], meter, bounds);
            }
            if values.iter().fold(false, |any, value| any | is_absent(*value)) {
                let clean = without_stale(times, values);
                return self.reduce_stored(&clean.times, &clean.values, meter, bounds);
            }
        }

        let (Some(&start_ms), Some(&end_ms)) = (times.first(), times.last()) else {
            return Ok(None);
        };
        let steps = self.steps_seeing(TimeRange { start_ms, end_ms });
        let reduced = self.with_steps(steps.clone()).reduce(times, values, meter, bounds)?;
        Ok(reduced.map(|stored| StepValues { first_step: steps.start, stored }))
    }

    /// Returns one value for each step, or `None` if no step has one. `times` must ascend.
    ///
    /// # Errors
    /// The query timed out or was abandoned.
    pub(crate) fn reduce(
        &self,
        times: &[i64],
        values: &[f64],
        meter: &WorkMeter<'_>,
        bounds: &mut WindowBounds,
    ) -> Result<Option<Vec<f64>>, QueryError> {
        let timing = self.timing;
        meter.spend(times.len() + timing.steps.count)?;

        bounds.find(times, timing, self.back_ms());

        // A stale marker says that the series has ended, so the samples before it do not count either.
        let newest = bounds.by_step.iter().map(|indices| indices.clone().next_back());
        Ok(unless_all_absent(match self.reducer {
            StepReducer::Newest => {
                newest.map(|index| index.map_or(ABSENT, |index| values[index])).collect()
            }
            StepReducer::NewestTime => {
                let present = newest.map(|index| index.filter(|&index| !is_absent(values[index])));
                present.map(|index| index.map_or(ABSENT, |index| seconds(times[index]))).collect()
            }
            StepReducer::Window { ref function, range_ms, ref parameters } => {
                let mut windows =
                    SeriesWindows { times, values, timing, range_ms, parameters, meter, bounds };
                let summary = function.summary.filter(|_| function.slides);
                match summary.map_or(Ok(None), |summary| windows.slide(summary))? {
                    Some(values) => values,
                    None => (function.compute)(&mut windows)?,
                }
            }
        }))
    }
}

fn unless_all_absent(values: Vec<f64>) -> Option<Vec<f64>> {
    values.iter().any(|value| !is_absent(*value)).then_some(values)
}

pub(crate) fn without_stale(times: &[i64], values: &[f64]) -> CleanColumn {
    let samples = times.iter().copied().zip(values.iter().copied());
    let (times, values) = samples.filter(|(_, value)| !is_absent(*value)).unzip();
    CleanColumn { times, values }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deadline::Deadline;
    use crate::value::StepGrid;

    fn leaf(reducer: StepReducer) -> LeafReduction {
        let steps = StepGrid { start_ms: 100_000, step_ms: 100_000, count: 5 };
        LeafReduction {
            timing: LeafTiming {
                steps,
                at_ms: None,
                offset_ms: 0,
                lookback_ms: None,
                version: crate::PromQlVersion::V2,
                may_share_sums: false,
            },
            reducer,
        }
    }

    #[test]
    fn newest_looks_back_five_minutes_and_stops_at_stale_markers() {
        let got = |times: &[i64], values: &[f64]| {
            let meter = WorkMeter::new(Deadline::never(), 10);
            let values = leaf(StepReducer::Newest)
                .reduce(times, values, &meter, &mut WindowBounds::default())
                .unwrap()?;
            Some(values.into_iter().map(|v| (!is_absent(v)).then_some(v)).collect::<Vec<_>>())
        };
        assert_eq!(got(&[], &[]), None);
        let (one, two) = (Some(1.0), Some(2.0));
        // Exactly five minutes old still counts.
        assert_eq!(got(&[100_000], &[1.0]), Some(vec![one, one, one, one, None]));
        assert_eq!(got(&[100_001], &[1.0]), Some(vec![None, one, one, one, None]));
        let (times, values) = ([100_000, 150_000, 350_000], [1.0, ABSENT, 2.0]);
        assert_eq!(got(&times, &values), Some(vec![one, None, None, two, two]));
        // `timestamp` sees them too: the marker's own time is nobody's.
        let meter = WorkMeter::new(Deadline::never(), 10);
        let shown = leaf(StepReducer::NewestTime)
            .reduce(&times, &values, &meter, &mut WindowBounds::default())
            .unwrap()
            .unwrap();
        let shown: Vec<_> = shown.into_iter().map(|v| (!is_absent(v)).then_some(v)).collect();
        assert_eq!(shown, [Some(100.0), None, None, Some(350.0), Some(350.0)]);
    }

    #[test]
    fn windows_are_closed_at_both_ends() {
        let reduce = StepReducer::Window {
            function: RangeFunction::named("count_over_time").unwrap(),
            range_ms: 100_000,
            parameters: Vec::new(),
        };
        let times = [0, 50_000, 100_000, 200_000];
        let got = leaf(reduce)
            .reduce(
                &times,
                &[1.0; 4],
                &WorkMeter::new(Deadline::never(), 10),
                &mut WindowBounds::default(),
            )
            .unwrap();
        let [a, b, c, d, e] = got.unwrap()[..] else { panic!("five steps") };
        assert_eq!([a, b, c].map(f64::to_bits), [3.0, 2.0, 1.0].map(f64::to_bits));
        assert!(is_absent(d) && is_absent(e));
    }
}
