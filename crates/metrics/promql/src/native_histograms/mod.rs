//! Native histograms, which are stored as one series for each part: see [`strobe_formats::native_histogram`].
//!
//! The ordinary evaluator knows only numbers, and fails where it selects such a series. A histogram function, or
//! the query as a whole, then evaluates its operand again as histograms. So other queries pay almost nothing, and no
//! bucket is ever taken for a number.
//!
//! A node that gives only numbers ends that failure itself: see [`numbers`]. A metric may have both kinds, and its floats
//! then go through the same operations beside the histograms.

mod estimates;
mod eval;
mod handles;
mod kind_changes;
mod numbers;
mod operators;
mod rollups;
mod rows;
mod series;
mod windows;

pub(crate) use estimates::{fraction, quantile, variance};
pub use rows::{HistogramSeries, regroup_histograms, regroup_histograms_in_order};

use crate::binary::merge_equal_labels;
use crate::call_arguments::FunctionCall;
use crate::context::{Evaluation, HistogramUse};
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::peers::PeerSelection;
use crate::series_labels::NAME;
use crate::step_values::StepValues;
use crate::value::{ExpressionValue, RawSeries, StepGrid, StepSeries, Vector};
use foldhash::HashSet;
use promql_parser::parser::Expr;
use series::HistogramSteps;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use strobe_formats::native_histogram::{NativeHistogram, PART_LABEL};
use strobe_store::{LabelMatcher, MatchOp, PageDepth, SelectedPart, TimeRange};
use strobe_wire::sync::lock;

/// What has become of the operand of a histogram function.
pub(crate) struct HistogramOperand {
    /// The function's results for the native histograms.
    pub(crate) computed: Vector,
    /// The other series.
    pub(crate) floats: Vector,
}

impl FunctionCall<'_> {
    /// Evaluates an argument. If it has native histograms, `compute` gets each with the index of its step.
    pub(crate) fn histograms(
        &self,
        index: usize,
        compute: impl Fn(&NativeHistogram, usize) -> f64,
    ) -> Result<HistogramOperand, QueryError> {
        let are_left_out = &self.evaluation.histograms.are_left_out;
        let were_left_out = are_left_out.swap(false, Ordering::Relaxed);
        let operand = self.read_histograms(index, compute);
        are_left_out.store(were_left_out, Ordering::Relaxed);
        operand
    }

    fn read_histograms(
        &self,
        index: usize,
        compute: impl Fn(&NativeHistogram, usize) -> f64,
    ) -> Result<HistogramOperand, QueryError> {
        let Evaluation { histograms, meter, .. } = self.evaluation;
        let held = meter.memory.held();
        let floats = self.vector(index);
        if !histograms.was_refused.swap(false, Ordering::Relaxed) {
            return Ok(HistogramOperand { computed: Vector::new(), floats: floats? });
        }

        meter.memory.settle(held, 0)?;
        let mut out = Vector::new();
        let mut value_count = 0;
        let floats =
            self.evaluation.each_histogram(self.argument(index)?, self.steps, &mut |series| {
                value_count += self.evaluation.push_numbers(&mut out, series, &compute)?;
                meter.check_vector_size(value_count)
            })?;
        Ok(HistogramOperand { computed: out, floats })
    }

    /// Applies `compute` to the native histograms of the first argument. As in Prometheus, numbers are ignored.
    pub(crate) fn map_native(
        &self,
        compute: fn(&NativeHistogram) -> f64,
    ) -> Result<ExpressionValue, QueryError> {
        Ok(ExpressionValue::Vector(self.histograms(0, |it, _| compute(it))?.computed))
    }
}

