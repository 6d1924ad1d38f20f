//! Evaluates the expressions whose values may be native histograms, one series at a time.

use super::ADVICE;
use super::rows::{HistogramSeries, regroup_histograms};
use crate::aggregate::group_labels;
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::range_functions::{MetricKind, RangeFunction, extrapolation};
use crate::reduce::{LOOKBACK_MS, LeafReduction, StepReducer};
use crate::rollup_plan::{ReadPlan, ScannedColumn};
use crate::summaries::ChangeSummary;
use crate::syntax::{matchers, millis, without_parens};
use crate::value::{RawSeries, Sample, SeriesLabels, StepGrid, seconds};
use crate::version::PromQlVersion;
use crate::windows::SampleWindow;
use promql_parser::parser::token::{T_AVG, T_DIV, T_MUL, T_SUM};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{AggregateExpr, BinaryExpr, Expr, VectorSelector};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use strobe_formats::native_histogram::{
    HistogramPart, NativeHistogram, PART_LABEL, TimedHistogram,
};

/// One series over all steps.
pub(super) struct HistogramSteps {
    pub(super) labels: SeriesLabels,
    pub(super) by_step: Vec<Option<NativeHistogram>>,
}

/// A selector, and the function over it.
struct HistogramLeaf<'a> {
    selector: &'a VectorSelector,
    /// `None` for an instant selector.
    function: Option<&'static str>,
    range_ms: i64,
}

