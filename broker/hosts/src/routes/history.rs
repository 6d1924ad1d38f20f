//! `/api/strobe/v1/history`: what a page of charts shows of a window of time, in one answer.
//!
//! The request names a host (or all, with one line a host), a window, the width in pixels, and a list of
//! terms. A term is a metric, whether its rate or its value is wanted, and how its series are aggregated.
//! All lines of the answer share one grid of at most two points a pixel:
//!
//! ```text
//! {"now_ms":ms,"from":ms,"step":ms,"count":n,"interval_ms":ms,"terms":[ {"eth0":[v,…,null],…}, … ]}
//! ```
//!
//! A metric of links or disks with the prefix `total:` stands for each host's total, in which stacked devices count
//! once. It is a prefix and not a key, so that an older broker answers with no lines instead of an error.
//!
//! A term is evaluated as PromQL, so that a chart agrees with a query. A point is the mean over its step,
//! because minima and maxima would not add up in stacked lines. Values have six significant digits, which
//! is all that a chart shows and halves the bytes.
//!
//! A point looks back further than its step, so that a late sample leaves no hole. Where no sample follows, the points
//! that only repeat older ones are dropped, so a line ends where the measurements do.

use crate::HostServices;
use crate::devices::DeviceChoice;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt::Write;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::json::JsonBody;
use strobe_broker_base::http::query_error::ApiError;
use strobe_broker_base::http::response;
use strobe_broker_base::http::time::FAR_MS;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_promql::{QueryOutput, RawSeries};
use strobe_store::TimeRange;
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiResponse, HostInfo};

/// The path at which a page of charts asks for its history.
pub const PATH: &str = "/api/strobe/v1/history";

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct HistoryRequest {
    /// A host's id. Default: all hosts.
    host: Option<String>,
    /// The length of a window that ends now. Otherwise `from_ms` and `to_ms` are needed.
    range_ms: Option<i64>,
    from_ms: Option<i64>,
    to_ms: Option<i64>,
    /// Width of a chart.
    pixels: i64,
    terms: Vec<ChartTerm>,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct ChartTerm {
    metric: String,
    how: TermFunction,
    agg: TermAggregation,
    by: Option<String>,
    #[serde(rename = "where")]
    only: Option<LabelFilter>,
}

#[derive(Deserialize, Clone, Copy, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
enum TermFunction {
    Rate,
    Value,
}

#[derive(Deserialize, Clone, Copy, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
enum TermAggregation {
    Sum,
    Avg,
    Max,
    Count,
}

/// A label and the regular expression it has to match, or must not.
#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct LabelFilter {
    label: String,
    #[serde(default)]
    not: bool,
    pattern: String,
}

// Only a schema: `evaluate` writes the response as text, so that it can stop at the size limit.
/// The series of a page of charts.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) struct HistoryResponse {
    status: String,
    data: ChartHistory,
    #[schemars(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// Says so if rollups have answered in place of raw samples.
    #[schemars(default, skip_serializing_if = "Vec::is_empty")]
    infos: Vec<String>,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct ChartHistory {
    now_ms: i64,
    /// The time of the first point, in ms.
    from: i64,
    /// The time between points, in ms.
    step: i64,
    count: i64,
    interval_ms: i64,
    /// For each term, its lines by the value of its `by` label.
    terms: Vec<BTreeMap<String, Vec<Option<f64>>>>,
}

/// The times of the answer's points, and how far each looks back.
#[derive(Clone, Copy)]
struct TimeGrid {
    range: TimeRange,
    step_ms: i64,
    interval_ms: i64,
    lookback_ms: i64,
    /// The time between the host's samples, or 0 for all hosts.
    sampled_every_ms: i64,
}

/// How a term reads the samples before each point.
#[derive(Clone, Copy)]
struct TermWindow {
    length_ms: i64,
    /// How many points before a gap only repeat samples that no longer stand.
    overrun_points: usize,
    /// How far beyond the grid the term is evaluated, to find where a line ends.
    beyond_ms: i64,
}

