//! Evaluates the expressions whose values may be native histograms, one series at a time.

use super::rows::{HistogramSeries, regroup_histograms};
use super::{ADVICE, with_empty_part};
use crate::aggregate::{Aggregation, aggregate, group_labels};
use crate::binary::merge_equal_labels;
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::pieces::LeafPiece;
use crate::range_functions::{RangeFunction, extrapolation};
use crate::read_plan::ScannedColumn;
use crate::reduce::{LeafReduction, StepReducer};
use crate::selector::HistogramParts;
use crate::summaries::{ChangeSummary, MetricKind};
use crate::syntax::{matchers, millis, without_parens};
use crate::value::{
    ABSENT, RawSeries, Sample, SeriesLabels, StepGrid, Vector, drop_empty, drop_names, map_samples,
    seconds,
};
use crate::windows::SampleWindow;
use promql_parser::parser::token::{T_AVG, T_DIV, T_MUL, T_SUM};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{AggregateExpr, BinaryExpr, Expr, VectorSelector};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use strobe_formats::native_histogram::{
    HistogramPart, NativeHistogram, PART_LABEL, TimedHistogram,
};
use strobe_store::{MatchOp, Store};

/// One series over all steps.
pub(super) struct HistogramSteps {
    pub(super) labels: SeriesLabels,
    pub(super) by_step: Vec<Option<NativeHistogram>>,
}

impl HistogramSteps {
    pub(super) fn samples(&self) -> impl Iterator<Item = (usize, &NativeHistogram)> {
        self.by_step
            .iter()
            .enumerate()
            .filter_map(|(step, histogram)| Some((step, histogram.as_ref()?)))
    }
}

