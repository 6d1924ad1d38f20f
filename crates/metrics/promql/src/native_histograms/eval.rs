//! Evaluates the expressions whose values may be native histograms, one series at a time.

use super::handles::HistogramTable;
use super::rows::{HistogramSeries, regroup_histograms};
use super::series::{HistogramSteps, HistogramVisitor, add};
use super::windows::HISTOGRAM_WINDOWS;
use super::with_empty_part;
use crate::aggregate::{Aggregation, aggregate, group_labels};
use crate::binary::merge_equal_labels;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::pieces::LeafPiece;
use crate::read_plan::ScannedColumn;
use crate::reduce::{LeafReduction, StepReducer};
use crate::selector::HistogramParts;
use crate::step_values::ABSENT;
use crate::syntax::{matchers, without_parens};
use crate::value::{
    ExpressionValue, RawSeries, SeriesLabels, StepGrid, Vector, drop_empty, drop_names,
};
use promql_parser::parser::token::{T_AVG, T_LIMIT_RATIO, T_LIMITK, T_SUM};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{AggregateExpr, Expr, VectorSelector};
use std::collections::BTreeMap;
use strobe_formats::native_histogram::{HistogramPart, NativeHistogram, PART_LABEL};
use strobe_store::{MatchOp, Store};

impl Evaluation<'_> {
    /// Calls `visit` with the histograms of an expression, and returns its floats.
    pub(super) fn each_histogram(
        &self,
        expr: &Expr,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        let table = HistogramTable::new(self, steps);
        match without_parens(expr) {
            other if !passes_histograms(other) => self.vector(other, steps),
            Expr::VectorSelector(selector) => {
                self.histogram_leaf(selector, StepReducer::Newest, steps, visit)
            }
            Expr::Unary(unary) => self.negate_histograms(&unary.expr, steps, visit),
            Expr::Binary(binary) => self.combine_histograms(binary, steps, visit),
            Expr::Aggregate(it) if matches!(it.op.id(), T_SUM | T_AVG) => {
                self.sum_histograms(it, steps, visit)
            }
            Expr::Aggregate(it) => {
                let kept = self.aggregate(it, steps, Some(table.vector(&it.expr)?))?;
                table.finish(kept, visit)
            }
            Expr::Call(call) if HISTOGRAM_WINDOWS.contains(&call.func.name) => {
                self.histogram_windows(call, steps, visit)
            }
            Expr::Call(call) if let Some(argument) = call.args.args.first() => {
                match self.call_on(call, steps, Some(&table.vector(argument)?))? {
                    ExpressionValue::Vector(relabeled) => table.finish(relabeled, visit),
                    _ => Err(QueryError::Internal("a function of labels gave no vector")),
                }
            }
            other => self.vector(other, steps),
        }
    }

    fn sum_histograms(
        &self,
        expr: &AggregateExpr,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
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
                    self.notes.warn("encountered a mix of histograms and floats for aggregation");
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
    pub(super) fn histogram_leaf(
        &self,
        selector: &VectorSelector,
        reducer: StepReducer,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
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
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<(), QueryError> {
        for mut series in regroup_histograms(self.read_parts(piece)?) {
            self.drop_inconsistent(&mut series);
            let by_step = self.reduce_histograms(series.rows, &piece.leaf)?;
            visit(HistogramSteps { labels: series.labels, by_step })?;
        }
        Ok(())
    }

    /// Computes one series at each step, within the query's memory.
    pub(super) fn histogram_steps(
        &self,
        step_count: usize,
        at_step: impl Fn(usize) -> Result<Option<NativeHistogram>, QueryError>,
    ) -> Result<Vec<Option<NativeHistogram>>, QueryError> {
        let mut by_step = Vec::with_capacity(step_count);
        let mut held_bytes = 0;
        for step in 0..step_count {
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

/// Returns whether the value of an expression may have histograms, if its operands have.
pub(super) fn passes_histograms(expr: &Expr) -> bool {
    match without_parens(expr) {
        Expr::VectorSelector(_) => true,
        Expr::Unary(_) | Expr::Binary(_) => expr.value_type() == ValueType::Vector,
        Expr::Call(call) => {
            HISTOGRAM_WINDOWS.contains(&call.func.name) || LABEL_FUNCTIONS.contains(&call.func.name)
        }
        Expr::Aggregate(it) => matches!(it.op.id(), T_SUM | T_AVG | T_LIMITK | T_LIMIT_RATIO),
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
        labels.value(crate::series_labels::NAME)));
}

/// The functions that look at no value.
const LABEL_FUNCTIONS: [&str; 5] =
    ["info", "label_join", "label_replace", "sort_by_label", "sort_by_label_desc"];
