//! Compiles the rule form, and reads, saves and removes rule files.

use super::typed_rules::{file_name, short_duration, shorten_durations};
use crate::AlertingServices;
use crate::blind_rules::BlindRuleSearch;
use crate::rule_service::{RuleFileUpload, no_such_file};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::HashSet;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_promql::QueryOutput;
use strobe_rules::rule_file::{RuleDefinition, RuleFile, RuleKind, form_to_yaml};

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RuleFileName {
    /// The file's name in the list of rules.
    name: String,
}

/// A rule from the form, as the text of a rule file.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CompiledRule {
    pub yaml: String,
    /// A suggestion for the file's name.
    pub file: String,
    pub expression: String,
    pub chart_expression: String,
    pub threshold: Option<f64>,
    pub warnings: Vec<String>,
    /// The one of `warnings` that says that the rule matches no series or reads no lines, if that is so.
    pub missing_data: Option<String>,
    /// A sentence for each rule of the file that cannot fire.
    #[serde(default)]
    pub blind_rules: Vec<String>,
}

/// The text of a rule file.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RuleFileText {
    pub name: String,
    pub yaml: String,
    pub editable: bool,
}

/// How many groups and rules a saved file has.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SavedRuleFile {
    pub name: String,
    pub groups: usize,
    pub rules: usize,
    pub warnings: Vec<String>,
}

/// One rule with the keys that it has in a file, or the text of a whole file.
#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RuleDraft {
    rule: Option<Value>,
    interval: Option<String>,
    yaml: Option<String>,
}

pub(crate) fn compile(
    call: &ServiceCall<'_, AlertingServices>,
    Json(mut draft): Json<RuleDraft>,
) -> Result<Json<CompiledRule>, ServiceError> {
    draft.rule.iter_mut().for_each(shorten_durations);
    let interval = draft.interval.as_deref().filter(|text| !text.is_empty()).map(short_duration);
    let yaml = match (&draft.rule, draft.yaml) {
        (Some(rule), None) => form_to_yaml(rule, interval.as_deref()),
        (None, Some(yaml)) => yaml,
        _ => return Err(ServiceError::invalid("the body needs either `rule` or `yaml`")),
    };

    // Whoever fills in a form has not seen the file, and has no use for a line in it.
    let explain = |problem: &str| match (&draft.rule, problem.split_once(": ")) {
        (Some(_), Some((_, message))) => message.to_owned(),
        _ => problem.to_owned(),
    };
    let file = RuleFile::parse("rules.yml", yaml.as_bytes())
        .map_err(|why| ServiceError::invalid(explain(&why.to_string())))?;
    let first_alert = file.rules().min_by_key(|rule| rule.kind != RuleKind::Alerting);
    let rule = first_alert.ok_or_else(|| ServiceError::invalid("the file has no rule"))?;

    let search = BlindRuleSearch::new(call, CHECK_MS_MAX);
    let own_reason = search.reason(rule);
    let blind_rules = file.rules().filter_map(|other| {
        let reason = if other.id == rule.id { own_reason.clone() } else { search.reason(other) };
        Some(format!("{} cannot fire: {}", other.name, reason?))
    });
    let blind_rules = blind_rules.collect();
    let missing_data = missing_data_warning(call, rule).or(own_reason);
    Ok(Json(CompiledRule {
        yaml,
        file: free_file_name(call, &rule.name),
        expression: rule.expression.clone(),
        chart_expression: rule.chart_expression.clone(),
        threshold: rule.threshold,
        warnings: file
            .warnings
            .iter()
            .map(|warning| explain(warning))
            .chain(missing_data.clone())
            .chain(process_floor_warning(rule))
            .collect(),
        missing_data,
        blind_rules,
    }))
}

/// A renamed rule keeps its file, which must not block the old name.
fn free_file_name(call: &ServiceCall<'_, AlertingServices>, rule_name: &str) -> String {
    let plain = file_name(rule_name);

    // The names of other teams' files are hidden from a limited requester.
    if call.scope().is_limited() {
        return plain;
    }
    let rule_set = call.services.rules.rule_set();
    let is_free = |name: &String| {
        let taken = rule_set.files.iter().find(|file| file.source.name == *name);
        taken.is_none_or(|file| file.parsed.rules().any(|rule| rule.name == rule_name))
    };
    let stem = plain.trim_end_matches(".yml");
    let numbered = (2..).map(|number: u64| format!("{stem}-{number}.yml"));
    let mut candidates = std::iter::once(plain.clone()).chain(numbered);
    candidates.find(is_free).expect("there are fewer files than numbers")
}

