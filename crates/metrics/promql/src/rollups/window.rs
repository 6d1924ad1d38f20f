//! Summarises the estimated samples of one window, in the forms that the range functions take.
//!
//! Real samples are not evenly spaced, so a window that overlaps a row may have had more of them than the estimate puts
//! there. If it has too few for a function, it borrows the nearest ones: no point is missing that raw samples had.

use super::float;
use super::row::{EstimatedRow, RowSlice};
use super::timeline::RowTimeline;
use crate::statistics::{CompensatedSum, differ};
use crate::summaries::{ChangeSummary, ExtremesSummary, MetricKind, MomentsSummary, SampleSummary};
use crate::value::{Sample, count};
use crate::windows::SampleWindow;
use std::num::NonZeroUsize;
use std::ops::Range;

/// One window over rollup rows.
pub(crate) struct RollupWindow<'a> {
    timeline: &'a RowTimeline,
    /// Its times and parameters, without samples.
    pub(crate) frame: SampleWindow<'a>,
    /// The rows that can have samples in it; at least one.
    rows: &'a [EstimatedRow],
    /// The numbers of the estimated samples that lie in it; perhaps none.
    samples: Range<i64>,
}

/// The numbers of the first and the last of some samples.
#[derive(Clone, Copy)]
struct SampleSpan {
    first: i64,
    last: i64,
}

impl<'a> RollupWindow<'a> {
    /// Returns `None` if no row can have a sample in `frame`.
    pub(crate) fn new(timeline: &'a RowTimeline, frame: SampleWindow<'a>) -> Option<Self> {
        // Prometheus 2 includes the start of a window, but only a row that knows its times can have a sample there.
        let first_ms = frame.version.first_ms(frame.start_ms);
        let first = timeline.rows.partition_point(|row| match row.is_last_timed {
            true => row.bounds.end_ms < first_ms,
            false => row.bounds.end_ms <= frame.start_ms,
        });
        let end = timeline.rows.partition_point(|row| row.bounds.start_ms <= frame.end_ms);
        let rows = timeline.rows.get(first..end)?;

        let (first_row, last_row) = (rows.first()?, rows.last()?);
        let first_index = first_row.first_index + first_row.count_before(first_ms);
        let end_index =
            last_row.first_index + last_row.count_before(frame.end_ms.saturating_add(1));
        Some(Self { timeline, frame, rows, samples: first_index..end_index })
    }

    pub(crate) fn row_count(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn count(&self) -> f64 {
        let SampleSpan { first, last } = self.at_least_one();
        float(last - first + 1)
    }

    pub(crate) fn sum(&self) -> f64 {
        let mut sum = CompensatedSum::default();
        self.slices(self.at_least_one()).for_each(|slice| sum.add(slice.sum()));
        sum.value()
    }

    /// Takes the extremes of every row that the window overlaps, so that no spike is hidden.
    pub(crate) fn extremes(&self) -> ExtremesSummary {
        let none = ExtremesSummary { min: f64::NAN, max: f64::NAN };
        self.rows.iter().map(|row| self.extremes_in(row)).fold(none, SampleSummary::then)
    }

    /// Returns the time of the last sample of the last row that has the extreme which `pick` chooses.
    pub(crate) fn time_of_extreme(&self, pick: fn(ExtremesSummary) -> f64) -> Option<i64> {
        let extreme = pick(self.extremes());
        let row = self.rows.iter().rfind(|row| !differ(pick(self.extremes_in(row)), extreme))?;
        Some(row.grid.end_ms.clamp(self.frame.start_ms, self.frame.end_ms))
    }

    pub(crate) fn first(&self) -> Sample {
        self.held_sample(self.at_least_one().first)
    }

    pub(crate) fn last(&self) -> Sample {
        self.held_sample(self.at_least_one().last)
    }

    /// Returns the first sample, as a slice of its row.
    pub(crate) fn first_slice(&self) -> RowSlice<'a> {
        self.timeline.sample(self.at_least_one().first)
    }

