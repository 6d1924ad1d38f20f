//! Turns the panes of one series into one value for each step.

use super::partials::{KeyedValue, SamplesPartial};
use super::steps::{PaneValue, WindowGrid};
use strobe_promql::operators::ABSENT;

/// The samples of a counter within some consecutive panes.
#[derive(Clone, Copy)]
struct CounterRun {
    count: f64,
    first: KeyedValue,
    last: KeyedValue,
    /// The sum of the values that the counter had reached before its resets.
    lost: f64,
}

/// Returns `finish(step, aggregate of the step's panes)` for each step, or [`ABSENT`] if it has no panes.
///
/// `append(earlier, later)` is called at most twice for each pane and once for each step. The window is kept as two
/// stacks, so nothing is ever subtracted, and a huge or infinite value leaves no trace in later windows.
pub(super) fn slide<P: Clone>(
    panes: &[PaneValue<P>],
    grid: &WindowGrid,
    append: impl Fn(&mut P, &P),
    finish: impl Fn(u32, &P) -> f64,
) -> Vec<f64> {
    let joined = |earlier: Option<&P>, later: Option<&P>| match (earlier.cloned(), later) {
        (Some(mut earlier), Some(later)) => {
            append(&mut earlier, later);
            Some(earlier)
        }
        (earlier, later) => earlier.or_else(|| later.cloned()),
    };

    // The window is `panes[left..right]`. `older` has the aggregates of the suffixes of its older part, the longest
    // on top; `newer` is the aggregate of the rest.
    let mut left = 0;
    let mut right = 0;
    let mut older: Vec<P> = Vec::new();
    let mut newer: Option<P> = None;
    let value_at = |step| {
        while let Some(entering) = panes.get(right).filter(|it| it.pane.first <= step) {
            newer = joined(newer.as_ref(), Some(&entering.value));
            right += 1;
        }
        while left < right && panes[left].pane.last < step {
            if older.is_empty() {
                for pane in panes[left..right].iter().rev() {
                    let suffix = joined(Some(&pane.value), older.last());
                    older.extend(suffix);
                }
                newer = None;
            }
            older.pop();
            left += 1;
        }
        joined(older.last(), newer.as_ref()).map_or(ABSENT, |window| finish(step, &window))
    };
    (0..grid.steps.count).map(value_at).collect()
}

/// Computes `rate_counter`.
pub(super) fn counter_rates(panes: Vec<PaneValue<SamplesPartial>>, grid: &WindowGrid) -> Vec<f64> {
    let summarize = |PaneValue { pane, value: SamplesPartial { mut all } }| {
        all.sort_unstable_by_key(|sample| sample.key);
        let runs =
            all.into_iter().map(|it| CounterRun { count: 1.0, first: it, last: it, lost: 0.0 });
        let value = runs.reduce(|mut earlier, later| {
            earlier.append(&later);
            earlier
        })?;
        Some(PaneValue { pane, value })
    };
    let runs: Vec<_> = panes.into_iter().filter_map(summarize).collect();
    slide(&runs, grid, CounterRun::append, |step, run| run.rate(grid, step))
}

/// Converts nanoseconds to seconds.
pub(super) fn to_seconds(duration_ns: i64) -> f64 {
    duration_ns as f64 / 1e9
}

impl CounterRun {
    fn append(&mut self, later: &Self) {
        if later.first.value < self.last.value {
            self.lost += self.last.value;
        }
        self.lost += later.lost;
        self.count += later.count;
        self.last = later.last;
    }

    /// Returns the increase per second, extrapolated to the ends of the window as by PromQL's `rate`.
    fn rate(&self, grid: &WindowGrid, step: u32) -> f64 {
        let covered_ns = self.last.key.time_ns.saturating_sub(self.first.key.time_ns);
        if covered_ns <= 0 {
            return 0.0;
        }
        let increase = self.last.value - self.first.value + self.lost;
        let covered = to_seconds(covered_ns);
        let range = to_seconds(grid.range_ns);
        let mut before =
            to_seconds(self.first.key.time_ns.saturating_sub(grid.open_start_ns(step)));
        let after = range - covered - before;

        // A counter was never below zero.
        if increase > 0.0 && self.first.value >= 0.0 {
            before = before.min(covered * self.first.value / increase);
        }

        // A longer gap than usual means that the series begins or ends within the window.
        let distance = covered / (self.count - 1.0);
        let stretch = |gap: f64| if gap < distance * 1.1 { gap } else { distance / 2.0 };
        increase * (covered + stretch(before) + stretch(after)) / covered / range
    }
}
