//! The functions and aggregations that give numbers, even of histograms. Some count them, and the others ignore them.

use super::eval::passes_histograms;
use super::handles::HistogramTable;
use super::windows::COUNTING_WINDOWS;
use crate::aggregate::{Aggregation, aggregate, fold_equal_labels};
use crate::binary::merge_equal_labels;
use crate::call_arguments::range_argument;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::range_functions::RangeFunction;
use crate::reduce::{LeafReduction, StepReducer};
use crate::syntax::{millis, operands};
use crate::value::{ExpressionValue, StepGrid, Vector, number};
use promql_parser::label::{MatchOp, Matcher};
use promql_parser::parser::token::{T_COUNT, T_COUNT_VALUES, T_GROUP};
use promql_parser::parser::{AggregateExpr, Call, Expr};
use regex::Regex;
use strobe_formats::native_histogram::{BucketScale, NativeHistogram, PART_LABEL};

impl Evaluation<'_> {
    /// Evaluates again what has failed at a histogram, unless its own result may have histograms.
    pub(crate) fn retry_with_histograms(
        &self,
        expr: &Expr,
        steps: StepGrid,
        error: QueryError,
        held: usize,
    ) -> Result<ExpressionValue, QueryError> {
        let is_operation = matches!(expr, Expr::Aggregate(_) | Expr::Call(_));
        if !is_operation || passes_histograms(expr) || !self.histograms.take_refusal() {
            return Err(error);
        }
        self.meter.memory.settle(held, 0)?;

        let vector = match expr {
            _ if let Some(vector) = self.presence_of_stored(expr, steps)? => vector,
            Expr::Aggregate(it) => self.aggregate_to_numbers(it, steps)?,
            Expr::Call(call) if let Some(function) = self.range_function(call.func.name) => {
                self.windows_to_numbers(function, expr, call, steps)?
            }
            Expr::Call(call) => {
                let Some(argument) = call.args.args.first() else { return Err(error) };
                let table = HistogramTable::new(self, steps);
                let mut vector = table.vector(argument)?;
                if !PRESENCE_FUNCTIONS.contains(&call.func.name) {
                    vector = table.floats(vector, &format!("{}()", call.func.name));
                }
                return self.call_on(call, steps, Some(&vector));
            }
            _ => return Err(error),
        };
        Ok(ExpressionValue::Vector(vector))
    }

    pub(super) fn note_ignored_histograms(&self, operation: &str) {
        self.notes.inform(&format!("ignored histogram in {operation}"));
    }

    /// Computes what only asks whether a selector has samples. The series of counts tell that, without any bucket.
    fn presence_of_stored(
        &self,
        expr: &Expr,
        steps: StepGrid,
    ) -> Result<Option<Vector>, QueryError> {
        let ignores_values = match expr {
            Expr::Aggregate(it) => matches!(it.op.id(), T_COUNT | T_GROUP),
            Expr::Call(it) => PRESENCE_FUNCTIONS.contains(&it.func.name),
            _ => false,
        };
        let pattern = "|count";
        let is_count = MatchOp::Re(Regex::new(pattern).expect("it is valid"));
        let narrowed = with_matcher(expr, Matcher::new(is_count, PART_LABEL, pattern));
        let Some(expr) = narrowed.filter(|_| ignores_values) else { return Ok(None) };

        // A series that has changed its kind is stored as two, and counts as one.
        let as_one = |expr: &Expr, aggregation| {
            let mut vector = self.vector(expr, steps)?;
            vector.iter_mut().for_each(|series| series.labels.set(PART_LABEL, String::new()));
            fold_equal_labels(aggregation, vector, &self.meter)
        };
        let vector = match &expr {
            Expr::Aggregate(outer) => {
                let aggregation =
                    if outer.op.id() == T_COUNT { Aggregation::Count } else { Aggregation::Group };
                let series = as_one(&outer.expr, Aggregation::Group)?;
                aggregate(aggregation, series, outer.modifier.as_ref(), &[], &self.meter)
            }
            Expr::Call(call) if call.func.name == "count_over_time" => {
                as_one(&expr, Aggregation::Sum)
            }
            Expr::Call(call) if call.func.name == "ts_of_first_over_time" => {
                as_one(&expr, Aggregation::Min)
            }
            _ => as_one(&expr, Aggregation::Max),
        };
        vector.map(Some)
    }

    fn aggregate_to_numbers(
        &self,
        expr: &AggregateExpr,
        steps: StepGrid,
    ) -> Result<Vector, QueryError> {
        let table = HistogramTable::new(self, steps);
        let vector = table.vector(&expr.expr)?;
        let operand = match expr.op.id() {
            T_COUNT_VALUES => {
                let text =
                    |value| table.get(value).map_or_else(|| number(value), |it| text_of(&it));
                return self.count_values(expr, || Ok(vector), &text);
            }
            T_COUNT | T_GROUP => vector,
            _ => table.floats(vector, &format!("{} aggregation", expr.op)),
        };
        self.aggregate(expr, steps, Some(operand))
    }

    fn windows_to_numbers(
        &self,
        function: RangeFunction,
        expr: &Expr,
        call: &Call,
        steps: StepGrid,
    ) -> Result<Vector, QueryError> {
        if COUNTING_WINDOWS.contains(&function.name) {
            let mut counts = Vector::new();
            let floats = self.histogram_windows(call, steps, &mut |series| {
                self.push_numbers(&mut counts, series, |it, _| it.count).map(drop)
            })?;
            counts.extend(floats);
            return merge_equal_labels(counts, &self.meter);
        }

        let operation = format!("{}()", function.name);
        let argument = range_argument(call)?;
        let Expr::Subquery(subquery) = argument else {
            self.note_ignored_histograms(&operation);
            let of_floats = with_matcher(expr, Matcher::new(MatchOp::Equal, PART_LABEL, ""))
                .ok_or(QueryError::Internal("a range function has no selector"))?;
            return self.vector(&of_floats, steps);
        };

        let parameters = self.range_parameters(function, call, steps)?;
        let leaf = LeafReduction {
            timing: self.timing(steps, subquery.at.as_ref(), subquery.offset.as_ref())?,
            reducer: StepReducer::Window {
                function,
                range_ms: millis(subquery.range)?,
                parameters,
            },
        };
        let inner = self.inner_steps(subquery, steps)?;
        let table = HistogramTable::new(self, inner);
        let mut vector = table.vector(&subquery.expr)?;
        if !PRESENCE_FUNCTIONS.contains(&function.name) {
            vector = table.floats(vector, &operation);
        }
        self.finish_windows(function, self.reduce_points(vector, inner, &leaf)?, argument, steps)
    }
}

