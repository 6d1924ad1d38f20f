//! Prometheus' lists of rules and of their alerts, as Grafana reads them.

use super::rule_selection::{self, RuleSelection, page_token};
use super::ruler::{RulerTenant, namespaces};
use crate::AlertingServices;
use crate::rule_service::GroupStatus;
use crate::rules::rule_set::{RuleFileOrigin, RuleSet};
use crate::visibility::VisibleRule;
use serde_json::{Value, json};
use std::time::Duration;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_broker_base::http::time::go_time;
use strobe_rules::rule_file::{RuleGroup, RuleKind};
use strobe_rules::rule_state::ActiveAlert;
use strobe_wire::message::ApiResponse;

pub(crate) const PARAMS: &[RouteParam] = rule_selection::PARAMS;

/// A group, with the name of its file in a list.
struct FiledGroup<'a> {
    file: &'a str,
    origin: RuleFileOrigin,
    group: &'a RuleGroup,
}

pub(crate) fn groups(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    // Grafana asks its Loki data source for these too, and would list them twice.
    let is_grafana = call.requester.origin().user_agent.starts_with("Grafana/");
    list_groups(call, |rule_set| {
        let mut groups = all_groups(rule_set);
        groups.retain(|filed| !is_grafana || !filed.group.fits_ruler());
        groups
    })
}

pub(crate) fn log_groups(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let tenant = RulerTenant::of(call)?;
    list_groups(call, |rule_set| ruler_groups(rule_set, &tenant))
}

pub(crate) fn alerts(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    list_alerts(call, all_groups)
}

pub(crate) fn log_alerts(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let tenant = RulerTenant::of(call)?;
    list_alerts(call, |rule_set| ruler_groups(rule_set, &tenant))
}

fn all_groups(rule_set: &RuleSet) -> Vec<FiledGroup<'_>> {
    let of_files = rule_set.files.iter().flat_map(|file| {
        let origin = file.source.origin;
        file.parsed.groups.iter().map(move |group| FiledGroup { file: &group.file, origin, group })
    });
    of_files.collect()
}

fn ruler_groups<'a>(rule_set: &'a RuleSet, tenant: &RulerTenant) -> Vec<FiledGroup<'a>> {
    let of_namespaces = namespaces(rule_set, tenant).into_iter().flat_map(|namespace| {
        let origin = namespace.file.source.origin;
        namespace.groups().map(move |group| FiledGroup { file: namespace.name, origin, group })
    });
    of_namespaces.collect()
}

fn list_groups(
    call: &ServiceCall<'_, AlertingServices>,
    select: impl Fn(&RuleSet) -> Vec<FiledGroup<'_>>,
) -> Result<ApiResponse, ServiceError> {
    let selection = RuleSelection::of(call.form)?;
    let rule_set = call.services.rules.rule_set();
    let published = call.services.rules.state_of(&rule_set)?;
    let all = select(&rule_set).into_iter();

    let (mut groups, mut awaited_token) = (Vec::new(), selection.first_token);
    for FiledGroup { file, origin, group } in
        all.filter(|it| selection.has_group(it.file, it.group))
    {
        if awaited_token.is_some_and(|token| token != page_token(group)) {
            continue;
        }

        let status = published.status(group);
        let rules = status.state.rules().iter().enumerate().filter_map(|(index, state)| {
            let rule = VisibleRule::of(state, origin, call.scope())?;
            selection.has_rule(state.definition()).then(|| rule_json(rule, &status, index, call))
        });
        let rules: Vec<_> = rules.collect();
        if rules.is_empty() {
            continue;
        }

        // Only a group that is shown gives or takes a token, so none tells of a hidden group.
        awaited_token = None;
        if groups.len() == selection.groups_max {
            return Ok(success("groups", &groups, Some(page_token(group))));
        }

        // `json!` would copy the list.
        let mut entry = json!({
            "name": group.name,
            "file": file,
            "interval": seconds(rule_set.interval_ms(group)),
            "limit": group.limit,
            "evaluationTime": status.duration.as_secs_f64(),
            "lastEvaluation": go_time(status.evaluated_ms),
        });
        entry["rules"] = rules.into();
        groups.push(entry.to_string());
    }

    // An empty page would look like the end of the list.
    if awaited_token.is_some() {
        return Err(ServiceError::invalid(
            "the group of this `group_next_token` no longer exists; start again from the first page",
        ));
    }
    Ok(success("groups", &groups, None))
}

