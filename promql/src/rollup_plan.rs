//! Decides whether a selector reads raw samples or rollups, and answers windows from rollup rows.
//!
//! A row at `T` stands for the samples in `(T - step, T]`. Means, sums, counts and extremes over a multiple
//! of the step are exact for the window that ends at the last whole step. Whether and how a function can use
//! rows is part of its entry: see [`RollupUse`].
//!
//! A plan is made by [`ReadPlan::for_leaf`], may be coarsened while the peers are asked, and then reduces
//! each scanned column.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::options::ReadOptions;
use crate::range_functions::{RollupUse, RollupWindow};
use crate::reduce::{LeafReduction, StepReducer, unless_all_absent};
use crate::statistics::sum;
use crate::summaries::SummaryUse;
use crate::value::{ABSENT, seconds};
use crate::version::PromQlVersion;
use crate::windows::LeafTiming;
use strobe_store::{PageDepth, PeerParts, Resolution, RollupSeries, Store, TimeRange};

/// What a scan yields for one series.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScannedColumn<'a> {
    /// Times and values.
    Samples(&'a [i64], &'a [f64]),
    RollupRows(&'a RollupSeries),
}

/// Which time a selector reads, and at which resolution.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadPlan {
    pub(crate) range: TimeRange,
    /// The step of the rollup that is read, or `None` for raw samples.
    pub(crate) rollup_step_ms: Option<i64>,
    /// Where the raw samples begin, if earlier ones are needed and no rollup can replace them.
    raw_from_ms: Option<i64>,
    /// The start of `range` before it was cut to `raw_from_ms`.
    uncut_start_ms: i64,
    /// `None` unless the selector is the argument of a range function.
    need: Option<WindowNeed>,
    /// Whether a sample that is counted twice would change the result.
    pub(crate) uses_sums: bool,
    /// Whether rollup rows have the times of their last samples.
    pub(crate) wants_sample_times: bool,
}

/// The resolution that a range function needs.
#[derive(Clone, Copy, Debug)]
enum WindowNeed {
    EverySample,
    /// Any rollup will do whose step divides a window of this length.
    WholeSteps {
        range_ms: i64,
    },
}

impl ReadPlan {
    /// Plans to read whatever raw samples there are in `range`.
    pub(crate) fn samples(range: TimeRange) -> Self {
        let uncut_start_ms = range.start_ms;
        Self {
            range,
            rollup_step_ms: None,
            raw_from_ms: None,
            uncut_start_ms,
            need: None,
            uses_sums: false,
            wants_sample_times: false,
        }
    }

    /// Plans to read a rollup if a window reaches further back than the raw samples, rollups can answer its
    /// function, and its length is a multiple of their step. Otherwise plans to read raw samples.
    pub(crate) fn for_leaf(leaf: &LeafReduction, store: &Store, options: &ReadOptions) -> Self {
        let mut plan = Self::samples(leaf.time_range());
        if let StepReducer::Window { function, .. } = leaf.reducer {
            plan.uses_sums = matches!(function.summary, Some(SummaryUse::Total(_)));
        }
        if options.prefers_minutes && minutes_can_answer(leaf, store) {
            // The first row of a window stands for the minute before it, which has to be read whole.
            plan.range.start_ms = plan.range.start_ms.saturating_sub(MINUTE_MS - 1);
            return Self { rollup_step_ms: Some(MINUTE_MS), ..plan };
        }
        let StepReducer::Window { function, range_ms, .. } = leaf.reducer else { return plan };

        let need = if function.rollups_can_answer() {
            WindowNeed::WholeSteps { range_ms }
        } else {
            WindowNeed::EverySample
        };
        plan.need = Some(need);

        plan.narrow_to(store.resolution_for(plan.range, need.window_ms()));
        plan
    }

    /// Adapts the plan to what the peers have answered. Returns whether they have to be asked again.
    pub(crate) fn revise(&mut self, store: &Store, peers: &PeerParts) -> bool {
        let Some(need) = self.need else {
            // The minutes were chosen by what this broker has.
            if self.rollup_step_ms == Some(MINUTE_MS) {
                store.warn_of_expired_minutes(peers, self.range);
            }
            return false;
        };
        let step_before_ms = self.rollup_step_ms;
        let uncut = TimeRange { start_ms: self.uncut_start_ms, ..self.range };
        self.narrow_to(store.resolution_with(peers, uncut, need.window_ms()));
        self.rollup_step_ms != step_before_ms
    }

