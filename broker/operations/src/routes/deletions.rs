//! Prometheus' admin API for deleting series, which `strobe series` uses too.

use crate::OperationServices;
use crate::deletion_service::DeletionProgress;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::response;
use strobe_broker_base::http::time::{FAR_MS, GO_TIME_MAX, GO_TIME_MIN, moment, moment_ms};
use strobe_promql::LabelScope;
use strobe_store::TimeRange;
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct SeriesDeletionParams {
    /// A series selector.
    #[serde(rename = "match[]")]
    selectors: Vec<String>,
    /// Inclusive: Unix seconds or RFC 3339. Default: no bound.
    start: Option<String>,
    /// Inclusive. Default: now.
    end: Option<String>,
}

/// A deletion that is in force.
#[derive(Serialize, JsonSchema)]
pub(super) struct SeriesDeletionStatus {
    selectors: Vec<String>,
    /// Null without a bound.
    start: Option<String>,
    end: String,
    /// The brokers that may still have its samples in their files; 0 outside a cluster.
    waits_for: Vec<u64>,
}

pub(super) fn delete(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<SeriesDeletionParams>,
) -> Result<ApiResponse, ServiceError> {
    let time = |name: &str, text: Option<&str>, default_ms: i64| match text {
        None => Ok(default_ms),
        Some(GO_TIME_MIN) => Ok(-FAR_MS),
        Some(GO_TIME_MAX) => Ok(FAR_MS),
        Some(text) => {
            moment_ms(text).ok_or_else(|| bad_value(name, text, "Unix seconds or RFC 3339"))
        }
    };
    let start_ms = time("start", form.start.as_deref(), -FAR_MS)?;
    let end_ms = time("end", form.end.as_deref(), FAR_MS)?;
    let selectors = form.selectors.into_iter().map(|selector| within(call.scope(), selector));
    call.services
        .deletions
        .delete(selectors.collect::<Result<_, _>>()?, TimeRange { start_ms, end_ms })?;
    Ok(response::bytes(204, []))
}

/// Adds the matchers of a scope to a selector, which is replicated as text.
fn within(scope: &LabelScope, selector: String) -> Result<String, ServiceError> {
    if !scope.is_limited() {
        return Ok(selector);
    }
    let narrowed = match selector.split_once('{') {
        Some((metric, matchers)) => format!("{metric}{{{scope}, {matchers}"),
        None => format!("{selector}{{{scope}}}"),
    };

    // They may have landed in a comment.
    match scope.covers(&strobe_promql::selector(&narrowed).map_err(ServiceError::invalid)?) {
        true => Ok(narrowed),
        false => Err(ServiceError::invalid("with X-Scope-OrgID, a selector must have no comment")),
    }
}

pub(super) fn clean(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    call.services.deletions.clean().map(|()| response::bytes(204, []))
}

pub(super) fn list(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<Json<Vec<SeriesDeletionStatus>>, ServiceError> {
    let status = |DeletionProgress { record, waits_for }| SeriesDeletionStatus {
        start: (record.start_ms > 0).then(|| moment(record.start_ms)),
        end: moment(record.end_ms),
        selectors: record.selectors,
        waits_for,
    };
    Ok(Json(call.services.deletions.list()?.into_iter().map(status).collect()))
}
