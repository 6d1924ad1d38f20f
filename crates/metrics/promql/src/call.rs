//! Evaluates a function call by the function's entry in [`crate::functions`] or [`crate::range_functions`].

use crate::binary;
use crate::call_arguments::{FunctionCall, range_argument};
use crate::context::{Evaluation, QueryAudience};
use crate::error::QueryError;
use crate::functions::InstantFunction;
use crate::range_functions::{RangeFunction, RangeOutput};
use crate::reduce::StepReducer;
use crate::step_values::ABSENT;
use crate::syntax::millis;
use crate::value::{ExpressionValue, StepGrid, Vector, drop_names};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Call, Expr};

impl Evaluation<'_> {
    /// `operand` is the value of an instant function's vector argument, if the caller has evaluated it.
    pub(crate) fn call_on(
        &self,
        call: &Call,
        steps: StepGrid,
        operand: Option<&Vector>,
    ) -> Result<ExpressionValue, QueryError> {
        let name = call.func.name;
        if let Some(function) = self.range_function(name) {
            return self.call_over_range(function, call, steps).map(ExpressionValue::Vector);
        }

        // The parser knows more functions than are implemented here.
        self.meter.spend(steps.count)?;
        let Some(function) = InstantFunction::named(name) else {
            return Err(QueryError::Unsupported(format!("the function {name}()")));
        };
        let call = FunctionCall { evaluation: self, steps, syntax: call, samples: None, operand };
        let value = (function.compute)(&call)?;
        let ExpressionValue::Vector(vector) = value else { return Ok(value) };

        // Dropping the name or rewriting a label can give two series the same labels.
        let vector = if function.keeps_name() { vector } else { drop_names(vector) };
        binary::merge_equal_labels(vector, &self.meter).map(ExpressionValue::Vector)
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
        let call = FunctionCall {
            evaluation: self,
            steps,
            syntax: call,
            samples: Some(samples),
            operand: None,
        };
        let ExpressionValue::Vector(mut mapped) = (function.compute)(&call)? else {
            return Err(QueryError::Internal("a function of samples returned no vector"));
        };
        Ok(mapped.pop().map_or_else(|| vec![ABSENT; samples.len()], |series| series.values.stored))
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
        self.finish_windows(function, vector, argument, steps)
    }

    /// Gives the series that a range function has computed their final labels.
    pub(crate) fn finish_windows(
        &self,
        function: RangeFunction,
        vector: Vector,
        argument: &Expr,
        steps: StepGrid,
    ) -> Result<Vector, QueryError> {
        match function.output {
            RangeOutput::DropsName => binary::merge_equal_labels(drop_names(vector), &self.meter),
            RangeOutput::KeepsName => binary::merge_equal_labels(vector, &self.meter),
            RangeOutput::Combined(combine) => combine(&vector, argument, steps.count),
        }
    }
}
