//! Reads the nodes of promql-parser's syntax tree into the types that the evaluator works with.

use crate::error::QueryError;
use crate::series_labels::NAME;
use promql_parser::label::MatchOp as ParsedOp;
use promql_parser::parser::{Expr, Offset, VectorSelector};
use std::time::Duration;
use strobe_store::{LabelMatcher, MatchOp};

/// Returns the expression inside any parentheses.
pub(crate) fn without_parens(expr: &Expr) -> &Expr {
    match expr {
        Expr::Paren(paren) => without_parens(&paren.expr),
        other => other,
    }
}

/// Returns the expressions directly inside an expression.
pub fn operands(expr: &mut Expr) -> Vec<&mut Expr> {
    match expr {
        Expr::Paren(it) => vec![&mut it.expr],
        Expr::Unary(it) => vec![&mut it.expr],
        Expr::Subquery(it) => vec![&mut it.expr],
        Expr::Binary(it) => vec![&mut it.lhs, &mut it.rhs],
        Expr::Aggregate(it) => it.param.as_deref_mut().into_iter().chain([&mut *it.expr]).collect(),
        Expr::Call(it) => it.args.args.iter_mut().map(|argument| &mut **argument).collect(),
        _ => Vec::new(),
    }
}

/// Returns the matchers of a selector, including one for its metric name.
///
/// # Errors
/// There is an `or` between matchers, which the parser accepts but PromQL does not have.
pub(crate) fn matchers(selector: &VectorSelector) -> Result<Vec<LabelMatcher>, QueryError> {
    if !selector.matchers.or_matchers.is_empty() {
        return Err(QueryError::Unsupported("`or` between label matchers".to_owned()));
    }

    let name = selector.name.as_ref().map(|name| LabelMatcher {
        name: NAME.to_owned(),
        op: MatchOp::Equal,
        value: name.clone(),
    });
    let rest = selector.matchers.matchers.iter().map(|matcher| LabelMatcher {
        name: matcher.name.clone(),
        op: match matcher.op {
            ParsedOp::Equal => MatchOp::Equal,
            ParsedOp::NotEqual => MatchOp::NotEqual,
            ParsedOp::Re(_) => MatchOp::Regex,
            ParsedOp::NotRe(_) => MatchOp::NotRegex,
        },
        value: matcher.value.clone(),
    });
    Ok(name.into_iter().chain(rest).collect())
}

/// Resolves an `offset` modifier to milliseconds. A positive one looks back.
pub(crate) fn offset_ms(offset: Option<&Offset>) -> Result<i64, QueryError> {
    match offset {
        None => Ok(0),
        Some(Offset::Pos(back)) => millis(*back),
        Some(Offset::Neg(ahead)) => millis(*ahead).map(|ms| -ms),
    }
}

pub(crate) fn millis(duration: Duration) -> Result<i64, QueryError> {
    i64::try_from(duration.as_millis())
        .ok()
        .filter(|ms| *ms < DURATION_MS_MAX)
        .ok_or_else(|| QueryError::Parse("a duration is too long".to_owned()))
}

/// Keeps sums of times far from overflowing 64 bits.
const DURATION_MS_MAX: i64 = 1 << 52;
