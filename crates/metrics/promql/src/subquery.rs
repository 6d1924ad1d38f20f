//! Subqueries: an expression's values at steps of its own take the place of stored samples.
//!
//! One that is too large is evaluated in [`crate::runs`]. Sums, counts, means and extremes are then put together from
//! those of each run. The other functions need all values of a window at once.

use crate::aggregate::{Aggregation, fold_equal_labels};
use crate::context::Evaluation;
use crate::error::{QueryError, check_value_count};
use crate::memory::HeldBytes;
use crate::range_functions::RangeFunction;
use crate::reduce::{LeafReduction, StepReducer};
use crate::runs::{EvaluatedRun, SHORT_WINDOW_SHARE, StepRuns};
use crate::series_labels::NAME;
use crate::syntax::millis;
use crate::value::{ExpressionValue, RawSeries, StepGrid, StepSeries, Vector};
use crate::windows::WindowBounds;
use promql_parser::parser::{Expr, SubqueryExpr};
use strobe_store::TimeRange;

/// A function over the runs so far.
struct RunningTotal {
    leaf: LeafReduction,
    /// Combines the results of two runs.
    aggregation: Aggregation,
    vector: Vector,
}

impl Evaluation<'_> {
    /// Evaluates a subquery that is the result of an instant query.
    pub(crate) fn subquery(
        &self,
        subquery: &SubqueryExpr,
        outer: StepGrid,
    ) -> Result<Vec<RawSeries>, QueryError> {
        self.matrix(self.inner_steps(subquery, outer)?, |run| {
            self.announce_steps(run)?;
            match self.eval_result(&subquery.expr, run)? {
                ExpressionValue::Vector(vector) => Ok(vector),
                _ => Err(QueryError::Parse("expected an instant vector".to_owned())),
            }
        })
    }

    /// Computes a range function over a subquery.
    pub(crate) fn reduce_subquery(
        &self,
        subquery: &SubqueryExpr,
        outer: StepGrid,
        reducer: StepReducer,
    ) -> Result<Vector, QueryError> {
        let timing = self.timing(outer, subquery.at.as_ref(), subquery.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        let inner = self.inner_steps(subquery, outer)?;

        // Where the windows are short beside the outer range, shorter runs of the outer steps need less memory.
        let ends = timing.span(0);
        let reduced =
            if ends.end_ms - ends.start_ms > leaf.back_ms().saturating_mul(SHORT_WINDOW_SHARE) {
                self.reduce_points(self.inner_vector(&subquery.expr, inner)?, inner, &leaf)?
            } else {
                self.reduce_in_runs(&subquery.expr, inner, &leaf)?
            };
        if let Some(first) = reduced.first() {
            self.annotate_window(&leaf.reducer, first.labels.value(NAME));
        }
        Ok(reduced)
    }

    fn reduce_in_runs(
        &self,
        expr: &Expr,
        inner: StepGrid,
        leaf: &LeafReduction,
    ) -> Result<Vector, QueryError> {
        let held = self.meter.memory.held();
        let mut totals = RunningTotal::for_leaf(leaf);
        let mut joined = Vector::new();

        let mut runs = StepRuns::new(inner);
        while let Some(run) = runs.next(self, |steps| self.inner_vector(expr, steps))? {
            if run.steps.len() == inner.count {
                return self.reduce_points(run.vector, inner, leaf);
            }
            if totals.is_empty() {
                self.join_run(&mut joined, run, usize::MAX, held)?;
                continue;
            }
            totals.iter_mut().try_for_each(|total| total.add(self, &run, inner))?;
            let kept = totals.iter().flat_map(|total| &total.vector);
            self.meter.memory.settle(held, kept.map(StepSeries::bytes).sum())?;
        }

        let mut totals = totals.into_iter().map(|total| total.vector);
        let Some(mut result) = totals.next() else {
            return self.reduce_points(joined, inner, leaf);
        };

        // Only a mean has a second total.
        for (sums, counts) in result.iter_mut().zip(totals.flatten()) {
            sums.values.samples_mut().for_each(|(step, sum)| *sum /= counts.values.at(step));
        }
        Ok(result)
    }

    /// Reduces series whose steps are those of `inner`. Only one at a time is given its times.
    pub(crate) fn reduce_points(
        &self,
        vector: impl IntoIterator<Item = StepSeries>,
        inner: StepGrid,
        leaf: &LeafReduction,
    ) -> Result<Vector, QueryError> {
        let mut reduced = Vector::new();
        let mut reduced_count = 0;
        let mut bounds = WindowBounds::default();
        for series in vector {
            self.meter.announce(2 * series.values.bytes())?;
            let RawSeries { labels, times, values } = series.into_points(inner);
            let Some(values) = leaf.reduce_stored(&times, &values, &self.meter, &mut bounds)?
            else {
                continue;
            };

            reduced_count += values.stored.len();
            self.meter.check_vector_size(reduced_count)?;
            let series = StepSeries { labels, values };
            self.meter.memory.charge(series.bytes())?;
            reduced.push(series);
        }
        Ok(reduced)
    }

    fn inner_vector(&self, expr: &Expr, steps: StepGrid) -> Result<Vector, QueryError> {
        self.announce_steps(steps)?;
        self.vector(expr, steps)
    }

    /// Even a number takes a value for each step.
    fn announce_steps(&self, steps: StepGrid) -> Result<(), QueryError> {
        self.meter.check_vector_size(steps.count)?;
        self.meter.announce(steps.count * size_of::<f64>())
    }

    /// Returns every step that the windows of the `outer` steps need.
    pub(crate) fn inner_steps(
        &self,
        subquery: &SubqueryExpr,
        outer: StepGrid,
    ) -> Result<StepGrid, QueryError> {
        let timing = self.timing(outer, subquery.at.as_ref(), subquery.offset.as_ref())?;
        let TimeRange { start_ms: first, end_ms: last } = timing.span(millis(subquery.range)?);
        let first = self.version.first_ms(first);
        let default_step_ms = self.options.subquery_step_ms.unwrap_or(SUBQUERY_STEP_MS);
        let step_ms = subquery.step.map_or(Ok(default_step_ms), millis)?;
        if step_ms < 1 {
            return Err(QueryError::Parse("a subquery's step must be positive".to_owned()));
        }

        // As in Prometheus, the inner steps lie on multiples of the step, whenever the query starts.
        let start_ms = first.saturating_add((-first).rem_euclid(step_ms));

        // A range shorter than the step may contain no multiple of it.
        let count = if last < start_ms { 0 } else { (last - start_ms) / step_ms + 1 };
        let count = usize::try_from(count).unwrap_or(usize::MAX);

        // The limit on a query's steps does not cover subqueries.
        check_value_count(count, self.limits.values_max)?;
        Ok(StepGrid { start_ms, step_ms, count })
    }
}