pub(crate) fn charts(call: &ServiceCall<'_, HostServices>) -> Result<ApiResponse, ServiceError> {
    let find_host = |id| call.services.hosts.find(id);
    Ok(call.services.queries.run_for(call, |query| answer(query, &call.request.body, find_host)))
}

/// Answers the request in `body`. `find_host` looks up the host that it names.
pub fn answer(
    query: &QueryContext<'_>,
    body: &[u8],
    find_host: impl FnOnce(HostId) -> Option<HostInfo>,
) -> ApiResponse {
    evaluate(query, body, find_host).unwrap_or_else(|why| response::query_failure(&why))
}

fn evaluate(
    query: &QueryContext<'_>,
    request_body: &[u8],
    find_host: impl FnOnce(HostId) -> Option<HostInfo>,
) -> Result<ApiResponse, ApiError> {
    let page: HistoryRequest = serde_json::from_slice(request_body)
        .map_err(|why| ApiError::BadRequest(format!("cannot parse the request: {why}")))?;
    if TERMS_MAX < page.terms.len() {
        return Err(ApiError::BadRequest(format!("more than {TERMS_MAX} terms")));
    }

    // Series carry no host id, so the host is needed for its instance and job, and for its interval.
    let info = match &page.host {
        None => None,
        Some(text) => {
            let id = text
                .parse()
                .map_err(|why| ApiError::BadRequest(format!("host {text:?}: {why}")))?;

            // A hidden host gets the answer of one that does not exist.
            let info = find_host(id).filter(|info| query.engine.scope().allows_host(&info.hello));
            Some(info.ok_or_else(|| ApiError::NotFound(format!("unknown host {text}")))?)
        }
    };
    let grid = TimeGrid::of(&page, info.as_ref(), query.now_ms)?;
    let count = (grid.range.end_ms - grid.range.start_ms) / grid.step_ms + 1;

    // With this engine, a host that reported for only a part of a step shows its rate during that part.
    let engine = query.engine.for_charts();
    let mut body = JsonBody::success(query.limits.output_bytes_max);
    body.raw(&format!(
        "{{\"now_ms\":{},\"from\":{},\"step\":{},\"count\":{count},\"interval_ms\":{},\"terms\":",
        query.now_ms, grid.range.start_ms, grid.step_ms, grid.interval_ms
    ));

    body.raw("[");
    for (index, term) in page.terms.iter().enumerate() {
        let (limits, deadline) = (query.limits, query.deadline);
        let text = term.promql(info.as_ref(), grid)?;
        let end_ms = grid.range.end_ms + term.window(grid).beyond_ms;
        let range = TimeRange { end_ms, ..grid.range };
        let output = engine.range(&text, range, grid.step_ms, limits, deadline)?;
        body.raw(if index == 0 { "" } else { "," });
        if let QueryOutput::Matrix(series) = output {
            write_lines(&mut body, term, &series, grid);
        }
        // Further terms would be computed in vain, since the body is refused below as too large.
        if limits.output_bytes_max < body.length() {
            break;
        }
    }

    body.raw("]}");
    body.warnings(&query.warnings());
    body.infos(&Vec::from_iter(query.engine.notes_of(&[strobe_promql::RemarkKind::Approximation])));
    response::within_limit(body, query.limits)
}

