//! Lists the rules as they were written, with their states.

use super::rule_explanation::RuleExplanation;
use crate::AlertingServices;
use crate::blind_rules::BlindRuleSearch;
use crate::rules::rule_set::RuleFileOrigin;
use crate::visibility::VisibleRule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::collections::HashSet;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_rules::default_rules::RuleAdjustments;
use strobe_rules::labels::LabelSet;
use strobe_rules::rule_file::{RuleDefinition, RuleKind};
use strobe_store::{LabelQuestion, TimeRange};
use strobe_wire::message::ApiResponse;

#[derive(Serialize, JsonSchema)]
pub(super) struct RuleOverview<'a> {
    files: Vec<ListedRuleFile<'a>>,
    warnings: Vec<&'a String>,
    groups: Vec<ListedRuleGroup<'a>>,
}

#[derive(Serialize, JsonSchema)]
struct ListedRuleFile<'a> {
    name: &'a str,
    editable: bool,
}

#[derive(Serialize, JsonSchema)]
struct ListedRuleGroup<'a> {
    file: &'a str,
    name: &'a str,
    editable: bool,
    interval_ms: i64,
    last_evaluation_ms: Option<i64>,
    /// How long the last evaluation took.
    duration_ms: f64,
    missed_rounds: i64,
    rules: Vec<ListedRule<'a>>,
}

#[derive(Serialize, JsonSchema)]
struct ListedRule<'a> {
    id: &'a str,
    name: &'a str,
    kind: ListedRuleKind,
    expression: &'a str,
    chart_expression: &'a str,
    threshold: Option<f64>,
    #[serde(flatten)]
    explanation: RuleExplanation,
    for_ms: i64,
    labels: &'a LabelSet,
    annotations: &'a LabelSet,
    /// The rule with the keys that it has in a file.
    #[serde(serialize_with = "serialize_form")]
    #[schemars(with = "BTreeMap<String, Value>")]
    form: WrittenRule<'a>,
    state: ListedRuleState,
    error: Option<&'a str>,
    unknown_reason: Option<String>,
    /// The numbers of its alerts in each state.
    firing: usize,
    pending: usize,
    unknown: usize,
}

struct WrittenRule<'a> {
    definition: &'a RuleDefinition,
    /// Whether the requester has a label scope, which the excepted hosts may be outside of.
    is_limited: bool,
}

/// Whether a rule alerts or records.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ListedRuleKind {
    Alerting,
    Recording,
}

/// The most urgent state among a rule's alerts.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ListedRuleState {
    Firing,
    Unknown,
    Inactive,
    Pending,
}

/// Responds with a [`RuleOverview`], which borrows the rules because there may be tens of thousands.
pub(super) fn list(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let rule_set = call.services.rules.rule_set();
    let published = call.services.rules.state_of(&rule_set)?;
    let metrics = LazyCell::new(|| recent_metrics(call));
    let search = BlindRuleSearch::new(call, LOOKUP_MS_MAX);
    let statuses = Vec::from_iter(rule_set.files.iter().map(|file| {
        Vec::from_iter(file.parsed.groups.iter().map(|group| published.status(group)))
    }));
    let (mut files, mut groups) = (Vec::new(), Vec::new());

    let adjustments = &call.services.documents.current().adjustments;
    let is_limited = call.scope().is_limited();
    for (file, statuses) in rule_set.files.iter().zip(&statuses) {
        // Default rules are written for any fleet. One without RAID lacks nothing.
        let is_built_in = file.source.origin == RuleFileOrigin::BuiltIn;
        let exists = |name: &str| metrics.as_ref().is_none_or(|all| all.contains(name));
        let blind_reason = |rule: &RuleDefinition| match is_built_in {
            true => None,
            false => rule.missing_data_reason(exists).or_else(|| search.recent_reason(rule)),
        };

        // Rules run without a scope, so whoever has one could read beyond it by editing them.
        let (editable, groups_before) = (file.is_editable() && !is_limited, groups.len());
        for (group, status) in file.parsed.groups.iter().zip(statuses) {
            let rules = status.state.rules().iter();
            let rules =
                rules.filter_map(|it| VisibleRule::of(it, file.source.origin, call.scope()));
            let rules: Vec<_> =
                rules.map(|rule| describe(rule, blind_reason, adjustments, is_limited)).collect();
            if is_limited && rules.is_empty() {
                continue;
            }

            groups.push(ListedRuleGroup {
                file: &group.file,
                name: &group.name,
                editable,
                interval_ms: rule_set.interval_ms(group),
                last_evaluation_ms: status.evaluated_ms,
                duration_ms: status.duration.as_micros() as f64 / 1000.0,
                missed_rounds: status.missed_rounds,
                rules,
            });
        }
        if !is_limited || groups_before < groups.len() {
            files.push(ListedRuleFile { name: &file.source.name, editable });
        }
    }

    // Warnings quote any file.
    let warnings = published.refusal.iter().chain(&rule_set.warnings).filter(|_| !is_limited);
    Ok(response::serialized(&RuleOverview { files, warnings: warnings.collect(), groups }))
}

