//! The threads that put logs into Redis. Each waits until a Redis is attached, which may happen at any time.

use super::copy::copier::RedisCopier;
use super::copy::keeper::CopyKeeper;
use super::copy::session::CopySession;
use super::counts::LogRedisFigure;
use super::error::LogRedisError;
use super::hot::batch::HotLayout;
use super::hot::publisher::HotPublisher;
use super::key_names::LogKeyNames;
use super::service::LogRedisService;
use crate::ingest::queue::LogIngest;
use crate::series::LogSeriesWriter;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::park_timeout;
use std::time::Duration;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::PeerClient;
use strobe_broker_base::storage::redis_service::RedisService;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::StopFlag;
use strobe_log_store::{ArrivalCursor, LogStore};
use strobe_store::Store;
use strobe_store::redis::client::RedisClient;
use strobe_wire::logs::LogLabel;

/// What each thread is built from.
#[derive(Clone)]
struct RedisThreadParts {
    redis: Arc<RedisService>,
    service: Arc<LogRedisService>,
    metrics: Store,
    store: LogStore,
    ingest: LogIngest,
    peers: PeerClient,
    plane: Arc<PlaneHandle>,
    dir: PathBuf,
    /// `broker.redis_queue_retention`.
    recent_ms: i64,
    stopping: StopFlag,
}

/// Logs a failure once, however long it lasts.
struct FailureLog {
    /// Continues "cannot …".
    doing: &'static str,
    is_failing: bool,
}

/// Starts the threads. A standalone broker first recovers the logs of a state directory that it replaces.
pub fn start(
    parts: &BrokerParts,
    service: &Arc<LogRedisService>,
    ingest: &LogIngest,
    series: &LogSeriesWriter,
    redis: &Arc<RedisService>,
) -> Result<(), BrokerError> {
    let shared = RedisThreadParts {
        redis: Arc::clone(redis),
        service: Arc::clone(service),
        metrics: parts.store.clone(),
        store: parts.logs.clone(),
        ingest: ingest.clone(),
        peers: parts.peers.clone(),
        plane: Arc::clone(&parts.plane),
        dir: parts.config.dir.clone(),
        recent_ms: parts.config.redis.queue_ms,
        stopping: parts.threads.stop_flag(),
    };
    publish_lag(series, shared.clone());

    let mut keeper = shared.session().map(|it| CopyKeeper::new(it, Arc::clone(&shared.plane)));
    if let Some(keeper) = keeper.as_mut().filter(|_| !parts.plane.is_clustered()) {
        keeper.note_start(wall_ms());
        recover_at_start(keeper);
    }

    let own = shared.clone();
    parts.threads.spawn("strobe-log-keep", move || keep(&own, keeper))?;
    let own = shared.clone();
    parts.threads.spawn("strobe-log-copy", move || copy(&own))?;
    parts.threads.spawn("strobe-log-hot", move || publish(&shared))
}

fn publish_lag(series: &LogSeriesWriter, parts: RedisThreadParts) {
    let RedisThreadParts { redis, service, store, .. } = parts;
    series.add_source(move |batch| {
        if redis.is_attached() && store.stats().entries > 0 {
            let seconds = (service.counts.lag_ms(wall_ms()) / 1000) as f64;
            let labels = [LogLabel::new("output", "redis")];
            batch.gauge("strobe_log_output_lag_seconds", &labels, seconds);
        }
    });
}

/// Keeps queries from seeing an empty store. What is not done in time goes on in the background.
fn recover_at_start(keeper: &mut CopyKeeper) {
    let started_at = monotonic();
    while monotonic() < started_at + START_WAIT_MAX {
        match keeper.pass(SILENCE_AT_START, monotonic(), wall_ms()) {
            Ok(true) => {}
            Ok(false) if keeper.is_undecided(SILENCE_AT_START) => park_timeout(HOT_EVERY),
            Ok(false) | Err(_) => return,
        }
    }
    log::warn!("older logs are still being recovered from Redis, and queries warn of them");
}

fn keep(parts: &RedisThreadParts, started: Option<CopyKeeper>) {
    let attach = || Some(CopyKeeper::new(parts.wait_for_session()?, Arc::clone(&parts.plane)));
    let Some(mut keeper) = started.or_else(attach) else { return };
    let mut failures = FailureLog::new("look after other brokers' logs in Redis");

    while !parts.stopping.is_set() {
        let outcome = keeper.pass(SILENCE, monotonic(), wall_ms());
        if keeper.is_needed() {
            failures.note(parts, outcome.as_ref().err());
        }
        if !outcome.unwrap_or(false) {
            park_timeout(IDLE_WAIT);
        }
    }
}