impl Evaluation<'_> {
    pub(super) fn each_histogram(
        &self,
        expr: &Expr,
        steps: StepGrid,
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let what = match without_parens(expr) {
            Expr::VectorSelector(selector) => {
                return self.histogram_leaf(
                    &HistogramLeaf { selector, function: None, range_ms: LOOKBACK_MS },
                    steps,
                    visit,
                );
            }
            Expr::Call(call) if FUNCTIONS.contains(&call.func.name) => {
                match range_argument(call)? {
                    Expr::MatrixSelector(matrix) => {
                        let leaf = HistogramLeaf {
                            selector: &matrix.vs,
                            function: Some(call.func.name),
                            range_ms: millis(matrix.range)?,
                        };
                        return self.histogram_leaf(&leaf, steps, visit);
                    }
                    _ => "a subquery".to_owned(),
                }
            }
            Expr::Aggregate(it) if matches!(it.op.id(), T_SUM | T_AVG) => {
                return self.sum_histograms(it, steps)?.into_iter().try_for_each(visit);
            }
            Expr::Binary(it) => {
                let [vector, scalar] = scaled_operands(it)
                    .ok_or_else(|| unsupported(&format!("the operator {}", it.op)))?;
                let numbers = self.scalar(scalar, steps)?;
                return self.each_histogram(vector, steps, &mut |mut series| {
                    for (histogram, number) in series.by_step.iter_mut().zip(&numbers) {
                        let factor = if it.op.id() == T_DIV { number.recip() } else { *number };
                        *histogram = histogram.take().map(|it| it.times(factor));
                    }
                    visit(HistogramSteps { labels: series.labels.without_name(), ..series })
                });
            }
            Expr::Call(call) => format!("{}()", call.func.name),
            Expr::Aggregate(it) => format!("{}()", it.op),
            _ => "this expression".to_owned(),
        };
        Err(unsupported(&what))
    }

    fn sum_histograms(
        &self,
        expr: &AggregateExpr,
        steps: StepGrid,
    ) -> Result<Vec<HistogramSteps>, QueryError> {
        let mut groups = BTreeMap::new();
        self.each_histogram(&expr.expr, steps, &mut |series| {
            let mut added_bytes = 0;
            let sums = groups
                .entry(group_labels(&series.labels, expr.modifier.as_ref()))
                .or_insert_with(|| {
                    added_bytes += steps.count * size_of::<NativeHistogram>();
                    vec![(NativeHistogram::default(), 0.0); steps.count]
                });
            for ((sum, n), histogram) in sums.iter_mut().zip(&series.by_step) {
                let Some(histogram) = histogram else { continue };
                let bytes_before = sum.bytes();
                add(sum, histogram)?;
                *n += 1.0;
                added_bytes += sum.bytes().saturating_sub(bytes_before);
            }
            self.meter.memory.charge(added_bytes)
        })?;

        let is_mean = expr.op.id() == T_AVG;
        let series = groups.into_iter().map(|(labels, sums)| {
            let by_step = sums
                .into_iter()
                .map(|(sum, n)| (n > 0.0).then(|| if is_mean { sum.times(1.0 / n) } else { sum }));
            HistogramSteps { labels, by_step: by_step.collect() }
        });
        Ok(series.collect())
    }

    fn histogram_leaf(
        &self,
        leaf: &HistogramLeaf<'_>,
        steps: StepGrid,
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let HistogramLeaf { selector, range_ms, .. } = *leaf;
        let function = RangeFunction::named(leaf.function.unwrap_or("last_over_time"))
            .expect("`FUNCTIONS` are range functions");
        let timing = self.timing(steps, selector.at.as_ref(), selector.offset.as_ref())?;
        let reduction = LeafReduction {
            timing,
            reducer: StepReducer::Window { function, range_ms, parameters: Vec::new() },
        };
        let mut plan = ReadPlan::for_leaf(&reduction, self.store, self.options);
        plan.wants_sample_times = true;
        let parts = self.read_parts(selector, &mut plan)?;
        plan.warn_if_cut(&reduction, self.store);

        // As with numbers, the row at the start of a window always counts.
        let version = if plan.rollup_step_ms.is_some() { PromQlVersion::V2 } else { self.version };
        for mut series in regroup_histograms(parts) {
            self.drop_inconsistent(&mut series, &plan);
            let HistogramSeries { labels, mut rows, .. } = series;
            rows.retain(|row| leaf.function.is_none() || !row.histogram.is_stale());
            let resets = Vec::from_iter(
                rows.array_windows().map(|[a, b]| b.histogram.is_reset_from(&a.histogram)),
            );

            let mut by_step = Vec::with_capacity(steps.count);
            let mut bytes = 0;
            for step in 0..steps.count {
                let end_ms = timing.reference_ms(step);
                let start_ms = end_ms.saturating_sub(range_ms);
                let window = SampleWindow {
                    times: &[],
                    values: &[],
                    start_ms,
                    end_ms,
                    step_at_ms: end_ms,
                    parameters: [0.0; 2],
                    version,
                };
                let first = rows.partition_point(|row| row.at_ms < version.first_ms(start_ms));
                let end = rows.partition_point(|row| row.at_ms <= end_ms);
                let has_value = first < end && start_ms >= plan.range.start_ms;
                let value = if has_value {
                    over_window(function.name, &rows[first..end], &resets[first..end - 1], &window)?
                } else {
                    None
                };

                bytes += value.as_ref().map_or(0, NativeHistogram::bytes);
                if bytes > self.meter.memory.remaining() {
                    return Err(self.meter.memory.exceeded());
                }
                self.meter.spend(end - first + value.as_ref().map_or(0, NativeHistogram::bytes))?;
                by_step.push(value);
            }
            if by_step.iter().any(Option::is_some) {
                visit(HistogramSteps {
                    labels: if function.keeps_name() { labels } else { labels.without_name() },
                    by_step,
                })?;
            }
        }
        Ok(())
    }

    fn read_parts(
        &self,
        selector: &VectorSelector,
        plan: &mut ReadPlan,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let parts = self.select_with_histograms(&matchers(selector)?, plan)?;
        self.scan_parts(&parts, plan, |position, column| {
            let (times, values) = match column {
                ScannedColumn::Samples(times, values) => (times, values),
                ScannedColumn::RollupRows(rows) => (&rows.times[..], &rows.last[..]),
            };
            let labels = position.labels();
            if HistogramPart::parse(labels.value(PART_LABEL)).is_none() && !times.is_empty() {
                return Err(QueryError::Execution(format!(
                    "a selector matches both native histograms and {labels}; add {PART_LABEL}=\"\" for only the numbers, or narrow it")));
            }
            self.meter.spend(times.len())?;
            self.meter.memory.charge(labels.bytes() + size_of_val(times) + size_of_val(values))?;
            Ok(Some(RawSeries { labels, times: times.to_vec(), values: values.to_vec() }))
        })
    }

    /// Leaves out the rows whose buckets do not add up to their count, which would look like resets.
    fn drop_inconsistent(&self, series: &mut HistogramSeries, plan: &ReadPlan) {
        let HistogramSeries { labels, rows, partial_times } = series;
        if let Some(step_ms) = plan.rollup_step_ms {
            // A bucket that has ended within a step has its last sample before that of the count.
            let step_end = |at_ms: i64| at_ms + (-at_ms).rem_euclid(step_ms);
            rows.iter_mut().for_each(|row| row.at_ms = step_end(row.at_ms));
            partial_times.retain(|at_ms| {
                rows.binary_search_by_key(&step_end(*at_ms), |row| row.at_ms).is_err()
            });
        }
        partial_times.extend(
            rows.extract_if(.., |row| row.histogram.balance().is_ne()).map(|row| row.at_ms),
        );

        // The newest row may just be on its way into the store.
        let is_arriving = plan.rollup_step_ms.is_none()
            && matches!((&partial_times[..], rows.last()), ([only], Some(last)) if *only > last.at_ms);
        if !partial_times.is_empty() && !is_arriving {
            self.store.note(format!(
                "some samples of the native histogram {} are left out, as their buckets do not add up: a series limit was reached, two senders write it, or a rollup lacks their times",
                labels.value(crate::value::NAME)));
        }
    }
}

