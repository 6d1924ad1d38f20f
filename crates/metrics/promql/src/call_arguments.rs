//! The arguments of a function call.

use crate::calendar::DateParts;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::syntax::without_parens;
use crate::value::{ExpressionValue, SeriesLabels, StepGrid, StepSeries, Vector, map_samples};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Call, Expr};

/// A call as a function sees it. An argument is evaluated each time that it is asked for.
pub(crate) struct FunctionCall<'a> {
    pub(crate) evaluation: &'a Evaluation<'a>,
    pub(crate) steps: StepGrid,
    pub(crate) syntax: &'a Call,
    /// Takes the place of the vector argument: see [`Evaluation::call_per_sample`].
    pub(crate) samples: Option<&'a [f64]>,
    /// Takes the place of the vector argument: see [`Evaluation::call_on`].
    pub(crate) operand: Option<&'a Vector>,
}

impl FunctionCall<'_> {
    pub(crate) fn argument_count(&self) -> usize {
        self.syntax.args.len()
    }

    /// Returns the syntax of an argument, without any parentheses around it.
    pub(crate) fn argument(&self, index: usize) -> Result<&Expr, QueryError> {
        let missing =
            || QueryError::Parse(format!("{}() needs an argument", self.syntax.func.name));
        self.syntax
            .args
            .args
            .get(index)
            .map(|argument| without_parens(argument))
            .ok_or_else(missing)
    }

    pub(crate) fn vector(&self, index: usize) -> Result<Vector, QueryError> {
        if let Some(samples) = self.samples {
            return Ok(vec![StepSeries {
                labels: SeriesLabels::default(),
                values: samples.to_vec().into(),
            }]);
        }
        match self.operand {
            Some(operand) => Ok(operand.clone()),
            None => self.evaluation.vector(self.argument(index)?, self.steps),
        }
    }

    /// Evaluates a scalar argument, which has one value for each step.
    pub(crate) fn scalar(&self, index: usize) -> Result<Vec<f64>, QueryError> {
        let values = self.evaluation.scalar(self.argument(index)?, self.steps)?;
        Ok(match self.samples {
            Some(samples) => values.repeat(samples.len()),
            None => values,
        })
    }

    pub(crate) fn text(&self, index: usize) -> Result<&str, QueryError> {
        match self.argument(index)? {
            Expr::StringLiteral(text) => Ok(&text.val),
            _ => Err(QueryError::Parse("expected a string".to_owned())),
        }
    }

    /// Applies `function` to every sample of the first argument.
    pub(crate) fn map(&self, function: impl Fn(f64) -> f64) -> Result<ExpressionValue, QueryError> {
        Ok(ExpressionValue::Vector(map_samples(self.vector(0)?, |value, _| function(value))))
    }

    /// Like [`Self::map`], but also passes the values of the next `N` arguments, which are scalars.
    pub(crate) fn map_with<const N: usize>(
        &self,
        function: impl Fn(f64, [f64; N]) -> f64,
    ) -> Result<ExpressionValue, QueryError> {
        let vector = self.vector(0)?;
        let mut scalars = [const { Vec::new() }; N];
        for (index, scalar) in (1..).zip(&mut scalars) {
            *scalar = self.scalar(index)?;
        }

        // A scalar such as `time()` differs from step to step.
        let at = |step: usize| scalars.each_ref().map(|all| all.get(step).copied().unwrap_or(0.0));
        Ok(ExpressionValue::Vector(map_samples(vector, |value, step| function(value, at(step)))))
    }

    /// Reads every sample of the first argument as a time in seconds, and picks a part of its date.
    pub(crate) fn map_date(
        &self,
        part: impl Fn(DateParts) -> f64,
    ) -> Result<ExpressionValue, QueryError> {
        // The argument of a date function defaults to `vector(time())`.
        let vector = if self.argument_count() == 0 {
            vec![StepSeries {
                labels: SeriesLabels::default(),
                values: self.steps.seconds().into(),
            }]
        } else {
            self.vector(0)?
        };

        Ok(ExpressionValue::Vector(map_samples(vector, |seconds, _| part(DateParts::at(seconds)))))
    }
}

/// Returns the one argument that is a range vector. It need not be the first.
pub(crate) fn range_argument(call: &Call) -> Result<&Expr, QueryError> {
    let mut ranges = call.args.args.iter().filter(|arg| arg.value_type() == ValueType::Matrix);
    match (ranges.next(), ranges.next()) {
        (Some(range), None) => Ok(without_parens(range)),
        _ => Err(QueryError::Parse(format!("{}() takes one range vector", call.func.name))),
    }
}
