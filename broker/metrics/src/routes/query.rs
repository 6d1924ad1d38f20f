//! Evaluates and formats PromQL expressions.

use super::limit::{LIMIT, ResultLimit};
use crate::mixed_series::MixedSeries;
use crate::routes::store_handler::QueryCall;
use strobe_broker_base::http::form::FormParams;
use strobe_broker_base::http::json::{self, JsonBody};
use strobe_broker_base::http::packed_answer::{PACKED_PARAM, PointRuns};
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::time;
use strobe_promql::{
    Deadline, QueryEngine, QueryLimits, QueryOutput, RawSeries, prettify, query_selections,
    regroup_histograms, regroup_histograms_in_order,
};
use strobe_store::{LOOKBACK_MS, TimeRange};
use strobe_wire::message::ApiResponse;

pub(crate) const INSTANT_PARAMS: &[RouteParam] = &[
    QUERY,
    RouteParam::text("time", "Unix seconds or RFC 3339. Default: now."),
    TIMEOUT,
    LOOKBACK,
    LIMIT,
    COUNT_SAMPLES,
];

pub(crate) fn instant(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    let (deadline, limit) = (deadline(call)?, ResultLimit::of(form)?);
    let at_ms = time::optional_time(form, "time")?.unwrap_or(query.now_ms);

    let output = engine(call)?.instant(form.required("query")?, at_ms, query.limits, deadline)?;
    warn_of_mixed_series(call, TimeRange { start_ms: at_ms, end_ms: at_ms }, 0)?;
    respond(call, output, limit)
}

pub(crate) const RANGE_PARAMS: &[RouteParam] = &[
    QUERY,
    RouteParam::text("start", "The start time: Unix seconds or RFC 3339.").required(),
    RouteParam::text("end", "The end time: Unix seconds or RFC 3339.").required(),
    RouteParam::text("step", "The resolution step: seconds, or a duration such as `1h30m`.")
        .required(),
    TIMEOUT,
    LOOKBACK,
    LIMIT,
    COUNT_SAMPLES,
    RouteParam::text("nocache", "With `1`, every step is computed, and the result is not cached."),
];

pub(crate) fn range(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let QueryCall { query, form, .. } = call;
    let (deadline, limit) = (deadline(call)?, ResultLimit::of(form)?);
    let start_ms = time::parse_time("start", form.required("start")?)?;
    let end_ms = time::parse_time("end", form.required("end")?)?;
    let step_ms = time::parse_duration("step", form.required("step")?)?;

    // The engine checks the range and the step against each other and against the limits.
    let (promql, range) = (form.required("query")?, TimeRange { start_ms, end_ms });
    let is_cached = !counts_samples(form) && !form.has_flag("nocache");
    let engine = engine(call)?.with_result_cache(is_cached);
    let output = engine.range(promql, range, step_ms, query.limits, deadline)?;
    warn_of_mixed_series(call, range, step_ms)?;
    respond(call, output, limit)
}

pub(crate) const FORMAT_PARAMS: &[RouteParam] = &[QUERY];

pub(crate) fn format(call: &QueryCall<'_>) -> Result<ApiResponse, ApiError> {
    let text = prettify(call.form.required("query")?)?;
    let mut body = JsonBody::success(usize::MAX);
    body.text(&text);
    call.respond(body)
}

fn warn_of_mixed_series(
    call: &QueryCall<'_>,
    steps: TimeRange,
    step_ms: i64,
) -> Result<(), ApiError> {
    let periods = call.query.mixed_series.map(MixedSeries::periods);
    let Some(periods) = periods.filter(|periods| !periods.is_empty()) else { return Ok(()) };

    let lookback_ms = lookback_ms(&call.form)?.unwrap_or(LOOKBACK_MS);
    let selections = query_selections(call.form.required("query")?, steps, step_ms, lookback_ms)?;
    for warning in periods.warnings(&selections, call.query)? {
        call.query.engine.store().note(warning);
    }
    Ok(())
}