impl Evaluation<'_> {
    /// Calls `visit` with the histograms of an expression, and returns its floats.
    pub(super) fn each_histogram(
        &self,
        expr: &Expr,
        steps: StepGrid,
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<Vector, QueryError> {
        let what = match without_parens(expr) {
            Expr::VectorSelector(selector) => {
                return self.histogram_leaf(selector, StepReducer::Newest, steps, visit);
            }
            Expr::Call(call) if FUNCTIONS.contains(&call.func.name) => {
                match range_argument(call)? {
                    Expr::MatrixSelector(matrix) => {
                        let function = RangeFunction::named(call.func.name)
                            .expect("`FUNCTIONS` are range functions");
                        let range_ms = millis(matrix.range)?;
                        let reducer =
                            StepReducer::Window { function, range_ms, parameters: Vec::new() };
                        return self.histogram_leaf(&matrix.vs, reducer, steps, visit);
                    }
                    _ => "a subquery".to_owned(),
                }
            }
            Expr::Aggregate(it) if matches!(it.op.id(), T_SUM | T_AVG) => {
                return self.sum_histograms(it, steps, visit);
            }
            Expr::Binary(it) => {
                let [vector, scalar] = scaled_operands(it)
                    .ok_or_else(|| unsupported(&format!("the operator {}", it.op)))?;
                let numbers = self.scalar(scalar, steps)?;
                let floats = self.each_histogram(vector, steps, &mut |mut series| {
                    for (histogram, number) in series.by_step.iter_mut().zip(&numbers) {
                        let factor = if it.op.id() == T_DIV { number.recip() } else { *number };
                        *histogram = histogram.take().map(|it| it.times(factor));
                    }
                    visit(HistogramSteps { labels: series.labels.without_name(), ..series })
                })?;
                let scale = |value, step: usize| {
                    if it.op.id() == T_DIV { value / numbers[step] } else { value * numbers[step] }
                };
                return merge_equal_labels(drop_names(map_samples(floats, scale)), &self.meter);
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
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<Vector, QueryError> {
        let mut groups = BTreeMap::new();
        let floats = self.each_histogram(&expr.expr, steps, &mut |series| {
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
        let aggregation =
            if is_mean { Aggregation::Avg } else { Aggregation::Sum }.in_version(self.version);
        let mut floats = aggregate(aggregation, floats, expr.modifier.as_ref(), &[], &self.meter)?;

        // As in Prometheus, a group has no result at a step where it has both kinds.
        for series in &mut floats {
            let Some(sums) = groups.get_mut(&series.labels) else { continue };
            for (step, value) in series.values.samples_mut() {
                let (_, histogram_count) = std::mem::take(&mut sums[step]);
                if histogram_count > 0.0 {
                    *value = ABSENT;
                    self.notes.add("PromQL warning: encountered a mix of histograms and floats for aggregation");
                }
            }
        }

        let series = groups.into_iter().map(|(labels, sums)| {
            let by_step = sums
                .into_iter()
                .map(|(sum, n)| (n > 0.0).then(|| if is_mean { sum.times(1.0 / n) } else { sum }));
            HistogramSteps { labels, by_step: by_step.collect() }
        });
        series.filter(|series| series.samples().next().is_some()).try_for_each(visit)?;
        Ok(drop_empty(floats))
    }

    /// A series is visited once for each piece in which it has values, each time with all steps.
    fn histogram_leaf(
        &self,
        selector: &VectorSelector,
        reducer: StepReducer,
        steps: StepGrid,
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<Vector, QueryError> {
        let timing = self.timing(steps, selector.at.as_ref(), selector.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        let drops_name =
            matches!(leaf.reducer, StepReducer::Window { function, .. } if !function.keeps_name());

        let memory = &self.meter.memory;
        let mut kept = memory.held();
        let matchers = matchers(selector)?;
        let changes = self.kind_changes(&matchers, &leaf)?;
        let of_parts = with_empty_part(&matchers, MatchOp::NotEqual);
        self.each_piece(
            &of_parts,
            &leaf,
            0..steps.count,
            HistogramParts::Expected,
            &mut |piece| {
                let mut visit_piece = |HistogramSteps { labels, mut by_step }| {
                    if by_step.iter().all(Option::is_none) {
                        return Ok(());
                    }
                    by_step.splice(..0, std::iter::repeat_n(None, piece.steps.start));
                    by_step.resize(steps.count, None);
                    for &step in
                        changes.get(&labels).iter().flat_map(|displaced| &displaced.histograms)
                    {
                        by_step[step] = None;
                    }
                    let labels = if drops_name { labels.without_name() } else { labels };

                    let held = memory.held();
                    visit(HistogramSteps { labels, by_step })?;
                    kept += memory.held().saturating_sub(held);
                    Ok(())
                };
                match piece.plan.tier.step_ms() {
                    Some(step_ms) => self.histograms_of_rows(&piece, step_ms, &mut visit_piece)?,
                    None => self.histograms_of_samples(&piece, &mut visit_piece)?,
                }

                // The samples of the piece are freed, and only what the visitor has charged stays.
                memory.settle(kept, 0)
            },
        )?;

        let mut floats = self.read_stored(&with_empty_part(&matchers, MatchOp::Equal), &leaf)?;
        for series in &mut floats {
            for &step in changes.get(&series.labels).iter().flat_map(|displaced| &displaced.floats)
            {
                *series.values.slot(step) = ABSENT;
            }
        }
        if drops_name { merge_equal_labels(drop_names(floats), &self.meter) } else { Ok(floats) }
    }

    fn histograms_of_samples(
        &self,
        piece: &LeafPiece,
        visit: &mut dyn FnMut(HistogramSteps) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let function = match piece.leaf.reducer {
            StepReducer::Window { function, .. } => Some(function.name),
            StepReducer::Newest | StepReducer::NewestTime => None,
        };

        for mut series in regroup_histograms(self.read_parts(piece)?) {
            self.drop_inconsistent(&mut series);
            let HistogramSeries { labels, mut rows, .. } = series;
            rows.retain(|row| function.is_none() || !row.histogram.is_stale());
            let resets = Vec::from_iter(
                rows.array_windows().map(|[a, b]| b.histogram.is_reset_from(&a.histogram)),
            );

            let by_step = self.histogram_steps(piece, |step| {
                let window = piece.leaf.empty_window(step);
                let first_ms = self.version.first_ms(window.start_ms);
                let first = rows.partition_point(|row| row.at_ms < first_ms);
                let end = rows.partition_point(|row| row.at_ms <= window.end_ms);
                if first >= end {
                    return Ok(None);
                }
                self.meter.spend(end - first)?;
                let function = function.unwrap_or("last_over_time");
                over_window(function, &rows[first..end], &resets[first..end - 1], &window)
            })?;
            visit(HistogramSteps { labels, by_step })?;
        }
        Ok(())
    }

    /// Computes one series at each step of a piece, within the query's memory.
    pub(super) fn histogram_steps(
        &self,
        piece: &LeafPiece,
        at_step: impl Fn(usize) -> Result<Option<NativeHistogram>, QueryError>,
    ) -> Result<Vec<Option<NativeHistogram>>, QueryError> {
        let mut by_step = Vec::with_capacity(piece.steps.len());
        let mut held_bytes = 0;
        for step in 0..piece.steps.len() {
            let value = at_step(step)?;
            let bytes = value.as_ref().map_or(0, NativeHistogram::bytes);
            held_bytes += bytes;
            if held_bytes > self.meter.memory.remaining() {
                return Err(self.meter.memory.exceeded());
            }
            self.meter.spend(bytes)?;
            by_step.push(value);
        }
        Ok(by_step)
    }

    fn read_parts(&self, piece: &LeafPiece) -> Result<Vec<RawSeries>, QueryError> {
        self.scan_parts(&piece.parts, &piece.plan, |position, column| {
            let ScannedColumn::Samples(times, values) = column else { return Ok(None) };
            let labels = position.labels();
            check_part(&labels)?;
            self.meter.spend(times.len())?;
            self.meter.memory.charge(labels.bytes() + size_of_val(times) + size_of_val(values))?;
            Ok(Some(RawSeries { labels, times: times.to_vec(), values: values.to_vec() }))
        })
    }

    /// Leaves out the rows whose buckets do not add up to their count, which would look like resets.
    fn drop_inconsistent(&self, series: &mut HistogramSeries) {
        let HistogramSeries { labels, rows, partial_times, .. } = series;
        partial_times.extend(
            rows.extract_if(.., |row| row.histogram.balance().is_ne()).map(|row| row.at_ms),
        );

        // The newest row may just be on its way into the store.
        let is_arriving =
            matches!((&partial_times[..], rows.last()), ([only], Some(last)) if *only > last.at_ms);
        if !partial_times.is_empty() && !is_arriving {
            warn_of_imbalance(self.store, labels);
        }
    }
}

/// Returns whether [`Evaluation::each_histogram`] computes this node of an expression.
pub(super) fn passes_histograms(expr: &Expr) -> bool {
    match without_parens(expr) {
        Expr::VectorSelector(_) => true,
        Expr::Call(call) => {
            FUNCTIONS.contains(&call.func.name)
                && matches!(range_argument(call), Ok(Expr::MatrixSelector(_)))
        }
        Expr::Aggregate(aggregate) => matches!(aggregate.op.id(), T_SUM | T_AVG),
        Expr::Binary(binary) => scaled_operands(binary).is_some(),
        _ => false,
    }
}

/// Checks that a series with samples is a part of a histogram.
pub(super) fn check_part(labels: &SeriesLabels) -> Result<(), QueryError> {
    if HistogramPart::parse(labels.value(PART_LABEL)).is_some() {
        return Ok(());
    }
    Err(QueryError::Execution(format!(
        "a selector matches both native histograms and {labels}; add {PART_LABEL}=\"\" for only the numbers, or narrow it"
    )))
}

pub(super) fn warn_of_imbalance(store: &Store, labels: &SeriesLabels) {
    store.note(format!(
        "some samples of the native histogram {} are left out, as their buckets do not add up: a series limit was reached, two senders write it, or a rollup lacks their times",
        labels.value(crate::value::NAME)));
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

pub(super) fn add(sum: &mut NativeHistogram, other: &NativeHistogram) -> Result<(), QueryError> {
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
