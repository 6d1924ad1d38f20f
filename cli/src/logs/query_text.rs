//! Turns the words of the command line into LogQL, and finds what to highlight.

use crate::error::CliError;
use regex::bytes::Regex;
use std::fmt::Write as _;
use strobe_logql::syntax::ast::{
    LineFilterExpr, LineFilterKind, LineOperand, LogExpr, LogQlExpr, Stage,
};
use strobe_logql::syntax::parse;

/// A valid query.
pub(super) struct SearchQuery {
    pub(super) text: String,
    pub(super) kind: SearchKind,
}

pub(super) enum SearchKind {
    Lines { highlight: Option<Regex> },
    Metric,
}

impl SearchQuery {
    /// The first word may be LogQL, or a pipeline without a selector. Every other word becomes a line filter.
    pub(super) fn of_words(words: &[String], ignores_case: bool) -> Result<Self, CliError> {
        let (start, phrases) = match words.split_first() {
            Some((first, rest)) if is_logql(first) => (first.clone(), rest),
            Some((first, rest)) if is_pipeline(first) => (format!("{ALL_STREAMS} {first}"), rest),
            _ => (ALL_STREAMS.to_owned(), words),
        };

        let expr =
            parse(&start).map_err(|why| CliError::usage(format!("{why}\n{LITERAL_HINT}")))?;
        if phrases.is_empty() && ignores_case {
            return Err(CliError::usage(
                r#"-i applies to words and phrases; in LogQL, write |~ "(?i)word""#,
            ));
        }
        let LogQlExpr::Log(mut log) = expr else {
            return match phrases.first() {
                None => Ok(Self { text: start, kind: SearchKind::Metric }),
                Some(word) => Err(CliError::usage(format!(
                    "unexpected {word:?} after a metric query; quote the whole query"
                ))),
            };
        };

        log.stages.extend(phrases.iter().map(|phrase| line_filter(phrase, ignores_case)));
        let text = if phrases.is_empty() { start } else { log.to_string() };
        Ok(Self { text, kind: SearchKind::Lines { highlight: highlight(&log) } })
    }
}

/// Whether the text is meant as LogQL, even if it is malformed. A piece of JSON is not.
fn is_logql(text: &str) -> bool {
    let text: String = text.split_whitespace().collect();
    let starts_with_selector = |text: &str| {
        let Some(rest) = text.strip_prefix('{') else { return false };
        let after_name = rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
        after_name.starts_with(['=', '!', '~']) || rest.starts_with('}')
    };
    starts_with_selector(&text)
        || text.starts_with("vector(")
        || text.split(['(', ',']).skip(1).any(starts_with_selector)
}

fn is_pipeline(text: &str) -> bool {
    ["|=", "|~", "|>", "| "].iter().any(|operator| text.starts_with(operator))
}

fn line_filter(phrase: &str, ignores_case: bool) -> Stage {
    let (kind, text) = match ignores_case {
        true => (LineFilterKind::Regex, format!("(?i){}", regex::escape(phrase))),
        false => (LineFilterKind::Contains, phrase.to_owned()),
    };
    let any_of = vec![LineOperand::Text(text.into_bytes())];
    Stage::LineFilter(LineFilterExpr { kind, is_negated: false, any_of })
}

/// Returns a pattern for whatever the query's line filters look for.
fn highlight(log: &LogExpr) -> Option<Regex> {
    let mut patterns = Vec::new();
    for stage in &log.stages {
        let Stage::LineFilter(LineFilterExpr { kind, is_negated: false, any_of }) = stage else {
            continue;
        };
        patterns.extend(any_of.iter().filter_map(|operand| match (kind, operand) {
            (LineFilterKind::Contains, LineOperand::Text(text)) => Some(literal_pattern(text)),
            (LineFilterKind::Regex, LineOperand::Text(text)) => {
                strobe_formats::go_regex::translate(str::from_utf8(text).ok()?).ok()
            }
            _ => None,
        }));
    }
    if patterns.is_empty() {
        return None;
    }
    Regex::new(&format!("(?:{})", patterns.join(")|(?:"))).ok()
}

fn literal_pattern(text: &[u8]) -> String {
    text.iter().fold("(?-u)".to_owned(), |mut pattern, byte| {
        let _ = write!(pattern, "\\x{byte:02x}");
        pattern
    })
}

/// Every stream has this label.
pub(super) const ALL_STREAMS: &str = r#"{service_name=~".+"}"#;
const LITERAL_HINT: &str = "To search for such a text itself, write it as a filter: '|= `TEXT`'";

#[cfg(test)]
mod tests {
    use super::*;

    fn query(words: &[&str], ignores_case: bool) -> Result<SearchQuery, CliError> {
        SearchQuery::of_words(&Vec::from_iter(words.iter().map(|&word| word.into())), ignores_case)
    }

    #[test]
    fn words_become_line_filters() {
        for (words, wanted) in [
            (&[][..], ""),
            (&["out of memory"], r#" |= "out of memory""#),
            (&["404", "a\\b"], r#" |= "404" |= "a\\b""#),
            (&[r#"{"id":1"#], r#" |= "{\"id\":1""#),
            (&["f(x)"], r#" |= "f(x)""#),
            (&["| json"], " | json"),
        ] {
            assert_eq!(query(words, false).unwrap().text, format!("{ALL_STREAMS}{wanted}"));
        }
        assert_eq!(query(&[r#"{a="b"}"#, "c.d"], true).unwrap().text, r#"{a="b"} |~ "(?i)c\\.d""#);
    }

    #[test]
    fn malformed_logql_is_an_error_and_not_a_phrase() {
        for text in ["{a=b}", r#"{a="b""#, r#"sum(rate({a="b"}))"#] {
            assert!(query(&[text], false).is_err(), "{text}");
        }
        let quantile = r#"quantile_over_time(0.9, {a="b"} | unwrap c [1m])"#;
        assert!(matches!(query(&[quantile], false).unwrap().kind, SearchKind::Metric));
    }

    #[test]
    fn only_what_the_filters_require_is_highlighted() {
        let kind = query(&[r#"{a="b"} |= "ü." != "x" |~ "(?i)t\\d""#], false).unwrap().kind;
        let SearchKind::Lines { highlight: Some(regex) } = kind else { panic!() };
        let found = regex.find_iter("üa ü. x T1".as_bytes()).map(|found| found.as_bytes());
        assert_eq!(Vec::from_iter(found), ["ü.".as_bytes(), b"T1"]);
    }
}
