//! Finds the retention rules for logs that match no stream, which is usually a mistake.

use strobe_log_store::{LEVEL_LABEL, LogSnapshot, RetentionRule};
use strobe_store::{LabelMatcher, MatchOp};

/// A rule that does nothing on this broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct IdleRule {
    /// One sentence, with advice if there is any.
    pub(super) text: String,
    /// Whether it seems to mean the level of lines.
    pub(super) means_level: bool,
}

/// Returns none for a store without lines, or whose indexes cannot be read, which queries report.
pub(super) fn find(
    snapshot: &LogSnapshot,
    has_lines: bool,
    rules: &[RetentionRule],
) -> Vec<IdleRule> {
    let idle = rules.iter().filter(|rule| matches!(snapshot.is_matched_by(rule), Ok(false)));
    idle.filter_map(|rule| {
        let respelled = Vec::from_iter(rule.matchers.iter().map(as_level));
        let means_level = respelled != rule.matchers;
        let advice = match (means_level, rule.tests_level()) {
            (true, _) => format!("; for the level of lines, write {}", selector(&respelled)),
            (_, true) => format!("; the levels are {LEVELS}"),
            _ => String::new(),
        };
        let text =
            format!("the retention rule {} matches no stream{advice}", selector(&rule.matchers));
        (has_lines || means_level).then_some(IdleRule { text, means_level })
    })
    .collect()
}

fn as_level(matcher: &LabelMatcher) -> LabelMatcher {
    let is_level = LEVEL_SPELLINGS.iter().any(|name| name.eq_ignore_ascii_case(&matcher.name));
    match is_level {
        true => LabelMatcher {
            name: LEVEL_LABEL.to_owned(),
            value: matcher.value.to_lowercase(),
            op: matcher.op,
        },
        false => matcher.clone(),
    }
}

fn selector(matchers: &[LabelMatcher]) -> String {
    let each = matchers.iter().map(|LabelMatcher { name, op, value }| {
        let op = match op {
            MatchOp::Equal => "=",
            MatchOp::NotEqual => "!=",
            MatchOp::Regex => "=~",
            MatchOp::NotRegex => "!~",
        };
        format!("{name}{op}{value:?}")
    });
    format!("{{{}}}", Vec::from_iter(each).join(", "))
}

const LEVEL_SPELLINGS: [&str; 6] =
    ["level", "lvl", "severity", "severity_text", "log_level", "loglevel"];
const LEVELS: &str = "trace, debug, info, warn, error, critical, fatal and unknown";
