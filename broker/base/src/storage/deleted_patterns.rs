//! Turns deletions of log lines into deletions of the series whose label `pattern` has their text.
//!
//! Those are the series that describe patterns, and what rules have made of them, such as `ALERTS`. Each broker derives
//! the same list from the log store's, so it needs no command of its own, and holds for as long as that lists it.

use strobe_config::labels::LabelSet;
use strobe_config::labels::STATISTIC_LABELS;
use strobe_log_store::{LineCondition, LineTest, LogDeletion, LogStore};
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp, SeriesDeletion, TimeRange};

/// The same deletions, for testing alerts.
pub struct DeletedPatterns(Vec<PatternDeletion>);

struct PatternDeletion {
    matchers: Vec<CompiledMatcher>,
    range: TimeRange,
}

impl DeletedPatterns {
    /// Collects the deletions of `logs` that also end the series of patterns.
    pub fn of(logs: &LogStore) -> Self {
        let compile = |deletion: SeriesDeletion| PatternDeletion {
            matchers: deletion.selectors.iter().flatten().flat_map(CompiledMatcher::new).collect(),
            range: deletion.range,
        };
        Self(pattern_deletions(logs).into_iter().map(compile).collect())
    }

    /// Returns whether an alert that began at `start_ms` is about a deleted pattern.
    pub fn selects(&self, labels: &LabelSet, start_ms: i64) -> bool {
        self.0.iter().any(|PatternDeletion { matchers, range }| {
            (range.start_ms..=range.end_ms).contains(&start_ms)
                && matchers.iter().all(|matcher| matcher.matches(labels.value(&matcher.name)))
        })
    }
}

/// Returns one for each deletion that applies to this broker's lines.
pub(crate) fn pattern_deletions(logs: &LogStore) -> Vec<SeriesDeletion> {
    let deletions = logs.deletions().into_iter().map(|status| status.deletion);
    deletions
        .filter(|deletion| !logs.is_inherited_deletion(&deletion.id))
        .map(|deletion| series_deletion(&deletion))
        .collect()
}

fn series_deletion(deletion: &LogDeletion) -> SeriesDeletion {
    // This comes first, because it rules out nearly all series at once.
    let has_pattern =
        LabelMatcher { name: PATTERN.to_owned(), op: MatchOp::NotEqual, value: String::new() };
    let has_id = LabelMatcher { name: PATTERN_ID.to_owned(), ..has_pattern.clone() };

    let mut matchers = vec![has_pattern, has_id];
    matchers.extend(deletion.matchers.iter().map(stream_matcher));
    matchers.extend(deletion.conditions.iter().map(text_matcher));

    // A line filter may use syntax that a label matcher lacks. More is deleted then, and never less.
    matchers.retain(|matcher| CompiledMatcher::new(matcher).is_ok());

    // Lines are counted when they arrive, which may be long after their times. That matters if a text is to go, but
    // a deletion that only clears out old lines must leave today's patterns alone.
    let last_ns = match deletion.conditions.is_empty() {
        true => deletion.time_ns.end.min(deletion.created_ns),
        false => deletion.created_ns,
    };
    let start_ms = (deletion.time_ns.start / 1_000_000).saturating_sub(EARLY_MS);
    let end_ms = (last_ns / 1_000_000).saturating_add(SETTLE_MS);
    SeriesDeletion {
        id: deletion.created_ns.cast_unsigned(),
        selectors: vec![matchers],
        range: TimeRange { start_ms: start_ms.min(end_ms), end_ms },
    }
}

fn stream_matcher(matcher: &LabelMatcher) -> LabelMatcher {
    let is_exported = STATISTIC_LABELS.contains(&matcher.name.as_str());
    let prefix = if is_exported { "exported_" } else { "" };
    LabelMatcher { name: format!("{prefix}{}", matcher.name), ..matcher.clone() }
}

fn text_matcher(condition: &LineCondition) -> LabelMatcher {
    let alternatives = condition.any_of.iter().map(|test| match test {
        LineTest::Contains(bytes) => regex::escape(&String::from_utf8_lossy(bytes)),
        LineTest::Regex(expression) => format!("(?:{expression})"),
    });
    LabelMatcher {
        name: PATTERN.to_owned(),
        op: if condition.is_negated { MatchOp::NotRegex } else { MatchOp::Regex },
        value: format!("(?s:.*)(?:{})(?s:.*)", alternatives.collect::<Vec<_>>().join("|")),
    }
}

const PATTERN: &str = "pattern";
const PATTERN_ID: &str = "pattern_id";
/// A line's time may be this far ahead of its arrival.
const EARLY_MS: i64 = 600_000;
/// The series of a deleted pattern end within seconds, and those of its alerts at the next evaluation.
const SETTLE_MS: i64 = 120_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_selects_the_patterns_that_the_filters_would() {
        let contains = |text: &str| LineTest::Contains(text.into());
        let deletion = LogDeletion {
            id: "1".to_owned(),
            query: String::new(),
            matchers: strobe_promql::selector(r#"{kind="audit"}"#).unwrap(),
            conditions: vec![
                LineCondition {
                    any_of: vec![contains("a.b-c"), LineTest::Regex("(?i)^bob".to_owned())],
                    is_negated: false,
                },
                LineCondition { any_of: vec![contains("keep")], is_negated: true },
            ],
            time_ns: 0..1,
            created_ns: 1,
        };
        let matchers = &series_deletion(&deletion).selectors[0];
        let selects = |text: &str| {
            matchers.iter().map(|matcher| CompiledMatcher::new(matcher).unwrap()).all(|matcher| {
                matcher.matches(match matcher.name.as_str() {
                    "pattern" => text,
                    "pattern_id" => "1",
                    "exported_kind" => "audit",
                    _ => "",
                })
            })
        };

        assert_eq!(["to\na.b-c <_>", "Bob left"].map(selects), [true; 2]);
        assert_eq!(["aXb-c", "to Bob", "keep a.b-c", "A.B-C", ""].map(selects), [false; 5]);
    }
}
