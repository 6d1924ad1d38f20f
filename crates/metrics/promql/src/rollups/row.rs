//! Estimates the values of the samples in one rollup row, from its five numbers and the last value before it.
//!
//! The samples of a row are numbered from 0. The last one is known, so a row of one or two samples loses nothing.

use super::{float, rounded};
use crate::statistics::differ;
use crate::summaries::MomentsSummary;
use crate::value::{Sample, seconds};
use std::ops::Range;
use strobe_store::{CounterCourse, TimeRange};
use xxhash_rust::xxh3::xxh3_64;

/// A rollup row with at least one sample, placed in time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EstimatedRow {
    /// The end of its minute or hour.
    pub(crate) end_ms: i64,
    pub(crate) count: i64,
    /// How many samples the earlier rows have.
    pub(super) first_index: i64,
    /// The estimated times of its first and last samples.
    pub(super) grid: TimeRange,
    /// When it can have samples at all.
    pub(super) bounds: TimeRange,
    /// Whether the end of `bounds` is the time of a sample, and not only the end of the step.
    pub(super) is_last_timed: bool,
    /// The last time at which an instant selector finds its last sample, if a stale marker follows.
    pub(super) visible_until_ms: Option<i64>,
    /// Whether it follows the row before it without a gap or a stale marker.
    pub(super) is_continuation: bool,
    /// The last value of the row before it.
    pub(super) before: Option<f64>,
    pub(super) min: f64,
    pub(super) max: f64,
    pub(super) sum: f64,
    pub(super) last: f64,
    /// Set if it is known to have fallen between its samples.
    pub(super) course: Option<CounterCourse>,
}

/// Consecutive samples of one row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RowSlice<'a> {
    pub(crate) row: &'a EstimatedRow,
    pub(crate) first: i64,
    pub(crate) last: i64,
}

/// The resets of a counter that are placed between two samples.
#[derive(Clone, Copy, Debug)]
pub(super) struct CounterReset {
    /// The number of the sample after it, counted through all rows.
    pub(super) index: i64,
    /// The sum of the values that the counter had reached.
    pub(super) lost: f64,
    pub(super) count: i64,
}

/// How a counter moves within a row: at a constant rate.
#[derive(Clone, Copy)]
struct EstimatedCourse {
    first: f64,
    /// Its increase from the first sample to the last.
    rise: f64,
    resets: i64,
    /// The sum of the values that it had reached before them.
    lost: f64,
}

/// The samples in which a series of two values, such as `up`, has the one that it neither begins nor ends with.
struct Detour {
    samples: Range<i64>,
    value: f64,
}

impl EstimatedRow {
    pub(crate) fn time_of(&self, sample: i64) -> i64 {
        let span_ms = self.grid.end_ms - self.grid.start_ms;
        self.grid.start_ms + span_ms * sample / (self.count - 1).max(1)
    }

    /// Returns how many of its samples are earlier than `time_ms`.
    pub(super) fn count_before(&self, time_ms: i64) -> i64 {
        let TimeRange { start_ms, end_ms } = self.grid;
        if time_ms <= start_ms {
            return 0;
        }
        if time_ms > end_ms {
            return self.count;
        }
        let span_ms = end_ms - start_ms;
        ((time_ms - start_ms) * (self.count - 1) + span_ms - 1) / span_ms
    }

    /// Returns the value that an instant selector finds. Unless the series moves steadily, it is one that the series
    /// really had, because states and codes have no values in between.
    pub(crate) fn held_value(&self, sample: i64) -> f64 {
        if self.is_ramp() {
            let value = self.line_value(sample);
            let is_whole = [self.min, self.max, self.sum].iter().all(|field| field.fract() == 0.0);
            return if is_whole { value.round() } else { value };
        }
        if let Some(detour) = self.detour() {
            return if detour.samples.contains(&sample) { detour.value } else { self.last };
        }
        if sample < self.switch_sample() { self.opening() } else { self.last }
    }

    /// Returns up to when an instant selector finds the same value, if the row has only one.
    pub(crate) fn constant_until_ms(&self) -> Option<i64> {
        let is_constant = self.max <= self.min && !differ(self.last, self.max);
        is_constant.then(|| self.grid.end_ms.min(self.visible_until_ms.unwrap_or(i64::MAX)))
    }

    /// Returns the value on a straight line through the row, for functions that measure a gauge's movement.
    pub(super) fn line_value(&self, sample: i64) -> f64 {
        let first = self.line_start();
        if sample == self.count - 1 || !differ(first, self.last) {
            return self.last;
        }
        first + (self.last - first) * self.progress(sample)
    }