/// Narrows the selector that is a direct operand of `expr`, if there is one.
fn with_matcher(expr: &Expr, matcher: Matcher) -> Option<Expr> {
    fn selector_in(expr: &mut Expr) -> Option<&mut Vec<Matcher>> {
        match expr {
            Expr::Paren(paren) => selector_in(&mut paren.expr),
            Expr::VectorSelector(selector) => Some(&mut selector.matchers.matchers),
            Expr::MatrixSelector(matrix) => Some(&mut matrix.vs.matchers.matchers),
            _ => None,
        }
    }
    let mut expr = expr.clone();
    operands(&mut expr).into_iter().find_map(selector_in)?.push(matcher);
    Some(expr)
}

/// Returns the label value that `count_values` has for a histogram in Prometheus.
fn text_of(histogram: &NativeHistogram) -> String {
    let buckets = histogram.buckets.iter().map(|bucket| {
        let [open, close] = match bucket.scale {
            BucketScale::Zero => ['[', ']'],
            BucketScale::Custom if bucket.lower.is_infinite() => ['[', ']'],
            BucketScale::Exponential { .. } if bucket.lower < 0.0 => ['[', ')'],
            _ => ['(', ']'],
        };
        let [lower, upper, count] = [bucket.lower, bucket.upper, bucket.count].map(go_number);
        format!(", {open}{lower},{upper}{close}:{count}")
    });
    let [count, sum] = [histogram.count, histogram.sum].map(go_number);
    format!("{{count:{count}, sum:{sum}{}}}", String::from_iter(buckets))
}

/// Formats a number like Go's `%g`.
fn go_number(value: f64) -> String {
    let scientific = format!("{value:e}");
    let parts = scientific.split_once('e').and_then(|it| Some((it.0, it.1.parse::<i32>().ok()?)));
    match parts {
        Some((digits, exponent)) if !(-4..21).contains(&exponent) => {
            format!("{digits}e{exponent:+03}")
        }
        _ => number(value),
    }
}

const PRESENCE_FUNCTIONS: [&str; 7] = [
    "absent",
    "absent_over_time",
    "count_over_time",
    "present_over_time",
    "timestamp",
    "ts_of_first_over_time",
    "ts_of_last_over_time",
];
