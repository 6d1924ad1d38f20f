//! What the shape of a rule's expression tells: what it reads, what to draw, and how to ask for its data.
//!
//! A filter hides why a series is not in the result. `x > 90` is empty both when `x` is 50 and when there is no
//! `x`. The same expression without its filters, the *presence query*, tells the two apart.

use promql_parser::label::MatchOp;
use promql_parser::parser::token as tokens;
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{BinaryExpr, Expr, LabelModifier, Offset, ParenExpr, VectorSelector};
use std::collections::BTreeSet;
use std::time::Duration;
use strobe_promql::NAME;

/// The facts about an expression that evaluation needs. The tree itself is not kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExpressionFacts {
    pub(crate) metrics: BTreeSet<String>,
    /// Whether a selector names no metric, and so may read any.
    pub(crate) reads_any_metric: bool,
    /// The leftmost selector, without its range and offset: what the rule is about.
    pub(crate) first_selector: Option<String>,
    pub(crate) selector_count: usize,
    /// The longest range, with those of the subqueries around it.
    pub(crate) window_ms: i64,
    /// How far back the short ranges reach, with their offsets. A brief gap changes their rates and counts.
    pub(crate) short_reach_ms: i64,
    pub(crate) has_offset: bool,
    pub(crate) has_aggregation: bool,
    pub(crate) missing_series: MissingSeriesEffects,
    /// Whether it has `absent` or `unless`.
    pub(crate) tests_absence: bool,
    /// Whether a comparison can come true because a number has become smaller.
    pub(crate) tests_for_less: bool,
    /// Whether missing samples can make its value larger, as that of `time() - x` or `1 - rate(x[1m])`.
    pub(crate) grows_on_missing_data: bool,
    /// The labels that `label_replace` and `label_join` set.
    pub(crate) rewritten_labels: Vec<String>,
    /// `None` if the expression has no filter, so that its series come and go only with its condition.
    pub(crate) presence_query: Option<String>,
}

/// How a value changes if some of the series behind it are missing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MissingSeriesEffects {
    /// Whether it has `sum` or `count`, which every missing series makes smaller.
    pub(crate) adds_series: bool,
    /// Whether it subtracts or divides by something that it has selected.
    pub(crate) inverts_input: bool,
    /// Whether that is a sum or a count, so that the value grows.
    pub(crate) inverts_sum: bool,
    /// Whether it has an aggregate that grows if the right series is missing, as `avg(x)` and `time() - max(x)` do.
    pub(crate) may_grow: bool,
    /// Whether one of its aggregations drops `instance`.
    pub(crate) joins_hosts: bool,
}

/// What the chart of an alert shows.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct ChartSubject {
    pub(crate) expression: String,
    pub(crate) threshold: Option<f64>,
}

impl ExpressionFacts {
    pub(crate) fn of(expr: &Expr) -> Self {
        let presence_query =
            without_filters(expr).map(|presence| without_parens(&presence).to_string());
        let mut facts = Self { presence_query, ..Self::default() };
        facts.visit(expr, Duration::ZERO);
        facts
    }

    /// Returns whether the expression may select one of these metrics.
    pub(crate) fn reads_one_of(&self, metrics: &BTreeSet<String>) -> bool {
        self.reads_any_metric || !self.metrics.is_disjoint(metrics)
    }

    fn visit(&mut self, expr: &Expr, outer_range: Duration) {
        match expr {
            Expr::VectorSelector(selector) => self.add_selector(selector, outer_range),
            Expr::MatrixSelector(it) => {
                self.add_selector(&it.vs, outer_range.saturating_add(it.range));
            }
            Expr::Subquery(it) => {
                self.has_offset |= it.offset.is_some();
                self.visit(&it.expr, outer_range.saturating_add(it.range));
            }
            Expr::Paren(it) => self.visit(&it.expr, outer_range),
            Expr::Unary(it) => self.visit(&it.expr, outer_range),
            Expr::Aggregate(it) => {
                self.has_aggregation = true;
                self.missing_series.joins_hosts |= !keeps_instance(it.modifier.as_ref());
                match it.op.id() {
                    tokens::T_SUM | tokens::T_COUNT => self.missing_series.adds_series = true,
                    tokens::T_MAX | tokens::T_GROUP | tokens::T_COUNT_VALUES => {}
                    _ => self.missing_series.may_grow = true,
                }
                self.visit(&it.expr, outer_range);
                it.param.iter().for_each(|param| self.visit(param, outer_range));
            }
            Expr::Call(it) => {
                self.tests_absence |= it.func.name.starts_with("absent");
                self.grows_on_missing_data |= it.func.name == "time";
                self.missing_series.may_grow |= it.func.name == "histogram_quantile";
                if ["label_replace", "label_join"].contains(&it.func.name)
                    && let Some(Expr::StringLiteral(name)) = it.args.args.get(1).map(Box::as_ref)
                {
                    self.rewritten_labels.push(name.val.clone());
                }
                it.args.args.iter().for_each(|argument| self.visit(argument, outer_range));
            }
            Expr::Binary(it) => {
                let tests_for_more =
                    matches!(it.op.id(), tokens::T_GTR | tokens::T_GTE) && is_scalar(&it.rhs);
                self.tests_for_less |= it.op.is_comparison_operator() && !tests_for_more;
                self.tests_absence |= it.op.id() == tokens::T_LUNLESS;
                self.grows_on_missing_data |= it.op.id() == tokens::T_SUB && is_scalar(&it.lhs);
                self.visit(&it.lhs, outer_range);
                match it.op.id() {
                    tokens::T_SUB | tokens::T_DIV => self.visit_inverted(&it.rhs, outer_range),
                    _ => self.visit(&it.rhs, outer_range),
                }
            }
            Expr::NumberLiteral(_) | Expr::StringLiteral(_) | Expr::Extension(_) => {}
        }
    }