    /// Returns the value of a counter.
    pub(super) fn counter_value(&self, sample: i64) -> f64 {
        if sample == self.count - 1 {
            return self.last;
        }
        let course = self.counter_course();
        let passed = self.resets_inside(course).filter(|it| it.index <= self.first_index + sample);
        course.first + course.rise * self.progress(sample) - passed.map(|it| it.lost).sum::<f64>()
    }

    /// Returns the resets before its first sample and inside it.
    pub(super) fn resets(&self) -> impl Iterator<Item = CounterReset> + use<> {
        let course = self.counter_course();
        let at_start = self.before.filter(|before| course.first < *before);
        let at_start =
            at_start.map(|lost| CounterReset { index: self.first_index, lost, count: 1 });
        at_start.into_iter().chain(self.resets_inside(course))
    }

    /// Takes all resets for equally high, and places each where the counter reaches that height.
    fn resets_inside(&self, course: EstimatedCourse) -> impl Iterator<Item = CounterReset> + use<> {
        let EstimatedCourse { first, rise, resets, lost } = course;
        let Self { first_index, count, .. } = *self;
        let places = resets.min(RESET_PLACES_MAX);
        (1..=places).map(move |place| {
            let [before, through] = [place - 1, place].map(|place| resets * place / places);
            let lost_by = |passed: i64| lost * float(passed) / float(resets);
            let below_peak = ((lost_by(through) - first) / rise * float(count - 1)).floor();
            let sample = rounded(below_peak).saturating_add(1).min(count - 1).max(1);
            CounterReset {
                index: first_index + sample,
                lost: lost_by(through) - lost_by(before),
                count: through - before,
            }
        })
    }

    pub(crate) fn has_reset(&self) -> bool {
        self.resets().next().is_some()
    }

    /// Returns how much a counter has increased since the row before, or else since its first sample.
    pub(crate) fn increase(&self) -> f64 {
        let EstimatedCourse { first, rise, .. } = self.counter_course();
        rise + self.before.map_or(0.0, |before| if first < before { first } else { first - before })
    }

    /// Returns the samples that must differ from the one before them. There may have been more.
    pub(super) fn changes(&self) -> impl Iterator<Item = i64> + use<> {
        let opening = self.opening();
        let at_start = self.before.is_some_and(|before| differ(before, opening));

        // An extreme that is at neither end is a detour.
        let is_detour = |extreme: f64| differ(extreme, opening) && differ(extreme, self.last);
        let detours = i64::from(is_detour(self.min)) + i64::from(is_detour(self.max));
        let moves = detours > 0 || differ(opening, self.last);
        let inside = (detours + i64::from(moves)).min(self.count - 1);

        let (count, switch) = (self.count, self.switch_sample());
        let place = move |nth: i64| if inside == 1 { switch } else { nth * count / (inside + 1) };
        at_start.then_some(0).into_iter().chain((1..=inside).map(place))
    }

    fn counter_course(&self) -> EstimatedCourse {
        if let Some(CounterCourse { first, resets, lost, .. }) = self.course {
            let resets = rounded(resets).clamp(1, self.count - 1);
            return EstimatedCourse { first, rise: self.last + lost - first, resets, lost };
        }

        // A counter that ends below its maximum was reset after it. Otherwise it began at its minimum.
        if self.max <= self.last || self.last.is_nan() {
            return EstimatedCourse {
                first: self.min,
                rise: self.last - self.min,
                resets: 0,
                lost: 0.0,
            };
        }

        let first = match self.before.filter(|before| *before <= self.max) {
            _ if self.count == 2 => self.max,
            Some(before) => {
                self.max.min(before + (self.max - before + self.last) / float(self.count))
            }
            None => self.min,
        };
        EstimatedCourse { first, rise: self.max - first + self.last, resets: 1, lost: self.max }
    }

    /// Returns the most likely value of the first sample, among those that the series is known to have had.
    fn opening(&self) -> f64 {
        let other_end = if differ(self.last, self.max) { self.max } else { self.min };
        let ends_at_extreme = !differ(self.last, self.max) || !differ(self.last, self.min);
        match self.before {
            _ if self.count <= 2 => other_end,
            Some(before) => self.within_extremes(before),
            None if ends_at_extreme => other_end,
            None => self.last,
        }
    }

    /// Returns whether it goes from one extreme to the other, and already moves at its first sample.
    fn is_ramp(&self) -> bool {
        self.before.is_some_and(|before| {
            before < self.min && self.last >= self.max || before > self.max && self.last <= self.min
        })
    }

