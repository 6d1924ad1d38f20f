//! Receives Influx line protocol. Errors have the fields of both versions of that API.

use super::write::{check_loop, origin_of};
use crate::MetricServices;
use crate::influx_points::{self, PointContext, StoredPoints};
use crate::write_outcome::WriteOutcome;
use crate::write_service::WriteService;
use serde_json::json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::pushed_body::decompress;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::http::response::{self, JSON, text_with_status};
use strobe_broker_base::system::clock::wall_ns;
use strobe_broker_base::system::request_memory::REQUEST_MEMORY;
use strobe_formats::line_metrics::TextPoint;
use strobe_formats::line_metrics::influx::unit_ns;
use strobe_wire::message::{ApiRequest, ApiResponse};

/// The parameters of InfluxDB's write routes.
pub const WRITE_PARAMS: &[RouteParam] = &[
    RouteParam::text("db", "The value of the label `db`."),
    RouteParam::text("bucket", "The same."),
    RouteParam::text(
        "precision",
        "The unit of timestamps: ns, us, ms, s, m, h or auto. Default: ns, and auto in version 3.",
    ),
];

/// Stores a request's numbers. `store_texts` gets the points that have strings, and the body that they are from, and
/// says if it has rejected some.
pub fn write<S>(
    writes: &WriteService,
    call: &ServiceCall<'_, S>,
    store_texts: impl FnOnce(&[TextPoint], &[u8]) -> Result<Option<String>, ApiResponse>,
) -> ApiResponse {
    match store(writes, call, store_texts) {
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
    }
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

/// Reads the points that another broker has passed on. That one stores their strings.
pub(super) fn of_peer(call: &ServiceCall<'_, MetricServices>) -> Result<ApiResponse, ServiceError> {
    let stored = influx_points::store_passed(&call.services.writes, &call.request.body);
    stored.ok_or_else(|| ServiceError::invalid("a forwarded write is malformed"))
}

/// Some Influx clients can send a password only in the URL.
pub fn requester_with_password(request: &ApiRequest, requester: &Requester) -> Option<Requester> {
    if !matches!(&*request.path, "/write" | "/query") || requester.authorization().is_some() {
        return None;
    }
    let login = format!("Bearer {}", FormParams::of_query_string(request).ok()?.optional("p")?);
    Some(requester.clone().with_authorization(Some(login)))
}

fn store<S>(
    writes: &WriteService,
    call: &ServiceCall<'_, S>,
    store_texts: impl FnOnce(&[TextPoint], &[u8]) -> Result<Option<String>, ApiResponse>,
) -> Result<WriteOutcome, ApiResponse> {
    check_loop(writes, call.requester)?;
    let origin = origin_of(call.requester)?;
    let database = call.form.optional("db").or_else(|| call.form.optional("bucket"));
    let unstated = if call.request.path == THIRD_VERSION_PATH { "auto" } else { "ns" };
    let precision = unit_ns(call.form.optional("precision").unwrap_or(unstated));
    let context = PointContext {
        now_ns: wall_ns(),
        unit_ns: precision
            .ok_or_else(|| text_with_status(400, "invalid precision; use ns, us, ms, s, m or h"))?,
        database: database.filter(|it| !it.is_empty()).map(str::to_owned),
        tenant: origin.tenant.clone(),
    };

    let mut memory = REQUEST_MEMORY.lease();
    let body = decompress(call.request, &mut memory)?;
    let StoredPoints { samples, texts } = context.route(writes, &body, &origin, &mut memory)?;
    let has_lines = !texts.is_empty() && !matches!(samples, WriteOutcome::Failed(_));
    let rejection = if has_lines { store_texts(&texts, &body)? } else { None };
    let rejection = rejection.map(|why| WriteOutcome::malformed(format!("strings: {why}")));
    Ok(WriteOutcome::join([samples].into_iter().chain(rejection)))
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

/// The write route of InfluxDB 3.
pub const THIRD_VERSION_PATH: &str = "/api/v3/write_lp";
