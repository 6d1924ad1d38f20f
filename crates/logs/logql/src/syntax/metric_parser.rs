//! Parses metric queries, and checks which functions take `unwrap`, a grouping or a parameter.

use super::ast::{
    BinaryExpr, BinaryOperator, GroupModifier, Grouping, LabelReplace, MetricExpr,
    RangeAggregation, RangeFunction, VectorAggregation, VectorFunction, VectorMatching,
};
use super::cursor::{HEIGHT_MAX, TokenCursor};
use super::error::ParseError;
use super::log_parser::{LogRangeParts, log_range};
use crate::stages::labels::is_label_name;
use strobe_log_syntax::lexer::TokenKind;

pub(super) fn metric_expr(cursor: &mut TokenCursor<'_>) -> Result<MetricExpr, ParseError> {
    cursor.nested(|cursor| operation(cursor, 0))
}

/// Reads operands and the operators between them that have at least this precedence.
fn operation(cursor: &mut TokenCursor<'_>, precedence_min: u8) -> Result<MetricExpr, ParseError> {
    let mut left = operand(cursor)?;
    loop {
        if height(&left) > HEIGHT_MAX {
            return Err(cursor.too_deep());
        }
        let operator = BinaryOperator::ALL.into_iter().find(|it| cursor.is_at(it.symbol()));
        let Some(operator) = operator.filter(|it| it.precedence() >= precedence_min) else {
            return Ok(left);
        };
        let offset = cursor.offset();
        cursor.advance();

        let returns_bool = cursor.accept("bool");
        let matching = matching(cursor)?;
        // Only `^` associates to the right.
        let right_min = operator.precedence() + u8::from(operator != BinaryOperator::Power);
        let right = cursor.nested(|cursor| operation(cursor, right_min))?;
        let binary = Box::new(BinaryExpr { operator, returns_bool, matching, left, right });
        check_binary(&binary).map_err(|why| cursor.error_at(offset, why))?;
        left = MetricExpr::Binary(binary);
    }
}

fn check_binary(binary: &BinaryExpr) -> Result<(), &'static str> {
    use BinaryOperator::{And, Compare, Or, Unless};
    let is_set_operator = matches!(binary.operator, And | Or | Unless);
    if binary.returns_bool && !matches!(binary.operator, Compare(_)) {
        return Err("bool is only allowed after a comparison");
    }
    if is_set_operator && (binary.left.is_scalar() || binary.right.is_scalar()) {
        return Err("and, or and unless need a vector on both sides; write vector(0) for a number");
    }

    let Some(VectorMatching { is_on, labels, group: Some(group) }) = &binary.matching else {
        return Ok(());
    };
    if is_set_operator {
        return Err("group_left and group_right are not allowed with and, or and unless");
    }
    if *is_on && group.labels.iter().any(|label| labels.contains(label)) {
        return Err("a label must not be listed both in on(…) and in group_left or group_right");
    }
    Ok(())
}

fn matching(cursor: &mut TokenCursor<'_>) -> Result<Option<VectorMatching>, ParseError> {
    let is_on = cursor.accept("on");
    if !is_on && !cursor.accept("ignoring") {
        return Ok(None);
    }
    let labels = label_list(cursor)?;

    let is_left = cursor.accept("group_left");
    let mut group = None;
    if is_left || cursor.accept("group_right") {
        // The list is optional, so a parenthesis may also begin the right operand.
        let has_list = cursor.is_at("(")
            && (cursor.peek(1) == ")" || cursor.is_word(1) && matches!(cursor.peek(2), "," | ")"));
        let labels = if has_list { label_list(cursor)? } else { Vec::new() };
        group = Some(GroupModifier { is_left, labels });
    }
    Ok(Some(VectorMatching { is_on, labels, group }))
}

fn operand(cursor: &mut TokenCursor<'_>) -> Result<MetricExpr, ParseError> {
    if cursor.kind(0) == Some(&TokenKind::Number) || matches!(cursor.peek(0), "+" | "-") {
        cursor.number().map(MetricExpr::Number)
    } else if cursor.accept("(") {
        let inner = metric_expr(cursor)?;
        cursor.expect(")").map(|()| inner)
    } else if cursor.accept("vector") {
        cursor.expect("(")?;
        let value = cursor.number()?;
        cursor.expect(")").map(|()| MetricExpr::Vector(value))
    } else if cursor.accept("label_replace") {
        label_replace(cursor)
    } else if let Some(function) = RangeFunction::from_name(cursor.peek(0)) {
        range_aggregation(cursor, function)
    } else if let Some(function) = VectorFunction::from_name(cursor.peek(0)) {
        vector_aggregation(cursor, function)
    } else if cursor.is_at("{") {
        Err(cursor.error("lines are not numbers: wrap the selector, as in rate({…}[5m])"))
    } else {
        Err(cursor.unexpected("a selector such as {job=\"api\"}, a function or a number"))
    }
}

