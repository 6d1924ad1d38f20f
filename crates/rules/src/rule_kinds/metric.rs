//! The keys `metric` and `where`: what a condition looks at.

use super::condition::{parse_expression, quote};
use crate::matcher::MatcherSet;
use crate::yaml::{FileProblem, YamlNode};
use promql_parser::label::{MatchOp, Matcher};
use promql_parser::parser::Expr;
use promql_parser::parser::value::ValueType;
use promql_parser::util::visitor::{ExprVisitorMut, walk_expr_mut};

/// Adds matchers to every selector of an expression.
struct SelectorNarrower {
    matchers: Vec<Matcher>,
}

/// Reads `metric`, narrowed by `where`.
pub(super) fn read_metric(condition: &YamlNode) -> Result<Expr, FileProblem> {
    narrow(read_series(condition.required("metric")?)?, condition)
}

/// Reads an expression that yields series.
pub(super) fn read_series(node: &YamlNode) -> Result<Expr, FileProblem> {
    let expr = parse_expression(node.text()?, node)?;
    if expr.value_type() != ValueType::Vector {
        return Err(
            node.problem("expected a metric such as node_load1, or an expression of metrics")
        );
    }
    Ok(expr)
}

/// Applies the condition's `where` to an expression.
pub(super) fn narrow(mut expr: Expr, condition: &YamlNode) -> Result<Expr, FileProblem> {
    let matchers = condition.optional("where", read_matchers)?.unwrap_or_default();

    // They are copied into each selector, before the size of the result is checked.
    if WHERE_BYTES_MAX
        < matchers.iter().map(|matcher| matcher.name.len() + matcher.value.len()).sum()
    {
        return Err(condition.problem(format!("`where` exceeds {WHERE_BYTES_MAX} bytes")));
    }
    add_matchers(&mut expr, matchers);
    Ok(expr)
}

/// Returns a selector for the pending and firing alerts of one name, narrowed by the `where` of `node`.
pub(crate) fn alerts_named(name: &str, node: &YamlNode) -> Result<String, FileProblem> {
    let all = parse_expression(&format!("ALERTS{{alertname={}}}", quote(name)), node)?;
    Ok(narrow(all, node)?.to_string())
}

pub(crate) fn add_matchers(expr: &mut Expr, matchers: Vec<Matcher>) {
    let Ok(_) = walk_expr_mut(&mut SelectorNarrower { matchers }, expr);
}

/// Reads a map of labels, or a list of matchers such as `instance!=web-1`.
fn read_matchers(node: &YamlNode) -> Result<Vec<Matcher>, FileProblem> {
    if !node.is_list() {
        return Ok(node
            .labels()?
            .0
            .iter()
            .map(|(name, value)| Matcher::new(MatchOp::Equal, name, value))
            .collect());
    }

    let mut matchers = Vec::new();
    for item in node.items()? {
        // Alertmanager's syntax needs no quotes, and prints as PromQL's.
        let set = MatcherSet::parse(item.text()?).map_err(|why| item.problem(why))?;
        if let Expr::VectorSelector(selector) = parse_expression(&format!("metric{set}"), item)? {
            matchers.extend(selector.matchers.matchers);
        }
    }
    Ok(matchers)
}

/// Prints an expression so that an operator or a range can follow it.
pub(super) fn operand(expr: &Expr) -> String {
    if matches!(expr, Expr::Binary(_) | Expr::Unary(_)) {
        format!("({expr})")
    } else {
        expr.to_string()
    }
}

impl ExprVisitorMut for SelectorNarrower {
    type Error = std::convert::Infallible;

    fn pre_visit(&mut self, expr: &mut Expr) -> Result<bool, Self::Error> {
        let selector = match expr {
            Expr::VectorSelector(selector) => selector,
            Expr::MatrixSelector(matrix) => &mut matrix.vs,
            _ => return Ok(true),
        };
        selector.matchers.matchers.extend_from_slice(&self.matchers);
        Ok(true)
    }
}

const WHERE_BYTES_MAX: usize = 16 << 10;
