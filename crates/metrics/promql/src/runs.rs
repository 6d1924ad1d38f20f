//! Evaluates a whole expression in runs of steps, when its vectors would be too large for all steps at once.
//!
//! Steps are independent, so only the results are joined, and memory follows the answer. The first attempt takes all
//! steps. A selection tells the size of its vector before any sample is read, so an attempt that fails costs little.

use crate::context::Evaluation;
use crate::error::{QueryError, VALUE_COUNT, check_value_count};
use crate::memory::HeldBytes;
use crate::step_values::spanning;
use crate::syntax::operands;
use crate::value::sort_by_labels;
use crate::value::{ExpressionValue, RawSeries, SeriesLabels, StepGrid, StepSeries, Vector};
use promql_parser::parser::Expr;
use std::ops::Range;
use std::time::Duration;

/// The steps that are still to be evaluated, and how many of them the next run takes.
pub(crate) struct StepRuns {
    grid: StepGrid,
    next_step: usize,
    length: usize,
}

/// The value of an expression at some steps. The vector counts its steps from the first of those.
pub(crate) struct EvaluatedRun {
    pub(crate) steps: Range<usize>,
    pub(crate) vector: Vector,
}

impl StepRuns {
    pub(crate) fn new(grid: StepGrid) -> Self {
        Self { grid, next_step: 0, length: grid.count }
    }

    /// Evaluates the next run, and shortens it until it fits.
    pub(crate) fn next(
        &mut self,
        evaluation: &Evaluation<'_>,
        evaluate: impl Fn(StepGrid) -> Result<Vector, QueryError>,
    ) -> Result<Option<EvaluatedRun>, QueryError> {
        let held = evaluation.meter.memory.held();
        let scanned = evaluation.samples_scanned();

        while self.next_step < self.grid.count {
            let steps = self.next_step..self.grid.count.min(self.next_step + self.length);
            match evaluate(self.grid.part(steps.clone())) {
                Ok(vector) => {
                    self.next_step = steps.end;
                    return Ok(Some(EvaluatedRun { steps, vector }));
                }
                Err(QueryError::Limit { what: VALUE_COUNT, found, max, .. }) if steps.len() > 1 => {
                    let run_count =
                        usize::try_from(found.div_ceil(max.max(1))).unwrap_or(usize::MAX);
                    self.length = steps.len().div_ceil(run_count.max(2));
                }
                Err(error) => return Err(error),
            }

            evaluation.budget.note_divided(self.grid);
            evaluation.uncount_samples(evaluation.samples_scanned() - scanned);
            evaluation.meter.memory.settle(held, 0)?;
            evaluation.meter.deadline().check()?;
        }
        Ok(None)
    }
}

impl Evaluation<'_> {
    /// Evaluates a whole range query.
    pub(crate) fn eval_range(
        &self,
        expr: &Expr,
        steps: StepGrid,
    ) -> Result<Vec<RawSeries>, QueryError> {
        self.matrix(steps, |run| match self.eval_result(expr, run)? {
            // The result is always a matrix, so a scalar becomes one series without labels.
            ExpressionValue::Scalar(values) => {
                Ok(vec![StepSeries { labels: SeriesLabels::default(), values: values.into() }])
            }
            ExpressionValue::Vector(vector) => Ok(vector),
            ExpressionValue::Text(_) => {
                Err(QueryError::Internal("a text from a vector expression"))
            }
        })
    }

    /// Returns the points of all runs. As in Prometheus, they are sorted by labels, whatever `sort` or `topk` did.
    pub(crate) fn matrix(
        &self,
        grid: StepGrid,
        evaluate: impl Fn(StepGrid) -> Result<Vector, QueryError>,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let held = self.meter.memory.held();
        let mut matrix = Vec::new();
        let mut runs = StepRuns::new(grid);

        while let Some(EvaluatedRun { steps, vector }) = runs.next(self, &evaluate)? {
            for series in vector.into_iter().filter(|series| series.values.has_samples()) {
                self.meter.announce(series.values.bytes())?;
                matrix.push(series.into_points(grid.part(steps.clone())));
            }
            self.join_points(&mut matrix, held)?;
        }
        Ok(matrix)
    }

    /// Sorts a matrix, and appends later points to earlier ones of the same labels. Afterwards the query holds the
    /// matrix, and `held` bytes besides.
    pub(crate) fn join_points(
        &self,
        matrix: &mut Vec<RawSeries>,
        held: usize,
    ) -> Result<(), QueryError> {
        check_value_count(
            matrix.iter().map(|series| series.times.len()).sum(),
            self.limits.values_max,
        )?;

        matrix.sort_by(|a, b| a.labels.cmp(&b.labels));
        matrix.dedup_by(|later, earlier| {
            let is_same = later.labels == earlier.labels;
            if is_same {
                earlier.times.reserve_exact(later.times.len());
                earlier.times.append(&mut later.times);
                earlier.values.reserve_exact(later.values.len());
                earlier.values.append(&mut later.values);
            }
            is_same
        });
        self.meter.memory.settle(held, matrix.iter().map(RawSeries::bytes).sum())
    }

    /// Adds a run to a vector that is sorted by labels. Afterwards the query holds that, and `held` bytes besides.
    pub(crate) fn join_run(
        &self,
        joined: &mut Vector,
        mut run: EvaluatedRun,
        values_max: usize,
        held: usize,
    ) -> Result<(), QueryError> {
        run.vector.iter_mut().for_each(|series| series.values.first_step += run.steps.start);
        joined.append(&mut run.vector);

        sort_by_labels(joined);

        // A series also gets the steps between its runs, which may be far more than it has.
        let equal = joined.chunk_by(|a, b| a.labels == b.labels);
        let value_count =
            equal.map(|runs| spanning(runs.iter().map(|run| run.values.steps())).len()).sum();
        check_value_count(value_count, values_max)?;
        self.meter.memory.settle(held, value_count.saturating_mul(size_of::<f64>()))?;

        joined.dedup_by(|later, earlier| {
            let is_same = later.labels == earlier.labels;
            if is_same {
                let added = later.values.steps().end.saturating_sub(earlier.values.steps().end);
                earlier.values.stored.reserve_exact(added);
                earlier.values.merge(&later.values);
            }
            is_same
        });
        self.meter.memory.settle(held, joined.iter().map(StepSeries::bytes).sum())
    }
}

/// Returns the longest window over stored samples. Neighbouring runs both read that much.
pub(crate) fn longest_window(expr: &mut Expr) -> Duration {
    match expr {
        Expr::MatrixSelector(matrix) => matrix.range,
        other => operands(other).into_iter().map(longest_window).max().unwrap_or_default(),
    }
}

/// A window is short, and is cheap to read for two runs, if the range has so many of them.
pub(crate) const SHORT_WINDOW_SHARE: i64 = 4;
