//! Finds the log streams whose volume or errors changed. A stream here is one service on one host.

use super::grid::ComparisonGrid;
use super::metrics::quoted;
use super::score::{LevelShift, begin_counts_at, level_shift};
use std::collections::BTreeMap;
use strobe_logql::{Direction, LogEngine, LogQueryError, PageQuery, QueryData, RangeQuery};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct StreamKey {
    pub(super) instance: String,
    pub(super) service: String,
    /// Whether only lines of level error and above are counted.
    pub(super) is_errors: bool,
}

#[derive(Debug)]
pub(super) struct RankedStream {
    pub(super) key: StreamKey,
    /// Lines per second at each point.
    pub(super) values: Vec<f64>,
    pub(super) shift: LevelShift,
    /// The hosts on which this service changed in the same respect.
    pub(super) host_count: usize,
    pub(super) example: Option<String>,
}

/// Reads logs for one request, and notes what it had to leave out.
pub(super) struct StreamReader<'a> {
    engine: LogEngine<'a>,
    grid: ComparisonGrid,
    pub(super) omissions: Vec<String>,
}

impl StreamKey {
    /// Returns the LogQL query for the lines that were counted.
    pub(super) fn query(&self) -> String {
        let selector = format!(
            "{{instance={}, service_name={}}}",
            quoted(&self.instance),
            quoted(&self.service)
        );
        match self.is_errors {
            true => format!("{selector} | detected_level=~{}", quoted(&ERROR_LEVELS.join("|"))),
            false => selector,
        }
    }
}

impl<'a> StreamReader<'a> {
    pub(super) fn new(engine: &LogEngine<'a>, grid: ComparisonGrid) -> Self {
        let engine = LogEngine { deadline: engine.deadline.within(TIME_MS_MAX), ..*engine };
        Self { engine, grid, omissions: Vec::new() }
    }

    /// Returns the changes among the streams that `matcher` selects, best first. `subject` names them in an omission.
    pub(super) fn rank(&mut self, matcher: &str, subject: &str) -> Vec<RankedStream> {
        let rates = self.read_rates(matcher).unwrap_or_else(|why| {
            self.omissions.push(format!("The logs of {subject} were not compared: {why}"));
            BTreeMap::new()
        });
        let mut ranked = rank_rates(rates, self.grid);

        for stream in ranked.iter_mut().take(EXAMPLES_MAX) {
            stream.example = self.newest_line(stream);
        }
        ranked
    }

    fn read_rates(
        &mut self,
        matcher: &str,
    ) -> Result<BTreeMap<StreamKey, Vec<f64>>, LogQueryError> {
        let grid = self.grid;
        let lines = format!(r#"{{service_name=~".+"{matcher}}}[{}ms]"#, grid.step_ms);
        let response = self.engine.query_range(&RangeQuery {
            query: &format!("sum by (instance, service_name, detected_level) (rate({lines}))"),
            start_ns: grid.start_ms * MS_NS,
            end_ns: grid.end_ms() * MS_NS,
            step_ns: grid.step_ms * MS_NS,
            interval_ns: None,
            limit: 1,
            direction: Direction::Backward,
        })?;
        self.omissions.extend(response.warnings.into_iter().map(String::from));

        let mut rates = BTreeMap::new();
        let QueryData::Matrix(all) = response.data else { return Ok(rates) };
        for series in all {
            let label = |name: &str| {
                let found = series.labels.iter().find(|label| label.name == name);
                found.map(|label| label.value.clone()).unwrap_or_default()
            };
            let is_error = ERROR_LEVELS.contains(&label("detected_level").as_str());

            for is_errors in [false].into_iter().chain(is_error.then_some(true)) {
                let key = StreamKey {
                    instance: label("instance"),
                    service: label("service_name"),
                    is_errors,
                };
                let values = rates.entry(key).or_insert_with(|| vec![0.0; grid.count()]);
                for point in &series.points {
                    if let Some(index) = grid.index(point.time_ns / MS_NS) {
                        values[index] += point.value;
                    }
                }
            }
        }
        Ok(rates)
    }

    /// An example is an extra, so a failure to read one is not reported.
    fn newest_line(&self, stream: &RankedStream) -> Option<String> {
        let page = self.engine.page(&PageQuery {
            query: &stream.key.query(),
            start_ns: self.grid.range_start_ms() * MS_NS,
            end_ns: self.grid.end_ms() * MS_NS + 1,
            limit: 1,
            direction: Direction::Backward,
            after: None,
        });
        let line = page.ok()?.lines.pop()?;
        Some(String::from_utf8_lossy(&line.text).chars().take(EXAMPLE_CHARS_MAX).collect())
    }
}

/// Keeps one change for each service, and prefers its errors to its volume.
fn rank_rates(rates: BTreeMap<StreamKey, Vec<f64>>, grid: ComparisonGrid) -> Vec<RankedStream> {
    let mut host_starts = BTreeMap::<String, usize>::new();
    for (key, values) in &rates {
        let first = values.iter().position(|rate| *rate > 0.0).unwrap_or(usize::MAX);
        let start = host_starts.entry(key.instance.clone()).or_insert(first);
        *start = first.min(*start);
    }

    let changed = rates.into_iter().filter_map(|(key, mut values)| {
        begin_counts_at(host_starts[&key.instance].min(grid.count()), &mut values, grid);

        // One error after none is news. A few ordinary lines more are not.
        let negligible_lines = if key.is_errors { 0.05 } else { 1.0 };
        let mut shift = level_shift(&values, grid, negligible_lines / grid.step_s())?;
        shift.score *= if key.is_errors { 1.0 } else { 0.7 };

        let is_recovery = key.is_errors && shift.during < shift.before;
        (!is_recovery).then_some(RankedStream { key, values, shift, host_count: 1, example: None })
    });
    let mut changed = Vec::from_iter(changed);
    changed.sort_by(|a, b| {
        b.key.is_errors.cmp(&a.key.is_errors).then(b.shift.score.total_cmp(&a.shift.score))
    });

    let mut by_service = BTreeMap::<String, RankedStream>::new();
    for stream in changed {
        match by_service.get_mut(&stream.key.service) {
            Some(best) => {
                best.host_count += usize::from(best.key.is_errors == stream.key.is_errors);
            }
            None => drop(by_service.insert(stream.key.service.clone(), stream)),
        }
    }
    let mut ranked = Vec::from_iter(by_service.into_values());
    ranked.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));
    ranked
}

const ERROR_LEVELS: [&str; 3] = ["error", "critical", "fatal"];
const MS_NS: i64 = 1_000_000;
const TIME_MS_MAX: u64 = 5000;
const EXAMPLES_MAX: usize = 5;
const EXAMPLE_CHARS_MAX: usize = 300;