    /// Returns the detour that explains the row's sum, if it begins and ends at the same extreme.
    fn detour(&self) -> Option<Detour> {
        let is_between = differ(self.last, self.min) && differ(self.last, self.max);
        if self.max <= self.min || is_between || differ(self.opening(), self.last) {
            return None;
        }
        let value = if differ(self.last, self.max) { self.max } else { self.min };
        let exact_length = (self.sum - float(self.count) * self.last) / (value - self.last);
        let length = rounded(exact_length);
        if !(1..self.count).contains(&length)
            || (exact_length - float(length)).abs() > WHOLE_TOLERANCE
        {
            return None;
        }

        // Its time is unknown. At a fixed place, a query's steps would hit every short detour or none. So the place
        // varies from row to row, but alike for all series.
        let start =
            (xxh3_64(&self.end_ms.to_le_bytes()) >> 1).cast_signed() % (self.count - length);
        Some(Detour { samples: start..start + length, value })
    }

    /// Returns the first sample with the last value, if the series steps once from its opening value.
    fn switch_sample(&self) -> i64 {
        let before_switch =
            (self.sum - float(self.count) * self.last) / (self.opening() - self.last);
        let sample = rounded(before_switch);

        // A sum that no single step explains says nothing of the time.
        if (1..self.count).contains(&sample) { sample } else { self.count / 2 }
    }

    fn line_start(&self) -> f64 {
        match self.before {
            Some(before) if self.is_continuation && self.count > 2 && !self.is_ramp() => {
                self.within_extremes(before + (self.last - before) / float(self.count))
            }
            _ => self.opening(),
        }
    }

    /// Returns the change from one sample to the next on the line through the row.
    fn line_step(&self) -> f64 {
        (self.last - self.line_start()) / float((self.count - 1).max(1))
    }

    /// Returns how far a sample is from the first to the last, from 0 to 1.
    fn progress(&self, sample: i64) -> f64 {
        float(sample) / float((self.count - 1).max(1))
    }

    /// Unlike `clamp`, this accepts bounds that are NaN.
    fn within_extremes(&self, value: f64) -> f64 {
        value.max(self.min).min(self.max)
    }

    /// Takes the extremes for single samples, and the others for evenly spread as far as the nearer extreme.
    fn variance(&self) -> f64 {
        let count = float(self.count);
        let mean = self.sum / count;
        let (above, below) = ((self.max - mean).powi(2), (mean - self.min).powi(2));
        if self.max <= self.min {
            return 0.0;
        }
        (above + below + (count - 2.0) * above.min(below) / 3.0) / count
    }
}

impl RowSlice<'_> {
    pub(crate) fn count(&self) -> i64 {
        self.last - self.first + 1
    }

    /// Returns the part of its row's samples that it has.
    pub(crate) fn share(&self) -> f64 {
        float(self.count()) / float(self.row.count)
    }

    pub(super) fn sum(&self) -> f64 {
        if self.count() == self.row.count {
            return self.row.sum;
        }
        if self.first == self.row.count - 1 {
            return self.row.last;
        }

        // The line through a noisy row says less about a part of it than the row's mean does.
        let is_steady = self.row.is_ramp() || self.row.count == 2;
        let mean =
            if is_steady { self.mean_on_line() } else { self.row.sum / float(self.row.count) };
        mean * float(self.count())
    }

    pub(super) fn moments(&self) -> MomentsSummary {
        let row = self.row;
        let count = float(self.count());
        let at_ms = row.time_of(self.first);
        let span = seconds(row.time_of(self.last) - at_ms);

        // This is the sum of the squared distances of consecutive numbers from their mean.
        let squares = count * (count * count - 1.0) / 12.0;
        let (spacing, step) = (span / (count - 1.0).max(1.0), row.line_step());
        let value_squares = match self.count() {
            1 => 0.0,
            _ if row.is_ramp() => step * step * squares,
            _ => count * row.variance(),
        };

        MomentsSummary {
            count,
            first: Sample { at_ms, value: self.mean_on_line() },
            mean_time: span / 2.0,
            mean_value: 0.0,
            time_squares: spacing * spacing * squares,
            value_squares,
            products: spacing * step * squares,
        }
    }

    fn mean_on_line(&self) -> f64 {
        let row = self.row;
        let from_middle = float(self.first + self.last - (row.count - 1)) / 2.0;
        row.within_extremes(row.sum / float(row.count) + row.line_step() * from_middle)
    }
}

/// A row lists its resets in at most so many groups, which bounds the memory for a series that always falls.
const RESET_PLACES_MAX: i64 = 12;
/// How far from a whole number of samples the rounding of a sum may lead.
const WHOLE_TOLERANCE: f64 = 1e-6;
