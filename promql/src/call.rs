//! Evaluates a function call by the function's entry in [`crate::functions`] or [`crate::range_functions`].

use crate::binary;
use crate::calendar::DateParts;
use crate::context::{Evaluation, QueryAudience};
use crate::error::QueryError;
use crate::functions::InstantFunction;
use crate::memory::HeldBytes;
use crate::range_functions::{RangeFunction, RangeOutput};
use crate::reduce::{LeafReduction, StepReducer};
use crate::syntax::{millis, without_parens};
use crate::value::{
    ABSENT, ExpressionValue, SeriesLabels, StepGrid, StepSeries, Vector, drop_names, map_samples,
};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Call, Expr, SubqueryExpr};

/// A call as an [`InstantFunction`] sees it. An argument is evaluated each time that it is asked for.
pub(crate) struct FunctionCall<'a> {
    pub(crate) evaluation: &'a Evaluation<'a>,
    pub(crate) steps: StepGrid,
    syntax: &'a Call,
    /// Takes the place of the vector argument: see [`Evaluation::call_per_sample`].
    samples: Option<&'a [f64]>,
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
                values: samples.to_vec(),
            }]);
        }
        self.evaluation.vector(self.argument(index)?, self.steps)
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
            vec![StepSeries { labels: SeriesLabels::default(), values: self.steps.seconds() }]
        } else {
            self.vector(0)?
        };

        Ok(ExpressionValue::Vector(map_samples(vector, |seconds, _| part(DateParts::at(seconds)))))
    }
}

impl Evaluation<'_> {
    pub(crate) fn call(&self, call: &Call, steps: StepGrid) -> Result<ExpressionValue, QueryError> {
        let name = call.func.name;
        if let Some(function) = self.range_function(name) {
            return self.call_over_range(function, call, steps).map(ExpressionValue::Vector);
        }

        // The parser knows more functions than are implemented here, such as the experimental ones.
        self.meter.spend(steps.count)?;
        let Some(function) = InstantFunction::named(name) else {
            return Err(QueryError::Unsupported(format!("the function {name}()")));
        };
        let value = (function.compute)(&FunctionCall {
            evaluation: self,
            steps,
            syntax: call,
            samples: None,
        })?;
        let ExpressionValue::Vector(vector) = value else { return Ok(value) };

        // Dropping the name or rewriting a label can give two series the same labels.
        let vector = if function.keeps_name() { vector } else { drop_names(vector) };
        binary::merge_equal_labels(vector).map(ExpressionValue::Vector)
    }

    /// Applies a function that maps each sample on its own to the values of an instant vector.
    pub(crate) fn call_per_sample(
        &self,
        function: &InstantFunction,
        call: &Call,
        samples: &[f64],
    ) -> Result<Vec<f64>, QueryError> {
        // To the function they look like the steps of one series, which it drops if no sample is left.
        let steps = StepGrid::once(self.range.end_ms);
        let call = FunctionCall { evaluation: self, steps, syntax: call, samples: Some(samples) };
        let ExpressionValue::Vector(mut mapped) = (function.compute)(&call)? else {
            return Err(QueryError::Internal("a function of samples returned no vector"));
        };
        Ok(mapped.pop().map_or_else(|| vec![ABSENT; samples.len()], |series| series.values))
    }

    /// Looks up a range function, in the variant that this query uses.
    pub(crate) fn range_function(&self, name: &str) -> Option<RangeFunction> {
        let function = RangeFunction::named(name)?;
        Some(match self.audience {
            QueryAudience::PrometheusClient => function,
            QueryAudience::Chart => function.for_charts(),
        })
    }

    /// Evaluates and checks the scalar arguments of a range function.
    pub(crate) fn range_parameters(
        &self,
        function: RangeFunction,
        call: &Call,
        steps: StepGrid,
    ) -> Result<Vec<Vec<f64>>, QueryError> {
        let scalars = call.args.args.iter().filter(|arg| arg.value_type() != ValueType::Matrix);
        let parameters = scalars.map(|scalar| self.scalar(scalar, steps));
        let parameters = parameters.collect::<Result<Vec<_>, _>>()?;

        // Checking here rather than in each window reports a bad parameter even if no series matches.
        parameters.iter().flatten().copied().try_for_each(function.check_parameter)?;
        Ok(parameters)
    }

    fn call_over_range(
        &self,
        function: RangeFunction,
        call: &Call,
        steps: StepGrid,
    ) -> Result<Vector, QueryError> {
        let argument = range_argument(call)?;
        let parameters = self.range_parameters(function, call, steps)?;
        let reducer = |range_ms| StepReducer::Window { function, range_ms, parameters };

        // Over a selector the function runs during the scan, so the range vector is never held whole.
        let vector = match argument {
            Expr::MatrixSelector(matrix) => {
                self.read_leaf(&matrix.vs, steps, reducer(millis(matrix.range)?))?
            }
            Expr::Subquery(subquery) => {
                self.reduce_subquery(subquery, steps, reducer(millis(subquery.range)?))?
            }
            _ => {
                return Err(QueryError::Parse(format!("{}() takes a range vector", function.name)));
            }
        };

        match function.output {
            RangeOutput::DropsName => binary::merge_equal_labels(drop_names(vector)),
            RangeOutput::KeepsName => binary::merge_equal_labels(vector),
            RangeOutput::Combined(combine) => combine(&vector, argument, steps.count),
        }
    }

    fn reduce_subquery(
        &self,
        subquery: &SubqueryExpr,
        steps: StepGrid,
        reducer: StepReducer,
    ) -> Result<Vector, QueryError> {
        let timing = self.timing(steps, subquery.at.as_ref(), subquery.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        let inner = self.subquery(subquery, steps)?;

        // The subquery's points take the place of stored samples. They have no stale markers among them.
        let mut reduced = Vec::with_capacity(inner.len());
        for raw in inner {
            if let Some(values) = leaf.reduce(&raw.times, &raw.values, &self.meter)? {
                let series = StepSeries { labels: raw.labels, values };
                self.meter.memory.charge(series.bytes())?;
                reduced.push(series);
            }
        }
        Ok(reduced)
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
