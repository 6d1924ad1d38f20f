//! Native histograms, which are stored as one series for each part: see [`strobe_formats::native_histogram`].
//!
//! The ordinary evaluator knows only numbers, and fails where it selects such a series. A histogram function, or
//! the query as a whole, then evaluates its operand again as histograms. So other queries pay almost nothing, and no
//! bucket is ever taken for a number.

mod estimates;
mod eval;
mod rollups;
mod rows;

pub(crate) use estimates::{fraction, quantile, variance};
pub use rows::{HistogramSeries, regroup_histograms};

use crate::binary::merge_equal_labels;
use crate::call_arguments::FunctionCall;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::syntax::operands;
use crate::value::{ABSENT, ExpressionValue, NAME, StepGrid, StepSeries, Vector};
use promql_parser::label::{MatchOp as ParsedOp, Matcher};
use promql_parser::parser::Expr;
use promql_parser::parser::token::{T_COUNT, T_GROUP};
use regex::Regex;
use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::Ordering;
use strobe_formats::native_histogram::{NativeHistogram, PART_LABEL};
use strobe_store::{LabelMatcher, MatchOp, SelectedPart};

/// What has become of the operand of a histogram function.
pub(crate) enum HistogramOperand {
    /// It had native histograms, and these are the function's results.
    Computed(Vector),
    Floats(Vector),
}

impl FunctionCall<'_> {
    /// Evaluates an argument. If it has native histograms, `compute` gets each with the index of its step.
    pub(crate) fn histograms(
        &self,
        index: usize,
        compute: impl Fn(&NativeHistogram, usize) -> f64,
    ) -> Result<HistogramOperand, QueryError> {
        let Evaluation { histograms, meter, .. } = self.evaluation;
        let held = meter.memory.held();
        let was_in_function = histograms.is_in_function.swap(true, Ordering::Relaxed);
        let floats = self.vector(index);
        histograms.is_in_function.store(was_in_function, Ordering::Relaxed);
        if !histograms.was_refused.swap(false, Ordering::Relaxed) {
            return floats.map(HistogramOperand::Floats);
        }

        meter.memory.settle(held, 0)?;
        let mut out = Vector::new();
        self.evaluation.each_histogram(self.argument(index)?, self.steps, &mut |series| {
            let values = series
                .by_step
                .iter()
                .enumerate()
                .map(|(step, it)| it.as_ref().map_or(ABSENT, |it| compute(it, step)));
            let series = StepSeries { values: values.collect(), labels: series.labels };
            meter.memory.charge(series.bytes())?;
            out.push(series);
            Ok(())
        })?;
        Ok(HistogramOperand::Computed(out))
    }

    /// Applies `compute` to the native histograms of the first argument. As in Prometheus, numbers are ignored.
    pub(crate) fn map_native(
        &self,
        compute: fn(&NativeHistogram) -> f64,
    ) -> Result<ExpressionValue, QueryError> {
        Ok(ExpressionValue::Vector(match self.histograms(0, |it, _| compute(it))? {
            HistogramOperand::Computed(vector) => vector,
            HistogramOperand::Floats(_) => Vector::new(),
        }))
    }
}

