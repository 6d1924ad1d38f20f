//! Finds out whether what a person has typed names a host or an alert, within the requester's scope.

use crate::AlertingServices;
use crate::rules::rule_set::RuleFileOrigin;
use crate::visibility::VisibleAlerts;
use serde_json::Value;
use std::collections::HashMap;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_promql::QueryOutput;
use strobe_rules::matcher::{LabelMatcher, MatchOperator, MatcherSet};

/// What the bare words of a silence mean.
#[derive(Default)]
pub(super) struct ResolvedWords {
    pub(super) matchers: Vec<LabelMatcher>,
    pub(super) warnings: Vec<String>,
}

/// Takes each word for an alert's name, unless it names only a host. Several of one kind mean any of them.
pub(super) fn resolve_words(
    call: &ServiceCall<'_, AlertingServices>,
    words: &[String],
) -> Result<ResolvedWords, ServiceError> {
    if words.len() > NAMES_MAX {
        return Err(ServiceError::invalid(format!("a silence may have at most {NAMES_MAX} names")));
    }

    let mut resolved = ResolvedWords::default();
    let mut alerts = Vec::new();
    let mut hosts = Vec::new();
    for word in words {
        if is_alert_name(call, word)? {
            alerts.push(word.as_str());
        } else if has_alert_with(call, "instance", word)? || is_host(call, word)? {
            // A lost host has alerts but no recent samples, and so has one that another Prometheus watches.
            hosts.push(word.as_str());
        } else {
            resolved.warnings.push(format!(
                "no alert and no host is called {word:?}; it is taken for the name of an alert"
            ));
            alerts.push(word.as_str());
        }
    }

    for (label, values) in [("alertname", alerts), ("instance", hosts)] {
        let matcher = match values[..] {
            [] => continue,
            [value] => LabelMatcher::new(label, MatchOperator::Equal, value),
            _ => {
                let pattern = Vec::from_iter(values.into_iter().map(regex::escape)).join("|");
                LabelMatcher::new(label, MatchOperator::Regex, &pattern)
            }
        };
        resolved.matchers.push(matcher.map_err(ServiceError::invalid)?);
    }
    Ok(resolved)
}

/// Warns of each host that the matchers ask for by its whole name, and that has no recent samples.
pub(super) fn unknown_host_warnings(
    call: &ServiceCall<'_, AlertingServices>,
    matchers: &MatcherSet,
) -> Vec<String> {
    let of_hosts = matchers.0.iter().filter(|matcher| matcher.name() == "instance");
    let names = of_hosts.flat_map(literal_values).take(NAMES_MAX);

    // This is only advice, so a query that fails gives none.
    let unknown = names.filter(|name| is_host(call, name).is_ok_and(|is_known| !is_known));
    unknown.map(|name| format!("no host named {name:?} has recent samples")).collect()
}

/// Warns of matchers that ask for two values of one label, or for a usual severity in another case.
pub(super) fn futility_warning(matchers: &MatcherSet) -> Option<String> {
    let equalities = matchers.0.iter().filter(|matcher| matcher.operator() == MatchOperator::Equal);
    let mut values = HashMap::new();
    for matcher in equalities {
        let name = matcher.name();
        let first = *values.entry(name).or_insert_with(|| matcher.value());
        if first != matcher.value() {
            let either = format!("{}|{}", regex::escape(first), regex::escape(matcher.value()));
            return Some(format!(
                "this matches no alert, since all matchers must hold; for either value, write {name}=~{either:?}"
            ));
        }
    }

    let severities = matchers.0.iter().filter(|matcher| matcher.name() == "severity");
    severities.flat_map(literal_values).find_map(|value| {
        let usual = SEVERITIES.iter().find(|usual| usual.eq_ignore_ascii_case(&value))?;
        (*usual != value)
            .then(|| format!("the default rules have the severity {usual:?}, not {value:?}"))
    })
}

/// Returns the values that a matcher accepts, if it only lists them.
fn literal_values(matcher: &LabelMatcher) -> Vec<String> {
    match matcher.operator() {
        MatchOperator::Equal => vec![matcher.value().to_owned()],
        MatchOperator::Regex => {
            let literal = |pattern: &str| {
                Some(pattern.replace('\\', "")).filter(|value| regex::escape(value) == pattern)
            };
            matcher.value().split('|').map(literal).collect::<Option<_>>().unwrap_or_default()
        }
        MatchOperator::NotEqual | MatchOperator::NotRegex => Vec::new(),
    }
}

fn is_alert_name(
    call: &ServiceCall<'_, AlertingServices>,
    name: &str,
) -> Result<bool, ServiceError> {
    // The names of other teams' rules are hidden from a limited requester.
    let rule_set = call.services.rules.rule_set();
    let files = rule_set.files.iter();
    let visible = files
        .filter(|file| !call.scope().is_limited() || file.source.origin == RuleFileOrigin::BuiltIn);
    let mut rules = visible.flat_map(|file| &file.parsed.groups).flat_map(|group| &group.rules);
    if rules.any(|rule| rule.name == name) {
        return Ok(true);
    }
    has_alert_with(call, "alertname", name)
}

fn has_alert_with(
    call: &ServiceCall<'_, AlertingServices>,
    label: &'static str,
    value: &str,
) -> Result<bool, ServiceError> {
    call.services.alerts.read(|dispatcher, _| {
        VisibleAlerts::of(dispatcher, call.scope())
            .alerts()
            .any(|view| view.alert.labels.value(label) == value)
    })
}

fn is_host(call: &ServiceCall<'_, AlertingServices>, name: &str) -> Result<bool, ServiceError> {
    let promql = format!("group({{instance={}}})", Value::from(name));
    let output = call.services.queries.run_for(call, |query| {
        query.engine.instant(
            &promql,
            query.now_ms,
            query.limits,
            query.deadline.within(QUERY_MS_MAX),
        )
    });
    match output {
        Ok(QueryOutput::Vector(series)) => Ok(!series.is_empty()),
        Ok(_) => Ok(false),
        Err(why) => Err(ServiceError::unavailable(format!(
            "cannot tell whether {name:?} is a host ({why}); write alertname= or instance= before it"
        ))),
    }
}

const SEVERITIES: [&str; 2] = ["critical", "warning"];
/// Each costs a query.
const NAMES_MAX: usize = 32;
const QUERY_MS_MAX: u64 = 5_000;
