//! Places the samples of one series' rollup rows in time, and finds them by time or by number.
//!
//! Rollups of pushed series usually record when their samples were taken. Where a row does not, it is taken to be full,
//! unless the series begins or ends in it: then its count says how much of it is filled.

use super::rounded;
use super::row::{CounterReset, EstimatedRow, RowSlice};
use crate::step_values::is_absent;
use crate::windows::SampleWindow;
use strobe_store::{RollupRow, TimeRange};

/// The rows of one series. Their samples are numbered from 0 through all of them.
#[derive(Debug)]
pub(crate) struct RowTimeline {
    pub(crate) rows: Vec<EstimatedRow>,
    /// Ascending. They only mean something for a counter.
    resets: Vec<CounterReset>,
}

/// A stored row, with those that are stored before and after it.
#[derive(Clone, Copy)]
struct RowNeighbours<'a> {
    previous: Option<&'a RollupRow>,
    row: &'a RollupRow,
    next: Option<&'a RollupRow>,
    step_ms: i64,
}

impl RowTimeline {
    /// `stored` must ascend.
    pub(crate) fn new(stored: &[RollupRow], step_ms: i64) -> Self {
        let mut rows: Vec<EstimatedRow> = Vec::with_capacity(stored.len());

        // A row may have nothing but a stale marker.
        for (at, row) in stored.iter().enumerate().filter(|(_, row)| row.count >= 1.0) {
            let previous = at.checked_sub(1).and_then(|previous| stored.get(previous));
            let neighbours = RowNeighbours { previous, row, next: stored.get(at + 1), step_ms };
            rows.push(neighbours.estimate(rows.last()));
        }

        let resets = rows.iter().flat_map(EstimatedRow::resets).collect();
        Self { rows, resets }
    }

    /// Returns when it can have samples.
    pub(crate) fn span(&self) -> Option<TimeRange> {
        Some(TimeRange {
            start_ms: self.rows.first()?.bounds.start_ms,
            end_ms: self.rows.last()?.bounds.end_ms,
        })
    }

    /// Returns whether some row has too few samples for its time, by the count of a neighbour. Its samples are then
    /// spread over times at which the series had none.
    pub(crate) fn has_gaps(&self, step_ms: i64) -> bool {
        let is_sparse = |row: &EstimatedRow, neighbour: &EstimatedRow| {
            // One more sample allows for jitter.
            let filled_ms = (row.count + 1) * step_ms / neighbour.count;
            filled_ms + GAP_MS_MIN < row.bounds.end_ms - row.bounds.start_ms
        };
        let mut pairs = self.rows.iter().zip(self.rows.iter().skip(1));
        pairs.any(|(earlier, later)| is_sparse(earlier, later) || is_sparse(later, earlier))
    }

    /// Returns the sample that an instant selector finds at the end of `lookback`.
    pub(crate) fn newest(&self, lookback: &SampleWindow<'_>) -> Option<RowSlice<'_>> {
        let at_ms = lookback.end_ms;
        let begun = self.rows.partition_point(|row| row.bounds.start_ms <= at_ms);
        let row = self.rows.get(begun.checked_sub(1)?)?;

        let is_recent = row.bounds.end_ms >= lookback.version.first_ms(lookback.start_ms);
        let has_ended = row.visible_until_ms.is_some_and(|until_ms| at_ms > until_ms);
        if !is_recent || has_ended {
            return None;
        }

        // Before the row's first sample, the last one of the row before is still the newest.
        let begun_count = row.count_before(at_ms.saturating_add(1));
        let stays_in_row = begun_count == 0 && !row.is_continuation;
        Some(self.sample(row.first_index + begun_count - 1 + i64::from(stays_in_row)))
    }

    /// Returns the sample of a number, which must exist.
    pub(super) fn sample(&self, index: i64) -> RowSlice<'_> {
        let row = &self.rows[self.row_of(index)];
        RowSlice { row, first: index - row.first_index, last: index - row.first_index }
    }

    /// Returns the samples from `first` to `last`, which must exist, row by row.
    pub(super) fn slices(
        &self,
        first: i64,
        last: i64,
    ) -> impl DoubleEndedIterator<Item = RowSlice<'_>> {
        self.rows[self.row_of(first)..=self.row_of(last)].iter().map(move |row| RowSlice {
            row,
            first: (first - row.first_index).max(0),
            last: (last - row.first_index).min(row.count - 1),
        })
    }

    pub(super) fn sample_count(&self) -> i64 {
        self.rows.last().map_or(0, |row| row.first_index + row.count)
    }

    /// Returns the resets between the samples `first` and `last`.
    pub(super) fn resets_between(&self, first: i64, last: i64) -> &[CounterReset] {
        let through = |index: i64| self.resets.partition_point(|reset| reset.index <= index);
        &self.resets[through(first)..through(last)]
    }

    fn row_of(&self, index: i64) -> usize {
        self.rows.partition_point(|row| row.first_index <= index).saturating_sub(1)
    }
}

