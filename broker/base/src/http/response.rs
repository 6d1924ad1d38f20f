//! Builds responses: text, JSON, bytes and errors.

use super::json::{self, JsonBody};
use super::query_error::ApiError;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use strobe_promql::{MemoryShortage, QueryError, QueryLimits};
use strobe_store::StoreError;
use strobe_wire::message::ApiResponse;

/// Why a request has failed.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Error")]
pub struct ErrorBody<'a> {
    error: &'a str,
    #[serde(rename = "errorType")]
    error_type: &'a str,
    status: ErrorStatus,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
enum ErrorStatus {
    Error,
}

/// Returns the response to a write: that the samples are durable, or why they are not.
pub fn written(result: Result<(), impl std::fmt::Display>) -> ApiResponse {
    match result {
        Ok(()) => no_content(),
        // A remote-write sender repeats the request after a 5xx.
        Err(why) => new(503, TEXT, why.to_string()),
    }
}

/// A successful response with a text, to which a line end is added.
pub fn text(text: &str) -> ApiResponse {
    text_with_status(200, text)
}

/// A response with one line of plain text.
pub fn text_with_status(status: u16, text: &str) -> ApiResponse {
    new(status, TEXT, format!("{text}\n"))
}

/// A successful response with JSON.
pub fn json(value: &Value) -> ApiResponse {
    new(200, JSON, value.to_string())
}

/// A successful response with JSON that is written without building a [`Value`] first.
pub fn serialized(value: &impl Serialize) -> ApiResponse {
    match serde_json::to_vec(value) {
        Ok(body) => new(200, JSON, body),
        Err(why) => error(500, "internal", &format!("the answer cannot be written as JSON: {why}")),
    }
}

/// Puts JSON into the envelope of Prometheus' API.
pub fn success(data: &dyn std::fmt::Display, warnings: &[String]) -> ApiResponse {
    let warnings = if warnings.is_empty() {
        String::new()
    } else {
        format!(r#","warnings":{}"#, Value::from(warnings))
    };
    new(200, JSON, format!(r#"{{"status":"success","data":{data}{warnings}}}"#))
}

/// A response with a binary body.
pub fn bytes(status: u16, body: impl Into<Vec<u8>>) -> ApiResponse {
    new(status, "application/octet-stream", body)
}

/// An error with the keys of Prometheus's, in alphabetical order. Audit entries quote it in this form.
pub fn error(status: u16, kind: &str, why: &str) -> ApiResponse {
    let body = ErrorBody { error: why, error_type: kind, status: ErrorStatus::Error };
    new(status, JSON, serde_json::to_vec(&body).unwrap_or_default())
}

/// Makes a response of the body, unless it has grown too large.
pub fn within_limit(body: JsonBody, limits: &QueryLimits) -> Result<ApiResponse, ApiError> {
    // Writing stopped soon after the limit, so the whole answer may have been longer than this.
    let found = body.length();
    let bytes_max = body.bytes_max();
    let is_setting = bytes_max == limits.output_bytes_max;

    match body.finish() {
        Some(text) => Ok(new(200, JSON, text)),
        None => Err(ApiError::Query(QueryError::Limit {
            what: "bytes of the answer",
            found: u64::try_from(found).unwrap_or(u64::MAX),
            name: if is_setting { "broker.query_answer" } else { "half of broker.query_memory" },
            max: u64::try_from(bytes_max).unwrap_or(u64::MAX),
            advice: "use a larger step, a shorter range or fewer series, or raise the limit",
        })),
    }
}

/// The response to a write that has succeeded.
pub fn no_content() -> ApiResponse {
    new(204, TEXT, "")
}

/// The response to a failed query, with the status and `errorType` that Prometheus would send.
pub fn query_failure(error: &ApiError) -> ApiResponse {
    let (status, kind) = match error {
        ApiError::BadRequest(_) | ApiError::Query(QueryError::Parse(_)) => (400, "bad_data"),
        ApiError::NotFound(_) => (404, "not_found"),
        ApiError::Query(QueryError::Memory { shortage: MemoryShortage::Contended, .. }) => {
            (503, "unavailable")
        }
        // A bad pattern is noticed by the store, but it is the query's fault.
        ApiError::Query(
            QueryError::Execution(_)
            | QueryError::Unsupported(_)
            | QueryError::Limit { .. }
            | QueryError::Memory { .. }
            | QueryError::Store(StoreError::Pattern { .. }),
        ) => (422, "execution"),
        ApiError::Query(QueryError::Timeout { .. }) => (503, "timeout"),
        ApiError::Query(QueryError::Abandoned) => (503, "canceled"),
        ApiError::Query(QueryError::Store(_) | QueryError::Internal(_)) => (503, "unavailable"),
    };
    prometheus_error(status, kind, &error.to_string())
}

/// An error exactly as Prometheus writes it, with `status` as its first key.
pub fn prometheus_error(status: u16, kind: &str, why: &str) -> ApiResponse {
    new(status, JSON, json::error(kind, why))
}

/// A response with any status, content type and body.
pub fn new(status: u16, content_type: &str, body: impl Into<Vec<u8>>) -> ApiResponse {
    ApiResponse { status, content_type: content_type.to_owned(), body: body.into() }
}

/// The content type of JSON.
pub const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=utf-8";
