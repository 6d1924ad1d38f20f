//! Finds what the parser accepts but the evaluator refuses, by evaluating an expression without any series.
//!
//! Each node is evaluated on its own, with stand-ins for its operands. So no list of what is supported has to be
//! kept, and an error that only the lack of data would cause does not arise.

use crate::context::Evaluation;
use crate::deadline::Deadline;
use crate::engine::QueryEngine;
use crate::error::QueryError;
use crate::limits::QueryLimits;
use crate::options::ReadOptions;
use crate::overlay::SeriesOverlay;
use crate::syntax::operands;
use crate::value::{ExpressionValue, StepGrid};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Expr, VectorSelector};
use std::sync::LazyLock;
use strobe_store::{Store, TimeRange};

static EMPTY_ENGINE: LazyLock<QueryEngine> = LazyLock::new(|| {
    let overlay = Some(SeriesOverlay::hiding_store());
    QueryEngine::new(Store::empty()).with_options(ReadOptions { overlay, ..ReadOptions::default() })
});

/// Checks that an expression can be evaluated.
///
/// # Errors
/// The error that it would give over any data.
pub fn check_evaluable(mut expr: Expr) -> Result<(), QueryError> {
    let (engine, limits) = (EMPTY_ENGINE.for_query(), QueryLimits::usual());
    let range = TimeRange { start_ms: 0, end_ms: 0 };
    replace_by_stand_in(&mut expr, &engine.evaluation(range, &limits, Deadline::never())?).map(drop)
}

/// Evaluates a node after its operands, and replaces it. Returns whether it is a constant.
fn replace_by_stand_in(expr: &mut Expr, evaluation: &Evaluation<'_>) -> Result<bool, QueryError> {
    let mut is_constant = !matches!(expr, Expr::Call(_));
    for operand in operands(expr) {
        is_constant &= replace_by_stand_in(operand, evaluation)?;
    }

    // Strings and ranges are read by the function that takes them.
    let kind = expr.value_type();
    if matches!(kind, ValueType::String | ValueType::Matrix) {
        return Ok(false);
    }
    let value = match evaluation.eval(expr, StepGrid::once(0)) {
        Ok(ExpressionValue::Scalar(values)) if is_constant => values.first().copied(),
        // Limits are the installation's to set.
        Ok(_) | Err(QueryError::Limit { .. } | QueryError::Memory { .. }) => None,
        Err(error) => return Err(error),
    };

    *expr = match kind {
        ValueType::Scalar => Expr::from(value.unwrap_or(VALID_PARAMETER)),
        _ => Expr::VectorSelector(VectorSelector::from("none")),
    };
    Ok(value.is_some())
}

/// Stands for a number that depends on the data. Every function takes it for every parameter.
const VALID_PARAMETER: f64 = 0.5;