impl Evaluation<'_> {
    /// Evaluates a whole query. Histograms are returned as the series of their parts, if the caller expects that.
    pub(crate) fn eval_result(
        &self,
        expr: &Expr,
        steps: StepGrid,
    ) -> Result<ExpressionValue, QueryError> {
        let floats = self.eval(expr, steps);
        if !self.histograms.may_be_result || !self.histograms.was_refused.load(Ordering::Relaxed) {
            return floats;
        }

        self.meter.memory.settle(0, 0)?;
        let mut out = Vector::new();
        self.each_histogram(expr, steps, &mut |series| {
            let mut parts: BTreeMap<String, Vec<f64>> = BTreeMap::new();
            for (step, histogram) in series.by_step.iter().enumerate() {
                for part in histogram.iter().flat_map(NativeHistogram::parts) {
                    parts.entry(part.to_string()).or_insert_with(|| vec![ABSENT; steps.count])
                        [step] = part.value();
                }
                self.meter.check_vector_size(out.len() + parts.len(), steps.count)?;
            }
            for (part, values) in parts {
                let mut one = StepSeries { labels: series.labels.clone(), values };
                one.labels.set(PART_LABEL, part);
                self.meter.memory.charge(one.bytes())?;
                out.push(one);
            }
            Ok(())
        })?;
        self.notes.set_returns_histograms();
        merge_equal_labels(out).map(ExpressionValue::Vector)
    }

    /// Evaluates again what has failed at a histogram, if it only asks whether samples exist. The counts tell that.
    pub(crate) fn retry_with_counts(
        &self,
        expr: &Expr,
        steps: StepGrid,
        error: QueryError,
    ) -> Result<ExpressionValue, QueryError> {
        let ignores_values = match expr {
            Expr::Aggregate(it) => matches!(it.op.id(), T_COUNT | T_GROUP),
            Expr::Call(it) => PRESENCE_FUNCTIONS.contains(&it.func.name),
            _ => false,
        };
        if !ignores_values || !self.histograms.was_refused.load(Ordering::Relaxed) {
            return Err(error);
        }

        let mut expr = expr.clone();
        let selector = match operands(&mut expr).pop() {
            Some(Expr::VectorSelector(selector)) => selector,
            Some(Expr::MatrixSelector(matrix)) => &mut matrix.vs,
            _ => return Err(error),
        };
        let pattern = "|count";
        selector.matchers.matchers.push(Matcher::new(
            ParsedOp::Re(Regex::new(pattern).expect("it is valid")),
            PART_LABEL,
            pattern,
        ));
        self.histograms.forget_refusal();

        let mut vector = self.vector(&expr, steps)?;
        vector.iter_mut().for_each(|series| series.labels.set(PART_LABEL, String::new()));
        merge_equal_labels(vector).map(ExpressionValue::Vector)
    }

    /// Checks a selection that is to be read as numbers. Returns the matchers to use instead, if any.
    pub(crate) fn excluding_histograms(
        &self,
        matchers: &[LabelMatcher],
        parts: &[SelectedPart],
    ) -> Result<Option<Vec<LabelMatcher>>, QueryError> {
        // Whoever names the label knows of the parts.
        if matchers.iter().any(|it| it.name == PART_LABEL) {
            return Ok(None);
        }
        let mut lists = HashSet::new();
        let metric = parts.iter().filter(|part| lists.insert(part.list())).find_map(|part| {
            part.label((0..part.len()).find(|at| part.label(*at, PART_LABEL).is_some())?, NAME)
        });
        let Some(metric) = metric else { return Ok(None) };

        // A histogram at any time changes how the other series are read at all steps.
        self.notes.forbid_caching();

        let is_named = matchers.iter().any(|it| it.name == NAME && it.op == MatchOp::Equal);
        if is_named || self.histograms.is_in_function.load(Ordering::Relaxed) {
            self.histograms.was_refused.store(true, Ordering::Relaxed);
            return Err(QueryError::Execution(format!("{metric} is a native histogram: {ADVICE}")));
        }

        // A query over many metrics must not begin to fail when somebody sends a histogram.
        self.notes.add(&format!(
            "PromQL warning: native histograms such as {metric} are left out; select them by name"
        ));
        let exclusion =
            LabelMatcher { name: PART_LABEL.to_owned(), op: MatchOp::Equal, value: String::new() };
        Ok(Some([matchers, &[exclusion]].concat()))
    }
}

const PRESENCE_FUNCTIONS: [&str; 5] =
    ["absent", "absent_over_time", "count_over_time", "present_over_time", "timestamp"];
const ADVICE: &str = "make it a number first, as in histogram_count(rate(x[5m])) or histogram_quantile(0.9, sum(rate(x[5m])))";