fn list_alerts(
    call: &ServiceCall<'_, AlertingServices>,
    select: impl Fn(&RuleSet) -> Vec<FiledGroup<'_>>,
) -> Result<ApiResponse, ServiceError> {
    let rule_set = call.services.rules.rule_set();
    let published = call.services.rules.state_of(&rule_set)?;
    let mut alerts = Vec::new();
    for FiledGroup { origin, group, .. } in select(&rule_set) {
        let status = published.status(group);
        let rules = status.state.rules().iter();
        for rule in rules.filter_map(|it| VisibleRule::of(it, origin, call.scope())) {
            alerts.extend(rule.alerts().map(|alert| alert_json(rule, alert).to_string()));
        }
    }
    Ok(success("alerts", &alerts, None))
}

fn rule_json(
    state: VisibleRule<'_>,
    status: &GroupStatus,
    index: usize,
    call: &ServiceCall<'_, AlertingServices>,
) -> Value {
    let rule = state.definition();
    let health = match state.last_error() {
        Some(_) => "err",
        None if status.evaluated_ms.is_none() || state.partial_reason().is_some() => "unknown",
        None => "ok",
    };
    let mut entry = json!({
        "type": "recording",
        "name": rule.name,
        "query": rule.expression,
        "labels": rule.labels,
        "health": health,
        "evaluationTime": status.rule_durations.get(index).map_or(0.0, Duration::as_secs_f64),
        "lastEvaluation": go_time(status.evaluated_ms),
    });
    if let Some(why) = state.last_error() {
        entry["lastError"] = why.into();
    }

    // Clients know three states. An unknown alert keeps its last one, and has the reason in a field of its own.
    if rule.kind == RuleKind::Alerting {
        let worst = state.alerts().max_by_key(|alert| alert.fired_ms);
        let shown_count = if call.form.has_flag("exclude_alerts") { 0 } else { usize::MAX };
        entry["type"] = "alerting".into();
        entry["state"] = worst.map_or("inactive", ActiveAlert::state_name).into();
        entry["duration"] = seconds(rule.for_ms);
        entry["keepFiringFor"] = seconds(rule.keep_firing_for_ms);
        entry["annotations"] = json!(rule.annotations);
        entry["alerts"] =
            state.alerts().take(shown_count).map(|alert| alert_json(state, alert)).collect();
    }
    entry
}

fn alert_json(rule: VisibleRule<'_>, alert: &ActiveAlert) -> Value {
    // Prometheus writes this value with an exponent of at least two digits, as in `1e+00`.
    let value = match format!("{:e}", alert.value).split_once('e') {
        Some((digits, exponent)) => format!("{digits}e{:+03}", exponent.parse().unwrap_or(0)),
        None => strobe_promql::number(alert.value),
    };
    let mut entry = json!({
        "labels": alert.labels,
        "annotations": alert.annotations,
        "state": alert.state_name(),
        "activeAt": go_time(Some(alert.active_ms)),
        "value": value,
    });

    if alert.cleared_ms.is_some() {
        entry["keepFiringSince"] = go_time(alert.cleared_ms).into();
    }
    if let Some(reason) = rule.unknown_reason(alert) {
        entry["unknownReason"] = reason.into();
    }
    entry
}

fn success(key: &str, items: &[String], next_token: Option<String>) -> ApiResponse {
    let next =
        next_token.map(|token| format!(r#","groupNextToken":"{token}""#)).unwrap_or_default();
    response::new(
        200,
        response::JSON,
        format!(r#"{{"status":"success","data":{{"{key}":[{}]{next}}}}}"#, items.join(",")),
    )
}

fn seconds(duration_ms: i64) -> Value {
    if duration_ms % 1000 == 0 {
        json!(duration_ms / 1000)
    } else {
        json!(duration_ms as f64 / 1000.0)
    }
}