impl TimeGrid {
    fn of(page: &HistoryRequest, info: Option<&HostInfo>, now_ms: i64) -> Result<Self, ApiError> {
        let (from_ms, to_ms) = match (page.range_ms, page.from_ms, page.to_ms) {
            (Some(range_ms), None, None) => (now_ms.saturating_sub(range_ms), now_ms),
            (None, Some(from_ms), Some(to_ms)) => (from_ms, to_ms),
            _ => {
                return Err(ApiError::BadRequest(
                    "expected either range_ms, or from_ms and to_ms".to_owned(),
                ));
            }
        };
        let span_ms = to_ms.saturating_sub(from_ms);

        if span_ms <= 0 || from_ms < -FAR_MS || FAR_MS < to_ms {
            return Err(ApiError::BadRequest("the time range is empty".to_owned()));
        }

        // The step is the smallest round one that fits the pixels and is no finer than the host's interval.
        let points = (2 * page.pixels.clamp(1, POINTS_MAX)).clamp(POINTS_MIN, POINTS_MAX);
        let interval_ms = info.map(|info| i64::try_from(info.hello.interval_ms).unwrap_or(1000));
        let least_ms = ((span_ms + points - 1) / points).max(interval_ms.unwrap_or(0)).max(1000);
        let round = STEPS_S.iter().map(|seconds| seconds * 1000).find(|ms| least_ms <= *ms);
        let step_ms = round.unwrap_or_else(|| (least_ms + DAY_MS - 1) / DAY_MS * DAY_MS);

        // Without a host, intervals may differ. The step stands in, as the slowest that the chart can show.
        let sampled_every_ms = interval_ms.unwrap_or(0);
        let interval_ms = interval_ms.unwrap_or(step_ms).max(100);
        Ok(Self {
            // The grid lies on multiples of the step, so that a moment has the same value in every window.
            range: TimeRange {
                start_ms: from_ms.div_euclid(step_ms) * step_ms,
                end_ms: to_ms.div_euclid(step_ms) * step_ms,
            },
            step_ms,
            interval_ms,
            lookback_ms: step_ms.max(3 * interval_ms),
            sampled_every_ms,
        })
    }
}

impl ChartTerm {
    fn window(&self, grid: TimeGrid) -> TermWindow {
        // File systems are read every 5 s (agent.filesystem_interval) and ZFS every 15 s.
        let slow_ms = match self.metric.as_str() {
            metric if metric.starts_with("node_filesystem_") => 5000,
            metric if metric.starts_with("node_zfs_") => 15_000,
            _ => 0,
        };
        let every_ms = grid.sampled_every_ms.max(slow_ms);
        let length_ms = grid.lookback_ms.max(slow_ms * 7 / 2);

        // A sample stands until the next is a little overdue. A rate needs the one before it in the window too.
        let stands_ms = grid.step_ms.max(every_ms * 3 / 2);
        let earlier_ms = match self.how {
            TermFunction::Rate => every_ms,
            TermFunction::Value => 0,
        };
        let overrun_ms = (length_ms - stands_ms - earlier_ms).max(0);

        // It is rounded up to whole steps, unless that would drop the step of the last sample.
        let steps_max = (length_ms - earlier_ms) / grid.step_ms - 1;
        let steps = ((overrun_ms + grid.step_ms - 1) / grid.step_ms).min(steps_max);
        let overrun_points = usize::try_from(steps).unwrap_or(0);

        // The newest rows of a fast metric may still be on their way.
        let beyond_ms = if slow_ms > grid.sampled_every_ms { overrun_ms } else { 0 };
        TermWindow { length_ms, overrun_points, beyond_ms }
    }

