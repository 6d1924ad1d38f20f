//! The entry points of the parser.

use super::ast::LogQlExpr;
use super::cursor::TokenCursor;
use super::error::ParseError;
use super::{log_parser, metric_parser};
use strobe_store::LabelMatcher;
use strobe_wire::logs::LogLabel;

/// Parses a log query or a metric query.
///
/// # Errors
/// The query is malformed, invalid or over a limit.
pub fn parse(text: &str) -> Result<LogQlExpr, ParseError> {
    let mut cursor = TokenCursor::new(text)?;
    let first = (0..).map(|ahead| cursor.peek(ahead)).find(|token| *token != "(");
    if first != Some("{") {
        let expr = metric_parser::metric_expr(&mut cursor)?;
        cursor.expect_end("an operator or the end of the query")?;
        return Ok(LogQlExpr::Metric(expr));
    }

    let offset = cursor.offset();
    let parts = log_parser::log_range(&mut cursor)?;
    cursor.expect_end("a line filter, | or the end of the query")?;
    if parts.range_ns.is_some() || parts.unwrap.is_some() {
        let message = "a range and unwrap are only allowed inside a function such as rate(…)";
        return Err(cursor.error_at(offset, message));
    }
    Ok(LogQlExpr::Log(parts.log))
}

/// Parses a selector without a pipeline. It may be empty, or match every stream.
///
/// # Errors
/// The text is anything else.
pub fn parse_selector(text: &str) -> Result<Vec<LabelMatcher>, ParseError> {
    let mut cursor = TokenCursor::new(text)?;
    let matchers = cursor.matchers()?;
    cursor.expect_end("the end: only label matchers are supported here")?;
    Ok(matchers)
}

/// Parses a stream's labels, such as `{job="api"}`. Returns those with a value, sorted by name.
///
/// # Errors
/// The text is anything else, or a name occurs twice.
pub fn parse_labels(text: &str) -> Result<Vec<LogLabel>, ParseError> {
    let mut cursor = TokenCursor::new(text)?;
    cursor.expect("{")?;
    let mut names = Vec::new();
    let mut labels = cursor.list_until("}", |cursor| {
        if names.contains(&cursor.peek(0)) {
            return Err(cursor.error(&format!("the label {} occurs twice", cursor.peek(0))));
        }
        names.push(cursor.peek(0));
        let name = cursor.label_name()?;
        cursor.expect("=")?;
        Ok(LogLabel { name, value: cursor.string()? })
    })?;
    cursor.expect_end("the end of the labels")?;

    labels.retain(|label| !label.value.is_empty());
    labels.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(labels)
}