impl RunningTotal {
    /// Returns the totals that give a leaf's function, or none if it needs whole windows.
    fn for_leaf(leaf: &LeafReduction) -> Vec<Self> {
        let StepReducer::Window { function, range_ms, .. } = leaf.reducer else {
            return Vec::new();
        };
        let total = |name, aggregation| {
            let function =
                RangeFunction::named(name).expect("the names below are of range functions");
            let reducer = StepReducer::Window { function, range_ms, parameters: Vec::new() };
            Self {
                leaf: LeafReduction { timing: leaf.timing, reducer },
                aggregation,
                vector: Vector::new(),
            }
        };
        match function.name {
            "avg_over_time" => vec![
                total("sum_over_time", Aggregation::Sum),
                total("count_over_time", Aggregation::Sum),
            ],
            name @ ("sum_over_time" | "count_over_time") => vec![total(name, Aggregation::Sum)],
            name @ "min_over_time" => vec![total(name, Aggregation::Min)],
            name @ ("max_over_time" | "present_over_time" | "absent_over_time") => {
                vec![total(name, Aggregation::Max)]
            }
            _ => Vec::new(),
        }
    }

    fn add(
        &mut self,
        evaluation: &Evaluation<'_>,
        run: &EvaluatedRun,
        inner: StepGrid,
    ) -> Result<(), QueryError> {
        let steps = inner.part(run.steps.clone());
        self.vector.extend(evaluation.reduce_points(
            run.vector.iter().cloned(),
            steps,
            &self.leaf,
        )?);
        self.vector = fold_equal_labels(
            self.aggregation,
            std::mem::take(&mut self.vector),
            &evaluation.meter,
        )?;
        Ok(())
    }
}

/// Prometheus' default for `[range:]`: its evaluation interval.
const SUBQUERY_STEP_MS: i64 = 60_000;