impl RowNeighbours<'_> {
    /// `earlier` is the last row before this one that has samples.
    fn estimate(self, earlier: Option<&EstimatedRow>) -> EstimatedRow {
        let RollupRow { end_ms, min, max, sum, first_ms, last_ms, course, .. } = *self.row;
        let count = sample_count(self.row);
        let bounds = self.bounds();

        // Samples whose times are unknown stand in the middle of their intervals. Windows of whole rows then have
        // exactly those rows' samples.
        let margin_ms = (bounds.end_ms - bounds.start_ms + 1) / count / 2;
        let grid_end_ms = bounds.end_ms - if last_ms.is_some() { 0 } else { margin_ms };
        let grid_start_ms =
            bounds.start_ms + if first_ms.is_some() { 0 } else { (margin_ms - 1).max(0) };
        let start_ms = if count == 1 { grid_end_ms } else { grid_start_ms.min(grid_end_ms) };
        let grid = TimeRange { start_ms, end_ms: grid_end_ms };

        // A stale marker has taken the place of the last value. A series that has fallen has probably ended low.
        let before = earlier.map(|row| row.last);
        let has_fallen = before.is_some_and(|before| min < before && before <= max);
        let last = match course.map_or(self.row.last, |course| course.last) {
            last if !is_absent(last) => last,
            _ if has_fallen => min,
            _ => max,
        };

        EstimatedRow {
            end_ms,
            count,
            first_index: earlier.map_or(0, |row| row.first_index + row.count),
            grid,
            bounds,
            is_last_timed: last_ms.is_some(),
            visible_until_ms: self.visible_until_ms(bounds),
            is_continuation: self.continued().is_some(),
            before,
            min,
            max,
            sum,
            last,
            course: course.filter(|_| count > 1),
        }
    }

    /// Returns when the row can have samples.
    fn bounds(self) -> TimeRange {
        let Self { row, step_ms, .. } = self;
        let mut start_ms = row.first_ms.unwrap_or(row.end_ms - step_ms + 1);
        let mut end_ms = row.last_ms.map_or(row.end_ms, |ms| ms - i64::from(is_absent(row.last)));

        // At the rate of its neighbour, a row's samples fill so much of it. One more allows for jitter.
        let neighbours = [self.continued(), self.continuation()].into_iter().flatten();
        let full_count = neighbours.map(sample_count).fold(sample_count(row), i64::max);
        let filled_ms = (sample_count(row) + 1) * step_ms / full_count;

        let is_start_fixed = row.first_ms.is_some() || self.continued().is_some();
        let is_end_fixed = row.last_ms.is_some() || self.continuation().is_some();
        if is_end_fixed && !is_start_fixed {
            start_ms = start_ms.max(end_ms - filled_ms);
        } else if is_start_fixed && !is_end_fixed {
            end_ms = end_ms.min(start_ms + filled_ms);
        }
        TimeRange { start_ms, end_ms: end_ms.max(start_ms) }
    }

    /// Returns the time before the stale marker that ends the series after this row's samples, if there is one.
    fn visible_until_ms(self, bounds: TimeRange) -> Option<i64> {
        let marked = match self.next {
            _ if is_absent(self.row.last) => self.row,
            Some(next) if next.count < 1.0 => next,
            _ => return None,
        };
        let before_end_ms = marked.end_ms - 1;
        if marked.end_ms - self.row.end_ms > self.step_ms {
            return Some(before_end_ms);
        }

        // Rollups do not record when a marker was written. It takes the place of the next sample. Any later, and a target
        // that ends while it is down would be down for longer than it was.
        let previous_ms = self.continued().and_then(|previous| previous.last_ms);
        let interval_ms = match sample_count(self.row) {
            1 => previous_ms.map_or(USUAL_INTERVAL_MS, |previous_ms| bounds.end_ms - previous_ms),
            count => (bounds.end_ms - bounds.start_ms) / (count - 1),
        };
        Some(before_end_ms.min(bounds.end_ms + (interval_ms - 1).max(0)))
    }

    /// Returns the row that this one follows without a break.
    fn continued(&self) -> Option<&RollupRow> {
        self.previous.filter(|previous| self.are_unbroken(previous, self.row))
    }

    /// Returns the row that follows this one without a break.
    fn continuation(&self) -> Option<&RollupRow> {
        self.next.filter(|next| self.are_unbroken(self.row, next))
    }

    fn are_unbroken(&self, earlier: &RollupRow, later: &RollupRow) -> bool {
        let have_samples = earlier.count >= 1.0 && later.count >= 1.0;
        have_samples && !is_absent(earlier.last) && later.end_ms - earlier.end_ms == self.step_ms
    }
}

/// The bound keeps a count from another broker from overflowing the arithmetic on times.
fn sample_count(row: &RollupRow) -> i64 {
    rounded(row.count).clamp(1, u32::MAX.into())
}

/// Prometheus' default scrape interval, for a series with a single sample.
const USUAL_INTERVAL_MS: i64 = 60_000;
/// 5 % of an hour.
const GAP_MS_MIN: i64 = 180_000;