    /// Returns the last sample, as a slice of its row.
    pub(crate) fn last_slice(&self) -> RowSlice<'a> {
        self.timeline.sample(self.at_least_one().last)
    }

    /// Returns how far the series moves.
    pub(crate) fn change(&self, kind: MetricKind) -> Option<ChangeSummary> {
        let span = self.at_least_two()?;
        let [first, last] = [span.first, span.last].map(|index| self.moving_sample(index, kind));
        let lost_in_resets = match kind {
            MetricKind::Counter => {
                let resets = self.timeline.resets_between(span.first, span.last);
                resets.iter().map(|reset| reset.lost).sum()
            }
            MetricKind::Gauge => 0.0,
        };
        let count = NonZeroUsize::new(usize::try_from(span.last - span.first + 1).ok()?)?;
        if first.at_ms == last.at_ms {
            return None;
        }
        if self.samples.end - self.samples.start >= 2 {
            return Some(ChangeSummary { count, first, last, lost_in_resets });
        }

        // Borrowed samples lie outside the window, so their change is scaled to its length. A longer window has so
        // few samples only where the series begins or ends, and nothing changes beyond that.
        let SampleWindow { start_ms, end_ms, .. } = self.frame;
        let interval_ms = last.at_ms - first.at_ms;
        let covered_ms = match end_ms - start_ms {
            length_ms if length_ms <= SHORT_WINDOW_INTERVALS * interval_ms => length_ms,
            _ => (last.at_ms.min(end_ms) - first.at_ms.max(start_ms)).max(0),
        };
        let scale = float(covered_ms) / float(interval_ms);
        let change = (last.value - first.value + lost_in_resets) * scale;
        Some(ChangeSummary {
            count,
            first: Sample { at_ms: start_ms, value: 0.0 },
            last: Sample { at_ms: end_ms, value: change },
            lost_in_resets: 0.0,
        })
    }

    /// Returns the first and the last slice of the samples whose differences [`Self::change`] adds up.
    pub(crate) fn changing_slices(&self) -> Option<[RowSlice<'a>; 2]> {
        let span = self.at_least_two()?;
        let mut slices = self.timeline.slices(span.first + 1, span.last);
        let first = slices.next()?;
        Some([first, slices.next_back().unwrap_or(first)])
    }

    /// Computes a function of the last two samples.
    pub(crate) fn over_last_two(
        &self,
        kind: MetricKind,
        function: fn(&SampleWindow<'_>) -> Option<f64>,
    ) -> Option<f64> {
        let last = self.at_least_two()?.last;
        let samples = [last - 1, last].map(|index| self.moving_sample(index, kind));
        let times = &samples.map(|sample| sample.at_ms);
        function(&SampleWindow { times, values: &samples.map(|sample| sample.value), ..self.frame })
    }

    /// Computes a function that wants every sample over the last one of each row instead.
    pub(crate) fn over_last_values(
        &self,
        function: fn(&SampleWindow<'_>) -> Option<f64>,
    ) -> Option<f64> {
        let of_span = |span: SampleSpan| {
            // A single row gives two samples, as some functions need.
            let mut slices = Vec::from_iter(self.slices(span));
            if slices.len() == 1 && span.first < span.last {
                slices.insert(0, self.timeline.sample(span.first));
            }
            let times = Vec::from_iter(slices.iter().map(|slice| slice.row.time_of(slice.last)));
            let values =
                Vec::from_iter(slices.iter().map(|slice| slice.row.held_value(slice.last)));
            function(&SampleWindow { times: &times, values: &values, ..self.frame })
        };
        of_span(self.at_least_one()).or_else(|| of_span(self.at_least_two()?))
    }

    pub(crate) fn variance(&self) -> Option<f64> {
        self.moments_of(self.at_least_one()).map(|moments| moments.value_squares / moments.count)
    }

    /// Returns the moments of at least two samples, for a line through them.
    pub(crate) fn moments(&self) -> Option<MomentsSummary> {
        self.moments_of(self.at_least_two()?)
    }

    /// Returns how often the value has changed at least.
    pub(crate) fn changes(&self) -> f64 {
        let span = self.at_least_one();
        let in_slice = |slice: RowSlice<'_>| {
            let changes = slice.row.changes().map(|sample| slice.row.first_index + sample);
            changes.filter(|index| span.first < *index && *index <= span.last).count()
        };
        count(self.slices(span).map(in_slice).sum())
    }

    /// Returns how often the value has fallen at least.
    pub(crate) fn resets(&self) -> f64 {
        let SampleSpan { first, last } = self.at_least_one();
        float(self.timeline.resets_between(first, last).iter().map(|reset| reset.count).sum())
    }

    fn at_least_one(&self) -> SampleSpan {
        let Range { start, end } = self.samples;
        if start < end {
            return SampleSpan { first: start, last: end - 1 };
        }
        let nearest = self.rows.first().map_or(start, |row| row.first_index.max(start - 1));
        SampleSpan { first: nearest, last: nearest }
    }

    fn at_least_two(&self) -> Option<SampleSpan> {
        let span = self.at_least_one();
        if span.first < span.last {
            return Some(span);
        }

        // The pair around the window is best, and otherwise the one that ends in it.
        let is_before_window = span.first < self.samples.start;
        let (earlier, later) = (span.first, span.first + 1);
        let lasts = if is_before_window { [later, earlier] } else { [earlier, later] };
        let last = lasts.into_iter().find(|last| self.follows_closely(*last))?;
        Some(SampleSpan { first: last - 1, last })
    }

    /// Returns whether a sample exists, and may be paired with the one before it.
    fn follows_closely(&self, index: i64) -> bool {
        if !(1..self.timeline.sample_count()).contains(&index) {
            return false;
        }
        let RowSlice { row, first, .. } = self.timeline.sample(index);
        let both_overlap = self.rows.iter().skip(1).any(|other| other.end_ms == row.end_ms);
        first > 0 || row.is_continuation || both_overlap
    }

    fn slices(&self, span: SampleSpan) -> impl Iterator<Item = RowSlice<'a>> + use<'a> {
        self.timeline.slices(span.first, span.last)
    }

    fn extremes_in(&self, row: &EstimatedRow) -> ExtremesSummary {
        let has_only_last = row.is_last_timed && row.bounds.end_ms <= self.frame.start_ms;
        match has_only_last {
            true => ExtremesSummary { min: row.last, max: row.last },
            false => ExtremesSummary { min: row.min, max: row.max },
        }
    }

    fn moments_of(&self, span: SampleSpan) -> Option<MomentsSummary> {
        self.slices(span).map(|slice| slice.moments()).reduce(SampleSummary::then)
    }

    fn held_sample(&self, index: i64) -> Sample {
        let RowSlice { row, first, .. } = self.timeline.sample(index);
        let at_ms = row.time_of(first).clamp(self.frame.start_ms, self.frame.end_ms);
        Sample { at_ms, value: row.held_value(first) }
    }

    fn moving_sample(&self, index: i64, kind: MetricKind) -> Sample {
        let RowSlice { row, first, .. } = self.timeline.sample(index);
        let value = match kind {
            MetricKind::Counter => row.counter_value(first),
            MetricKind::Gauge => row.line_value(first),
        };
        Sample { at_ms: row.time_of(first), value }
    }
}

/// A window of more intervals than this has two samples wherever the series runs, even if those are uneven.
const SHORT_WINDOW_INTERVALS: i64 = 3;
