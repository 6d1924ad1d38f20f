//! Runs log queries with the configured limits, the requester's scope and the other brokers.

use super::doubled_pushes::DoubledPushes;
use super::mysql::reader::MysqlArchiveReader;
use super::mysql::service::MysqlArchive;
use super::query_peers::PeerTransport;
use super::redis::LogRedisService;
use std::sync::{Arc, Mutex};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{LOG_QUERY_PATH, LOG_TAIL_PATH, PeerClient, PeerWatch};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms, wall_ns};
use strobe_broker_base::system::query_memory::{QueryMemoryPool, ShortagePolicy};
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_log_store::LogStore;
use strobe_logql::{LogArchive, LogEngine, LogPeers, LogQueryLimits};
use strobe_promql::{CallerHandle, ClockReading, Deadline, LabelScope};

/// Gives each request its engine. Clones share what is known of the other brokers.
#[derive(Clone, Debug)]
pub struct LogQueryService {
    store: LogStore,
    config: Arc<Mutex<LogQueryConfig>>,
    watch: Arc<PeerWatch>,
    archive: Option<Arc<MysqlArchive>>,
    redis: Option<Arc<LogRedisService>>,
    doubled: Option<Arc<DoubledPushes>>,
    stopping: StopFlag,
    memory: Arc<QueryMemoryPool>,
}

/// The settings `broker.logs.query_*`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogQueryConfig {
    pub(crate) time_ms_max: u64,
    pub(crate) limits: LogQueryLimits,
}

/// For whom an engine works.
#[derive(Clone, Copy)]
pub struct LogQueryCaller<'a> {
    pub handle: &'a CallerHandle,
    pub scope: &'a LabelScope,
    pub is_tail_poll: bool,
}

impl LogQueryService {
    pub(crate) fn new(parts: &BrokerParts, store: LogStore, config: LogQueryConfig) -> Self {
        let watch = Arc::new(PeerWatch::new(parts.peers.clone()));
        let config = Arc::new(Mutex::new(config));
        Self {
            store,
            config,
            watch,
            archive: None,
            redis: None,
            doubled: None,
            memory: Arc::clone(&parts.query_memory),
            stopping: parts.threads.stop_flag(),
        }
    }

    /// Makes queries read the archive for what is no longer local.
    pub(super) fn with_archive(self, archive: Option<Arc<MysqlArchive>>) -> Self {
        Self { archive, ..self }
    }

    /// Makes queries warn of lines that are still to be recovered from Redis.
    pub(super) fn with_redis(self, redis: Arc<LogRedisService>) -> Self {
        Self { redis: Some(redis), ..self }
    }

    /// Makes queries warn of lines that another broker has too.
    pub(super) fn with_doubled_pushes(self, doubled: Arc<DoubledPushes>) -> Self {
        Self { doubled: Some(doubled), ..self }
    }

    /// Returns a service that asks the other brokers through `peers`, and shares all else with this one.
    pub fn with_peers(&self, peers: PeerClient) -> Self {
        Self { watch: Arc::new(PeerWatch::new(peers)), ..self.clone() }
    }

    /// Changes the limits of the queries that begin from now on.
    pub(crate) fn set_config(&self, config: LogQueryConfig) {
        *lock(&self.config) = config;
    }

    /// Runs a query. Its deadline also ends when the caller hangs up or the broker stops.
    pub fn run<T>(&self, caller: LogQueryCaller<'_>, query: impl FnOnce(&LogEngine<'_>) -> T) -> T {
        self.run_with(ShortagePolicy::Proceed, caller, query)
    }

    /// Like [`Self::run`], for a query that may be able to wait for memory.
    pub(crate) fn run_with<T>(
        &self,
        policy: ShortagePolicy,
        caller: LogQueryCaller<'_>,
        query: impl FnOnce(&LogEngine<'_>) -> T,
    ) -> T {
        let config = *lock(&self.config);
        let started_at = monotonic();
        let clock = || match self.stopping.is_set() || caller.handle.has_left() {
            true => ClockReading::Abandoned,
            false => ClockReading::Elapsed(elapsed_ms(started_at)),
        };
        let deadline = Deadline::new(&clock, config.time_ms_max);
        let lease = self.memory.lease(config.limits.memory_max.max(MEASURED_BYTES_MIN), policy);
        let forget_refusal = || lease.forget_refusal();
        let check_memory = || lease.check(&|| deadline.elapsed_ms().is_ok());

        let path = if caller.is_tail_poll { LOG_TAIL_PATH } else { LOG_QUERY_PATH };
        let transport = self.watch.client.reach().map(|query| PeerTransport {
            watch: &self.watch,
            query,
            path,
            doubled: self.doubled.as_deref(),
        });
        let archive =
            self.archive.as_deref().map(|archive| MysqlArchiveReader::new(archive, wall_ns()));

        let result = query(&LogEngine {
            store: &self.store,
            broker: self.watch.client.own_id(),
            peers: transport.as_ref().map(|transport| transport as &dyn LogPeers),
            archive: archive.as_ref().map(|reader| reader as &dyn LogArchive),
            recovering_through_ns: self.redis.as_ref().and_then(|it| it.recovering_through_ns()),
            scope: caller.scope,
            limits: config.limits,
            deadline: deadline.with_memory_check(&check_memory, &forget_refusal),
            // Rounded up, since the end of a range is exclusive and a line may be from this millisecond.
            now_ns: wall_ms().saturating_add(1).saturating_mul(1_000_000),
        });

        // The allocator would keep the memory of a large query, and other programs would miss it.
        if elapsed_ms(started_at) > GIVE_BACK_AFTER_MS {
            hugepage_config::resident::give_back_heap();
        }
        result
    }

    /// Runs `query` for the broker itself, which may see everything.
    pub fn run_internal<T>(&self, query: impl FnOnce(&LogEngine<'_>) -> T) -> T {
        let handle = &CallerHandle::default();
        self.run(
            LogQueryCaller { handle, scope: &LabelScope::default(), is_tail_poll: false },
            query,
        )
    }
}

/// Returning free memory takes about a millisecond, which a query of this length does not notice.
const GIVE_BACK_AFTER_MS: u64 = 200;
/// A scan's buffers can take this much. A lower limit applies only to the estimated size of the results.
const MEASURED_BYTES_MIN: usize = 192 << 20;
