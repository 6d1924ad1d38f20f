//! The operators on evaluated vectors that PromQL and LogQL share. They need neither a store nor a syntax tree.

use crate::aggregate::{Aggregation, aggregate};
use crate::binary::{self, BinaryOperator, ComparisonMode, OperandOrder};
use crate::deadline::{Deadline, WorkMeter};
use crate::error::QueryError;
use crate::memory::QueryMemory;
use crate::value::drop_empty;
use promql_parser::parser::token::{T_LAND, T_LOR, T_LUNLESS, TokenType};
use promql_parser::parser::{BinModifier, LabelModifier};
use regex::Regex;
use std::cmp::Ordering;
use std::sync::Arc;

pub use crate::statistics::quantile;
pub use crate::step_values::{ABSENT, StepValues, is_absent};
pub use crate::value::{ExpressionValue, StepSeries, count};

/// Applies operators within a deadline and a memory budget.
#[derive(Debug)]
pub struct VectorOperators<'a> {
    meter: WorkMeter<'a>,
}

/// The arguments of `label_replace`.
#[derive(Clone, Copy, Debug)]
pub struct LabelReplacement<'a> {
    /// The label to set.
    pub destination: &'a str,
    /// Its value, with `$1` for groups.
    pub replacement: &'a str,
    /// The label to match.
    pub source: &'a str,
    /// The anchored pattern.
    pub regex: &'a Regex,
}

impl<'a> VectorOperators<'a> {
    /// Creates operators whose results may take `memory_max` bytes in all.
    #[must_use]
    pub fn new(deadline: Deadline<'a>, memory_max: usize) -> Self {
        let memory = QueryMemory::new(memory_max, Arc::default());
        Self { meter: WorkMeter::new(deadline, usize::MAX).with_memory(memory) }
    }

    /// Aggregates a vector. `parameter` has one value for each step, or none.
    ///
    /// # Errors
    /// The operator is no aggregation, or the query is out of time or memory.
    pub fn aggregate(
        &self,
        operator: TokenType,
        vector: Vec<StepSeries>,
        grouping: Option<&LabelModifier>,
        parameter: &[f64],
    ) -> Result<Vec<StepSeries>, QueryError> {
        let Some(aggregation) = Aggregation::from_token(operator.id()) else {
            return Err(QueryError::Unsupported(format!("the aggregation {operator}")));
        };
        aggregate(aggregation, vector, grouping, parameter, &self.meter).map(drop_empty)
    }

    /// Applies a binary operator to its left and right operand.
    ///
    /// # Errors
    /// The series do not match as the modifier says, or the query is out of time or memory.
    pub fn combine(
        &self,
        operator: TokenType,
        modifier: &BinModifier,
        operands: [ExpressionValue; 2],
    ) -> Result<ExpressionValue, QueryError> {
        combine(operator, Some(modifier), operands, &self.meter)
    }

    /// Merges series whose labels have become equal.
    ///
    /// # Errors
    /// Two of them have a sample at the same step.
    pub fn merge_equal_labels(vector: Vec<StepSeries>) -> Result<Vec<StepSeries>, QueryError> {
        binary::merge_equal_labels(vector, &WorkMeter::new(Deadline::never(), usize::MAX))
    }
}

impl LabelReplacement<'_> {
    /// Bounds the size of the new labels. Each `$1` can repeat the source, so nested calls multiply it.
    #[must_use]
    pub fn added_bytes_max(&self, vector: &[StepSeries]) -> usize {
        let copies = self.replacement.matches('$').count();
        vector
            .iter()
            .map(|it| self.replacement.len() + copies * it.labels.value(self.source).len())
            .sum()
    }

    /// Rewrites the labels of every series, which can leave two with equal labels.
    pub fn apply(&self, vector: &mut [StepSeries]) {
        // A missing source label is matched as "", and an empty result removes the destination label.
        for series in vector {
            let value = series.labels.value(self.source).to_owned();
            if let Some(found) = self.regex.captures(&value) {
                let mut result = String::new();
                found.expand(self.replacement, &mut result);
                series.labels.set(self.destination, result);
            }
        }
    }
}

/// Sorts series by value. NaN comes last in either direction.
pub fn sort_by_value(vector: &mut [StepSeries], compare: impl Fn(&f64, &f64) -> Ordering) {
    // The order shows only in the result of an instant query, which has a single step.
    let first = |series: &StepSeries| series.values.at(0);
    vector.sort_by(|a, b| {
        let (a, b) = (first(a), first(b));
        match (a.is_nan(), b.is_nan()) {
            (false, false) => compare(&a, &b),
            (a_nan, b_nan) => a_nan.cmp(&b_nan),
        }
    });
}

/// Applies a binary operator to two values of any type.
pub(crate) fn combine(
    token: TokenType,
    modifier: Option<&BinModifier>,
    [left, right]: [ExpressionValue; 2],
    meter: &WorkMeter<'_>,
) -> Result<ExpressionValue, QueryError> {
    meter.spend(left.size() + right.size())?;

    if matches!(token.id(), T_LAND | T_LOR | T_LUNLESS) {
        let (ExpressionValue::Vector(left), ExpressionValue::Vector(right)) = (left, right) else {
            return Err(QueryError::Parse("set operators take instant vectors".to_owned()));
        };
        return binary::sets(token.id(), left, right, modifier, meter).map(ExpressionValue::Vector);
    }

    let returns_bool = modifier.is_some_and(|modifier| modifier.return_bool);
    let compare = if returns_bool { ComparisonMode::Bool } else { ComparisonMode::Filter };
    let Some(operator) = BinaryOperator::from_token(token.id()) else {
        return Err(QueryError::Unsupported(format!("the operator {token}")));
    };

    let vector = match (left, right) {
        (ExpressionValue::Scalar(left), ExpressionValue::Scalar(right)) => {
            return Ok(ExpressionValue::Scalar(binary::scalars(operator, &left, &right)));
        }
        (ExpressionValue::Vector(vector), ExpressionValue::Scalar(number)) => {
            binary::with_scalar(operator, vector, &number, OperandOrder::VectorFirst, compare)
        }
        (ExpressionValue::Scalar(number), ExpressionValue::Vector(vector)) => {
            binary::with_scalar(operator, vector, &number, OperandOrder::ScalarFirst, compare)
        }
        (ExpressionValue::Vector(left), ExpressionValue::Vector(right)) => {
            binary::vectors(operator, &left, &right, modifier, meter)?
        }
        _ => return Err(QueryError::Parse("a string is not an operand".to_owned())),
    };

    // A filter may have emptied a series, and dropping the metric name may have made two equal.
    Ok(ExpressionValue::Vector(binary::merge_equal_labels(drop_empty(vector), meter)?))
}
