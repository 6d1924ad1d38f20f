//! `/api/v1/status/tsdb`: which metrics and labels use the series.

use super::labels::selectors;
use super::store_handler::QueryCall;
use serde_json::json;
use strobe_broker_base::http::json::JsonBody;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::response;
use strobe_promql::QueryError;
use strobe_store::TimeRange;
use strobe_wire::message::ApiResponse;

pub(super) const PARAMS: &[RouteParam] = &[
    RouteParam::number("limit", "The length of each list, up to 10000. Default: 10."),
    RouteParam::list("match[]", "One series selector. Default: all series."),
];

pub(super) fn status(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    let Ok(limit @ 1..=10_000) = form.optional("limit").map_or(Ok(10), str::parse) else {
        return Err(ApiError::BadRequest("limit must be a number from 1 to 10000".to_owned()));
    };
    let [matchers] = &selectors(form)?[..] else {
        return Err(ApiError::BadRequest("only one match[] is allowed".to_owned()));
    };

    let range = TimeRange { start_ms: query.now_ms - ACTIVE_MS, end_ms: i64::MAX };
    let usage =
        query.engine.store().series_usage(&query.engine.scope().narrow(matchers), range, limit);
    let usage = usage.map_err(QueryError::from)?;
    let data = json!({
        "headStats": {
            "numSeries": usage.series,
            "numLabelPairs": usage.label_pairs,
            "chunkCount": 0,
            "minTime": range.start_ms,
            "maxTime": query.now_ms,
        },
        "seriesCountByMetricName": usage.series_by_metric,
        "labelValueCountByLabelName": usage.values_by_label,
        "memoryInBytesByLabelName": usage.bytes_by_label,
        "seriesCountByLabelValuePair": usage.series_by_pair,
    });

    let mut body = JsonBody::success(query.limits.output_bytes_max);
    body.raw(&data.to_string());
    if query.engine.has_peers() {
        body.warnings(&[
            "these are the series of one broker; the others of the cluster have their own"
                .to_owned(),
        ]);
    }
    response::within_limit(body, query.limits)
}

/// As long as a series counts against the limits.
const ACTIVE_MS: i64 = 20 * 60_000;
