//! Loki's `query`, `query_range`, `format_query` and `status/buildinfo`.

use super::params::{
    self, DEFAULT_LIMIT, HOUR_NS, RangeParams, json_response, label_encoding, with_engine,
};
use crate::LogServices;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use strobe_broker_base::http::body::Form;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::response;
use strobe_logql::{InstantQuery, RangeQuery, is_log_query, syntax};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct InstantParams {
    /// A LogQL metric query.
    query: String,
    /// The evaluation time: Unix nanoseconds or seconds, or RFC 3339. The default is now.
    time: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RangeQueryParams {
    /// A LogQL query. The default range is the last hour.
    query: String,
    #[serde(flatten)]
    range: RangeParams,
    /// The time between the points of a metric query: seconds, or a duration.
    step: Option<String>,
    /// The least time between the lines of a log query.
    interval: Option<String>,
    /// The most lines to return. The default is 100.
    limit: Option<usize>,
    /// `backward` (the default) or `forward`.
    direction: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct FormatParams {
    /// A LogQL query.
    query: String,
}

pub(super) fn instant(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<InstantParams>,
) -> Result<ApiResponse, ServiceError> {
    with_engine(call, |engine| {
        let answer = engine.query(&InstantQuery {
            query: &form.query,
            time_ns: params::optional_time("time", form.time.as_deref())?.unwrap_or(engine.now_ns),
            limit: DEFAULT_LIMIT,
            direction: params::direction(None)?,
        })?;
        Ok(json_response(answer.to_json(label_encoding(call))?))
    })
}

pub(super) fn range(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<RangeQueryParams>,
) -> Result<ApiResponse, ServiceError> {
    if form.limit == Some(0) && is_log_query(&form.query)? {
        return Err(bad_value("limit", "0", "greater than zero"));
    }
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, HOUR_NS)?;
        let answer = engine.query_range(&RangeQuery {
            query: &form.query,
            start_ns: range.start,
            end_ns: range.end,
            step_ns: params::step_ns(form.step.as_deref(), &range)?,
            interval_ns: params::optional_duration("interval", form.interval.as_deref())?,
            limit: form.limit.unwrap_or(DEFAULT_LIMIT),
            direction: params::direction(form.direction.as_deref())?,
        })?;
        Ok(json_response(answer.to_json(label_encoding(call))?))
    })
}

pub(super) fn format(
    _: &ServiceCall<'_, LogServices>,
    Form(form): Form<FormatParams>,
) -> Result<ApiResponse, ServiceError> {
    let expr = syntax::parse(&form.query).map_err(ServiceError::invalid)?;
    Ok(response::json(&json!({ "status": "success", "data": expr.to_string() })))
}

pub(super) fn build_info(_: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    Ok(response::json(&json!({
        "version": LOKI_VERSION,
        "revision": concat!("strobe-", env!("CARGO_PKG_VERSION")),
        "branch": "",
        "buildDate": "",
        "buildUser": "",
        "goVersion": "",
    })))
}

/// Clients choose their features by this version.
const LOKI_VERSION: &str = "3.4.0";