    /// Warns if the final plan leaves early windows without a value. The later ones can still be answered,
    /// so this is no error.
    pub(crate) fn warn_if_cut(&self, leaf: &LeafReduction, store: &Store) {
        if let Some(from_ms) = self.raw_from_ms
            && let StepReducer::Window { function, range_ms, .. } = leaf.reducer
        {
            store.note(format!(
                "samples before {} are kept as 1-minute and 1-hour rollups, which cannot answer {} over \
                 {} s: windows that start earlier have no value",
                seconds(from_ms),
                function.name,
                seconds(range_ms)
            ));
        }
    }

    /// Gives up whatever detail one of the stores lacks. A plan never becomes finer.
    fn narrow_to(&mut self, resolution: Resolution) {
        match resolution {
            Resolution::Rolled { step_ms } if self.rollup_step_ms < Some(step_ms) => {
                self.coarsen(step_ms);
            }
            Resolution::RawFrom { from_ms } if self.rollup_step_ms.is_none() => {
                self.raw_from_ms = self.raw_from_ms.max(Some(from_ms));
                self.range.start_ms = self.range.start_ms.max(from_ms);
            }
            Resolution::Raw | Resolution::Rolled { .. } | Resolution::RawFrom { .. } => {}
        }
    }

    /// Returns what the peers are asked to send.
    pub(crate) fn page_depth(&self) -> PageDepth {
        match self.rollup_step_ms {
            Some(step_ms) => PageDepth::Rolled(step_ms),
            // A peer whose raw samples are gone needs the window's length to offer a rollup instead.
            None => PageDepth::Samples(self.need.map(WindowNeed::window_ms)),
        }
    }

    /// Switches to the rollup of `step_ms`, because a peer has nothing finer for that time.
    pub(crate) fn coarsen(&mut self, step_ms: i64) {
        self.rollup_step_ms = Some(step_ms);

        // Where the raw samples begin no longer matters.
        self.raw_from_ms = None;
        self.range.start_ms = self.uncut_start_ms;
    }

    /// Returns one value for each step, or `None` if no step has one.
    ///
    /// # Errors
    /// The query timed out or was abandoned.
    pub(crate) fn reduce(
        &self,
        leaf: &LeafReduction,
        column: ScannedColumn<'_>,
        meter: &WorkMeter<'_>,
    ) -> Result<Option<Vec<f64>>, QueryError> {
        let reduced = match column {
            ScannedColumn::Samples(times, values) => leaf.reduce_stored(times, values, meter)?,
            ScannedColumn::RollupRows(rows) => reduce_rows(leaf, rows, meter)?,
        };
        let Some(mut values) = reduced else { return Ok(None) };

        // A window that begins before the raw samples saw only some of its own, so its value would be wrong.
        if let Some(raw_from_ms) = self.raw_from_ms
            && let StepReducer::Window { range_ms, .. } = leaf.reducer
        {
            for (step, value) in values.iter_mut().enumerate() {
                if leaf.timing.reference_ms(step).saturating_sub(range_ms) < raw_from_ms {
                    *value = ABSENT;
                }
            }
            return Ok(unless_all_absent(values));
        }
        Ok(Some(values))
    }
}

impl WindowNeed {
    /// Expresses the need as the store and the peers' protocol take it: a length that the step must divide.
    fn window_ms(self) -> i64 {
        match self {
            // No rollup's step divides one millisecond.
            Self::EverySample => 1,
            Self::WholeSteps { range_ms } => range_ms,
        }
    }
}

