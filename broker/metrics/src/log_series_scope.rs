//! Keeps the series that are derived from logs within the rights on the logs.
//!
//! Such a series has the labels of its streams, so most scopes judge both alike. One that tests a label which the
//! series drops or adds could pass a series of a hidden stream. Those metrics are then hidden as a whole.

use strobe_config::labels::HOST_LABELS;
use strobe_config::labels::STATISTIC_LABELS;
use strobe_promql::LabelScope;

/// Returns the scope for queries about metrics.
pub(super) fn guarded(scope: &LabelScope) -> LabelScope {
    let tests =
        |names: &[&str]| scope.matchers().iter().any(|it| names.contains(&it.name.as_str()));

    // A scope such as `instance="web-1"` passes no series without that label, and needs no help.
    let hidden = if tests(&STATISTIC_LABELS) {
        "strobe_log_(stream_lines_total|pattern_lines_total|pattern_info|new_pattern)"
    } else if tests(&HOST_LABELS) && passes_absent_host_labels(scope) {
        "strobe_log_pattern_lines_total"
    } else {
        return scope.clone();
    };

    // A scope at its size limit cannot take another matcher. Showing too little is the safe way to fail.
    LabelScope::parse(&format!(r#"{}, __name__!~"{hidden}", {NO_PATTERN}"#, scope.as_str()))
        .or_else(|_| LabelScope::parse(r#"__name__="strobe_no_such_metric""#))
        .expect("the second scope is valid")
}

fn passes_absent_host_labels(scope: &LabelScope) -> bool {
    let on_hosts = scope.matchers().iter().filter(|it| HOST_LABELS.contains(&it.name.as_str()));
    on_hosts.flat_map(strobe_store::CompiledMatcher::new).all(|matcher| matcher.matches(""))
}

/// `ALERTS` copies the text of a pattern. A scope cannot exclude just those of its series, so it loses all
/// that have the id of a pattern.
const NO_PATTERN: &str = r#"pattern_id!~"[0-9a-f]{16}""#;

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(scope: &str, metric: &str) -> bool {
        guarded(&LabelScope::parse(scope).unwrap()).allows(|name| match name {
            "__name__" => Some(metric),
            "team" => Some("shop"),
            "pattern_id" if metric == "ALERTS" => Some("00ff00ff00ff00ff"),
            _ => None,
        })
    }

    #[test]
    fn a_scope_that_a_series_cannot_answer_hides_it() {
        assert!(allows(r#"team="shop""#, "strobe_log_pattern_lines_total"));
        assert!(!allows(r#"instance!="vault""#, "strobe_log_pattern_lines_total"));
        assert!(!allows(r#"instance!="vault""#, "ALERTS"));
        assert!(allows(r#"team="shop""#, "ALERTS"));
        assert!(!allows(r#"kind!="secret""#, "strobe_log_pattern_info"));
        assert!(allows(r#"kind!="secret""#, "up"));
    }
}