    /// Returns the PromQL expression for this term.
    fn promql(&self, info: Option<&HostInfo>, grid: TimeGrid) -> Result<String, ApiError> {
        // Names go into the expression unquoted, so they must not contain any of its syntax.
        for name in [Some(&self.metric), self.by.as_ref(), self.only.as_ref().map(|o| &o.label)] {
            let plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
            if name.is_some_and(|name| name.is_empty() || !name.chars().all(plain)) {
                return Err(ApiError::BadRequest(format!(
                    "{name:?} is not a valid metric or label name"
                )));
            }
        }

        let mut matchers = Vec::new();
        if let Some(HostInfo { hello, .. }) = info {
            matchers.push(format!("instance={}", quoted(&hello.instance)));
            matchers.push(format!("job={}", quoted(&hello.job)));
        }
        if let Some(LabelFilter { label, not, pattern }) = &self.only {
            let sign = if *not { "!~" } else { "=~" };
            matchers.push(format!("{label}{sign}{}", quoted(pattern)));
        }

        // Where a step is about one sample, the rate is that of the last two, as in a live row.
        let is_step_one_sample = 2 * grid.step_ms <= 3 * grid.interval_ms;
        let function = match self.how {
            TermFunction::Rate if is_step_one_sample => "irate",
            TermFunction::Rate => "rate",
            // A plain selector would bridge five minutes of silence.
            TermFunction::Value => "avg_over_time",
        };
        let aggregate = match self.agg {
            TermAggregation::Sum => "sum",
            TermAggregation::Avg => "avg",
            TermAggregation::Max => "max",
            TermAggregation::Count => "count",
        };
        let by = self.by.as_ref().map(|by| format!(" by ({by})")).unwrap_or_default();
        let window_ms = self.window(grid).length_ms;
        let series = |metric: &str, more: &[String]| {
            format!(
                "{function}({metric}{{{}}}[{window_ms}ms])",
                [&matchers, more].concat().join(",")
            )
        };

        let Some(metric) = self.metric.strip_prefix("total:") else {
            return Ok(format!("{aggregate}{by} ({})", series(&self.metric, &[])));
        };
        let choice = DeviceChoice::of_metric(metric).ok_or_else(|| {
            ApiError::BadRequest(format!(
                "{metric} has no total: it is not a network or disk metric"
            ))
        })?;
        let marked = format!("{}{{{}}}", choice.marker, matchers.join(","));
        Ok(format!("{aggregate}{by} ({})", choice.promql(|more| series(metric, more), &marked)))
    }
}

/// Writes a term's lines as `{"eth0":[1,2,null],…}`. A name is the value of the grouping label, or empty.
fn write_lines(body: &mut JsonBody, term: &ChartTerm, series: &[RawSeries], grid: TimeGrid) {
    let moments_until = |end_ms: i64| {
        let moments = (0..).map(move |at| grid.range.start_ms + at * grid.step_ms);
        moments.take_while(move |at_ms| *at_ms <= end_ms)
    };

    body.raw("{");
    for (index, raw) in series.iter().enumerate() {
        let value = |name: &String| {
            raw.labels.iter().find(|(label, _)| label == name).map_or("", |(_, value)| value)
        };
        body.raw(if index == 0 { "" } else { "," });
        body.text(term.by.as_ref().map_or("", value));
        body.raw(":");

        // The result has samples only where there is data, and the chart needs a `null` for each gap.
        let mut samples = raw.times.iter().zip(&raw.values).peekable();
        let window = term.window(grid);
        let mut points: Vec<Option<f64>> = moments_until(grid.range.end_ms + window.beyond_ms)
            .map(|at_ms| samples.next_if(|(time, _)| **time == at_ms).map(|(_, value)| *value))
            .collect();
        drop_overruns(&mut points, window.overrun_points);

        body.list(
            points.into_iter().take(moments_until(grid.range.end_ms).count()),
            |body, point| {
                body.raw(&point.map_or_else(|| "null".to_owned(), six_digits));
            },
        );
    }
    body.raw("}");
}

/// Drops up to `count` points before each gap. The first point after a gap has a new sample, and stays.
fn drop_overruns(points: &mut [Option<f64>], count: usize) {
    for run in points.split_inclusive_mut(Option::is_none) {
        if let [_first, rest @ .., None] = run {
            rest.iter_mut().rev().take(count).for_each(|point| *point = None);
        }
    }
}

/// Formats a value as JSON, with six significant digits.
fn six_digits(value: f64) -> String {
    // Rust has no format for significant digits, so the value is rounded in scientific notation and read
    // back.
    let rounded: f64 = format!("{value:.5e}").parse().unwrap_or(value);
    let mut text = String::new();
    let wrote = match rounded.is_finite() {
        true if rounded != 0.0 && rounded.abs() < 1e-4 => write!(text, "{rounded:e}"),
        true => write!(text, "{rounded}"),
        false => write!(text, "null"),
    };
    wrote.expect("a String takes all");
    text
}

