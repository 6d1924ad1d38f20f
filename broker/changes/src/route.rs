//! `/api/strobe/v1/changes`: its parameters and its response.

use super::grid::{ComparisonGrid, RANGE_MS_MAX};
use super::logs::{RankedStream, StreamReader};
use super::metrics::{SeriesReader, quoted, selector};
use super::patterns::{PatternReader, RankedPattern};
use super::ranking::{ChangeRanking, RankedChange, SeriesPresence};
use super::score::LevelShift;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::route_entry::{RouteAccess, RouteEntry, RouteMethods, RouteScope};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_logs::query_service::{LogQueryCaller, LogQueryService};
use strobe_broker_metrics::query_service::QueryService;

/// What this feature's route works with.
#[derive(Debug)]
pub struct ChangeServices {
    pub queries: Arc<QueryService>,
    pub log_queries: LogQueryService,
}

#[derive(Deserialize, JsonSchema)]
struct ChangeParams {
    /// The start of the range, in Unix milliseconds. The default is 5 minutes before its end.
    from_ms: Option<i64>,
    /// The end of the range. The default is now.
    to_ms: Option<i64>,
    /// A host whose changes are listed apart from those of the others.
    instance: Option<String>,
}

/// What changed most in a time range, compared with the time before it.
#[derive(Serialize, JsonSchema)]
struct ChangeReport {
    /// The range, rounded to whole steps.
    from_ms: i64,
    to_ms: i64,
    /// The time of the first of each list of `values`.
    start_ms: i64,
    step_ms: i64,
    /// `null` without `instance`.
    host: Option<ChangeList>,
    /// All hosts except `instance`.
    fleet: ChangeList,
    /// What was left out, and why.
    warnings: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct ChangeList {
    /// Best first.
    series: Vec<SeriesChange>,
    logs: Vec<LogStreamChange>,
    /// Log patterns that are new (`appeared`) or surging (`rose`).
    patterns: Vec<LogPatternChange>,
    /// Lesser changes that are not listed.
    unlisted_count: usize,
    /// The series that were compared, and their hosts.
    series_count: usize,
    host_count: usize,
}

#[derive(Serialize, JsonSchema)]
struct SeriesChange {
    metric: String,
    labels: BTreeMap<String, String>,
    /// Whether the values are per second.
    is_rate: bool,
    #[serde(flatten)]
    details: ChangeDetails,
    /// Further series that changed less: of this metric, or those that appeared or vanished on this host.
    similar_count: usize,
    /// The best 10 of them.
    similar: Vec<SimilarSeries>,
}

#[derive(Serialize, JsonSchema)]
struct SimilarSeries {
    metric: String,
    labels: BTreeMap<String, String>,
    is_rate: bool,
    #[serde(flatten)]
    details: ChangeDetails,
}

#[derive(Serialize, JsonSchema)]
struct LogStreamChange {
    instance: String,
    service_name: String,
    /// Whether only lines of level error and above are counted. The values are lines per second.
    is_errors: bool,
    #[serde(flatten)]
    details: ChangeDetails,
    /// The beginning of the newest such line in the range.
    example: Option<String>,
}

#[derive(Serialize, JsonSchema)]
struct LogPatternChange {
    service_name: String,
    pattern_id: String,
    /// The text, with `<_>` for what varies. The values are lines per second.
    pattern: String,
    /// The highest level among its lines.
    level: &'static str,
    #[serde(flatten)]
    details: ChangeDetails,
    /// The beginning of one of its lines.
    example: Option<String>,
}

/// What changed in the logs of one host, or of the others.
#[derive(Default)]
struct RankedLogs {
    streams: Vec<RankedStream>,
    patterns: Vec<RankedPattern>,
}

#[derive(Serialize, JsonSchema)]
struct ChangeDetails {
    #[schemars(extend("enum" = ["rose", "fell", "appeared", "vanished"]))]
    kind: &'static str,
    /// From 0 to 1.
    score: f64,
    /// The median before the range.
    before: Option<f64>,
    /// The level in the part of the range that differs most.
    during: Option<f64>,
    /// The hosts with such a change, including this one.
    host_count: usize,
    /// PromQL for the series, or LogQL for the lines.
    query: String,
    values: Vec<Option<f64>>,
}

/// Returns the routes of "What changed?".
pub fn routes() -> Vec<RouteEntry<ServiceHandler<ChangeServices>>> {
    let path = "/api/strobe/v1/changes";
    vec![
        route(RouteMethods::Get, path, RouteAccess::Read, RouteScope::Filtered, report)
            .summary("Ranks the series and log streams that changed most in a time range."),
    ]
}

fn report(
    call: &ServiceCall<'_, ChangeServices>,
    Form(params): Form<ChangeParams>,
) -> Result<Json<ChangeReport>, ServiceError> {
    let grid = params.grid(wall_ms())?;
    let instance = params.instance.as_deref();
    let mut warnings = Vec::new();

    let (host_series, fleet_series) = call.services.queries.run_for(call, |query| {
        let mut reader = SeriesReader::new(query, grid);
        let rankings = (instance.map(|name| reader.rank_host(name)), reader.rank_fleet(instance));
        warnings.extend(reader.omissions.into_iter().chain(query.engine.store().warning_texts()));
        rankings
    });

    let caller = LogQueryCaller { handle: call.caller, scope: call.scope(), is_tail_poll: false };
    let (host_logs, fleet_logs) = call.services.log_queries.run(caller, |engine| {
        let mut reader = StreamReader::new(engine, grid);
        let matcher =
            |operator| instance.map(|name| format!(", instance{operator}{}", quoted(name)));
        let host_matcher = matcher("=");
        let fleet_matcher = matcher("!=").unwrap_or_default();
        let mut host = RankedLogs::default();
        let mut fleet = RankedLogs::default();
        host.streams.extend(host_matcher.iter().flat_map(|it| reader.rank(it, "this host")));
        fleet.streams = reader.rank(&fleet_matcher, "the fleet");

        // Patterns take longer, so they come last and get the time that is left.
        let mut patterns = PatternReader::new(engine, grid);
        host.patterns.extend(host_matcher.iter().flat_map(|it| patterns.rank(it, "this host")));
        fleet.patterns = patterns.rank(&fleet_matcher, "the fleet");
        warnings.extend(reader.omissions.into_iter().chain(patterns.omissions));
        (host, fleet)
    });

    warnings.sort();
    warnings.dedup();
    Ok(Json(ChangeReport {
        from_ms: grid.range_start_ms(),
        to_ms: grid.end_ms(),
        start_ms: grid.start_ms,
        step_ms: grid.step_ms,
        host: host_series.map(|series| ChangeList::of(series, host_logs, grid)),
        fleet: ChangeList::of(fleet_series, fleet_logs, grid),
        warnings,
    }))
}

impl ChangeParams {
    fn grid(&self, now_ms: i64) -> Result<ComparisonGrid, ServiceError> {
        let to_ms = self.to_ms.unwrap_or(now_ms).min(now_ms);
        let from_ms = self.from_ms.unwrap_or_else(|| to_ms.saturating_sub(DEFAULT_RANGE_MS));
        if from_ms < 0 || from_ms >= to_ms {
            return Err(ServiceError::invalid(
                "the range must begin after 1970, before its end and before now",
            ));
        }
        if to_ms - from_ms > RANGE_MS_MAX {
            return Err(ServiceError::invalid(
                "the range is longer than 7 days; select a shorter one",
            ));
        }
        Ok(ComparisonGrid::over(from_ms..to_ms, now_ms))
    }
}

impl ChangeList {
    fn of(ranking: ChangeRanking, logs: RankedLogs, grid: ComparisonGrid) -> Self {
        let RankedLogs { streams: logs, patterns } = logs;
        let ChangeRanking { series_count, host_count, .. } = ranking;
        let series = ranking.into_best();
        Self {
            unlisted_count: series.len().saturating_sub(SERIES_MAX)
                + logs.len().saturating_sub(STREAMS_MAX)
                + patterns.len().saturating_sub(PATTERNS_MAX),
            series: series
                .into_iter()
                .take(SERIES_MAX)
                .map(|it| SeriesChange::of(it, grid))
                .collect(),
            logs: logs.into_iter().take(STREAMS_MAX).map(LogStreamChange::of).collect(),
            patterns: patterns.into_iter().take(PATTERNS_MAX).map(LogPatternChange::of).collect(),
            series_count,
            host_count,
        }
    }
}

impl SeriesChange {
    fn of(mut change: RankedChange, grid: ComparisonGrid) -> Self {
        let similar = std::mem::take(&mut change.similar);
        let similar = similar.into_iter().map(|other| SimilarSeries::of(other, grid)).collect();
        let similar_count = change.series_count - 1;
        let host_count = change.host_count;
        let SimilarSeries { metric, labels, is_rate, details } = SimilarSeries::of(change, grid);
        let details = ChangeDetails { host_count, ..details };
        Self { metric, labels, is_rate, details, similar_count, similar }
    }
}

impl SimilarSeries {
    fn of(change: RankedChange, grid: ComparisonGrid) -> Self {
        let mut details =
            ChangeDetails::of(change.shift, &change.signal.values, promql(&change, grid));
        details.kind = match change.presence {
            SeriesPresence::Continuous => details.kind,
            SeriesPresence::Appeared => "appeared",
            SeriesPresence::Vanished => "vanished",
        };
        Self {
            metric: change.metric,
            labels: change.labels,
            is_rate: change.signal.is_rate,
            details,
        }
    }
}

impl LogStreamChange {
    fn of(stream: RankedStream) -> Self {
        let details = ChangeDetails::of(stream.shift, &stream.values, stream.key.query());
        Self {
            instance: stream.key.instance,
            service_name: stream.key.service,
            is_errors: stream.key.is_errors,
            details: ChangeDetails { host_count: stream.host_count, ..details },
            example: stream.example,
        }
    }
}

impl LogPatternChange {
    fn of(RankedPattern { summary, query, values, shift, is_new }: RankedPattern) -> Self {
        let details = ChangeDetails::of(shift, &values, query);
        Self {
            service_name: summary.service,
            pattern_id: summary.id.to_string(),
            pattern: summary.text,
            level: summary.level.name(),
            details: ChangeDetails { kind: if is_new { "appeared" } else { "rose" }, ..details },
            example: summary.samples.into_iter().next(),
        }
    }
}

impl ChangeDetails {
    fn of(shift: LevelShift, values: &[f64], query: String) -> Self {
        let finite = |value: f64| value.is_finite().then_some(value);
        Self {
            kind: if shift.during > shift.before { "rose" } else { "fell" },
            score: shift.score,
            before: finite(shift.before),
            during: finite(shift.during),
            host_count: 1,
            query,
            values: values.iter().copied().map(finite).collect(),
        }
    }
}

fn promql(change: &RankedChange, grid: ComparisonGrid) -> String {
    let selector = selector(change);

    // A window needs at least 2 samples.
    let window_s = (grid.time_ms(3 * change.signal.interval_steps) - grid.start_ms) / 1000;
    if change.signal.is_rate { format!("rate({selector}[{window_s}s])") } else { selector }
}

const DEFAULT_RANGE_MS: i64 = 300_000;
const SERIES_MAX: usize = 20;
const STREAMS_MAX: usize = 10;
const PATTERNS_MAX: usize = 10;