/// `resets` says for each row but the last whether a reset follows it.
fn over_window(
    function: &str,
    rows: &[TimedHistogram],
    resets: &[bool],
    window: &SampleWindow<'_>,
) -> Result<Option<NativeHistogram>, QueryError> {
    if function == "last_over_time" {
        return Ok(rows.last().map(|row| row.histogram.clone()).filter(|it| !it.is_stale()));
    }
    let skipped = if function == "irate" { rows.len().saturating_sub(2) } else { 0 };
    let rows = &rows[skipped..];
    let [first, .., last] = rows else { return Ok(None) };

    let mut change = last.histogram.clone();
    let mut lost_in_resets = 0.0;
    for (row, _) in rows.iter().zip(&resets[skipped..]).filter(|it| *it.1 && function != "delta") {
        add(&mut change, &row.histogram)?;
        lost_in_resets += row.histogram.count;
    }
    add(&mut change, &first.histogram.clone().times(-1.0))?;
    if function == "irate" {
        return Ok(Some(change.times(seconds(last.at_ms - first.at_ms).recip())));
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
    let kind = if function == "delta" { MetricKind::Gauge } else { MetricKind::Counter };
    let divisor = if function == "rate" { seconds(window.end_ms - window.start_ms) } else { 1.0 };
    Ok(extrapolation(&counts, window, kind).map(|it| change.times(it.factor / divisor)))
}

fn unsupported(what: &str) -> QueryError {
    QueryError::Execution(format!("{what} is not supported on a native histogram: {ADVICE}"))
}

fn add(sum: &mut NativeHistogram, other: &NativeHistogram) -> Result<(), QueryError> {
    sum.add(other).map_err(|why| QueryError::Execution(why.to_string()))
}

/// Returns the vector and the scalar of `v * s`, `s * v` or `v / s`.
fn scaled_operands(expr: &BinaryExpr) -> Option<[&Expr; 2]> {
    match (expr.lhs.value_type(), expr.op.id(), expr.rhs.value_type()) {
        (ValueType::Vector, T_MUL | T_DIV, ValueType::Scalar) => Some([&expr.lhs, &expr.rhs]),
        (ValueType::Scalar, T_MUL, ValueType::Vector) => Some([&expr.rhs, &expr.lhs]),
        _ => None,
    }
}

const FUNCTIONS: [&str; 5] = ["rate", "increase", "irate", "delta", "last_over_time"];
