//! Tails: a GET returns the latest lines and a cursor, and a POST returns what has arrived since a cursor.

use super::line_schemas::TailBody;
use super::params::{DEFAULT_LIMIT, HOUR_NS, label_encoding, optional_time, with_engine};
use crate::LogServices;
use schemars::JsonSchema;
use serde::Deserialize;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::system::clock::wall_ms;
use strobe_logql::{TailPage, TailQuery};
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(super) struct TailStartParams {
    /// A LogQL log query.
    query: String,
    /// No earlier stored line is returned. The default is an hour ago.
    start: Option<String>,
    /// How many stored lines to return first. The default is 100.
    limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct TailPollParams {
    /// The same query as at the start.
    query: String,
    /// The cursor of the previous response.
    cursor: String,
}

pub(super) fn begin(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<TailStartParams>,
) -> Result<Json<TailBody>, ServiceError> {
    with_engine(call, |engine| {
        let start_ns = optional_time("start", form.start.as_deref())?;
        Ok(Json(TailBody(engine.tail(&TailQuery {
            query: &form.query,
            cursor: None,
            start_ns: start_ns.unwrap_or(engine.now_ns - HOUR_NS),
            limit: form.limit.unwrap_or(DEFAULT_LIMIT),
        })?)))
    })
}

pub(super) fn poll(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<TailPollParams>,
) -> Result<Json<TailBody>, ServiceError> {
    let query = TailQuery { query: &form.query, cursor: Some(&form.cursor), start_ns: 0, limit: 0 };
    with_engine(call, |engine| Ok(Json(TailBody(engine.tail(&query)?))))
}

pub(super) fn begin_for_web_socket(
    call: &ServiceCall<'_, LogServices>,
    form: Form<TailStartParams>,
) -> Result<ApiResponse, ServiceError> {
    begin(call, form).map(|Json(TailBody(page))| for_web_socket(call, &page))
}

pub(super) fn poll_for_web_socket(
    call: &ServiceCall<'_, LogServices>,
    form: Form<TailPollParams>,
) -> Result<ApiResponse, ServiceError> {
    poll(call, form).map(|Json(TailBody(page))| for_web_socket(call, &page))
}

/// See [`strobe_broker_base::http::log_paths::LOKI_TAIL_PATH`] for the format.
fn for_web_socket(call: &ServiceCall<'_, LogServices>, page: &TailPage) -> ApiResponse {
    let head = format!("{} {}\n", if page.has_more { "more" } else { "wait" }, page.cursor);
    let message = page.to_loki_json(label_encoding(call), wall_ms().saturating_mul(1_000_000));
    response::bytes(200, [head.into_bytes(), message.unwrap_or_default()].concat())
}