/// Quotes a text as a PromQL string.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

/// The most terms that a page may have.
const TERMS_MAX: usize = 100;
const POINTS_MIN: i64 = 10;
/// The most points of a line: enough for a chart across a 4K screen.
const POINTS_MAX: i64 = 4_000;
const DAY_MS: i64 = 86_400_000;
/// The steps that are round on a clock, in seconds.
const STEPS_S: [i64; 16] =
    [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 86_400];

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::message::Hello;

    fn ask(text: &str) -> HistoryRequest {
        serde_json::from_str(text).unwrap()
    }

    fn info(interval_ms: u64) -> HostInfo {
        let hello =
            Hello { instance: "a\"b".into(), job: "node".into(), interval_ms, ..Hello::default() };
        HostInfo { hello, ..HostInfo::default() }
    }

    #[test]
    fn a_step_is_round_within_two_points_a_pixel_and_no_finer_than_the_host() {
        let check = |range_ms: i64, pixels: i64, interval_ms: u64, wanted_ms: i64| {
            let ask = ask(&format!(
                r#"{{"host":"x","range_ms":{range_ms},"pixels":{pixels},"terms":[]}}"#
            ));
            let grid = TimeGrid::of(&ask, Some(&info(interval_ms)), 1_700_000_000_777).unwrap();
            assert_eq!(grid.step_ms, wanted_ms, "{range_ms} on {pixels} at {interval_ms}");
            assert_eq!(grid.range.start_ms % grid.step_ms, 0);
            let count = (grid.range.end_ms - grid.range.start_ms) / grid.step_ms + 1;
            assert!(count <= 2 * pixels + 1, "{count} points on {pixels} pixels");
        };
        check(300_000, 300, 1000, 1000);
        check(3_600_000, 300, 1000, 10_000);
        check(604_800_000, 300, 1000, 1_800_000);
        check(60_000, 300, 10_000, 10_000);
        check(60_000, 300, 100, 1000);
    }

    #[test]
    fn a_term_is_promql() {
        let check = |term: &str, range_ms: i64, wanted: &str| {
            let ask = ask(&format!(r#"{{"range_ms":{range_ms},"pixels":300,"terms":[{term}]}}"#));
            let grid = TimeGrid::of(&ask, Some(&info(1000)), 1_700_000_000_000).unwrap();
            assert_eq!(ask.terms[0].promql(Some(&info(1000)), grid).unwrap(), wanted);
        };
        let rate = r#"{"metric":"m","how":"rate","agg":"sum","by":"device",
            "where":{"label":"device","not":true,"pattern":"ram\\d+"}}"#;
        check(
            rate,
            300_000,
            r#"sum by (device) (irate(m{instance="a\"b",job="node",device!~"ram\\d+"}[3000ms]))"#,
        );
        check(
            rate,
            3_600_000,
            r#"sum by (device) (rate(m{instance="a\"b",job="node",device!~"ram\\d+"}[10000ms]))"#,
        );
        check(
            r#"{"metric":"node_filesystem_size_bytes","how":"value","agg":"max"}"#,
            300_000,
            r#"max (avg_over_time(node_filesystem_size_bytes{instance="a\"b",job="node"}[17500ms]))"#,
        );
    }

    #[test]
    fn numbers_are_short_and_json() {
        for (value, wanted) in [
            (0.123_456_789, "0.123457"),
            (8_123_456_789.0, "8123460000"),
            (0.0, "0"),
            (0.000_001_234_567_8, "1.23457e-6"),
            (f64::NAN, "null"),
            (f64::INFINITY, "null"),
        ] {
            assert_eq!(six_digits(value), wanted);
        }
    }
}