/// Such a rule is mostly meant to tell that the process has died.
fn process_floor_warning(rule: &RuleDefinition) -> Option<String> {
    let threshold = &rule.form()["threshold"];
    let metric = threshold["metric"].as_str().filter(|_| !threshold["below"].is_null())?;
    let prefixes = ["strobe_process_", "strobe_service_", "process_", "namedprocess_"];
    let mut words = metric.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.any(|word| prefixes.iter().any(|prefix| word.starts_with(prefix))).then(|| {
        "a process that has ended has no value, so this rule stays quiet then; for that, choose \"is gone\" in the form, \
         or use `strobe rules add --process NAME`"
            .to_owned()
    })
}

/// A rule with a mistyped host or label would never fire, and look like one that finds all well.
fn missing_data_warning(
    call: &ServiceCall<'_, AlertingServices>,
    rule: &RuleDefinition,
) -> Option<String> {
    let form = rule.form();
    let condition = ["threshold", "trend", "stopped"].iter().find_map(|kind| form.get(kind))?;

    // The check is only advice, so a query that fails or is slow gives none.
    let output = call.services.queries.run_for(call, |query| {
        query.engine.instant(
            &rule.chart_expression,
            query.now_ms,
            query.limits,
            query.deadline.within(CHECK_MS_MAX),
        )
    });
    let Ok(QueryOutput::Vector(series)) = output else { return None };

    let found: HashSet<&str> = series.iter().map(|(labels, _)| labels.value("instance")).collect();
    let mut hosts = condition["hosts"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let need = match ["container", "service"].map(|key| condition[key].is_null()) {
        [false, _] => "its collector `container`",
        [_, false] => "its collector `systemd`",
        _ => "its `agent.find_services`",
    };
    match hosts.find(|host| !found.contains(host)) {
        Some(host) => Some(format!("the rule matches no series on {host}; check that this host is up, and that {need} is on")),
        None => series.is_empty().then(|| "the rule matches no series now; check its metric and labels. A host's name is in the label `instance`".to_owned()),
    }
}

pub(crate) fn file(
    call: &ServiceCall<'_, AlertingServices>,
    Form(RuleFileName { name }): Form<RuleFileName>,
) -> Result<Json<RuleFileText>, ServiceError> {
    let rule_set = call.services.rules.rule_set();
    let file = rule_set
        .files
        .iter()
        .find(|file| file.source.name == name)
        .ok_or_else(|| no_such_file(&name))?;
    Ok(Json(RuleFileText {
        name,
        yaml: file.source.text.to_string(),
        editable: file.is_editable(),
    }))
}

pub(crate) fn save(
    call: &ServiceCall<'_, AlertingServices>,
    Json(upload): Json<RuleFileUpload>,
) -> Result<Json<SavedRuleFile>, ServiceError> {
    let before = call.services.rules.rule_set();
    let file = call.services.rules.save(&upload, call.requester.name())?;

    // The file may also close a cycle with others, or repeat a group of theirs.
    let after = call.services.rules.rule_set();
    let known: HashSet<_> = before.warnings.iter().chain(&file.warnings).collect();
    let warnings: Vec<_> = file
        .warnings
        .iter()
        .chain(after.warnings.iter().filter(|it| !known.contains(it)))
        .cloned()
        .collect();
    let (groups, rules) = (file.groups.len(), file.rules().count());
    Ok(Json(SavedRuleFile { name: file.name.clone(), groups, rules, warnings }))
}

pub(crate) fn delete(
    call: &ServiceCall<'_, AlertingServices>,
    Json(file): Json<RuleFileName>,
) -> Result<Json<RuleFileName>, ServiceError> {
    call.services.rules.remove(&file.name, call.requester.name())?;
    Ok(Json(file))
}

const CHECK_MS_MAX: u64 = 2_000;
