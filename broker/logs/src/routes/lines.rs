//! Strobe's own routes for lines: pages that continue exactly, and the context of lines.

use super::line_schemas::{ContextListBody, PageBody};
use super::params::{self, DEFAULT_LIMIT, HOUR_NS, RangeParams, with_engine};
use crate::LogServices;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_logql::{ContextQuery, PageQuery, parse_key};
use strobe_wire::logs::LogLabel;

#[derive(Deserialize, JsonSchema)]
pub(super) struct LinePageParams {
    /// A LogQL log query. The default range is the last hour.
    query: String,
    #[serde(flatten)]
    range: RangeParams,
    /// The most lines to return. The default is 100. A page has at most `broker.logs.query_lines_max`.
    limit: Option<usize>,
    /// `backward` (the default) or `forward`.
    direction: Option<String>,
    /// The key of the previous page's last line.
    after: Option<String>,
}

/// Asks for the neighbours of some lines in their streams.
#[derive(Deserialize, JsonSchema)]
pub(super) struct LogContextRequest {
    lines: Vec<LogLinePlace>,
    /// How many earlier lines to return for each.
    before: usize,
    /// How many later lines to return for each.
    after: usize,
}

/// Identifies a line by the fields that a query has returned for it.
#[derive(Deserialize, JsonSchema)]
struct LogLinePlace {
    stream: BTreeMap<String, String>,
    key: String,
}

pub(super) fn page(
    call: &ServiceCall<'_, LogServices>,
    Form(form): Form<LinePageParams>,
) -> Result<Json<PageBody>, ServiceError> {
    with_engine(call, |engine| {
        let range = form.range.resolve(engine.now_ns, HOUR_NS)?;
        Ok(Json(PageBody(engine.page(&PageQuery {
            query: &form.query,
            start_ns: range.start,
            end_ns: range.end,
            limit: form.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, engine.limits.lines_max),
            direction: params::direction(form.direction.as_deref())?,
            after: form.after.as_deref().map(parse_key).transpose()?,
        })?)))
    })
}

pub(super) fn context(
    call: &ServiceCall<'_, LogServices>,
    Json(request): Json<LogContextRequest>,
) -> Result<Json<ContextListBody>, ServiceError> {
    let LogContextRequest { lines, before, after } = request;
    with_engine(call, |engine| {
        let mut contexts = Vec::new();
        let mut bytes = 0;
        for LogLinePlace { stream, key } in &lines {
            let stream =
                &Vec::from_iter(stream.iter().map(|(name, value)| LogLabel::new(name, value)));
            let context =
                engine.context(&ContextQuery { stream, key: parse_key(key)?, before, after })?;

            // The client asks again for the lines that are left out.
            bytes += context.to_json().len();
            if bytes > engine.limits.output_bytes_max && !contexts.is_empty() {
                break;
            }
            contexts.push(context);
            if !engine.deadline.elapsed_ms().is_ok_and(|ms| ms < CONTEXT_TURN_MS) {
                break;
            }
        }
        Ok(Json(ContextListBody { contexts }))
    })
}

const CONTEXT_TURN_MS: u64 = 500;
