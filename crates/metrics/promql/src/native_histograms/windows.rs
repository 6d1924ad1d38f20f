//! Range functions over histograms, whether stored or computed by a subquery.

use super::handles::HistogramTable;
use super::operators::are_equal;
use super::series::{HistogramSteps, HistogramVisitor, add};
use crate::binary::merge_equal_labels;
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::range_functions::{RangeFunction, extrapolation};
use crate::reduce::{LeafReduction, StepReducer};
use crate::series_labels::NAME;
use crate::step_values::ABSENT;
use crate::summaries::{ChangeSummary, MetricKind};
use crate::syntax::millis;
use crate::value::{Sample, StepGrid, Vector, count, drop_empty, drop_names, seconds};
use crate::windows::SampleWindow;
use promql_parser::parser::{Call, Expr, SubqueryExpr};
use std::num::NonZeroUsize;
use std::rc::Rc;
use strobe_formats::native_histogram::{NativeHistogram, TimedHistogram};

impl Evaluation<'_> {
    /// Computes one of [`HISTOGRAM_WINDOWS`] or [`COUNTING_WINDOWS`]. The latter give a histogram that has only a count.
    pub(super) fn histogram_windows(
        &self,
        call: &Call,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        let function = RangeFunction::named(call.func.name)
            .ok_or(QueryError::Internal("a window of histograms has no range function"))?;
        let reducer = |range| -> Result<StepReducer, QueryError> {
            Ok(StepReducer::Window { function, range_ms: millis(range)?, parameters: Vec::new() })
        };
        match range_argument(call)? {
            Expr::MatrixSelector(matrix) => {
                self.histogram_leaf(&matrix.vs, reducer(matrix.range)?, steps, visit)
            }
            Expr::Subquery(subquery) => {
                let timing = self.timing(steps, subquery.at.as_ref(), subquery.offset.as_ref())?;
                let leaf = LeafReduction { timing, reducer: reducer(subquery.range)? };
                self.histogram_subquery(subquery, function, &leaf, visit)
            }
            _ => Err(QueryError::Parse(format!("{}() takes a range vector", function.name))),
        }
    }

    /// Reduces the rows of one series at each step of a leaf.
    pub(super) fn reduce_histograms(
        &self,
        mut rows: Vec<TimedHistogram>,
        leaf: &LeafReduction,
    ) -> Result<Vec<Option<NativeHistogram>>, QueryError> {
        let function = match leaf.reducer {
            StepReducer::Window { function, .. } => Some(function.name),
            StepReducer::Newest | StepReducer::NewestTime => None,
        };
        rows.retain(|row| function.is_none() || !row.histogram.is_stale());
        let resets = Vec::from_iter(
            rows.array_windows().map(|[a, b]| b.histogram.is_reset_from(&a.histogram)),
        );

        self.histogram_steps(leaf.timing.steps.count, |step| {
            let window = leaf.empty_window(step);
            let first_ms = self.version.first_ms(window.start_ms);
            let first = rows.partition_point(|row| row.at_ms < first_ms);
            let end = rows.partition_point(|row| row.at_ms <= window.end_ms);
            if first >= end {
                return Ok(None);
            }
            let function = function.unwrap_or("last_over_time");
            let adds_rows = matches!(function, "sum_over_time" | "avg_over_time");
            self.meter.spend((end - first) * if adds_rows { ADDITION_WORK } else { 1 })?;
            over_window(function, &rows[first..end], &resets[first..end - 1], &window)
        })
    }

    fn histogram_subquery(
        &self,
        subquery: &SubqueryExpr,
        function: RangeFunction,
        leaf: &LeafReduction,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        let inner = self.inner_steps(subquery, leaf.timing.steps)?;
        let table = HistogramTable::new(self, inner);
        let vector = table.vector(&subquery.expr)?;

        // These pick one sample of either kind.
        if function.keeps_name() {
            let picked = self.reduce_points(vector, inner, leaf)?;
            return table.with_steps(leaf.timing.steps).finish(picked, visit);
        }

        let mut floats = Vector::new();
        for mut series in vector {
            let mut rows = Vec::new();
            for (step, value) in series.values.samples_mut() {
                if let Some(histogram) = table.get(*value).map(Rc::unwrap_or_clone) {
                    rows.push(TimedHistogram { at_ms: inner.at(step), histogram });
                    *value = ABSENT;
                }
            }
            let histogram_times = Vec::from_iter(rows.iter().map(|row| row.at_ms));
            let float_times = Vec::from_iter(series.values.samples().map(|it| inner.at(it.0)));
            let labels = series.labels.clone();
            let mut by_step = self.reduce_histograms(rows, leaf)?;
            let mut reduced = self.reduce_points(drop_empty(vec![series]), inner, leaf)?;

            // A window that has both kinds has no result.
            for (step, histogram) in by_step.iter_mut().enumerate() {
                let window = leaf.empty_window(step);
                if has_sample(&histogram_times, &window) && has_sample(&float_times, &window) {
                    *histogram = None;
                    reduced.iter_mut().for_each(|series| *series.values.slot(step) = ABSENT);
                    self.warn_of_mixture(labels.value(NAME));
                }
            }
            floats.extend(drop_empty(reduced));
            if by_step.iter().any(Option::is_some) {
                visit(HistogramSteps { labels: labels.without_name(), by_step })?;
            }
        }
        table.finish(merge_equal_labels(drop_names(floats), &self.meter)?, visit)
    }

    pub(super) fn warn_of_mixture(&self, metric: &str) {
        self.notes.warn(&format!(
            "encountered a mix of histograms and floats for metric name {metric:?}"
        ));
    }
}

