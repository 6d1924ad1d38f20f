//! Reads the values that people type into commands as the web app's forms do.
//!
//! `tests/fixtures/typed-values.json` has the cases on which the two must agree.

use regex::Regex;
use std::sync::LazyLock;
use strobe_rules::matcher::{LabelMatcher, MatchOperator};

/// Reads a number, which may have a percent sign.
pub(crate) fn parse_threshold(text: &str) -> Result<f64, &'static str> {
    let number = text.trim_end_matches(['%', ' ']).trim().parse().ok();
    number.filter(|number: &f64| number.is_finite()).ok_or("expected a number, such as 80")
}

/// Reads one name of a comma-separated list.
#[expect(clippy::unnecessary_wraps, reason = "clap's parsers return a result")]
pub(crate) fn parse_listed_name(text: &str) -> Result<String, &'static str> {
    Ok(text.trim().to_owned())
}

/// Reads a label filter such as `web-1, site!=lab, rack=~r4.*`. A bare word is a host.
pub(crate) fn parse_filter(text: &str) -> Result<Vec<LabelMatcher>, String> {
    let text = text.trim();
    let text = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let terms = TERM.find_iter(text).map(|term| term.as_str().trim());
    terms.filter(|term| !term.is_empty()).map(parse_term).collect()
}

fn parse_term(term: &str) -> Result<LabelMatcher, String> {
    if let Some(parts) = BARE_HOST.captures(term) {
        return LabelMatcher::parse(&format!("instance{}={}", &parts[1], &parts[2]));
    }

    // Quotes that the shell has left in place are not meant as a part of the value.
    let matcher = LabelMatcher::parse(term)?;
    let inner = matcher.value().strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    match inner.filter(|_| term.ends_with('\'')) {
        Some(value) => LabelMatcher::new(matcher.name(), matcher.operator(), value),
        None => Ok(matcher),
    }
}

/// Joins the `=` matchers of each label, since no series or alert has two values for one.
pub(crate) fn parse_alternatives(filters: &[String]) -> Result<Vec<String>, String> {
    let mut matchers = Vec::new();
    for text in filters {
        matchers.extend(parse_filter(text)?);
    }

    let is_equality = |matcher: &LabelMatcher| matcher.operator() == MatchOperator::Equal;
    let mut texts = Vec::new();
    for matcher in &matchers {
        let alike =
            matchers.iter().filter(|other| is_equality(other) && other.name() == matcher.name());
        let patterns: Vec<_> = alike.map(|other| regex::escape(other.value())).collect();
        let text = if is_equality(matcher) && patterns.len() > 1 {
            LabelMatcher::new(matcher.name(), MatchOperator::Regex, &patterns.join("|"))?
                .to_string()
        } else {
            matcher.to_string()
        };
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    Ok(texts)
}

/// A comma inside quotes, or in a repetition such as `{1,3}`, does not end a term.
static TERM: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?:"(?:\\.|[^"\\])*"|\{\d+,\d*\}|[^,])+"#).expect("the pattern is a constant")
});
/// A host whose name looks like a matcher needs quotes.
static BARE_HOST: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"^(!?)\s*("(?:\\.|[^"\\])+"|[^!"'=~<>{}][^"=~<>{}]*)$"#)
        .expect("the pattern is a constant")
});

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn cases(kind: &str) -> Vec<(String, Value)> {
        let all: Value =
            serde_json::from_str(include_str!("../../tests/fixtures/typed-values.json")).unwrap();
        serde_json::from_value(all[kind].clone()).unwrap()
    }

    #[test]
    fn percentages_and_filters_are_read_as_in_forms() {
        for (text, wanted) in cases("percentage") {
            assert_eq!(parse_threshold(&text).ok(), wanted.as_f64(), "{text}");
        }
        for (text, wanted) in cases("filter") {
            let texts =
                |all: Vec<LabelMatcher>| Vec::from_iter(all.iter().map(ToString::to_string));
            assert_eq!(json!(parse_filter(&text).ok().map(texts)), wanted, "{text}");
        }
    }

    #[test]
    fn only_repeated_equalities_of_one_label_mean_or() {
        let only = ["severity=critical", "team!='a'", "severity=warning,env=prod", "team!=b"];
        assert_eq!(
            parse_alternatives(&only.map(String::from)).unwrap(),
            [r#"severity=~"critical|warning""#, r#"team!="a""#, r#"env="prod""#, r#"team!="b""#]
        );
    }
}