    /// Visits a subtrahend or a divisor.
    fn visit_inverted(&mut self, expr: &Expr, outer_range: Duration) {
        let selectors_before = self.selector_count;
        let had_aggregation = std::mem::take(&mut self.has_aggregation);
        let had_sum = std::mem::take(&mut self.missing_series.adds_series);
        self.visit(expr, outer_range);

        let effects = &mut self.missing_series;
        effects.inverts_input |= self.selector_count > selectors_before;
        effects.inverts_sum |= effects.adds_series;
        effects.may_grow |= self.has_aggregation;
        effects.adds_series |= had_sum;
        self.has_aggregation |= had_aggregation;
    }

    fn add_selector(&mut self, selector: &VectorSelector, range: Duration) {
        self.selector_count += 1;
        self.has_offset |= selector.offset.is_some();
        match metric_name(selector) {
            Some(name) => drop(self.metrics.insert(name.to_owned())),
            None => self.reads_any_metric = true,
        }
        self.window_ms = self.window_ms.max(i64::try_from(range.as_millis()).unwrap_or(i64::MAX));
        let reach = match selector.offset {
            Some(Offset::Pos(offset)) => range.saturating_add(offset),
            Some(Offset::Neg(_)) | None => range,
        };
        if !range.is_zero()
            && reach < SHORT_REACH_MAX
            && let Ok(reach_ms) = i64::try_from(reach.as_millis())
        {
            self.short_reach_ms = self.short_reach_ms.max(reach_ms);
        }
        self.first_selector.get_or_insert_with(|| {
            VectorSelector { offset: None, at: None, ..selector.clone() }.to_string()
        });
    }
}

impl MissingSeriesEffects {
    /// Returns the effects on a value that is computed from the result of `input`.
    pub(crate) fn reading(self, input: Self) -> Self {
        Self {
            adds_series: self.adds_series || input.adds_series,
            inverts_input: self.inverts_input || input.inverts_input,
            inverts_sum: self.inverts_sum
                || input.inverts_sum
                || self.inverts_input && input.adds_series,
            may_grow: self.may_grow || input.may_grow,
            joins_hosts: self.joins_hosts || input.joins_hosts,
        }
    }
}

impl ChartSubject {
    /// Finds the comparison that gives an alert its value, and takes it apart.
    pub(crate) fn of(expr: &Expr) -> Self {
        let expr = without_parens(expr);
        match expr {
            Expr::Binary(it) if is_filter(it) => {
                let (subject, bound) =
                    if is_scalar(&it.lhs) { (&it.rhs, &it.lhs) } else { (&it.lhs, &it.rhs) };
                let threshold = constant(bound).filter(|number| number.is_finite());
                Self { expression: without_parens(subject).to_string(), threshold }
            }

            // The right side of these only narrows down. The value is the left side's.
            Expr::Binary(it) if matches!(it.op.id(), tokens::T_LAND | tokens::T_LUNLESS) => {
                Self::of(&it.lhs)
            }
            _ => Self { expression: expr.to_string(), threshold: None },
        }
    }
}

fn keeps_instance(grouping: Option<&LabelModifier>) -> bool {
    let is_listed = |names: &[String]| names.iter().any(|name| name == "instance");
    match grouping {
        Some(LabelModifier::Include(kept)) => is_listed(&kept.labels),
        Some(LabelModifier::Exclude(dropped)) => !is_listed(&dropped.labels),
        None => false,
    }
}

/// Returns an expression with a series wherever `expr` has the data to decide, or `None` if it has no filter.
fn without_filters(expr: &Expr) -> Option<Expr> {
    let mut result = expr.clone();
    match &mut result {
        Expr::Binary(it) => return binary_without_filters(it),
        Expr::Paren(it) => *it.expr = without_filters(&it.expr)?,
        Expr::Unary(it) => *it.expr = without_filters(&it.expr)?,
        Expr::Subquery(it) => *it.expr = without_filters(&it.expr)?,
        Expr::Aggregate(it) if matches!(it.op.id(), tokens::T_TOPK | tokens::T_BOTTOMK) => {
            // Without the call around it, the argument needs parentheses to stay one operand.
            return Some(Expr::Paren(ParenExpr { expr: Box::new(unfiltered(&it.expr)) }));
        }
        Expr::Aggregate(it) => *it.expr = without_filters(&it.expr)?,
        Expr::Call(it) if !it.func.name.starts_with("absent") => {
            let argument = it.args.args.iter_mut().find(|argument| !is_scalar(argument))?;
            **argument = without_filters(argument)?;
        }
        _ => return None,
    }
    Some(result)
}