/// Returns whether all steps and windows of a leaf lie on whole minutes that the store still has.
fn minutes_can_answer(leaf: &LeafReduction, store: &Store) -> bool {
    let window_ms = match leaf.reducer {
        StepReducer::Newest => 0,
        StepReducer::Window { function, range_ms, .. } if function.rollups_can_answer() => range_ms,
        // A row does not record when its last sample was taken.
        StepReducer::NewestTime | StepReducer::Window { .. } => return false,
    };
    let times = [leaf.timing.reference_ms(0), leaf.timing.steps.step_ms, window_ms];
    times.iter().all(|ms| ms % MINUTE_MS == 0)
        && store.whole_from().minutes_ms <= leaf.time_range().start_ms
}

fn reduce_rows(
    leaf: &LeafReduction,
    rows: &RollupSeries,
    meter: &WorkMeter<'_>,
) -> Result<Option<Vec<f64>>, QueryError> {
    let StepReducer::Window { function, range_ms, parameters } = &leaf.reducer else {
        // The last value of a row is what an instant selector finds at the row's time.
        return leaf.reduce(&rows.times, &rows.last, meter);
    };

    match function.rollups {
        RollupUse::TakesRowLastsAsSamples => {
            // Without the row at its start, a window of one step would have no rate.
            let timing = LeafTiming { version: PromQlVersion::V2, ..leaf.timing };
            let reducer = StepReducer::Window {
                function: *function,
                range_ms: *range_ms,
                parameters: parameters.clone(),
            };
            LeafReduction { timing, reducer }.reduce_stored(&rows.times, &rows.last, meter)
        }
        RollupUse::FoldsRows(fold) => {
            fold_rows(leaf.timing, *range_ms, rows, fold, meter).map(unless_all_absent)
        }
        // No plan asks for this, unless a peer offers a rollup that it should not.
        RollupUse::NeedsEverySample => {
            Err(QueryError::Internal("rollups were read for a function that needs every sample"))
        }
    }
}

fn fold_rows(
    timing: LeafTiming,
    range_ms: i64,
    rows: &RollupSeries,
    fold: fn(&RollupWindow<'_>) -> f64,
    meter: &WorkMeter<'_>,
) -> Result<Vec<f64>, QueryError> {
    let mut out = Vec::with_capacity(timing.steps.count);

    for step in 0..timing.steps.count {
        // Unlike a sample, a row at the very start is left out: it stands for the time before the window.
        let end_ms = timing.reference_ms(step);
        let start_ms = end_ms.saturating_sub(range_ms);
        let first = rows.times.partition_point(|time| *time <= start_ms);
        let end = rows.times.partition_point(|time| *time <= end_ms);
        meter.spend(end.saturating_sub(first))?;

        let window = RollupWindow {
            min: rows.min.get(first..end).unwrap_or(&[]),
            max: rows.max.get(first..end).unwrap_or(&[]),
            sum: rows.sum.get(first..end).unwrap_or(&[]),
            last: rows.last.get(first..end).unwrap_or(&[]),
            sample_count: sum(rows.count.get(first..end).unwrap_or(&[])),
        };

        // A row may hold nothing but a stale marker, so a window can have rows and still no sample.
        out.push(if window.sample_count < 1.0 { ABSENT } else { fold(&window) });
    }
    Ok(out)
}

const MINUTE_MS: i64 = 60_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deadline::Deadline;
    use crate::range_functions::RangeFunction;
    use crate::value::StepGrid;

    #[test]
    fn rows_are_refused_for_a_function_that_needs_every_sample() {
        let rows = RollupSeries {
            times: vec![60_000],
            count: vec![4.0],
            last: vec![7.0],
            ..RollupSeries::default()
        };
        let reduce = |name| {
            let function = RangeFunction::named(name).unwrap();
            let leaf = LeafReduction {
                timing: LeafTiming {
                    steps: StepGrid::once(60_000),
                    at_ms: None,
                    offset_ms: 0,
                    version: PromQlVersion::V2,
                },
                reducer: StepReducer::Window { function, range_ms: 60_000, parameters: Vec::new() },
            };
            reduce_rows(&leaf, &rows, &WorkMeter::new(Deadline::never(), 10))
        };

        assert_eq!(reduce("last_over_time").unwrap(), Some(vec![7.0]));
        assert!(matches!(reduce("changes"), Err(QueryError::Internal(_))));
    }
}
