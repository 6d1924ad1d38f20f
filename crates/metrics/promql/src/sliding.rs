//! Computes range functions so that a step costs the same whatever the length of its window.

use crate::error::QueryError;
use crate::step_values::ABSENT;
use crate::stretch::range_seconds;
use crate::summaries::{SampleSummary, SummaryUse};
use crate::value::Sample;
use crate::windows::{SampleWindow, SeriesWindows, StepStretch};
use std::ops::Range;

/// What is made of the change within a window.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeFunction {
    Rate,
    Increase,
    Delta,
}

/// The summary of a window that moves forward. Samples are only ever added to a summary, since subtracting one would
/// leave its rounding behind.
///
/// ```text
/// samples    ├── older ──┼── newer ──┤      When the window's start reaches `split`, all of its samples become older ones.
///                  start  split       end
/// ```
struct SlidingSummary<S> {
    /// For each of the older samples, from the last one back: the summary from it up to `split`.
    older: Vec<S>,
    split: usize,
    newer: Option<S>,
    end: usize,
}

impl SeriesWindows<'_> {
    /// Computes `rate`, `increase` or `delta` from the ends of each window, and from the resets between them.
    pub(crate) fn map_changes(&mut self, function: ChangeFunction) -> Result<Vec<f64>, QueryError> {
        let Self { values, meter, timing, range_ms, .. } = *self;
        let is_counter = function != ChangeFunction::Delta;
        let read = self.bounds.by_step.first().map_or(0, |first| first.start);
        let resets = if is_counter { find_resets(values, read) } else { Vec::new() };
        let steps = self.stretches();

        let mut out = vec![ABSENT; steps.len()];
        let mut resets = &resets[..];
        let mut next_reset = resets.first().copied().unwrap_or(usize::MAX);
        let is_rate = function == ChangeFunction::Rate;

        for (step, out) in steps.iter().zip(&mut out) {
            let StepStretch { first, last, ref stretch, rate_factor, safe_ratio } = *step;
            if first == last {
                continue;
            }
            let first_value = values[first];
            let mut change = values[last] - first_value;
            if !is_counter {
                *out = change * stretch.factor;
                continue;
            }

            // A counter's change is never -0. The resets are added one by one, as Prometheus adds them.
            change += 0.0;
            if next_reset < last {
                resets = &resets[resets.iter().take_while(|before| **before < first).count()..];
                next_reset = resets.first().copied().unwrap_or(usize::MAX);
                let mut work = 0;
                for &before in resets.iter().take_while(|before| **before < last) {
                    change += values[before];
                    work += 1;
                }

                // A gauge that is taken for a counter falls all the time, and then every window is read in full.
                if work > FREE_RESETS_MAX {
                    meter.spend(work)?;
                }
            }

            *out = if first_value > change * safe_ratio || change == 0.0 {
                change * if is_rate { rate_factor } else { stretch.factor }
            } else {
                let factor = stretch.counter_factor(first_value, change, timing.version);
                change * if is_rate { factor / range_seconds(range_ms) } else { factor }
            };
        }
        Ok(out)
    }

    /// Computes a function from summaries. Returns `None` if reading each window is as fast, or is needed for the result.
    pub(crate) fn slide(&self, function: SummaryUse) -> Result<Option<Vec<f64>>, QueryError> {
        if self.bounds.total < OVERLAP_MIN * (self.times.len() + self.bounds.by_step.len()) {
            return Ok(None);
        }
        match function {
            SummaryUse::Extremes(finish) => self.slide_with(finish),
            SummaryUse::Jumps(finish) => self.slide_with(finish),
            SummaryUse::Total(finish) if self.timing.may_share_sums => self.slide_with(finish),
            SummaryUse::Moments(finish) if self.timing.may_share_sums => self.slide_with(finish),
            _ => Ok(None),
        }
    }

    fn slide_with<S: SampleSummary>(
        &self,
        finish: fn(&S, &SampleWindow<'_>) -> Option<f64>,
    ) -> Result<Option<Vec<f64>>, QueryError> {
        let summary_of =
            |index: usize| S::of(Sample { at_ms: self.times[index], value: self.values[index] });
        let mut sliding = SlidingSummary { older: Vec::new(), split: 0, newer: None, end: 0 };
        let mut is_reliable = true;

        let values = self.map_indexed(|indices, window| {
            let summary = sliding.move_to(indices, summary_of);
            is_reliable &= summary.rounds_as_its_samples();
            finish(&summary, window)
        })?;
        Ok(is_reliable.then_some(values))
    }
}

