//! The times at which series are compared: a baseline, followed by the selected range.

/// Evenly spaced points. Each stands for the step that ends at its time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ComparisonGrid {
    /// The time of the first point.
    pub(super) start_ms: i64,
    pub(super) step_ms: i64,
    pub(super) baseline_count: usize,
    pub(super) range_count: usize,
}

impl ComparisonGrid {
    /// Lays a grid over a range of at most [`RANGE_MS_MAX`]. No point is after `now_ms`.
    pub(super) fn over(range_ms: std::ops::Range<i64>, now_ms: i64) -> Self {
        let span_ms = range_ms.end - range_ms.start;
        let mut steps_ms = STEPS_S.iter().map(|seconds| seconds * 1000);
        let step_ms = steps_ms.find(|ms| span_ms <= ms * RANGE_POINTS_MAX).unwrap_or(DAY_MS);

        // On multiples of the step, rollups can answer. The range grows to whole steps, unless they have not ended.
        let last = (range_ms.end + step_ms - 1).div_euclid(step_ms).min(now_ms.div_euclid(step_ms));
        let first = (range_ms.start.div_euclid(step_ms) + 1).min(last);
        let baseline_count = BASELINE_POINTS_MIN.max(BASELINE_MS_MIN / step_ms);
        Self {
            start_ms: (first - baseline_count) * step_ms,
            step_ms,
            baseline_count: usize::try_from(baseline_count).unwrap_or(0),
            range_count: usize::try_from(last - first + 1).unwrap_or(1),
        }
    }

    /// Returns the same range with a longer baseline, which is read only for the best candidates.
    pub(super) fn extended(self) -> Self {
        let added_ms = self.time_ms(EXTRA_POINTS) - self.start_ms;
        Self {
            start_ms: self.start_ms - added_ms,
            baseline_count: self.baseline_count + EXTRA_POINTS,
            ..self
        }
    }

    /// Returns how many points the baseline has unless it is extended.
    pub(super) fn recent_count(self) -> usize {
        usize::try_from(BASELINE_POINTS_MIN.max(BASELINE_MS_MIN / self.step_ms)).unwrap_or(0)
    }

    pub(super) fn count(self) -> usize {
        self.baseline_count + self.range_count
    }

    pub(super) fn step_s(self) -> f64 {
        self.step_ms as f64 / 1000.0
    }

    pub(super) fn time_ms(self, index: usize) -> i64 {
        self.start_ms + i64::try_from(index).unwrap_or(0) * self.step_ms
    }

    /// Returns when the first step of the range begins.
    pub(super) fn range_start_ms(self) -> i64 {
        self.time_ms(self.baseline_count) - self.step_ms
    }

    pub(super) fn end_ms(self) -> i64 {
        self.time_ms(self.count() - 1)
    }

    pub(super) fn index(self, time_ms: i64) -> Option<usize> {
        let index = usize::try_from((time_ms - self.start_ms).div_euclid(self.step_ms)).ok()?;
        (index < self.count()).then_some(index)
    }
}

pub(super) const RANGE_MS_MAX: i64 = 7 * DAY_MS;
const DAY_MS: i64 = 86_400_000;
const RANGE_POINTS_MAX: i64 = 30;
/// At least 5 times the range, so that the baseline shows what recurs.
const BASELINE_POINTS_MIN: i64 = 5 * RANGE_POINTS_MAX;
/// With steps of 5 s, the baseline then has the last run of an hourly job.
const EXTRA_POINTS: usize = 750;
const BASELINE_MS_MIN: i64 = 300_000;
/// Common scrape intervals divide these or are multiples of them, so a step has a constant number of samples.
const STEPS_S: [i64; 12] = [1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 7200, 21_600];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grid_covers_the_range_with_few_points() {
        for span_ms in [1, 999, 30_000, 30_001, 600_000, 3_600_000, RANGE_MS_MAX] {
            let from_ms = 1_700_000_000_123;
            let grid = ComparisonGrid::over(from_ms..from_ms + span_ms, i64::MAX);
            assert!(grid.range_start_ms() <= from_ms, "{grid:?}");
            assert!(grid.end_ms() >= from_ms + span_ms, "{grid:?}");
            assert!(grid.count() <= 331, "{grid:?}");
        }
    }

    #[test]
    fn a_step_that_has_not_ended_is_left_out() {
        assert_eq!(ComparisonGrid::over(600_000..722_000, 722_000).end_ms(), 720_000);
    }
}
