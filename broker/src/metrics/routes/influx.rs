//! Receives Influx line protocol. Errors have the fields of both versions of that API.

use super::write::{check_loop, origin_of};
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::http::form::FormParams;
use crate::http::param::RouteParam;
use crate::http::pushed_body::{decompress, expand_within};
use crate::http::requester::Requester;
use crate::http::response::{self, JSON, text_with_status};
use crate::metrics::MetricServices;
use crate::metrics::remote_write::expanded_bytes_max;
use crate::metrics::write_outcome::WriteOutcome;
use crate::system::clock::wall_ms;
use crate::system::request_memory::REQUEST_MEMORY;
use serde_json::json;
use strobe_formats::line_metrics::influx::{InfluxPolicy, decode, unit_ns};
use strobe_formats::remote_write::WrittenLabel;
use strobe_formats::remote_write::builder::ExpansionError;
use strobe_wire::message::{ApiRequest, ApiResponse};

pub(super) const WRITE_PARAMS: &[RouteParam] = &[
    RouteParam::text("db", "The value of the label `db`."),
    RouteParam::text("bucket", "The same."),
    RouteParam::text(
        "precision",
        "The unit of timestamps: ns, us, ms, s, m, h or auto. Default: ns, and auto in version 3.",
    ),
];

pub(super) fn write(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    Ok(match store(call) {
        Ok(WriteOutcome::Stored | WriteOutcome::Superseded) => response::no_content(),
        Ok(WriteOutcome::Refused(refusal)) => {
            let advice = if refusal.has_old_samples {
                "; check `precision`, whose default is ns"
            } else {
                ""
            };

            // These words tell Telegraf not to send the batch again.
            failure(400, &format!("partial write: {}{advice}", refusal.text()))
        }
        Ok(WriteOutcome::Failed(why)) => failure(503, &why),
        Err(failed) => failure(failed.status, &String::from_utf8_lossy(failed.body.trim_ascii())),
    })
}

pub(super) const QUERY_PARAMS: &[RouteParam] = &[RouteParam::text("q", "The statement.")];

pub(super) fn query(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let statement = call.form.optional("q").unwrap_or_default().to_ascii_lowercase();
    Ok(if statement.split_whitespace().take(2).eq(["create", "database"]) {
        response::json(&json!({"results": [{"statement_id": 0}]}))
    } else {
        failure(400, "InfluxQL is not supported; use PromQL at /api/v1/query")
    })
}

/// Some Influx clients can send a password only in the URL.
pub(crate) fn requester_with_password(
    request: &ApiRequest,
    requester: &Requester,
) -> Option<Requester> {
    if !matches!(&*request.path, "/write" | "/query") || requester.authorization().is_some() {
        return None;
    }
    let login = format!("Bearer {}", FormParams::of_query_string(request).ok()?.optional("p")?);
    Some(requester.clone().with_authorization(Some(login)))
}

fn store(call: &ServiceCall<'_, MetricServices>) -> Result<WriteOutcome, ApiResponse> {
    let writes = &call.services.writes;
    check_loop(writes, call.requester)?;
    let database = call.form.optional("db").or_else(|| call.form.optional("bucket"));
    let unstated = if call.request.path == THIRD_VERSION_PATH { "auto" } else { "ns" };
    let policy = InfluxPolicy {
        now_ms: wall_ms(),
        unit_ns: unit_ns(call.form.optional("precision").unwrap_or(unstated))
            .ok_or_else(|| text_with_status(400, "invalid precision; use ns, us, ms, s, m or h"))?,
        label: database.filter(|it| !it.is_empty()).map(|value| WrittenLabel { name: "db", value }),
        plain_field: None,
        expanded_bytes_max: expanded_bytes_max(),
    };

    let mut memory = REQUEST_MEMORY.lease();
    let body = decompress(call.request, &mut memory)?;
    let decode =
        |expanded_bytes_max| decode(&body, InfluxPolicy { expanded_bytes_max, ..policy }).ok();
    let lines = expand_within(&mut memory, &body, policy.expanded_bytes_max, decode)?;
    let lines = lines.ok_or_else(|| text_with_status(413, &ExpansionError.to_string()))?;
    Ok(writes.route_lines(lines, &origin_of(call.requester)?))
}

fn failure(status: u16, why: &str) -> ApiResponse {
    let code = match status {
        413 => "request too large",
        415 => "unsupported media type",
        500.. => "unavailable",
        _ => "invalid",
    };
    response::new(status, JSON, json!({"code": code, "error": why, "message": why}).to_string())
}

pub(super) const THIRD_VERSION_PATH: &str = "/api/v3/write_lp";