impl<S: SampleSummary> SlidingSummary<S> {
    /// Returns the summary of a window that has samples, and neither starts nor ends before the last one.
    fn move_to(&mut self, window: Range<usize>, summary_of: impl Fn(usize) -> S) -> S {
        if window.start >= self.split {
            let mut rest = summary_of(window.end - 1);
            self.older.clear();
            self.older.push(rest);
            self.older.extend((window.start..window.end - 1).rev().map(|index| {
                rest = summary_of(index).then(rest);
                rest
            }));
            self.split = window.end;
            self.end = window.end;
            self.newer = None;
        }

        for index in self.end..window.end {
            let next = summary_of(index);
            self.newer = Some(self.newer.map_or(next, |newer| newer.then(next)));
        }
        self.end = window.end;

        let older = self.older[self.split - 1 - window.start];
        self.newer.map_or(older, |newer| older.then(newer))
    }
}

/// Returns the index of each value from `start` on that is followed by a smaller one.
fn find_resets(values: &[f64], start: usize) -> Vec<usize> {
    let befores = values.get(start..).unwrap_or(&[]);
    let afters = befores.get(1..).unwrap_or(&[]);

    // Most counters have none. A loop without an early exit finds that out with vector instructions.
    let falls = befores.iter().zip(afters).map(|(before, after)| after < before);
    if !falls.clone().fold(false, |any, falls| any | falls) {
        return Vec::new();
    }
    falls.zip(start..).filter_map(|(falls, index)| falls.then_some(index)).collect()
}

