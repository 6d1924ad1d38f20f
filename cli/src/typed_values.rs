//! Reads the values that people type into commands as the web app's forms do.
//!
//! `tests/fixtures/typed-values.json` has the cases on which the two must agree.

use crate::error::CliError;
use regex::Regex;
use std::sync::LazyLock;
use strobe_rules::matcher::{LabelMatcher, MatchOperator};

/// Reads a number, which may have a percent sign.
pub(crate) fn parse_threshold(text: &str) -> Result<f64, CliError> {
    let number = text.trim_end_matches(['%', ' ']).trim().parse().ok();
    number
        .filter(|number: &f64| number.is_finite())
        .ok_or_else(|| CliError::usage("expected a number, such as 80"))
}

/// Returns the names in comma-separated lists. One with a comma needs quotes.
pub(crate) fn listed_names(lists: &[String]) -> Vec<String> {
    let names = lists.iter().flat_map(|list| terms(list));
    names.map(|name| serde_json::from_str(name).unwrap_or_else(|_| name.to_owned())).collect()
}

/// Checks a list for [`listed_names`]. An empty one, as from a variable that is not set, would mean all hosts.
pub(crate) fn parse_name_list(text: &str) -> Result<String, CliError> {
    terms(text).next().map(|_| text.to_owned()).ok_or_else(|| CliError::usage("expected a name"))
}

/// Reads labels such as `team=shop, env='prod'`, and returns them without single quotes.
#[expect(clippy::unnecessary_wraps, reason = "clap's parsers return a result")]
pub(crate) fn parse_labels(text: &str) -> Result<String, CliError> {
    warn_of_mistyped(text);
    let label = |term: &str| {
        let quoted = term.strip_suffix('\'').and_then(|rest| rest.split_once("='"));
        quoted.map_or_else(|| term.to_owned(), |(name, value)| format!("{name}={value}"))
    };
    Ok(Vec::from_iter(terms(text).map(label)).join(","))
}

/// For labels and silences, where such a value can be meant.
pub(crate) fn warn_of_mistyped(text: &str) {
    for why in terms(text).filter_map(|term| check_single_term(term).err()) {
        crate::output::complain(&format!("warning: {why}"));
    }
}

pub(crate) fn has_bare_term(text: &str) -> bool {
    terms(text).any(|term| !term.contains(['=', '~']))
}

/// Reads a label filter such as `web-1, site!=lab, rack=~r4.*`. A bare word is a host.
pub(crate) fn parse_filter(text: &str) -> Result<Vec<LabelMatcher>, CliError> {
    let text = text.trim();
    let text = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    terms(text).map(parse_term).collect()
}

fn terms(text: &str) -> impl Iterator<Item = &str> {
    TERM.find_iter(text).map(|term| term.as_str().trim()).filter(|term| !term.is_empty())
}

/// Refuses what would become one value that never occurs.
fn check_single_term(term: &str) -> Result<(), CliError> {
    match MISTYPED.captures(term) {
        Some(parts) if parts.get(1).is_some() => {
            Err(CliError::usage(format!("{term:?}: write = once")))
        }
        Some(_) => Err(CliError::usage(format!(
            "{term:?}: separate labels by commas, or put the value in quotes"
        ))),
        None => Ok(()),
    }
}

fn parse_term(term: &str) -> Result<LabelMatcher, CliError> {
    if let Some(parts) = BARE_HOST.captures(term) {
        return LabelMatcher::parse(&format!("instance{}={}", &parts[1], &parts[2]))
            .map_err(CliError::library);
    }

    check_single_term(term)?;

    // Quotes that the shell has left in place are not meant as a part of the value.
    let matcher = LabelMatcher::parse(term).map_err(CliError::library)?;
    let inner = matcher.value().strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    match inner.filter(|_| term.ends_with('\'')) {
        Some(value) => {
            LabelMatcher::new(matcher.name(), matcher.operator(), value).map_err(CliError::library)
        }
        None => Ok(matcher),
    }
}

/// Joins the `=` matchers of each label, since no series or alert has two values for one.
pub(crate) fn parse_alternatives(filters: &[String]) -> Result<Vec<String>, CliError> {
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
            LabelMatcher::new(matcher.name(), MatchOperator::Regex, &patterns.join("|"))
                .map_err(CliError::library)?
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
/// `a==b`, or `a=b c=d`.
static MISTYPED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"^[^=~"]*(?:(==)|=\s*[^~"'\s]\S*(?:\s+\S+)*?\s+[\w.]+\s*!?=)"#)
        .expect("the pattern is a constant")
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
    fn lists_of_names_and_labels_are_read_as_they_are_meant() {
        let lists = ["db-1,", r#""rack 1, left", büro-pc"#].map(String::from);
        assert_eq!(listed_names(&lists), ["db-1", "rack 1, left", "büro-pc"]);
        assert_eq!(parse_labels("team='shop', env=a b").unwrap(), "team=shop,env=a b");
        assert!(parse_name_list(" ,").is_err());
        assert!(has_bare_term("HostLost,instance=a") && !has_bare_term(r#"a="b,c",d!~e"#));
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