fn respond(
    call: &QueryCall<'_>,
    mut output: QueryOutput,
    limit: ResultLimit,
) -> Result<ApiResponse, ApiError> {
    // Unless the operator has set a limit, an answer that viz can stream is bounded only by memory.
    let QueryLimits { output_bytes_max, memory_max, .. } = *call.query.limits;
    let may_stream = !call.query.is_answer_limited && call.form.has_flag(PACKED_PARAM);
    let bytes_max = output_bytes_max.max(if may_stream { memory_max / 2 } else { 0 });

    let mut runs = None;
    let found_count;
    let mut body;
    let has_histograms = call.query.engine.has_returned_histograms();
    if has_histograms && matches!(output, QueryOutput::Vector(_)) {
        let all = regroup_histograms_in_order(take_series(&mut output));
        found_count = all.len();
        body = json::histograms(&output, all.into_iter().take(limit.count_max), bytes_max);
    } else if has_histograms {
        let all = regroup_histograms(take_series(&mut output));
        found_count = all.len();
        body = json::histograms(&output, all.take(limit.count_max), bytes_max);
    } else {
        found_count = match &mut output {
            QueryOutput::Vector(series) => truncate(series, limit),
            QueryOutput::Matrix(series) => truncate(series, limit),
            QueryOutput::Scalar(_) | QueryOutput::Text(..) => 1,
        };
        body = match output {
            QueryOutput::Matrix(series) if may_stream && is_large(&series) => {
                runs.insert(PointRuns::default()).pack(series, bytes_max)
            }
            _ => json::output(&output, bytes_max),
        };
    }
    if counts_samples(&call.form) {
        body.raw(&format!(r#","samplesRead":{}"#, call.query.engine.samples_read()));
    }
    let response = limit.respond(call, body, found_count)?;
    Ok(match runs {
        Some(runs) => runs.finish(&response),
        None => response,
    })
}

fn is_large(matrix: &[RawSeries]) -> bool {
    matrix.iter().map(|series| series.times.len()).sum::<usize>() > UNPACKED_POINTS_MAX
}

fn counts_samples(form: &FormParams) -> bool {
    form.optional("count_samples") == Some("true")
}

fn take_series(output: &mut QueryOutput) -> Vec<RawSeries> {
    match output {
        QueryOutput::Vector(series) => series
            .drain(..)
            .map(|(labels, it)| RawSeries { labels, times: vec![it.at_ms], values: vec![it.value] })
            .collect(),
        QueryOutput::Matrix(series) => std::mem::take(series),
        QueryOutput::Scalar(_) | QueryOutput::Text(..) => Vec::new(),
    }
}

/// Returns how many series there were.
fn truncate<T>(series: &mut Vec<T>, limit: ResultLimit) -> usize {
    let found_count = series.len();
    series.truncate(limit.count_max);
    found_count
}

/// Returns the query's deadline, which the parameter `timeout` can only bring forward.
fn deadline<'a>(call: &QueryCall<'a>) -> Result<Deadline<'a>, ApiError> {
    let Some(timeout) = call.form.optional("timeout") else { return Ok(call.query.deadline) };
    // A negative timeout has passed already.
    let ms = u64::try_from(time::parse_duration("timeout", timeout)?).unwrap_or(0);
    Ok(call.query.deadline.within(ms))
}

/// Returns the query's engine, which may return histograms and has the request's lookback.
fn engine(call: &QueryCall<'_>) -> Result<QueryEngine, ApiError> {
    Ok(call.query.engine.returning_histograms().with_lookback(lookback_ms(&call.form)?))
}

fn lookback_ms(form: &FormParams) -> Result<Option<i64>, ApiError> {
    let text = form.optional("lookback_delta");
    let asked_ms = text.map(|text| time::parse_duration("lookback_delta", text)).transpose()?;

    // As in Prometheus, what is not positive stands for the default.
    Ok(asked_ms.filter(|ms| *ms > 0).map(|ms| ms.min(LOOKBACK_MS_MAX)))
}

/// A century. It keeps sums of times far from overflowing.
const LOOKBACK_MS_MAX: i64 = 36_500 * 86_400_000;
const LOOKBACK: RouteParam = RouteParam::text(
    "lookback_delta",
    "How far an instant selector looks back for a sample: seconds, or a duration. Default: `5m`.",
);
/// About 8 MB of JSON.
const UNPACKED_POINTS_MAX: usize = 250_000;
const QUERY: RouteParam = RouteParam::text("query", "The PromQL expression.").required();
const TIMEOUT: RouteParam = RouteParam::text(
    "timeout",
    "Lowers the broker's query timeout: seconds, or a duration such as `500ms`.",
);
const COUNT_SAMPLES: RouteParam = RouteParam::flag(
    "count_samples",
    "With `true`, the response's `samplesRead` is the number of samples that the query has read.",
);