fn copy(parts: &RedisThreadParts) {
    let Some(mut copier) = parts.wait_for_session().map(RedisCopier::new) else { return };
    let mut copy_failures = FailureLog::new("copy logs of the class wal+redis");
    let mut upkeep_failures = FailureLog::new("maintain this broker's logs in Redis");

    while !parts.stopping.is_set() {
        if parts.service.has_left.load(Relaxed) {
            parts.service.counts.copy_lag.clear();
            park_timeout(IDLE_WAIT);
            continue;
        }
        let copied = copier.copy(wall_ms());
        copy_failures.note(parts, copied.as_ref().err());

        // Upkeep goes on after a failure, because it is what makes room.
        let tended = copier.tend(wall_ms());
        if let Some(outcome) = tended.as_ref().filter(|_| copied.is_ok() && copier.is_needed()) {
            upkeep_failures.note(parts, outcome.as_ref().err());
        }
        match (copied, tended) {
            (_, Some(Ok(true))) => {}
            (Err(_), _) => sleep_until(monotonic() + RETRY_AFTER),
            (Ok(()), _) => parts.service.gate.work.wait(IDLE_WAIT),
        }
    }
}

fn publish(parts: &RedisThreadParts) {
    let is_attached_at_start = parts.redis.is_attached();
    let Some(CopySession { client, keys, store_id, .. }) = parts.wait_for_session() else { return };
    let lines_max = parts.service.settings.recent_lines;
    let layout = HotLayout { keys, store_id, lines_max, retention_ms: parts.recent_ms };
    let cursor = match is_attached_at_start {
        true => ArrivalCursor::default(),
        false => parts.store.snapshot().cursor(),
    };
    let service = Arc::clone(&parts.service);
    let mut publisher = HotPublisher::new(client, layout, service, parts.store.clone(), cursor);

    if publisher.is_ruled_out() {
        while publisher.clear(wall_ms()).is_err() && !parts.stopping.is_set() {
            park_timeout(IDLE_WAIT);
        }
        return;
    }
    if lines_max == 0 {
        return;
    }

    let mut failures = FailureLog::new("write recent log lines to Redis");
    while !parts.stopping.is_set() {
        let outcome = publisher.pass(wall_ms());
        failures.note(parts, outcome.as_ref().err());
        match outcome {
            Ok(true) => {}
            Ok(false) => park_timeout(HOT_EVERY),
            Err(_) => park_timeout(IDLE_WAIT),
        }
    }

    // The lines since the last pass would otherwise be missing after every restart.
    if !failures.is_failing {
        drop(publisher.pass(wall_ms()));
    }
}

impl RedisThreadParts {
    fn session(&self) -> Option<CopySession> {
        let config = self.redis.attached_config()?;
        let client = RedisClient::new(&config, &self.dir);
        Some(CopySession {
            client: client
                .inspect_err(|why| log::debug!("cannot use Redis for logs: {why}"))
                .ok()?,
            keys: LogKeyNames::new(&config.prefix),
            store_id: self.metrics.announced_in_redis()?.store,
            retention_ms: self.service.settings.copy_retention_ms,
            service: Arc::clone(&self.service),
            store: self.store.clone(),
            ingest: self.ingest.clone(),
            peers: self.peers.clone(),
            stopping: self.stopping.clone(),
        })
    }

    /// Returns `None` if the broker stops first.
    fn wait_for_session(&self) -> Option<CopySession> {
        while !self.stopping.is_set() {
            if let Some(session) = self.session() {
                return Some(session);
            }
            park_timeout(IDLE_WAIT);
        }
        None
    }
}

impl FailureLog {
    fn new(doing: &'static str) -> Self {
        Self { doing, is_failing: false }
    }

    fn note(&mut self, parts: &RedisThreadParts, failure: Option<&LogRedisError>) {
        let was_failing = std::mem::replace(&mut self.is_failing, failure.is_some());
        parts.service.counts.add(LogRedisFigure::Failures, self.is_failing.into());
        match failure {
            _ if parts.stopping.is_set() => {}
            Some(why) if !was_failing => log::warn!("cannot {}: {why}", self.doing),
            None if was_failing => log::info!("can {} again", self.doing),
            _ => {}
        }
    }
}

const HOT_EVERY: Duration = Duration::from_millis(250);
const IDLE_WAIT: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// A copy whose heartbeat has stopped for this long counts as lost, as a log of samples does.
const SILENCE: Duration = Duration::from_secs(15);
const SILENCE_AT_START: Duration = Duration::from_secs(3);
const START_WAIT_MAX: Duration = Duration::from_secs(30);
