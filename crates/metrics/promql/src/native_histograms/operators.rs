//! Binary operators on histograms. Where Prometheus defines no result, the sample is left out with a remark.

use super::handles::HistogramTable;
use super::series::{HistogramSteps, HistogramVisitor};
use crate::binary::{self, BinaryOperator, ComparisonMode, merge_equal_labels};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::step_values::ABSENT;
use crate::value::{ExpressionValue, StepGrid, Vector, drop_empty, drop_names, map_samples};
use promql_parser::parser::token::{T_ATAN2, T_DIV, T_MUL};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{BinaryExpr, Expr};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use strobe_formats::native_histogram::{BucketScale, NativeHistogram};

/// Why two samples have no result.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OperandMismatch {
    /// The kinds of the left and the right sample.
    Kinds([&'static str; 2]),
    BucketLayouts,
}

impl Evaluation<'_> {
    pub(super) fn negate_histograms(
        &self,
        operand: &Expr,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        let floats = self.each_histogram(operand, steps, &mut |series| {
            visit(map_histograms(series, |histogram, _| histogram.times(-1.0)))
        })?;
        merge_equal_labels(drop_names(map_samples(floats, |value, _| -value)), &self.meter)
    }

    pub(super) fn combine_histograms(
        &self,
        expr: &BinaryExpr,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        if [&expr.lhs, &expr.rhs].iter().any(|side| side.value_type() == ValueType::Scalar) {
            return self.combine_with_scalar(expr, steps, visit);
        }

        let table = HistogramTable::new(self, steps);
        let (left, right) = (table.vector(&expr.lhs)?, table.vector(&expr.rhs)?);
        let modifier = expr.modifier.as_ref();
        let Some(operator) = BinaryOperator::from_token(expr.op.id()) else {
            let vector = binary::sets(expr.op.id(), left, right, modifier, &self.meter)?;
            return table.finish(vector, visit);
        };

        let returns_bool = modifier.is_some_and(|modifier| modifier.return_bool);
        let compare = if returns_bool { ComparisonMode::Bool } else { ComparisonMode::Filter };
        let mismatches = RefCell::new(BTreeSet::new());
        let shortage = OnceCell::new();
        let apply = |left: f64, right: f64| {
            // A join can make far more histograms than its operands have.
            if shortage.get().is_some() || table.charge().map_err(|why| shortage.set(why)).is_err()
            {
                return ABSENT;
            }
            apply_to_samples(&table, operator, [left, right], compare).unwrap_or_else(|mismatch| {
                mismatches.borrow_mut().insert(mismatch);
                ABSENT
            })
        };
        let matching = binary::VectorMatching::new(operator, modifier).computing(&apply);
        let mut vector = drop_empty(binary::matched(&matching, &left, &right, &self.meter)?);
        shortage.into_inner().map_or(Ok(()), Err)?;
        if expr.op.id() == T_ATAN2 {
            vector = drop_names(vector);
        }

        mismatches.take().into_iter().for_each(|mismatch| self.note_mismatch(expr, mismatch));
        table.charge()?;
        table.finish(merge_equal_labels(vector, &self.meter)?, visit)
    }

    /// Goes through one series at a time, and so holds no histograms.
    fn combine_with_scalar(
        &self,
        expr: &BinaryExpr,
        steps: StepGrid,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<Vector, QueryError> {
        let is_scalar_first = expr.lhs.value_type() == ValueType::Scalar;
        let (vector, scalar) =
            if is_scalar_first { (&expr.rhs, &expr.lhs) } else { (&expr.lhs, &expr.rhs) };
        let numbers = self.scalar(scalar, steps)?;

        let floats = self.each_histogram(vector, steps, &mut |series| match expr.op.id() {
            T_MUL => visit(map_histograms(series, |it, step| multiplied(it, numbers[step]))),
            T_DIV if !is_scalar_first => {
                visit(map_histograms(series, |it, step| divided(it, numbers[step])))
            }
            _ => {
                let kinds = if is_scalar_first { [FLOAT, HISTOGRAM] } else { [HISTOGRAM, FLOAT] };
                self.note_mismatch(expr, OperandMismatch::Kinds(kinds));
                Ok(())
            }
        })?;

        let mut operands = [ExpressionValue::Vector(floats), ExpressionValue::Scalar(numbers)];
        operands.rotate_left(usize::from(is_scalar_first));
        match self.combine_operands(expr, operands)? {
            ExpressionValue::Vector(vector) => Ok(vector),
            _ => Err(QueryError::Internal("a vector and a scalar gave no vector")),
        }
    }

    fn note_mismatch(&self, expr: &BinaryExpr, mismatch: OperandMismatch) {
        let operator = expr.op.to_string();
        match mismatch {
OperandMismatch::Kinds([left, right]) => self.notes.inform(&format!("incompatible sample types encountered for binary operator {operator:?}: {left} {operator} {right}")),
OperandMismatch::BucketLayouts => self.notes.warn(&format!("incompatible bucket layout encountered for binary operator {operator}")),
}
    }
}

/// Returns whether two histograms have the same buckets and numbers. A sum of NaN equals itself.
pub(super) fn are_equal(a: &NativeHistogram, b: &NativeHistogram) -> bool {
    [a.count, a.sum].map(f64::to_bits) == [b.count, b.sum].map(f64::to_bits)
        && a.buckets == b.buckets
}

/// Both samples, and the result, may be handles.
fn apply_to_samples(
    table: &HistogramTable<'_>,
    operator: BinaryOperator,
    [left, right]: [f64; 2],
    compare: ComparisonMode,
) -> Result<f64, OperandMismatch> {
    use BinaryOperator::{Add, Div, Equal, Mul, NotEqual, Sub};
    let histograms = [left, right].map(|value| table.get(value));
    let result = match (histograms[0].as_deref(), operator, histograms[1].as_deref()) {
        (None, _, None) => return Ok(operator.apply(left, right, left, compare)),
        (None, Mul, Some(histogram)) => multiplied(histogram.clone(), left),
        (Some(histogram), Mul, None) => multiplied(histogram.clone(), right),
        (Some(histogram), Div, None) => divided(histogram.clone(), right),
        (Some(first), Add | Sub, Some(second)) => {
            let mut sum = second.clone().times(if operator == Sub { -1.0 } else { 1.0 });
            sum.add(first).map_err(|_| OperandMismatch::BucketLayouts)?;
            sum
        }
        (Some(first), Equal | NotEqual, Some(second)) => {
            let difference = f64::from(u8::from(!are_equal(first, second)));
            return Ok(operator.apply(difference, 0.0, left, compare));
        }
        _ => {
            let kinds = histograms.map(|it| if it.is_some() { HISTOGRAM } else { FLOAT });
            return Err(OperandMismatch::Kinds(kinds));
        }
    };
    Ok(table.add(result))
}

/// Changes each histogram of a series, which loses its metric name.
fn map_histograms(
    mut series: HistogramSteps,
    change: impl Fn(NativeHistogram, usize) -> NativeHistogram,
) -> HistogramSteps {
    for (step, histogram) in series.by_step.iter_mut().enumerate() {
        *histogram = histogram.take().map(|it| change(it, step));
    }
    HistogramSteps { labels: series.labels.without_name(), ..series }
}

fn multiplied(histogram: NativeHistogram, factor: f64) -> NativeHistogram {
    let mut product = histogram.times(factor);
    product.buckets.retain(|bucket| bucket.count != 0.0);
    product
}

fn divided(mut histogram: NativeHistogram, divisor: f64) -> NativeHistogram {
    // As in Prometheus, a division by zero leaves only the bucket around zero.
    histogram.buckets.retain(|bucket| divisor != 0.0 || bucket.scale == BucketScale::Zero);
    multiplied(histogram, divisor.recip())
}

const FLOAT: &str = "float";
const HISTOGRAM: &str = "histogram";