/// Returns the result of one of [`COUNTING_WINDOWS`].
pub(super) fn bare_count(count: f64) -> NativeHistogram {
    NativeHistogram { count, ..NativeHistogram::default() }
}

fn has_sample(times: &[i64], window: &SampleWindow<'_>) -> bool {
    let first = times.partition_point(|ms| *ms < window.version.first_ms(window.start_ms));
    times.get(first).is_some_and(|ms| *ms <= window.end_ms)
}

/// `resets` says for each row but the last whether a reset follows it.
fn over_window(
    function: &str,
    rows: &[TimedHistogram],
    resets: &[bool],
    window: &SampleWindow<'_>,
) -> Result<Option<NativeHistogram>, QueryError> {
    let histogram = |row: &TimedHistogram| row.histogram.clone();
    Ok(match function {
        "last_over_time" => rows.last().map(histogram).filter(|it| !it.is_stale()),
        "first_over_time" => rows.first().map(histogram),
        "sum_over_time" | "avg_over_time" => {
            let mut sum = NativeHistogram::default();
            rows.iter().try_for_each(|row| add(&mut sum, &row.histogram))?;
            Some(if function == "sum_over_time" {
                sum
            } else {
                sum.times(count(rows.len()).recip())
            })
        }
        "changes" => {
            let changes =
                rows.array_windows().filter(|[a, b]| !are_equal(&a.histogram, &b.histogram));
            Some(bare_count(count(changes.count())))
        }
        "resets" => Some(bare_count(count(resets.iter().filter(|it| **it).count()))),
        _ => change_over_window(function, rows, resets, window)?,
    })
}

fn change_over_window(
    function: &str,
    rows: &[TimedHistogram],
    resets: &[bool],
    window: &SampleWindow<'_>,
) -> Result<Option<NativeHistogram>, QueryError> {
    let is_instant = matches!(function, "irate" | "idelta");
    let is_gauge = matches!(function, "delta" | "idelta");
    let skipped = if is_instant { rows.len().saturating_sub(2) } else { 0 };
    let rows = &rows[skipped..];
    let [first, .., last] = rows else { return Ok(None) };

    let mut change = last.histogram.clone();
    let mut lost_in_resets = 0.0;
    for (row, _) in rows.iter().zip(&resets[skipped..]).filter(|it| *it.1 && !is_gauge) {
        add(&mut change, &row.histogram)?;
        lost_in_resets += row.histogram.count;
    }
    add(&mut change, &first.histogram.clone().times(-1.0))?;
    if is_instant {
        let divisor = if is_gauge { 1.0 } else { seconds(last.at_ms - first.at_ms) };
        return Ok(Some(change.times(divisor.recip())));
    }

    // All buckets are extrapolated as the count is.
    let [first, last] =
        [first, last].map(|row| Sample { at_ms: row.at_ms, value: row.histogram.count });
    let counts = ChangeSummary {
        count: NonZeroUsize::new(rows.len()).expect("there are two"),
        first,
        last,
        lost_in_resets,
    };
    let kind = if is_gauge { MetricKind::Gauge } else { MetricKind::Counter };
    let divisor = if function == "rate" { seconds(window.end_ms - window.start_ms) } else { 1.0 };
    Ok(extrapolation(&counts, window, kind).map(|it| change.times(it.factor / divisor)))
}

/// The range functions that make a histogram of histograms.
pub(super) const HISTOGRAM_WINDOWS: [&str; 9] = [
    "avg_over_time",
    "delta",
    "first_over_time",
    "idelta",
    "increase",
    "irate",
    "last_over_time",
    "rate",
    "sum_over_time",
];
/// Those that compare neighbouring histograms, and give a number.
pub(super) const COUNTING_WINDOWS: [&str; 2] = ["changes", "resets"];
/// The units of work for adding one histogram to another.
const ADDITION_WORK: usize = 100;