/// Summaries cost about as much as reading each sample so many times.
const OVERLAP_MIN: usize = 3;
/// This many resets in a window are not charged: they cost about as much as the step, which is.
const FREE_RESETS_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use crate::deadline::{Deadline, WorkMeter};
    use crate::range_functions::RangeFunction;
    use crate::reduce::{LeafReduction, StepReducer};
    use crate::step_values::ABSENT;
    use crate::summaries::{ChangeSummary, SampleSummary, SummaryUse};
    use crate::value::{Sample, StepGrid};
    use crate::version::PromQlVersion::{V2, V3};
    use crate::windows::{LeafTiming, SampleWindow, WindowBounds};
    use proptest::prelude::*;

    /// Reads one window in full, without anything that is shared between steps or series.
    fn alone(leaf: &LeafReduction, step: usize, times: &[i64], values: &[f64]) -> f64 {
        let StepReducer::Window { function, .. } = leaf.reducer else { unreachable!() };
        let frame = leaf.empty_window(step);
        let start = times.partition_point(|&time| time < frame.version.first_ms(frame.start_ms));
        let end = times.partition_point(|&time| time <= frame.end_ms);
        let (times, values) = (&times[start..end], &values[start..end]);

        if let Some(SummaryUse::Change(finish)) = function.summary {
            let samples = times.iter().zip(values).map(|(&at_ms, &value)| Sample { at_ms, value });
            let ends = samples.map(ChangeSummary::of).reduce(SampleSummary::then);
            let ends = ends.map(|ends| ChangeSummary { lost_in_resets: 0.0, ..ends });
            let window = SampleWindow { times, values, ..frame };
            return ends.and_then(|ends| finish(&ends, &window)).unwrap_or(ABSENT);
        }
        let meter = WorkMeter::new(Deadline::never(), usize::MAX);
        let one = leaf.with_steps(step..step + 1).reduce(
            times,
            values,
            &meter,
            &mut WindowBounds::default(),
        );
        one.unwrap().map_or(ABSENT, |values| values[0])
    }

    fn series() -> impl Strategy<Value = Vec<f64>> {
        let odd = prop::sample::select(vec![0.0, -0.0, -3.5, 1e300, f64::INFINITY, f64::NAN]);
        let change = prop_oneof![60 => (0.0..9.0).prop_map(Ok), 9 => Just(Ok(0.0)), 3 => Just(Err(0.0)), 1 => odd.prop_map(Err)];
        prop::collection::vec(change, 80).prop_map(|changes| {
            let next = |last: &mut f64, change: Result<f64, f64>| {
                let base = if (0.0..1e9).contains(last) { *last } else { 0.0 };
                *last = change.map_or_else(|value| value, |change| base + change);
                Some(*last)
            };
            changes.into_iter().scan(0.0, next).collect()
        })
    }

    /// Returns each step of a function over 10 minutes: as a range query gives it, and read alone.
    fn slid_and_alone(name: &str, values: &[f64]) -> Vec<[f64; 2]> {
        let times: Vec<i64> = (0..).step_by(15_000).take(values.len()).collect();
        let steps = StepGrid { start_ms: 60_000, step_ms: 15_000, count: values.len() - 4 };
        let timing = LeafTiming {
            steps,
            at_ms: None,
            offset_ms: 0,
            lookback_ms: None,
            version: V2,
            may_share_sums: true,
        };
        let function = RangeFunction::named(name).unwrap();
        let reducer = StepReducer::Window { function, range_ms: 600_000, parameters: Vec::new() };
        let leaf = LeafReduction { timing, reducer };

        let meter = WorkMeter::new(Deadline::never(), usize::MAX);
        let slid = leaf.reduce(&times, values, &meter, &mut WindowBounds::default());
        let steps = slid.unwrap().unwrap().into_iter().enumerate();
        steps.map(|(step, slid)| [slid, alone(&leaf, step, &times, values)]).collect()
    }

    proptest! {
        #[test]
        fn a_constant_is_its_own_mean(value in prop_oneof![Just(0.1), Just(99.9), -1e12..1e12]) {
            for [mean, _] in slid_and_alone("avg_over_time", &[value; 200]) {
                prop_assert_eq!(mean.to_bits(), value.to_bits());
            }
        }

        #[test]
        fn a_variance_keeps_its_digits_at_any_level(exponent in 0..24, noise in prop::collection::vec(0.0..1.0, 200)) {
            let values: Vec<f64> = noise.iter().map(|noise| 3_f64.powi(exponent) + noise).collect();
            for [slid, alone] in slid_and_alone("stdvar_over_time", &values) {
                prop_assert!((slid - alone).abs() <= 1e-12 * alone, "{slid}, not {alone}");
            }
        }

        #[test]
        fn every_step_equals_its_window_read_alone(
            gaps in prop::collection::vec(prop_oneof![20 => Just(15_000), 2 => 1..40_000_i64, 1 => Just(400_000)], 80),
            all_values in prop::collection::vec(series(), 3),
            step_ms in prop::sample::select(vec![1_000, 15_000, 30_000, 47_123]),
            range_ms in prop::sample::select(vec![15_000, 60_000, 300_500, 3_600_000]),
            version in prop::sample::select(vec![V2, V3]),
        ) {
            let times: Vec<i64> = gaps.iter().scan(0, |at, gap| { *at += gap; Some(*at) }).collect();
            let shifted: Vec<i64> = times.iter().map(|time| time + 7).collect();
            let steps = StepGrid { start_ms: 0, step_ms, count: 90 };
            let timing = LeafTiming { steps, at_ms: None, offset_ms: 0, lookback_ms: None, version, may_share_sums: true };
            let meter = WorkMeter::new(Deadline::never(), usize::MAX);

            let exact = ["rate", "increase", "delta", "max_over_time", "min_over_time", "changes", "resets"];
            for name in exact.into_iter().chain(["sum_over_time", "avg_over_time", "stdvar_over_time", "stddev_over_time"]) {
                let function = RangeFunction::named(name).unwrap();
                let reducer = StepReducer::Window { function, range_ms, parameters: Vec::new() };
                let leaf = LeafReduction { timing, reducer };

                // The second series takes over the bounds of the first, and the third must not.
                let mut bounds = WindowBounds::default();
                for (times, values) in [&times, &times, &shifted].into_iter().zip(&all_values) {
                    let found = leaf.reduce(times, values, &meter, &mut bounds).unwrap();
                    for (step, found) in found.unwrap_or_else(|| vec![ABSENT; 90]).into_iter().enumerate() {
                        let wanted = alone(&leaf, step, times, values);
                        let is_close = !exact.contains(&name) && (found - wanted).abs() <= 1e-12 * wanted.abs();
                        let are_nans = [found, wanted].iter().all(|value| value.is_nan() && !crate::step_values::is_absent(*value));
                        prop_assert!(found.to_bits() == wanted.to_bits() || is_close || are_nans, "{name} at {step}: {found}, not {wanted}");
                    }
                }
            }
        }
    }
}
