//! The type, help and unit of scraped metrics, and of OpenTelemetry's.

use super::types::TargetFilter;
use crate::ScrapeService;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_broker_metrics::routes::metadata::KNOWN;
use strobe_promql::LabelScope;
use strobe_wire::message::ApiResponse;

pub(super) const PARAMS: &[RouteParam] = &[
    RouteParam::text("match_target", "List only the targets that match this selector."),
    RouteParam::text("metric", "List only this metric."),
    RouteParam::number("limit", "The maximum number of entries to list."),
];

/// Answers `/api/v1/metadata`, with the host metrics too. Returns `None` if there are only those.
pub fn by_metric(
    service: &ScrapeService,
    form: &FormParams,
    scope: &LabelScope,
) -> Option<ApiResponse> {
    let wanted = form.optional("metric").unwrap_or_default();
    let report = Some(service.cluster_report(TargetFilter::none(), scope, Some(wanted)))
        .filter(|report| report.list.is_configured || !report.metadata.is_empty())?;
    let mut all: BTreeMap<&str, BTreeSet<[&str; 3]>> = BTreeMap::new();
    for entry in report.metadata.iter().flat_map(|shared| &shared.metrics) {
        all.entry(&entry.metric).or_default().insert(entry.texts.each_ref().map(String::as_str));
    }
    for (name, kind, help) in KNOWN.iter().filter(|it| wanted.is_empty() || it.0 == wanted) {
        all.entry(name).or_insert_with(|| [[*kind, *help, ""]].into());
    }
    let data: Value = all
        .into_iter()
        .take(limit(form).ok()?)
        .map(|(name, variants)| (name, Value::from_iter(variants.into_iter().map(describe))))
        .collect();
    Some(response::success(&data, &report.gaps))
}

pub(super) fn by_target(
    call: &ServiceCall<'_, ScrapeService>,
) -> Result<ApiResponse, ServiceError> {
    let wanted = call.form.optional("metric").unwrap_or_default();
    let selector = LabelScope::from_stored(call.form.optional("match_target").unwrap_or_default())
        .map_err(ServiceError::invalid)?;
    let report = call.services.cluster_report(TargetFilter::none(), call.scope(), Some(wanted));
    let pairs = report.metadata.iter().flat_map(|shared| {
        let targets = shared
            .targets
            .iter()
            .filter(|labels| selector.allows(|name| labels.0.get(name).map(String::as_str)));
        targets.flat_map(|labels| shared.metrics.iter().map(move |entry| (labels, entry)))
    });

    let mut text = String::new();
    for (labels, entry) in pairs.take(limit(call.form)?) {
        let mut row = describe(entry.texts.each_ref().map(String::as_str));
        row["target"] = json!(labels);
        if wanted.is_empty() {
            row["metric"] = json!(entry.metric);
        }
        text += &format!("{row},");
        if text.len() > RESPONSE_BYTES_MAX {
            return Err(ServiceError::refused(
                "the response is too large; set `match_target`, `metric` or `limit`",
            ));
        }
    }
    Ok(response::success(&format_args!("[{}]", text.trim_end_matches(',')), &report.gaps))
}

fn describe([kind, help, unit]: [&str; 3]) -> Value {
    json!({ "type": kind, "help": help, "unit": unit })
}

/// A negative limit is none.
fn limit(form: &FormParams) -> Result<usize, ServiceError> {
    let text = form.optional("limit").unwrap_or("-1");
    let limit: isize = text.parse().map_err(|_| bad_value("limit", text, "a number"))?;
    Ok(usize::try_from(limit).unwrap_or(usize::MAX))
}

const RESPONSE_BYTES_MAX: usize = 64 << 20;
