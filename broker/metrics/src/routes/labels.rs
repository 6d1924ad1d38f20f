//! Lists series, label names and label values.

use super::limit::{LIMIT, ResultLimit};
use crate::routes::store_handler::QueryCall;
use std::collections::BTreeSet;
use strobe_broker_base::http::form::{FormParams, percent_decode};
use strobe_broker_base::http::json::JsonBody;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::time;
use strobe_formats::escaped_name::decode_name;
use strobe_promql::{QueryError, selector};
use strobe_store::{LabelMatcher, LabelQuestion, PageDepth, TimeRange};
use strobe_wire::message::ApiResponse;
use strobe_wire::schema::Labels;

pub(crate) const SERIES_PARAMS: &[RouteParam] = &[MATCH.required(), START, END, LIMIT];

pub(crate) fn series(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    if form.all("match[]").next().is_none() {
        return Err(ApiError::BadRequest("no match[] parameter provided".to_owned()));
    }
    let (range, limit) = (time_range(form)?, ResultLimit::of(form)?);

    // A series may match several selectors, or be stored in several parts, and is listed once.
    let (mut all, mut bytes, mut dropped_count) = (BTreeSet::new(), 0, 0);
    for matchers in selectors(form)? {
        let matchers = query.engine.scope().narrow(&matchers);
        let store = query.engine.store_with_peers(
            &matchers,
            range,
            PageDepth::Names,
            query.limits,
            query.deadline,
        )?;
        let parts = store
            .select_existing(&matchers, range, &query.limits.store())
            .map_err(QueryError::from)?;
        for labels in parts.iter().flat_map(|part| (0..part.len()).map(|at| part.labels(at))) {
            // More would only take memory: the body is over its limit already, and will be refused.
            if query.limits.output_bytes_max < bytes {
                break;
            }
            let new_bytes = label_bytes(&labels);
            bytes += if all.insert(labels) { new_bytes } else { 0 };

            // The first in order are kept, so that every broker returns the same ones.
            if limit.count_max < all.len() {
                bytes -= all.pop_last().as_ref().map_or(0, label_bytes);
                dropped_count += 1;
            }
        }
    }

    let mut body = JsonBody::success(query.limits.output_bytes_max);
    body.list(all.iter(), |body, labels| {
        body.labels(labels.0.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    });
    limit.respond(call, body, all.len() + dropped_count)
}

fn label_bytes(labels: &Labels) -> usize {
    labels.0.iter().map(|(name, value)| name.len() + value.len()).sum()
}

pub(crate) const NAMES_PARAMS: &[RouteParam] = &[MATCH, START, END, LIMIT];

pub(crate) fn names(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    list_label_texts(call, None)
}

pub(crate) const VALUES_PARAMS: &[RouteParam] =
    &[RouteParam::text("name", "The label's name.").required(), MATCH, START, END, LIMIT];

pub(crate) fn values(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    // In a path, unlike in a form, '+' does not stand for a space.
    let name =
        percent_decode(call.path_param).map_err(|why| ApiError::BadRequest(why.to_string()))?;
    // Clients may also write a UTF-8 name in Prometheus's escaping, which begins with `U__`.
    let name = decode_name(&name).into_owned();
    if name.is_empty() {
        return Err(ApiError::BadRequest("invalid label name: it is empty".to_owned()));
    }

    list_label_texts(call, Some(name))
}

/// Lists the values of the label `values_of`, or the names of all labels.
fn list_label_texts(
    call: &QueryCall<'_>,
    values_of: Option<String>,
) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    let (range, limit) = (time_range(form)?, ResultLimit::of(form)?);

    // No series are selected for this, so it also works for more of them than a query may select.
    let question = LabelQuestion { values_of, bytes_max: query.limits.output_bytes_max };
    let mut all = Vec::new();
    for matchers in selectors(form)? {
        all.extend(query.engine.label_names_or_values(
            &question,
            &matchers,
            range,
            query.limits,
            query.deadline,
        )?);
    }
    all.sort();
    all.dedup();

    let mut body = JsonBody::success(query.limits.output_bytes_max);
    body.list(all.iter().take(limit.count_max), |body, text| body.text(text));
    limit.respond(call, body, all.len())
}

pub(super) fn selectors(form: &FormParams) -> Result<Vec<Vec<LabelMatcher>>, ApiError> {
    let found = form.all("match[]").map(selector).collect::<Result<Vec<_>, _>>()?;
    // A selector without matchers stands for all series.
    Ok(if found.is_empty() { vec![Vec::new()] } else { found })
}

fn time_range(form: &FormParams) -> Result<TimeRange, ApiError> {
    let start_ms = time::optional_bound(form, "start")?.unwrap_or(-time::FAR_MS);
    let end_ms = time::optional_bound(form, "end")?.unwrap_or(time::FAR_MS);
    if end_ms < start_ms {
        return Err(ApiError::BadRequest("end timestamp must not be before start time".to_owned()));
    }
    Ok(TimeRange { start_ms, end_ms })
}

const MATCH: RouteParam = RouteParam::list("match[]", "A series selector.");
const START: RouteParam = RouteParam::text("start", "Unix seconds or RFC 3339. Default: no bound.");
const END: RouteParam = RouteParam::text("end", "Unix seconds or RFC 3339. Default: no bound.");
