//! Reads the series of one host or of the fleet, a few hosts at a time, and ranks them.

use super::grid::ComparisonGrid;
use super::ranking::{ChangeRanking, GridSeries, RankedChange};
use std::collections::BTreeMap;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{NAME, PromQlVersion, QueryError, QueryLimits, QueryOutput, RawSeries};
use strobe_store::{LabelQuestion, TimeRange};

/// Reads series for one request, and notes what it had to leave out.
pub(super) struct SeriesReader<'a> {
    query: &'a QueryContext<'a>,
    grid: ComparisonGrid,
    pub(super) omissions: Vec<String>,
}

impl<'a> SeriesReader<'a> {
    pub(super) fn new(query: &'a QueryContext<'a>, grid: ComparisonGrid) -> Self {
        Self { query, grid, omissions: Vec::new() }
    }

    pub(super) fn rank_host(&mut self, instance: &str) -> ChangeRanking {
        self.rank(&[instance.to_owned()], ALL_METRICS, 1)
    }

    /// Ranks the series of every host but `except`, and those without a host.
    pub(super) fn rank_fleet(&mut self, except: Option<&str>) -> ChangeRanking {
        let QueryContext { engine, limits, deadline, .. } = self.query;
        let question = LabelQuestion {
            values_of: Some("instance".to_owned()),
            bytes_max: limits.output_bytes_max,
        };
        let deadline = deadline.within(TIME_MS_MAX);
        let listed =
            engine.label_names_or_values(&question, &[], time_range(self.grid), limits, deadline);
        let mut instances = listed.unwrap_or_else(|why| {
            self.omissions.push(format!("The hosts could not be listed: {why}"));
            Vec::new()
        });
        instances.retain(|instance| Some(instance.as_str()) != except);

        let host_count = instances.len();
        instances.push(String::new());
        if host_count <= DETAILED_HOSTS_MAX {
            return self.rank(&instances, ALL_METRICS, 4);
        }
        self.omissions.push(format!(
            "With {host_count} hosts, only the main host metrics are compared across the fleet. \
             Choose a host to compare all of its series."
        ));
        self.rank(&instances, MAIN_METRICS, 50)
    }

    fn rank(&mut self, instances: &[String], metrics: &str, batch_size: usize) -> ChangeRanking {
        let mut ranking = ChangeRanking::new(self.grid);
        let mut batches = Vec::from_iter(instances.chunks(batch_size).rev());
        let mut failed = Vec::new();
        let mut reason = None;

        while let Some(batch) = batches.pop() {
            match self.read(batch, metrics) {
                Ok(hosts) => hosts.into_values().for_each(|series| ranking.add_host(series)),
                Err(QueryError::Limit { .. } | QueryError::Memory { .. }) if batch.len() > 1 => {
                    batches.extend(batch.chunks(batch.len().div_ceil(2)));
                }
                Err(QueryError::Timeout { .. } | QueryError::Abandoned) => {
                    let left = batches.into_iter().chain([batch]).flatten();
                    let left = Vec::from_iter(left.map(String::as_str));
                    self.omit(&left, "the time limit was reached");
                    break;
                }
                Err(why) => {
                    failed.extend(batch.iter().map(String::as_str));
                    reason.get_or_insert(why);
                }
            }
        }

        let mut has_failed = false;
        ranking.check_history(|change, grid| {
            let all = self.last_samples(&selector(change), grid, CHECK_TIME_MS_MAX);
            has_failed |= all.is_err();
            Some(all.ok()?.into_iter().find(|series| series.labels == change.labels)?.samples)
        });
        if has_failed {
            self.omissions
                .push("Not all changes could be checked for earlier occurrences.".to_owned());
        }

        match reason {
            Some(QueryError::Limit { .. } | QueryError::Memory { .. }) => {
                self.omit(&failed, "too many series or samples");
            }
            Some(why) => self.omit(&failed, &why.to_string()),
            None => {}
        }
        if ranking.new_host_count > 0 {
            self.omissions.push(format!(
                "Hosts with too little data before the range were not compared: {}.",
                ranking.new_host_count
            ));
        }
        ranking
    }

    /// Returns the series of each of `instances`.
    fn read(
        &self,
        instances: &[String],
        metrics: &str,
    ) -> Result<BTreeMap<String, Vec<GridSeries>>, QueryError> {
        let hosts = match instances {
            [only] => format!("instance={}", quoted(only)),
            _ => {
                let patterns = Vec::from_iter(instances.iter().map(|name| regex::escape(name)));
                format!("instance=~{}", quoted(&patterns.join("|")))
            }
        };

        let mut by_host = BTreeMap::<String, Vec<GridSeries>>::new();
        for series in self.last_samples(
            &format!("{{{metrics},{hosts},{PART_LABEL}=\"\"}}"),
            self.grid,
            TIME_MS_MAX,
        )? {
            let host = series.labels.get("instance").cloned().unwrap_or_default();
            by_host.entry(host).or_default().push(series);
        }
        Ok(by_host)
    }

