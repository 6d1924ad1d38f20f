//! The entry points of the parser.

use super::ast::LogQlExpr;
use super::cursor::TokenCursor;
use super::error::ParseError;
use super::{log_parser, metric_parser};
use crate::stages::labels::is_label_name;
use strobe_store::LabelMatcher;
use strobe_wire::logs::LogLabel;

/// Parses a log query or a metric query.
///
/// # Errors
/// The query is malformed, invalid or over a limit.
pub fn parse(text: &str) -> Result<LogQlExpr, ParseError> {
    let mut cursor = cursor_within_budget(text)?;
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
    let mut cursor = cursor_within_budget(text)?;
    let matchers = cursor.matchers()?;
    cursor.expect_end("the end: only label matchers are supported here")?;
    Ok(matchers)
}

fn cursor_within_budget(text: &str) -> Result<TokenCursor<'_>, ParseError> {
    let cursor = TokenCursor::new(text)?;
    match strobe_promql::query_pattern_excess(text) {
        Some(why) => Err(cursor.error_at(0, &why)),
        None => Ok(cursor),
    }
}

/// Parses a stream's labels, such as `{job="api"}`. Returns those with a value, sorted by name.
///
/// # Errors
/// The text is anything else, or a name occurs twice.
pub fn parse_labels(text: &str) -> Result<Vec<LogLabel>, ParseError> {
    parse_plain_labels(text).map_or_else(|| parse_any_labels(text), Ok)
}

/// Reads labels as senders write them, `{a="1", b="2"}`, without tokens. Returns `None` for anything else.
fn parse_plain_labels(text: &str) -> Option<Vec<LogLabel>> {
    let is_plain = text.bytes().all(|byte| byte >= b' ' && byte != b'\\');
    let mut rest =
        text.strip_prefix('{').filter(|_| is_plain && text.len() <= PLAIN_LABELS_BYTES_MAX)?;
    let mut labels = Vec::with_capacity(8);
    loop {
        let (name, quoted) = rest.split_once('=').filter(|(name, _)| is_label_name(name))?;
        let (value, after) =
            quoted.strip_prefix('"')?.split_once('"').filter(|(value, _)| !value.is_empty())?;
        labels.push(LogLabel::new(name, value));
        if after == "}" {
            break;
        }
        rest = after.strip_prefix(',')?.trim_start_matches(' ');
    }

    labels.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    labels.array_windows().all(|[a, b]| a.name != b.name).then_some(labels)
}

fn parse_any_labels(text: &str) -> Result<Vec<LogLabel>, ParseError> {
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

/// Too short for more labels than a list may have.
const PLAIN_LABELS_BYTES_MAX: usize = 1500;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: proptest::test_runner::RngSeed::Fixed(74), ..ProptestConfig::default() })]

        #[test]
        fn both_parsers_of_labels_agree(text in r##"\{([ab_1é]{1,2}="[ -~é\n]{0,4}", ?){0,2}(a|by|or)="[a,}#"\\]{0,3}"\}"##) {
            prop_assert_eq!(parse_labels(&text).ok(), parse_any_labels(&text).ok());
        }
    }
}
