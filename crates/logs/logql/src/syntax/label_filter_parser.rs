//! Parses the predicates of label filters.

use super::ast::{Comparison, LabelFilterExpr, Quantity};
use super::cursor::{HEIGHT_MAX, TokenCursor, finite_number};
use super::error::ParseError;
use crate::stages::ip::IpRange;
use strobe_log_syntax::filter::{Connective, FilterParser, filter};
use strobe_log_syntax::lexer::TokenKind;
use strobe_log_syntax::quantity::{parse_bytes, parse_duration_ns};

impl FilterParser for TokenCursor<'_> {
    type Filter = LabelFilterExpr;
    type Error = ParseError;

    fn accept(&mut self, text: &str) -> bool {
        Self::accept(self, text)
    }

    fn is_at_operand(&self) -> bool {
        is_at_predicate(self) || self.is_at("(")
    }

    fn group(&mut self) -> Result<LabelFilterExpr, ParseError> {
        let inner = self.nested(filter)?;
        self.expect(")")?;
        Ok(inner)
    }

    fn predicate(&mut self) -> Result<LabelFilterExpr, ParseError> {
        predicate(self)
    }

    fn join(
        &self,
        connective: Connective,
        [left, right]: [LabelFilterExpr; 2],
    ) -> Result<LabelFilterExpr, ParseError> {
        let joined = match connective {
            Connective::And => LabelFilterExpr::And(left.into(), right.into()),
            Connective::Or => LabelFilterExpr::Or(left.into(), right.into()),
        };
        if height(&joined) > HEIGHT_MAX { Err(self.too_deep()) } else { Ok(joined) }
    }
}

/// Returns whether a label name and a comparison come next.
pub(super) fn is_at_predicate(cursor: &TokenCursor<'_>) -> bool {
    cursor.is_word(0)
        && (cursor.match_operator(1).is_some() || Comparison::from_symbol(cursor.peek(1)).is_some())
}

/// Reads `ip("…")`.
pub(super) fn ip_range(cursor: &mut TokenCursor<'_>) -> Result<String, ParseError> {
    cursor.expect("ip")?;
    cursor.expect("(")?;
    let offset = cursor.offset();
    let range = cursor.string()?;
    IpRange::parse(&range).map_err(|why| cursor.error_at(offset, &why.to_string()))?;
    cursor.expect(")")?;
    Ok(range)
}

fn predicate(cursor: &mut TokenCursor<'_>) -> Result<LabelFilterExpr, ParseError> {
    if matches!(cursor.kind(2), Some(TokenKind::Text(_))) || matches!(cursor.peek(1), "=~" | "!~") {
        return cursor.matcher().map(LabelFilterExpr::Text);
    }

    let name = cursor.label_name()?;
    let comparison = match cursor.peek(0) {
        "=" => Comparison::Equal,
        other => Comparison::from_symbol(other).ok_or_else(|| cursor.unexpected("a comparison"))?,
    };
    cursor.advance();
    if cursor.is_at("ip") {
        if !matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
            return Err(cursor.error("ip() requires = or !="));
        }
        let is_negated = comparison == Comparison::NotEqual;
        return Ok(LabelFilterExpr::Ip { name, is_negated, range: ip_range(cursor)? });
    }

    // `5m` is five minutes, and `5M` five megabytes.
    let value = cursor.literal("a quoted string, a number, a duration or a size", |text| {
        (finite_number(text).map(Quantity::Number))
            .or_else(|| parse_duration_ns(text).map(Quantity::DurationNs))
            .or_else(|| parse_bytes(text).map(Quantity::Bytes))
    })?;
    Ok(LabelFilterExpr::Quantity { name, comparison, value })
}

fn height(filter: &LabelFilterExpr) -> usize {
    match filter {
        LabelFilterExpr::And(left, right) | LabelFilterExpr::Or(left, right) => {
            1 + height(left).max(height(right))
        }
        _ => 1,
    }
}
