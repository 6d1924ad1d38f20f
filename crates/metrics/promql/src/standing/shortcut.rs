//! Walks the parts of a syntax tree that can be computed over listed vectors.

use super::cache::lock;
use super::operators::OperandPair;
use super::round::StandingRound;
use super::series_list::ListedVector;
use crate::aggregate::Aggregation;
use crate::binary::{BinaryOperator, ComparisonMode, VectorMatching};
use crate::call_arguments::range_argument;
use crate::context::{Evaluation, VectorShortcut};
use crate::error::QueryError;
use crate::functions::{FunctionShape, InstantFunction};
use crate::range_functions::{RangeFunction, RangeOutput};
use crate::reduce::{LeafReduction, StepReducer};
use crate::series_labels::NAME;
use crate::step_values::is_absent;
use crate::syntax::millis;
use crate::value::{StepGrid, Vector};
use promql_parser::parser::token::{T_ATAN2, T_LAND, T_LOR, T_LUNLESS};
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{AggregateExpr, BinaryExpr, Call, Expr, LabelModifier, VectorSelector};

/// What every node of one evaluation is computed with.
struct ListedWalk<'a> {
    round: &'a StandingRound<'a>,
    evaluation: &'a Evaluation<'a>,
    steps: StepGrid,
}

impl VectorShortcut for StandingRound<'_> {
    fn may_skip_right(&self, expr: &BinaryExpr) -> bool {
        self.is_lazy && matches!(expr.op.id(), T_LAND | T_LUNLESS)
    }

    fn expression(
        &self,
        evaluation: &Evaluation<'_>,
        expr: &Expr,
    ) -> Result<Option<Vector>, QueryError> {
        if !can_be_listed(expr) {
            return Ok(None);
        }
        let steps = StepGrid::once(evaluation.range.end_ms);
        let listed = ListedWalk { round: self, evaluation, steps }.vector(expr)?;
        Ok(listed.map(ListedVector::into_vector))
    }

    fn selector(
        &self,
        evaluation: &Evaluation<'_>,
        selector: &VectorSelector,
        leaf: &LeafReduction,
    ) -> Result<Option<Vector>, QueryError> {
        let listed = self.unless_declined(selector, || self.leaf(evaluation, selector, leaf))?;
        Ok(listed.map(ListedVector::into_vector))
    }
}

impl StandingRound<'_> {
    /// Runs `compute`, unless it has returned `None` for this node before.
    fn unless_declined<T>(
        &self,
        node: &T,
        compute: impl FnOnce() -> Result<Option<ListedVector>, QueryError>,
    ) -> Result<Option<ListedVector>, QueryError> {
        // The ordinary evaluator offers each node again on its way down to the one that has failed.
        let address = std::ptr::from_ref(node).addr();
        if lock(&self.declined).contains(&address) {
            return Ok(None);
        }

        let listed = compute()?;
        if listed.is_none() {
            lock(&self.declined).insert(address);
        }
        Ok(listed)
    }
}