impl Evaluation<'_> {
    /// Evaluates a whole query. Histograms are returned as the series of their parts, if the caller expects that.
    pub(crate) fn eval_result(
        &self,
        expr: &Expr,
        steps: StepGrid,
    ) -> Result<ExpressionValue, QueryError> {
        let held = self.meter.memory.held();
        let refusal = match self.eval(expr, steps) {
            Err(refusal) if self.histograms.was_refused.load(Ordering::Relaxed) => refusal,
            floats => return floats,
        };
        self.meter.memory.settle(held, 0)?;
        self.histograms.forget_refusal();
        if !self.histograms.may_be_result {
            // An operator may still leave nothing but floats, as in `x and h`.
            let floats = self.each_histogram(expr, steps, &mut |_| {
                self.histograms.was_refused.store(true, Ordering::Relaxed);
                Err(QueryError::Execution(refusal.to_string()))
            });
            return match floats {
                Err(_) if self.histograms.was_refused.load(Ordering::Relaxed) => {
                    self.meter.memory.settle(held, 0)?;
                    self.floats_of_mixture(refusal, || self.eval(expr, steps))
                }
                floats => floats.map(ExpressionValue::Vector),
            };
        }

        let mut out = Vector::new();
        let mut value_count = 0;
        let floats = self.each_histogram(expr, steps, &mut |series| {
            let mut parts: BTreeMap<String, StepValues> = BTreeMap::new();
            for (step, histogram) in series.samples() {
                for part in histogram.parts() {
                    let values = parts.entry(part.to_string()).or_default();
                    value_count -= values.stored.len();
                    *values.slot(step) = part.value();
                    value_count += values.stored.len();
                }
                self.meter.check_vector_size(value_count)?;
            }
            for (part, values) in parts {
                let mut one = StepSeries { labels: series.labels.clone(), values };
                one.labels.set(PART_LABEL, part);
                self.meter.memory.charge(one.bytes())?;
                out.push(one);
            }
            Ok(())
        })?;
        out.extend(floats);
        self.notes.set_returns_histograms();
        merge_equal_labels(out, &self.meter).map(ExpressionValue::Vector)
    }

    /// Reads the samples of a range selector that is the result of a query, like [`Self::eval_result`].
    pub(crate) fn read_result(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let read = || self.read_raw(matchers, range);
        match read() {
            Err(_) if self.histograms.may_be_result && self.histograms.take_refusal() => {
                self.notes.set_returns_histograms();
                let mut all =
                    self.read_raw(&with_empty_part(matchers, MatchOp::NotEqual), range)?;
                all.extend(self.read_raw(&with_empty_part(matchers, MatchOp::Equal), range)?);
                Ok(all)
            }
            floats => floats.or_else(|why| self.floats_of_mixture(why, read)),
        }
    }

    /// Adds a series with a number for each histogram. Returns how many values it holds.
    fn push_numbers(
        &self,
        out: &mut Vector,
        series: HistogramSteps,
        compute: impl Fn(&NativeHistogram, usize) -> f64,
    ) -> Result<usize, QueryError> {
        let mut values = StepValues::default();
        for (step, histogram) in series.samples() {
            *values.slot(step) = compute(histogram, step);
        }
        let value_count = values.stored.len();
        let series = StepSeries { values, labels: series.labels };
        self.meter.memory.charge(series.bytes())?;
        out.push(series);
        Ok(value_count)
    }

    /// Calls `read` with histograms left out, if `error` is the refusal of a selection that had floats too.
    fn floats_of_mixture<T>(
        &self,
        error: QueryError,
        read: impl FnOnce() -> Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        let HistogramUse { was_refused, are_left_out, .. } = &self.histograms;
        if !was_refused.load(Ordering::Relaxed)
            || !self.was_mixed()?
            || are_left_out.swap(true, Ordering::Relaxed)
        {
            return Err(error);
        }
        self.histograms.forget_refusal();
        let floats = read();
        are_left_out.store(false, Ordering::Relaxed);
        floats
    }

    /// Returns whether the selector that was last refused has floats too. It may have them only in another piece or run.
    fn was_mixed(&self) -> Result<bool, QueryError> {
        let Some(matchers) = lock(&self.histograms.unmixed).clone() else { return Ok(true) };
        let matchers = &with_empty_part(&self.narrow(&matchers), MatchOp::Equal);
        let limits = self.limits.store();

        let selection = PeerSelection {
            matchers,
            range: self.range,
            depth: PageDepth::Names,
            limits,
            labels: None,
        };
        let sent = self
            .peer_selector
            .map(|peers| peers.select(selection, self.store, self.meter.deadline()));
        let store = match sent.transpose()? {
            Some(parts) => self.store.with(parts),
            None => self.store.clone(),
        };
        Ok(!store.select(matchers, self.range, &limits)?.is_empty())
    }

    /// Checks a selection that is to be read as numbers. Returns the matchers to use instead, if any.
    pub(crate) fn excluding_histograms(
        &self,
        matchers: &[LabelMatcher],
        parts: &[SelectedPart],
    ) -> Result<Option<Vec<LabelMatcher>>, QueryError> {
        let Some(metric) = histogram_among(matchers, parts) else { return Ok(None) };

        // A histogram at any time changes how the other series are read at all steps.
        self.notes.forbid_caching();

        if !self.histograms.are_left_out.load(Ordering::Relaxed) {
            // A rule over many metrics must not begin to fail when somebody sends a histogram.
            let is_named = matchers.iter().any(|it| it.name == NAME && it.op == MatchOp::Equal);
            let has_floats = |part: &SelectedPart| {
                (0..part.len()).any(|series| part.label(series, PART_LABEL).is_none())
            };
            *lock(&self.histograms.unmixed) =
                (is_named && !parts.iter().any(has_floats)).then(|| matchers.to_vec());
            self.histograms.was_refused.store(true, Ordering::Relaxed);
            return Err(QueryError::Execution(format!("{metric} is a native histogram: {ADVICE}")));
        }

        self.notes.warn(&format!(
            "native histograms such as {metric} are left out; only float samples count here"
        ));
        Ok(Some(with_empty_part(matchers, MatchOp::Equal)))
    }
}

/// Returns the name of a native histogram in a selection.
pub(crate) fn histogram_among<'p>(
    matchers: &[LabelMatcher],
    parts: &'p [SelectedPart],
) -> Option<&'p str> {
    // Whoever names the label knows of the parts.
    if matchers.iter().any(|matcher| matcher.name == PART_LABEL) {
        return None;
    }
    let mut lists = HashSet::default();
    parts.iter().filter(|part| lists.insert(part.list())).find_map(|part| {
        part.label((0..part.len()).find(|at| part.label(*at, PART_LABEL).is_some())?, NAME)
    })
}

/// Narrows a selection to floats with [`MatchOp::Equal`], and to histograms with [`MatchOp::NotEqual`].
fn with_empty_part(matchers: &[LabelMatcher], op: MatchOp) -> Vec<LabelMatcher> {
    [matchers, &[LabelMatcher { name: PART_LABEL.to_owned(), op, value: String::new() }]].concat()
}

const ADVICE: &str = "make it a number first, as in histogram_count(rate(x[5m])) or histogram_quantile(0.9, sum(rate(x[5m])))";
