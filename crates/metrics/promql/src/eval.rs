//! Walks a syntax tree and evaluates it over all steps at once.

use crate::aggregate::{Aggregation, aggregate, count_values};
use crate::aggregate_limit::{limit_k, limit_ratio};
use crate::binary;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::operators::combine;
use crate::reduce::StepReducer;
use crate::step_invariance::is_step_invariant;
use crate::syntax::without_parens;
use crate::value::{
    ExpressionValue, StepGrid, Vector, drop_empty, drop_names, map_samples, number,
};
use crate::version::PromQlVersion;
use promql_parser::parser::token::{T_ATAN2, T_COUNT_VALUES, T_LIMIT_RATIO, T_LIMITK};
use promql_parser::parser::{AggregateExpr, BinaryExpr, Expr};

impl Evaluation<'_> {
    /// Evaluates an expression. Afterwards only its value counts against the query's memory.
    pub(crate) fn eval(&self, expr: &Expr, steps: StepGrid) -> Result<ExpressionValue, QueryError> {
        let before = self.meter.memory.held();
        let value = self
            .value_of(expr, steps)
            .or_else(|why| self.retry_with_histograms(expr, steps, why, before))?;
        self.meter.memory.settle(before, value.bytes())?;
        self.meter.spend(0)?;
        Ok(value)
    }

    fn value_of(&self, expr: &Expr, steps: StepGrid) -> Result<ExpressionValue, QueryError> {
        if let Some(shortcut) = self.shortcut_for(steps)
            && !self.mixes_owners(expr)
            && let Some(vector) = shortcut.expression(self, expr)?
        {
            return Ok(ExpressionValue::Vector(vector));
        }

        if steps.count > 1 && is_step_invariant(expr) {
            return self.repeat_first_step(expr, steps);
        }

        Ok(match expr {
            Expr::Paren(paren) => self.eval(&paren.expr, steps)?,
            Expr::NumberLiteral(number) => ExpressionValue::Scalar(vec![number.val; steps.count]),
            Expr::StringLiteral(text) => ExpressionValue::Text(text.val.clone()),
            Expr::VectorSelector(selector) => {
                ExpressionValue::Vector(self.read_leaf(selector, steps, StepReducer::Newest)?)
            }
            Expr::Unary(unary) => self.negate(&unary.expr, steps)?,
            Expr::Binary(binary) => self.binary(binary, steps)?,
            Expr::Aggregate(aggregate) => {
                ExpressionValue::Vector(self.aggregate(aggregate, steps, None)?)
            }
            Expr::Call(call) => self.call_on(call, steps, None)?,
            Expr::MatrixSelector(_) | Expr::Subquery(_) => {
                // Range functions and `QueryEngine::instant` read these themselves, without coming here.
                return Err(QueryError::Parse("a range vector can only be an argument".to_owned()));
            }
            Expr::Extension(_) => return Err(QueryError::Unsupported("an extension".to_owned())),
        })
    }

    pub(crate) fn vector(&self, expr: &Expr, steps: StepGrid) -> Result<Vector, QueryError> {
        match self.eval(expr, steps)? {
            ExpressionValue::Vector(vector) => Ok(vector),
            _ => Err(QueryError::Parse("expected an instant vector".to_owned())),
        }
    }

    pub(crate) fn scalar(&self, expr: &Expr, steps: StepGrid) -> Result<Vec<f64>, QueryError> {
        match self.eval(expr, steps)? {
            ExpressionValue::Scalar(values) => Ok(values),
            _ => Err(QueryError::Parse("expected a scalar".to_owned())),
        }
    }

    fn negate(&self, expr: &Expr, steps: StepGrid) -> Result<ExpressionValue, QueryError> {
        Ok(match self.eval(expr, steps)? {
            ExpressionValue::Scalar(values) => {
                ExpressionValue::Scalar(values.into_iter().map(|v| -v).collect())
            }
            ExpressionValue::Vector(vector) => {
                let negated = map_samples(vector, |value, _| -value);
                ExpressionValue::Vector(binary::merge_equal_labels(
                    drop_names(negated),
                    &self.meter,
                )?)
            }
            ExpressionValue::Text(_) => {
                return Err(QueryError::Parse("a string cannot be negated".to_owned()));
            }
        })
    }

    fn binary(&self, expr: &BinaryExpr, steps: StepGrid) -> Result<ExpressionValue, QueryError> {
        let modifier = expr.modifier.as_ref();

        // The parser accepts this modifier, and ignoring it would give a wrong answer.
        if modifier.is_some_and(|m| m.fill_values.lhs.is_some() || m.fill_values.rhs.is_some()) {
            return Err(QueryError::Unsupported("the `fill` modifier".to_owned()));
        }

        if self.shortcut_for(steps).is_some_and(|shortcut| shortcut.may_skip_right(expr)) {
            let left = self.eval(&expr.lhs, steps)?;
            if matches!(&left, ExpressionValue::Vector(vector) if vector.is_empty()) {
                return Ok(left);
            }
            return self.join(expr, [left, self.eval(&expr.rhs, steps)?]);
        }

        // The side that needs more memory goes first, while the value of the other is not held yet.
        let (left, right) = if held_at_once(&expr.lhs) < held_at_once(&expr.rhs) {
            let right = self.eval(&expr.rhs, steps)?;
            (self.eval(&expr.lhs, steps)?, right)
        } else {
            (self.eval(&expr.lhs, steps)?, self.eval(&expr.rhs, steps)?)
        };
        self.combine_operands(expr, [left, right])
    }

    pub(crate) fn combine_operands(
        &self,
        expr: &BinaryExpr,
        [left, right]: [ExpressionValue; 2],
    ) -> Result<ExpressionValue, QueryError> {
        let modifier = expr.modifier.as_ref();
        if self.version == PromQlVersion::V2 || self.meter.tolerates_duplicates {
            return self.join(expr, [left, right]);
        }

        if let (ExpressionValue::Vector(left), ExpressionValue::Vector(right)) = (&left, &right)
            && expr.op.is_comparison_operator()
        {
            // An ambiguous match is an error even if the comparison filters it out. Like a comparison, `atan2`
            // keeps the name here, but it filters nothing.
            let held = self.meter.memory.held();
            binary::vectors(binary::BinaryOperator::Atan2, left, right, modifier, &self.meter)?;
            self.meter.memory.settle(held, 0)?;
        }
        match combine(expr.op, modifier, [left, right], &self.meter)? {
            ExpressionValue::Vector(vector) if expr.op.id() == T_ATAN2 => {
                binary::merge_equal_labels(drop_names(vector), &self.meter)
                    .map(ExpressionValue::Vector)
            }
            value => Ok(value),
        }
    }

    fn join(
        &self,
        expr: &BinaryExpr,
        operands: [ExpressionValue; 2],
    ) -> Result<ExpressionValue, QueryError> {
        let modifier = expr.modifier.as_ref();
        let is_by_owner = modifier.is_some_and(|modifier| modifier.matching.is_some())
            && self.has_owned_operand(&[&expr.lhs, &expr.rhs]);
        match operands {
            [ExpressionValue::Vector(left), ExpressionValue::Vector(right)] if is_by_owner => {
                self.join_by_owner(expr, left, right).map(ExpressionValue::Vector)
            }
            operands => combine(expr.op, modifier, operands, &self.meter),
        }
    }

    /// `text` gives a sample's label value.
    pub(crate) fn count_values(
        &self,
        expr: &AggregateExpr,
        operand: impl FnOnce() -> Result<Vector, QueryError>,
        text: &dyn Fn(f64) -> String,
    ) -> Result<Vector, QueryError> {
        let Some(Expr::StringLiteral(name)) = expr.param.as_deref().map(without_parens) else {
            return Err(QueryError::Parse("count_values needs a label name".to_owned()));
        };
        if !self.version.is_label_name(&name.val) {
            return Err(QueryError::Execution(format!("invalid label name {:?}", name.val)));
        }
        count_values(&name.val, &operand()?, expr.modifier.as_ref(), text, &self.meter)
    }

    /// `given` is the value of the operand, if the caller has evaluated it.
    pub(crate) fn aggregate(
        &self,
        expr: &AggregateExpr,
        steps: StepGrid,
        given: Option<Vector>,
    ) -> Result<Vector, QueryError> {
        let modifier = expr.modifier.as_ref();
        let is_given = given.is_some();
        let operand = || given.map_or_else(|| self.vector(&expr.expr, steps), Ok);

        // This is the only aggregation whose parameter is a string.
        if expr.op.id() == T_COUNT_VALUES {
            return self.count_values(expr, operand, &number);
        }

        let parameter = match &expr.param {
            Some(parameter) => self.scalar(parameter, steps)?,
            None => Vec::new(),
        };

        let Some(aggregation) = Aggregation::from_token(expr.op.id()) else {
            return match expr.op.id() {
                T_LIMITK => limit_k(operand()?, modifier, &parameter),
                T_LIMIT_RATIO => {
                    self.annotate_ratio(&parameter);
                    limit_ratio(operand()?, &parameter)
                }
                _ => Err(QueryError::Unsupported(format!("the aggregation {}", expr.op))),
            };
        };
        let aggregation = aggregation.in_version(self.version);
        if self.version == PromQlVersion::V3
            && matches!(aggregation, Aggregation::Topk | Aggregation::Bottomk)
            && parameter.iter().any(|k| k.is_nan())
        {
            return Err(QueryError::Execution("Parameter value is NaN".to_owned()));
        }
        if aggregation == Aggregation::Quantile {
            self.annotate_quantile(&parameter);
        }

        if self.has_owned_operand(&[&expr.expr]) {
            return self.aggregate_by_owner(aggregation, operand()?, modifier, &parameter);
        }

        // Directly over stored series there is a faster way, which does not build the labels of each.
        if !is_given && let Some(vector) = self.scan_aggregated(aggregation, expr, steps)? {
            return Ok(drop_empty(vector));
        }
        Ok(drop_empty(aggregate(aggregation, operand()?, modifier, &parameter, &self.meter)?))
    }
}

/// Returns how many vectors have to be held at once, at least, to evaluate an expression.
fn held_at_once(expr: &Expr) -> usize {
    let operands = match expr {
        Expr::NumberLiteral(_) | Expr::StringLiteral(_) => return 0,
        Expr::Binary(it) => {
            // The first side's result is held while the second is evaluated. With the costlier side first,
            // that adds to the peak only if both cost the same (Sethi-Ullman numbering).
            let (left, right) = (held_at_once(&it.lhs), held_at_once(&it.rhs));
            left.max(right) + usize::from(left == right)
        }
        Expr::Paren(it) => held_at_once(&it.expr),
        Expr::Unary(it) => held_at_once(&it.expr),
        Expr::Aggregate(it) => held_at_once(&it.expr),
        Expr::Subquery(it) => held_at_once(&it.expr),
        Expr::Call(it) => it.args.args.iter().map(|arg| held_at_once(arg)).max().unwrap_or(1),
        Expr::VectorSelector(_) | Expr::MatrixSelector(_) | Expr::Extension(_) => 1,
    };
    operands.max(1)
}
