//! Tells apart OpenTelemetry's senders that have the same `job` and no `service.instance.id`.
//!
//! A process keeps the series without `instance` for as long as it is alone, also across restarts. It gets an `instance`
//! once another process has written those series since its own last export, or since its start. Each export leaves a
//! sample of `target_info` that names its process, so all brokers decide from the same stored facts.
//!
//! Between its last export without an `instance` and its first with one, no series has a process' values. Queries of that
//! time [warn](super::mixed_series).

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Mutex;
use std::time::Instant;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::mixed_series::MixedPeriod;
use strobe_formats::otlp_metrics::{ProcessCollision, UnnamedProcess, process_name};
use strobe_promql::{LabelScope, QueryError, QueryOutput};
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
    /// The sender's. What it claims of other teams' processes must not be remembered for those.
    scope: &'a LabelScope,
    /// Evaluates a query at a time.
    query: &'a dyn Fn(&str, i64) -> Result<QueryOutput, QueryError>,
    verdicts: RefCell<HashMap<u64, Option<ProcessCollision>>>,
    /// The times in which processes have lost their series to others.
    pub(super) handovers: RefCell<Vec<MixedPeriod>>,
    exports_by_group: RefCell<HashMap<u64, LastExports>>,
}

/// What `target_info` says of the processes that have one job and the same promoted labels.
#[derive(Default)]
struct LastExports {
    instances: HashSet<String>,
    /// When each process without an `instance` last exported, by its name.
    last_ms: HashMap<String, i64>,
    /// The same, the oldest first.
    by_time: BTreeSet<(i64, String)>,
}

impl<'a> RequestProcesses<'a> {
    pub(super) fn new(
        known: &'a UnnamedProcesses,
        scope: &'a LabelScope,
        query: &'a dyn Fn(&str, i64) -> Result<QueryOutput, QueryError>,
    ) -> Self {
        Self {
            known,
            scope,
            query,
            verdicts: RefCell::default(),
            handovers: RefCell::default(),
            exports_by_group: RefCell::default(),
        }
    }

    pub(super) fn find_collision(&self, process: &UnnamedProcess<'_>) -> Option<ProcessCollision> {
        let hash = |seed, text: &str| xxh3_64_with_seed(text.as_bytes(), seed);
        let promoted = process.promoted.values();
        let group = promoted
            .fold(hash(hash(0, self.scope.as_str()), process.job), |seed, value| hash(seed, value));
        let key = hash(group, process.name);
        *self.verdicts.borrow_mut().entry(key).or_insert_with(|| self.decide(process, group, key))
    }

    fn decide(
        &self,
        process: &UnnamedProcess<'_>,
        group: u64,
        key: u64,
    ) -> Option<ProcessCollision> {
        let UnnamedProcesses { alone, colliding } = self.known;
        if let Some(seen_at) = lock(colliding).get_mut(&key) {
            *seen_at = monotonic();
            return Some(ProcessCollision::default());
        }
        let is_recent = |lone: &LoneProcess| elapsed_ms(lone.checked_at) < RECHECK_MS;
        let was_alone = lock(alone).get(&group).is_some_and(|it| it.key == key && is_recent(it));
        if was_alone && !self.exports_by_group.borrow().contains_key(&group) {
            return None;
        }

        let collision = self.look_for_rival(process, group);
        if let Some(ProcessCollision { unnamed_until_ms }) = collision {
            self.handovers.borrow_mut().extend(unnamed_until_ms.map(|until_ms| MixedPeriod {
                scope: self.scope.as_str().to_owned(),
                job: process.job.to_owned(),
                instance: String::new(),
                from_ms: until_ms.min(process.at_ms),
                to_ms: process.at_ms,
            }));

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
        collision
    }

    fn look_for_rival(&self, process: &UnnamedProcess<'_>, group: u64) -> Option<ProcessCollision> {
        let mut by_group = self.exports_by_group.borrow_mut();
        let may_query = by_group.len() < QUERIES_MAX;
        let exports = by_group.entry(group).or_insert_with(|| {
            if may_query { self.last_exports(process) } else { LastExports::default() }
        });

        let collision = exports.collision_of(process);
        if collision.is_none() {
            // A collector sends the points of several processes in one request.
            exports.add(process.name.to_owned(), process.at_ms);
        }
        collision
    }

    fn last_exports(&self, process: &UnnamedProcess<'_>) -> LastExports {
        // `target_info` lacks the attributes of which `job` is made, although they may be promoted.
        let promoted = process.promoted.iter().map(|(name, value)| [name.as_str(), value]);
        let promoted = promoted.filter(|[name, _]| !JOB_ATTRIBUTES.contains(name));
        let matchers = promoted.chain([["job", process.job]]).map(|pair| {
            let [name, value] = pair.map(serde_json::Value::from);
            format!("{name}={value},")
        });
        let matchers = String::from_iter(matchers);
        let text = format!("ts_of_last_over_time(target_info{{{matchers}}}[{WINDOW}])");

        // Without an answer the points are stored as they were sent, and the next export asks again.
        let mut exports = LastExports::default();
        let answer = (self.query)(&text, process.at_ms + CLOCK_DIFFERENCE_MS);
        let Ok(QueryOutput::Vector(series)) = answer else { return exports };
        for (labels, time) in series {
            #[expect(clippy::cast_possible_truncation, reason = "it is a time")]
            let at_ms = (time.value * 1000.0).round() as i64;
            match labels.value("instance") {
                "" => exports.add(process_name(|name| labels.value(name)), at_ms),
                instance => _ = exports.instances.insert(instance.to_owned()),
            }
        }
        exports
    }
}

impl LastExports {
    fn add(&mut self, name: String, at_ms: i64) {
        let last_ms = self.last_ms.entry(name.clone()).or_insert(at_ms);
        let earlier_ms = std::mem::replace(last_ms, at_ms.max(*last_ms));
        let last_ms = *last_ms;
        self.by_time.remove(&(earlier_ms, name.clone()));
        self.by_time.insert((last_ms, name));
    }

    fn collision_of(&self, process: &UnnamedProcess<'_>) -> Option<ProcessCollision> {
        if self.instances.contains(process.name) {
            return Some(ProcessCollision::default());
        }
        let unnamed_until_ms = self.last_ms.get(process.name).copied();
        let since_ms = unnamed_until_ms.unwrap_or(process.start_ms);
        let (rival_ms, _) = self.by_time.iter().rev().find(|(_, name)| name != process.name)?;
        (*rival_ms >= since_ms).then_some(ProcessCollision { unnamed_until_ms })
    }
}

const JOB_ATTRIBUTES: [&str; 4] =
    ["service_name", "service_namespace", "service.name", "service.namespace"];
const RECHECK_MS: u64 = 10_000;
/// Longer than the usual intervals between exports.
const WINDOW: &str = "20m";
const CLOCK_DIFFERENCE_MS: i64 = 5 * 60_000;
const PROCESSES_MAX: usize = 100_000;
/// For one request.
const QUERIES_MAX: usize = 200;