fn range_aggregation(
    cursor: &mut TokenCursor<'_>,
    function: RangeFunction,
) -> Result<MetricExpr, ParseError> {
    let offset = cursor.offset();
    cursor.advance();
    cursor.expect("(")?;
    let mut parameter = None;
    if function == RangeFunction::Quantile {
        parameter = Some(cursor.number()?);
        cursor.expect(",")?;
    }
    let LogRangeParts { log, unwrap, range_ns, offset_ns } = log_range(cursor)?;
    let range_ns = range_ns.ok_or_else(|| cursor.unexpected("a range such as [5m]"))?;
    cursor.expect(")")?;

    let grouping = grouping(cursor)?;
    let range =
        RangeAggregation { function, parameter, log, unwrap, range_ns, offset_ns, grouping };
    check_range(&range).map_err(|why| cursor.error_at(offset, &why))?;
    Ok(MetricExpr::Range(range.into()))
}

fn check_range(range: &RangeAggregation) -> Result<(), String> {
    use RangeFunction::{Absent, Bytes, BytesRate, Count, Rate, RateCounter, Sum};
    let name = range.function.name();
    match (range.function, &range.unwrap) {
        (Count | Bytes | BytesRate, Some(_)) => {
            return Err(format!("invalid aggregation {name} with unwrap"));
        }
        (Count | Bytes | BytesRate | Rate | Absent, _) | (_, Some(_)) => {}
        (_, None) => return Err(format!("invalid aggregation {name} without unwrap")),
    }
    if range.grouping.is_some()
        && matches!(range.function, Count | Bytes | BytesRate | Rate | RateCounter | Sum | Absent)
    {
        return Err(format!("{name} does not take a grouping; wrap it in sum by (…)"));
    }
    Ok(())
}

fn vector_aggregation(
    cursor: &mut TokenCursor<'_>,
    function: VectorFunction,
) -> Result<MetricExpr, ParseError> {
    use VectorFunction::{ApproxTopK, BottomK, Sort, SortDesc, TopK};
    let offset = cursor.offset();
    cursor.advance();
    let leading = grouping(cursor)?;
    cursor.expect("(")?;
    let mut parameter = None;
    if matches!(function, TopK | BottomK | ApproxTopK) {
        let positive = |text: &str| text.parse().ok().filter(|count: &u32| *count > 0);
        parameter = Some(cursor.literal("a positive integer", positive)?);
        cursor.expect(",")?;
    }
    let inner = vector_expr(cursor)?;
    cursor.expect(")")?;

    let grouping = if leading.is_some() { leading } else { grouping(cursor)? };
    if grouping.is_some() && matches!(function, Sort | SortDesc | ApproxTopK) {
        let message = format!("{} does not take a grouping", function.name());
        return Err(cursor.error_at(offset, &message));
    }
    Ok(MetricExpr::Aggregation(VectorAggregation { function, parameter, grouping, inner }.into()))
}

fn label_replace(cursor: &mut TokenCursor<'_>) -> Result<MetricExpr, ParseError> {
    cursor.expect("(")?;
    let inner = vector_expr(cursor)?;
    cursor.expect(",")?;
    let offset = cursor.offset();
    let destination = cursor.string()?;
    if !is_label_name(&destination) {
        return Err(cursor.error_at(offset, "the destination is not a valid label name"));
    }
    cursor.expect(",")?;
    let replacement = cursor.string()?;
    cursor.expect(",")?;
    let source = cursor.string()?;
    cursor.expect(",")?;
    let regex = cursor.anchored_regex()?;
    cursor.expect(")")?;
    let call = LabelReplace { inner, destination, replacement, source, regex };
    Ok(MetricExpr::LabelReplace(call.into()))
}

fn vector_expr(cursor: &mut TokenCursor<'_>) -> Result<MetricExpr, ParseError> {
    let offset = cursor.offset();
    let expr = metric_expr(cursor)?;
    if expr.is_scalar() {
        return Err(cursor.error_at(offset, "expected a vector; write vector(1) for a number"));
    }
    Ok(expr)
}

fn grouping(cursor: &mut TokenCursor<'_>) -> Result<Option<Grouping>, ParseError> {
    let is_without = cursor.accept("without");
    if !is_without && !cursor.accept("by") {
        return Ok(None);
    }
    Ok(Some(Grouping { is_without, labels: label_list(cursor)? }))
}

fn label_list(cursor: &mut TokenCursor<'_>) -> Result<Vec<String>, ParseError> {
    cursor.expect("(")?;
    cursor.list_until(")", TokenCursor::label_name)
}

fn height(expr: &MetricExpr) -> usize {
    1 + match expr {
        MetricExpr::Number(_) | MetricExpr::Vector(_) | MetricExpr::Range(_) => 0,
        MetricExpr::Aggregation(aggregation) => height(&aggregation.inner),
        MetricExpr::Binary(binary) => height(&binary.left).max(height(&binary.right)),
        MetricExpr::LabelReplace(call) => height(&call.inner),
    }
}