fn binary_without_filters(binary: &BinaryExpr) -> Option<Expr> {
    // `absent(x) == 1` ends because data has come, and `ALERTS > 0` because an alert has ended.
    let is_logic = matches!(binary.op.id(), tokens::T_LAND | tokens::T_LUNLESS);
    if vanishes_when_well(&binary.lhs) || !is_logic && vanishes_when_well(&binary.rhs) {
        return None;
    }

    let (left, right) = (without_filters(&binary.lhs), without_filters(&binary.rhs));
    let has_inner_filter = left.is_some() || right.is_some();
    let left = left.unwrap_or_else(|| (*binary.lhs).clone());

    // That the right side is missing is the very condition of `a unless b`, and of `a and b` with a plain `b`.
    if binary.op.id() == tokens::T_LUNLESS || is_logic && right.is_none() {
        return Some(left);
    }

    let right = right.unwrap_or_else(|| (*binary.rhs).clone());
    let mut modifier = binary.modifier.clone();
    match is_filter(binary) {
        true if is_scalar(&right) => return Some(left),
        true if is_scalar(&left) => return Some(right),
        // Between two vectors the comparison stays, since its matching decides the labels.
        true => modifier.get_or_insert_default().return_bool = true,
        false if has_inner_filter => {}
        false => return None,
    }
    Some(Expr::Binary(BinaryExpr {
        op: binary.op,
        lhs: Box::new(left),
        rhs: Box::new(right),
        modifier,
    }))
}

fn vanishes_when_well(expr: &Expr) -> bool {
    match without_parens(expr) {
        Expr::Call(it) => {
            it.func.name.starts_with("absent")
                || it.args.args.iter().any(|inner| vanishes_when_well(inner))
        }
        Expr::VectorSelector(selector) => metric_name(selector) == Some(ALERTS),
        Expr::MatrixSelector(it) => metric_name(&it.vs) == Some(ALERTS),
        Expr::Aggregate(it) => it.op.id() == tokens::T_COUNT_VALUES || vanishes_when_well(&it.expr),
        Expr::Binary(it) => vanishes_when_well(&it.lhs),
        _ => false,
    }
}

fn unfiltered(expr: &Expr) -> Expr {
    without_filters(expr).unwrap_or_else(|| expr.clone())
}

/// Computes a bound such as `7 * 86400`.
fn constant(expr: &Expr) -> Option<f64> {
    match without_parens(expr) {
        Expr::NumberLiteral(number) => Some(number.val),
        Expr::Binary(it) => {
            let (left, right) = (constant(&it.lhs)?, constant(&it.rhs)?);
            match it.op.id() {
                tokens::T_ADD => Some(left + right),
                tokens::T_SUB => Some(left - right),
                tokens::T_MUL => Some(left * right),
                tokens::T_DIV => Some(left / right),
                tokens::T_POW => Some(left.powf(right)),
                _ => None,
            }
        }
        _ => None,
    }
}

fn metric_name(selector: &VectorSelector) -> Option<&str> {
    let mut matchers = selector.matchers.matchers.iter();
    let matched = matchers.find(|matcher| matcher.name == NAME && matcher.op == MatchOp::Equal);
    selector.name.as_deref().or_else(|| matched.map(|matcher| matcher.value.as_str()))
}

fn is_filter(binary: &BinaryExpr) -> bool {
    binary.op.is_comparison_operator() && !binary.return_bool()
}

fn is_scalar(expr: &Expr) -> bool {
    expr.value_type() == ValueType::Scalar
}

/// Returns the operands of `a or b or …` that have no short range, joined again. Returns `None` if all have one.
pub(super) fn alternatives_without_short_range(expr: &Expr) -> Option<String> {
    match without_parens(expr) {
        // With `on` or `ignoring`, a series on the left hides others on the right.
        Expr::Binary(it)
            if it.op.id() == tokens::T_LOR
                && it.modifier.as_ref().is_none_or(|modifier| modifier.matching.is_none()) =>
        {
            let kept = [&it.lhs, &it.rhs].map(|side| alternatives_without_short_range(side));
            kept.into_iter().flatten().reduce(|left, right| format!("({left}) or ({right})"))
        }
        other => (ExpressionFacts::of(other).short_reach_ms == 0).then(|| other.to_string()),
    }
}

fn without_parens(expr: &Expr) -> &Expr {
    match expr {
        Expr::Paren(paren) => without_parens(&paren.expr),
        other => other,
    }
}

/// A gap that is too brief to count as an outage is under a tenth of this.
const SHORT_REACH_MAX: Duration = Duration::from_secs(20 * 60);
/// The series that is 1 for each pending or firing alert.
pub(crate) const ALERTS: &str = "ALERTS";
