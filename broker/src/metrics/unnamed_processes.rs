//! Tells apart OpenTelemetry's senders that have the same `job` and no `service.instance.id`.
//!
//! A process keeps the series without `instance` for as long as it is alone, also across restarts. It gets an `instance`
//! once another process has written those series since its own last export, or since its start. Each export leaves a
//! sample of `target_info` that names its process, so all brokers decide from the same stored facts.

use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Instant;
use strobe_formats::otlp_metrics::{UnnamedProcess, process_name};
use strobe_promql::{QueryError, QueryOutput, SeriesLabels};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Spares most requests the query. The keys are hashes.
#[derive(Debug, Default)]
pub(super) struct UnnamedProcesses {
    /// By job and promoted labels.
    alone: Mutex<HashMap<u64, LoneProcess>>,
    /// When each process that has an `instance` was last seen.
    colliding: Mutex<HashMap<u64, Instant>>,
}

#[derive(Debug)]
struct LoneProcess {
    key: u64,
    checked_at: Instant,
}

/// The decisions for one request, which is decoded several times.
pub(super) struct RequestProcesses<'a> {
    known: &'a UnnamedProcesses,
    /// Evaluates a query at a time.
    query: &'a dyn Fn(&str, i64) -> Result<QueryOutput, QueryError>,
    verdicts: RefCell<HashMap<u64, bool>>,
    exports_by_job: RefCell<HashMap<String, Vec<LastExport>>>,
}

/// A series of `target_info`.
struct LastExport {
    name: String,
    labels: SeriesLabels,
    at_ms: i64,
}

impl<'a> RequestProcesses<'a> {
    pub(super) fn new(
        known: &'a UnnamedProcesses,
        query: &'a dyn Fn(&str, i64) -> Result<QueryOutput, QueryError>,
    ) -> Self {
        Self { known, query, verdicts: RefCell::default(), exports_by_job: RefCell::default() }
    }

    pub(super) fn is_colliding(&self, process: &UnnamedProcess<'_>) -> bool {
        let hash = |seed, text: &str| xxh3_64_with_seed(text.as_bytes(), seed);
        let promoted = process.promoted.values();
        let group = promoted.fold(hash(0, process.job), |seed, value| hash(seed, value));
        let key = hash(group, process.name);
        *self.verdicts.borrow_mut().entry(key).or_insert_with(|| self.decide(process, group, key))
    }

    fn decide(&self, process: &UnnamedProcess<'_>, group: u64, key: u64) -> bool {
        let UnnamedProcesses { alone, colliding } = self.known;
        if let Some(seen_at) = lock(colliding).get_mut(&key) {
            *seen_at = monotonic();
            return true;
        }
        let is_recent = |lone: &LoneProcess| elapsed_ms(lone.checked_at) < RECHECK_MS;
        let was_alone = lock(alone).get(&group).is_some_and(|it| it.key == key && is_recent(it));
        if was_alone && !self.exports_by_job.borrow().contains_key(process.job) {
            return false;
        }

        let is_colliding = self.has_rival(process);
        if is_colliding {
            let mut colliding = lock(colliding);
            if colliding.len() >= PROCESSES_MAX {
                colliding.retain(|_, seen_at| elapsed_ms(*seen_at) < RECHECK_MS);
                colliding.shrink_to_fit();
            }
            if colliding.len() < PROCESSES_MAX {
                colliding.insert(key, monotonic());
            }
        } else {
            let mut alone = lock(alone);
            if alone.len() >= PROCESSES_MAX {
                alone.clear();
            }
            alone.insert(group, LoneProcess { key, checked_at: monotonic() });
        }
        is_colliding
    }

    fn has_rival(&self, process: &UnnamedProcess<'_>) -> bool {
        let mut by_job = self.exports_by_job.borrow_mut();
        let may_query = by_job.len() < QUERIES_MAX;
        let exports = by_job
            .entry(process.job.to_owned())
            .or_insert_with(|| if may_query { self.last_exports(process) } else { Vec::new() });

        let has_rival = has_rival(process, exports);
        if !has_rival && exports.len() < PROCESSES_MAX {
            // A collector sends the points of several processes in one request.
            let labels = SeriesLabels::from_pairs(process.promoted.clone());
            exports.push(LastExport { name: process.name.into(), labels, at_ms: process.at_ms });
        }
        has_rival
    }

    fn last_exports(&self, process: &UnnamedProcess<'_>) -> Vec<LastExport> {
        let job = serde_json::Value::from(process.job);
        let text = format!("ts_of_last_over_time(target_info{{job={job}}}[{WINDOW}])");

        // Without an answer the points are stored as they were sent, and the next export asks again.
        let answer = (self.query)(&text, process.at_ms + CLOCK_DIFFERENCE_MS);
        let Ok(QueryOutput::Vector(series)) = answer else { return Vec::new() };
        let export = |(labels, time): (SeriesLabels, strobe_promql::Sample)| LastExport {
            name: process_name(|name| labels.value(name)),
            #[expect(clippy::cast_possible_truncation, reason = "it is a time")]
            at_ms: (time.value * 1000.0).round() as i64,
            labels,
        };
        series.into_iter().map(export).collect()
    }
}

fn has_rival(process: &UnnamedProcess<'_>, exports: &[LastExport]) -> bool {
    if exports.iter().any(|export| export.labels.value("instance") == process.name) {
        return true;
    }

    // `target_info` lacks the attributes of which `job` is made, although they may be promoted.
    let has_same_series = |export: &&LastExport| {
        let mut promoted = process.promoted.iter();
        export.labels.value("instance").is_empty()
            && promoted.all(|(name, value)| {
                export.labels.value(name) == value || name.starts_with("service")
            })
    };
    let last_ms = |is_own: bool| {
        let exports = exports.iter().filter(has_same_series);
        exports.filter(|it| (it.name == process.name) == is_own).map(|it| it.at_ms).max()
    };
    last_ms(false).is_some_and(|rival_ms| rival_ms >= last_ms(true).unwrap_or(process.start_ms))
}

const RECHECK_MS: u64 = 10_000;
/// Longer than the usual intervals between exports.
const WINDOW: &str = "20m";
const CLOCK_DIFFERENCE_MS: i64 = 5 * 60_000;
const PROCESSES_MAX: usize = 100_000;
/// For one request.
const QUERIES_MAX: usize = 200;