impl ListedWalk<'_> {
    fn vector(&self, expr: &Expr) -> Result<Option<ListedVector>, QueryError> {
        let meter = &self.evaluation.meter;
        let held_before = meter.memory.held();
        let listed = self.round.unless_declined(expr, || match expr {
            Expr::Paren(paren) => self.vector(&paren.expr),
            Expr::VectorSelector(selector) => self.leaf(selector, StepReducer::Newest),
            Expr::Call(call) => self.call(call),
            Expr::Binary(binary) => self.binary(binary),
            Expr::Aggregate(aggregate) => self.aggregate(aggregate),
            _ => Ok(None),
        })?;

        let values = listed.as_ref().map_or(&[][..], |listed| &listed.values);
        meter.spend(values.len())?;
        // The operands have been dropped by now, so only the result still counts as held.
        meter.memory.settle(held_before, size_of_val(values))?;
        Ok(listed)
    }

    fn leaf(
        &self,
        selector: &VectorSelector,
        reducer: StepReducer,
    ) -> Result<Option<ListedVector>, QueryError> {
        let Self { round, evaluation, steps } = *self;
        let timing = evaluation.timing(steps, selector.at.as_ref(), selector.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        round.unless_declined(selector, || round.leaf(evaluation, selector, &leaf))
    }

    fn call(&self, call: &Call) -> Result<Option<ListedVector>, QueryError> {
        let Some(function) = InstantFunction::named(call.func.name) else {
            return self.call_over_range(call);
        };
        let evaluation = self.evaluation;

        match (function.shape, &call.args.args[..]) {
            (FunctionShape::PerSample, [operand, ..]) => {
                let Some(vector) = self.vector(operand)? else { return Ok(None) };
                let values = evaluation.call_per_sample(function, call, &vector.values)?;
                Ok(Some(ListedVector { name: String::new(), values, ..vector }))
            }
            (FunctionShape::BucketQuantile, [phi, operand]) => {
                let [phi] = evaluation.scalar(phi, self.steps)?[..] else { return Ok(None) };
                Ok(self
                    .vector(operand)?
                    .and_then(|it| self.round.bucket_quantiles(evaluation, phi, &it)))
            }
            _ => Ok(None),
        }
    }

    fn call_over_range(&self, call: &Call) -> Result<Option<ListedVector>, QueryError> {
        let Some(function) = RangeFunction::named(call.func.name) else { return Ok(None) };
        let Expr::MatrixSelector(matrix) = range_argument(call)? else { return Ok(None) };
        let parameters = self.evaluation.range_parameters(function, call, self.steps)?;
        let reducer = StepReducer::Window { function, range_ms: millis(matrix.range)?, parameters };

        let Some(mut vector) = self.leaf(&matrix.vs, reducer)? else { return Ok(None) };
        if !function.keeps_name() {
            vector.name.clear();
        }
        Ok(Some(vector))
    }

    fn aggregate(&self, expr: &AggregateExpr) -> Result<Option<ListedVector>, QueryError> {
        let Some(aggregation) = Aggregation::from_token(expr.op.id()) else { return Ok(None) };
        let Some(vector) = self.vector(&expr.expr)? else { return Ok(None) };
        let parameter = match &expr.param {
            Some(parameter) => self.evaluation.scalar(parameter, self.steps)?,
            None => Vec::new(),
        };

        let modifier = expr.modifier.as_ref();
        self.round.aggregate(
            self.evaluation,
            aggregation.in_version(self.evaluation.version),
            modifier,
            &parameter,
            &vector,
        )
    }

    fn binary(&self, expr: &BinaryExpr) -> Result<Option<ListedVector>, QueryError> {
        let operator = BinaryOperator::from_token(expr.op.id());
        if is_scalar(&expr.lhs) || is_scalar(&expr.rhs) {
            return operator.map_or(Ok(None), |operator| self.with_scalar(operator, expr));
        }

        let Some(left) = self.vector(&expr.lhs)? else { return Ok(None) };
        if self.round.may_skip_right(expr) && left.values.iter().all(|value| is_absent(*value)) {
            return Ok(Some(left));
        }
        let Some(right) = self.vector(&expr.rhs)? else { return Ok(None) };
        let operands = OperandPair { left, right };

        // A set operator needs only the match groups, so any operator will do.
        let matching =
            VectorMatching::new(operator.unwrap_or(BinaryOperator::Equal), expr.modifier.as_ref());
        Ok(match operator {
            Some(_) => self.round.combine(self.evaluation, &matching, &operands),
            None => self.round.filter(self.evaluation, &matching, expr.op.id() == T_LAND, operands),
        })
    }

    fn with_scalar(
        &self,
        operator: BinaryOperator,
        expr: &BinaryExpr,
    ) -> Result<Option<ListedVector>, QueryError> {
        let is_scalar_first = is_scalar(&expr.lhs);
        let (scalar, vector) =
            if is_scalar_first { (&expr.lhs, &expr.rhs) } else { (&expr.rhs, &expr.lhs) };
        let Some(mut vector) = self.vector(vector)? else { return Ok(None) };
        let [number] = self.evaluation.scalar(scalar, self.steps)?[..] else { return Ok(None) };

        let compare =
            if expr.return_bool() { ComparisonMode::Bool } else { ComparisonMode::Filter };
        for value in vector.values.iter_mut().filter(|value| !is_absent(**value)) {
            let (left, right) = if is_scalar_first { (number, *value) } else { (*value, number) };
            *value = operator.apply(left, right, *value, compare);
        }

        if operator.drops_name() || compare == ComparisonMode::Bool {
            vector.name.clear();
        }
        Ok(Some(vector))
    }
}

/// Returns whether the expression is a vector whose possible labels do not depend on any value, and whose
/// series all have the same metric name or none.
fn can_be_listed(expr: &Expr) -> bool {
    match expr {
        Expr::Paren(paren) => can_be_listed(&paren.expr),
        Expr::VectorSelector(_) => true,
        Expr::Call(call) => match InstantFunction::named(call.func.name) {
            Some(function) => {
                function.shape != FunctionShape::Other
                    && call.args.args.iter().all(|it| is_scalar(it) || can_be_listed(it))
            }
            None => RangeFunction::named(call.func.name)
                .is_some_and(|function| !matches!(function.output, RangeOutput::Combined(_))),
        },
        Expr::Aggregate(it) => {
            let folds = Aggregation::from_token(it.op.id())
                .is_some_and(|it| !matches!(it, Aggregation::Topk | Aggregation::Bottomk));
            folds && !names_the_metric(it.modifier.as_ref()) && can_be_listed(&it.expr)
        }
        Expr::Binary(it) => {
            let is_special = it.modifier.as_ref().is_some_and(|modifier| {
                let included = modifier.card.labels().map_or(&[][..], |names| &names.labels);
                names_the_metric(modifier.matching.as_ref())
                    || included.iter().any(|name| name == NAME)
                    || modifier.fill_values.lhs.or(modifier.fill_values.rhs).is_some()
            });
            let [left, right] = [&it.lhs, &it.rhs].map(|side| can_be_listed(side));
            let has_operands = left && (right || is_scalar(&it.rhs)) || right && is_scalar(&it.lhs);
            // `or` takes series from both sides, whose metric names may differ.
            // Whether `atan2` keeps the name depends on the version.
            !matches!(it.op.id(), T_LOR | T_ATAN2) && !is_special && has_operands
        }
        _ => false,
    }
}

fn names_the_metric(modifier: Option<&LabelModifier>) -> bool {
    modifier.is_some_and(|modifier| modifier.labels().labels.iter().any(|name| name == NAME))
}

fn is_scalar(expr: &Expr) -> bool {
    expr.value_type() == ValueType::Scalar
}