    /// `time_ms_max` counts from the start of the request.
    fn last_samples(
        &self,
        selector: &str,
        grid: ComparisonGrid,
        time_ms_max: u64,
    ) -> Result<Vec<GridSeries>, QueryError> {
        // A window includes both ends, so a sample on a boundary would be read twice. Rollups need whole minutes.
        let window_ms = grid.step_ms - i64::from(grid.step_ms < 60_000);

        // Unlike `rate`, this function keeps the metric's name, so one query can read all metrics of a host.
        let text = format!("last_over_time({selector}[{window_ms}ms])");
        let QueryContext { engine, limits, deadline, .. } = self.query;
        let limits = QueryLimits { values_max: limits.values_max.min(VALUES_MAX), ..**limits };

        Ok(
            match engine.clone().with_version(PromQlVersion::V2).range(
                &text,
                time_range(grid),
                grid.step_ms,
                &limits,
                deadline.within(time_ms_max),
            )? {
                QueryOutput::Matrix(all) => {
                    all.into_iter().map(|series| on_grid(&series, grid)).collect()
                }
                _ => Vec::new(),
            },
        )
    }

    fn omit(&mut self, instances: &[&str], why: &str) {
        let names = instances
            .iter()
            .map(|name| if name.is_empty() { "series without a host" } else { name });
        let mut names = Vec::from_iter(names.take(NAMES_MAX)).join(", ");
        if instances.len() > NAMES_MAX {
            names += &format!(" and {} more", instances.len() - NAMES_MAX);
        }
        self.omissions.push(format!("Not compared ({why}): {names}."));
    }
}

fn time_range(grid: ComparisonGrid) -> TimeRange {
    TimeRange { start_ms: grid.start_ms, end_ms: grid.end_ms() }
}

fn on_grid(series: &RawSeries, grid: ComparisonGrid) -> GridSeries {
    let mut samples = vec![f64::NAN; grid.count()];
    for (time_ms, value) in series.times.iter().zip(&series.values) {
        if let Some(index) = grid.index(*time_ms) {
            samples[index] = *value;
        }
    }

    let labels = series.labels.iter().filter(|(name, _)| *name != NAME);
    GridSeries {
        metric: series.labels.value(NAME).to_owned(),
        labels: labels.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        samples,
    }
}

/// Returns the PromQL selector of the series.
pub(super) fn selector(change: &RankedChange) -> String {
    let is_plain = |name: &str| {
        !name.starts_with(|c: char| c.is_ascii_digit())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let matchers = change.labels.iter().map(|(name, value)| {
        let name = if is_plain(name) { name.clone() } else { quoted(name) };
        format!("{name}={}", quoted(value))
    });
    let matchers = Vec::from_iter(matchers).join(", ");
    match is_plain(&change.metric) {
        true => format!("{}{{{matchers}}}", change.metric),
        false => format!("{{__name__={}, {matchers}}}", quoted(&change.metric)),
    }
}

/// Returns a string literal of PromQL or LogQL, whose escapes include those of JSON.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Buckets repeat their histogram's sum and count. The others are derived from series or logs that are compared themselves,
/// exist only during bursts, or describe the sampling.
const ALL_METRICS: &str = concat!(
    r#"__name__=~".+",__name__!~".*_(bucket|created)|ALERTS.*|strobe_(agent_)?anomaly_.*"#,
    r#"|strobe_(burst|recorder|collector)_.*|node_scrape_collector_duration_seconds"#,
    r#"|strobe_log_(uplink_batches|input_entries|input_bytes|stream_lines|pattern_lines)_total"#,
    r#"|strobe_culprit_info|strobe_workload_cpu_wait_behind_seconds_total|strobe_kernel_cost_seconds_total"#,
    r#"|strobe_log_(pattern_info|new_pattern)""#
);
const MAIN_METRICS: &str = concat!(
    r#"__name__=~"up|node_(load1|memory_MemAvailable_bytes|filesystem_avail_bytes|pressure_.*_waiting_seconds_total"#,
    r#"|disk_(io_time_seconds|read_bytes|written_bytes)_total|network_(receive|transmit)_(bytes|errs)_total"#,
    r#"|netstat_Tcp_RetransSegs|vmstat_oom_kill)|strobe_cpu_(busy_ratio|wait_seconds_sum)""#
);
const DETAILED_HOSTS_MAX: usize = 100;
/// For the host and the fleet together. The host is read first.
const TIME_MS_MAX: u64 = 8000;
const CHECK_TIME_MS_MAX: u64 = TIME_MS_MAX + 2000;
/// Series × points of one batch, which take about 32 bytes each on their way.
const VALUES_MAX: usize = 4_000_000;
const NAMES_MAX: usize = 3;
