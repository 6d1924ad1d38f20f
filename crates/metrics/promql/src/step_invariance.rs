//! Evaluates once what `@` makes the same at every step.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::value::{ExpressionValue, StepGrid};
use promql_parser::parser::Expr;

impl Evaluation<'_> {
    /// Evaluates an expression at the first step, and repeats that at all others.
    pub(crate) fn repeat_first_step(
        &self,
        expr: &Expr,
        steps: StepGrid,
    ) -> Result<ExpressionValue, QueryError> {
        let mut value = self.eval(expr, steps.part(0..1))?;
        let value_count = value.size().saturating_mul(steps.count);
        self.meter.check_vector_size(value_count)?;
        self.meter.announce(value_count * size_of::<f64>())?;
        self.meter.spend(value_count)?;

        match &mut value {
            ExpressionValue::Scalar(values) => *values = values.repeat(steps.count),
            ExpressionValue::Vector(vector) => {
                for series in vector {
                    series.values = vec![series.values.at(0); steps.count].into();
                }
            }
            ExpressionValue::Text(_) => {}
        }
        Ok(value)
    }
}

/// Returns whether an expression has the same value at every step.
pub(crate) fn is_step_invariant(expr: &Expr) -> bool {
    match expr {
        Expr::NumberLiteral(_) | Expr::StringLiteral(_) => true,
        Expr::VectorSelector(selector) => selector.at.is_some(),
        Expr::MatrixSelector(matrix) => matrix.vs.at.is_some(),
        Expr::Subquery(subquery) => subquery.at.is_some(),
        Expr::Paren(paren) => is_step_invariant(&paren.expr),
        Expr::Unary(unary) => is_step_invariant(&unary.expr),
        Expr::Binary(binary) => is_step_invariant(&binary.rhs) && is_step_invariant(&binary.lhs),
        Expr::Aggregate(aggregate) => {
            is_step_invariant(&aggregate.expr)
                && aggregate.param.as_deref().is_none_or(is_step_invariant)
        }
        // Without an argument, `time` and the date functions read the step's time.
        Expr::Call(call) => {
            !call.args.is_empty()
                && !STEP_READERS.contains(&call.func.name)
                && call.args.args.iter().all(|argument| is_step_invariant(argument))
        }
        Expr::Extension(_) => false,
    }
}

/// The functions that may read the step's time, whatever their arguments are.
const STEP_READERS: [&str; 3] = ["info", "predict_linear", "timestamp"];
