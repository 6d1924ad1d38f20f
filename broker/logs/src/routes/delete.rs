//! Deleting lines, and listing the deletions.

use super::params::{UNIX_SECONDS_MAX, json_response, optional_time, with_engine};
use crate::LogServices;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::response;
use strobe_logql::DeleteRequest;
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DeleteParams {
    /// A stream selector with optional line filters.
    query: String,
    /// The start, inclusive: Unix seconds or RFC 3339.
    start: String,
    /// The end, exclusive. The default is now.
    end: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CancelParams {
    /// The ID of a deletion.
    request_id: String,
}

/// A deletion that has taken effect.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogDeletionReceipt {
    pub id: String,
    /// The brokers that have yet to apply it.
    pub warnings: Vec<String>,
}

pub(super) fn delete(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<DeleteParams>,
) -> Result<Json<LogDeletionReceipt>, ServiceError> {
    let start_ns = unambiguous_time("start", Some(&form.start))?.unwrap_or_default();
    let end_ns = unambiguous_time("end", form.end.as_deref())?;
    let id = &format!("{:016x}", getrandom::u64().map_err(ServiceError::unavailable)?);

    with_engine(call, |engine| {
        let now_ns = engine.now_ns;
        let end_ns = end_ns.unwrap_or(now_ns);
        let outcome =
            engine.delete(&DeleteRequest { id, query: &form.query, start_ns, end_ns, now_ns })?;
        Ok(Json(LogDeletionReceipt { id: outcome.id, warnings: outcome.warnings }))
    })
}

pub(super) fn delete_as_loki(
    call: &ServiceCall<'_, LogServices>,
    form: Form<DeleteParams>,
) -> Result<ApiResponse, ServiceError> {
    // Loki's response has no room for warnings.
    let Json(LogDeletionReceipt { id, warnings }) = delete(call, form)?;
    for warning in warnings {
        log::warn!("log deletion {id}: {warning}");
    }
    Ok(response::bytes(204, []))
}

pub(super) fn list(call: &ServiceCall<'_, LogServices>) -> Result<ApiResponse, ServiceError> {
    with_engine(call, |engine| Ok(json_response(engine.deletions()?.to_json())))
}

/// Loki waits a day before it deletes, and can cancel until then. Here it is always too late.
pub(super) fn cancel(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<CancelParams>,
) -> Result<ApiResponse, ServiceError> {
    let list = with_engine(call, |engine| Ok(engine.deletions()?))?;
    Err(match list.requests.iter().any(|status| status.deletion.id == form.request_id) {
        true => ServiceError::invalid("a deletion takes effect at once, and cannot be canceled"),
        false => ServiceError::not_found("there is no deletion with this request_id"),
    })
}

/// Refuses milliseconds and microseconds. As nanoseconds they would lie in 1970, and far too much would be deleted.
fn unambiguous_time(name: &str, text: Option<&str>) -> Result<Option<i64>, ServiceError> {
    match text.and_then(|text| text.parse::<u64>().ok()) {
        Some(number) if UNIX_SECONDS_MAX < number && number < UNIX_NS_MIN => {
            Err(bad_value(name, &number.to_string(), "Unix seconds or RFC 3339"))
        }
        _ => optional_time(name, text),
    }
}

/// In the year 1973.
const UNIX_NS_MIN: u64 = 100_000_000_000_000_000;