fn describe<'a>(
    state: VisibleRule<'a>,
    blind_reason: impl Fn(&RuleDefinition) -> Option<String>,
    adjustments: &RuleAdjustments,
    is_limited: bool,
) -> ListedRule<'a> {
    let rule = state.definition();
    let unknown_reason = state
        .partial_reason()
        .or_else(|| state.alerts().find_map(|alert| state.unknown_reason(alert)));
    let is_quiet = state.alerts().next().is_none();
    let unknown_reason =
        unknown_reason.map(str::to_owned).or_else(|| is_quiet.then(|| blind_reason(rule))?);

    let certain = || state.alerts().filter(|alert| alert.unknown_reason().is_none());
    let firing_count = certain().filter(|alert| alert.fired_ms.is_some()).count();
    let state_name = match firing_count {
        1.. => ListedRuleState::Firing,
        0 if unknown_reason.is_some() || state.last_error().is_some() => ListedRuleState::Unknown,
        0 if is_quiet => ListedRuleState::Inactive,
        0 => ListedRuleState::Pending,
    };

    ListedRule {
        id: &rule.id,
        name: &rule.name,
        kind: if rule.kind == RuleKind::Alerting {
            ListedRuleKind::Alerting
        } else {
            ListedRuleKind::Recording
        },
        expression: &rule.expression,
        chart_expression: &rule.chart_expression,
        threshold: rule.threshold,
        for_ms: rule.for_ms,
        labels: &rule.labels,
        annotations: &rule.annotations,
        form: WrittenRule { definition: rule, is_limited },
        explanation: RuleExplanation::of(&rule.id, &LabelSet::default(), adjustments),
        state: state_name,
        error: state.last_error(),
        unknown_reason,
        firing: firing_count,
        pending: certain().count() - firing_count,
        unknown: state.alerts().count() - certain().count(),
    }
}

/// Builds one rule's form at a time, since the trees of all would take ten times the memory of their text.
fn serialize_form<S: Serializer>(rule: &WrittenRule<'_>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut form = rule.definition.form();
    if let Some(keys) = form.as_object_mut().filter(|_| rule.is_limited) {
        keys.remove("except_hosts");
        keys.remove("not_always_on");
    }
    form.serialize(serializer)
}

/// Returns the metrics that have had samples lately, if that can be found out quickly. A rule over a misspelt
/// metric never fires, and would look like one that finds all well.
fn recent_metrics(call: &ServiceCall<'_, AlertingServices>) -> Option<HashSet<String>> {
    call.services.queries.run_for(call, |query| {
        let question = LabelQuestion {
            values_of: Some("__name__".to_owned()),
            bytes_max: query.limits.output_bytes_max,
        };
        let range = TimeRange { start_ms: query.now_ms - RECENT_MS, end_ms: query.now_ms };
        let deadline = query.deadline.within(LOOKUP_MS_MAX);
        query
            .engine
            .label_names_or_values(&question, &[], range, query.limits, deadline)
            .ok()
            .map(HashSet::from_iter)
    })
}

const RECENT_MS: i64 = 3_600_000;

const LOOKUP_MS_MAX: u64 = 1_000;
