//! A broker's two writers to Redis, the mirror and the log, with simulated delays in place of their
//! threads.

use super::redis::SimRedis;
use super::turn::TurnContext;
use std::cell::Cell;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_broker::cluster::ShardMap;
use strobe_broker::registry::HostRegistry;
use strobe_store::redis::{
    self, AckLog, ConfirmedPosition, MirrorCounts, RedisMirror, ShardEpochs,
};
use strobe_store::{OpenedStore, RecoveryReport, Store, StoreConfig, StoreWriter};

/// The writers of a broker that uses a Redis.
pub(crate) struct RedisWriters {
    redis: SimRedis,
    mirror: RedisMirror,
    mirror_at: Instant,
    /// Consecutive passes of the mirror that left more to do.
    busy_passes: u32,
    /// How many of Redis' losses the mirror has made good.
    losses_mended: u64,
    /// With `durability = "wal+redis"`.
    log: Option<AckLog>,
    log_at: Instant,
    /// The log waits for Redis until then, so a commit cannot wake it earlier.
    log_busy_until: Instant,
    epochs: Arc<ShardEpochs>,
    counts: Arc<Mutex<MirrorCounts>>,
}

/// Which Redis, and what it is for.
#[derive(Clone)]
pub(crate) struct RedisSetup {
    pub(crate) redis: SimRedis,
    /// Whether rows are acknowledged only once Redis has them.
    pub(crate) log: bool,
}

/// A store on an empty disk, which has only what it finds in Redis.
pub(crate) struct FreshStore {
    pub(crate) store: Store,
    _writer: StoreWriter,
    _redis_writers: RedisWriters,
}

thread_local! {
    static NOW: Cell<Option<Instant>> = const { Cell::new(None) };
}

impl RedisSetup {
    /// Restores from the log in Redis what was acknowledged before a state directory was lost.
    pub(crate) fn restore(
        &self,
        writer: &mut StoreWriter,
        recovery: &mut RecoveryReport,
        now_ms: i64,
    ) -> Result<u64, String> {
        if !self.log {
            return Ok(0);
        }
        let restored = redis::restore(&self.redis.config(), writer, recovery, now_ms);
        restored.map_err(|why| why.to_string())
    }
}

impl RedisWriters {
    /// Starts the writers by the same steps as `Broker::start`.
    pub(crate) fn new(
        setup: &RedisSetup,
        store: &Store,
        registry: Option<&HostRegistry>,
        now: Instant,
        now_ms: i64,
    ) -> Self {
        // The mirror's clock is a plain function, so the virtual time reaches it through a thread-local.
        NOW.set(Some(now));
        let parts = redis::MirrorParts {
            store,
            registry: registry.map(|registry| Arc::new(registry.clone()) as _),
            stopping: Arc::default(),
            now_ms,
            clock: || NOW.get().expect("a broker has begun"),
        };
        let mirror = RedisMirror::new(setup.redis.config(), parts).expect("a good URL, and a disk");
        let log = setup.log.then(|| {
            let confirmed = ConfirmedPosition::default();
            confirmed.want(true);
            mirror.log(confirmed)
        });

        let (epochs, counts) = (mirror.epochs(), mirror.counts());
        let redis = setup.redis.clone();
        let (mirror_at, log_at, log_busy_until, busy_passes) = (now, now, now, 0);
        Self {
            redis,
            mirror,
            mirror_at,
            busy_passes,
            losses_mended: 0,
            log,
            log_at,
            log_busy_until,
            epochs,
            counts,
        }
    }

    /// The position confirmed by Redis, which acknowledgements wait for.
    pub(crate) fn confirmed(&self) -> Option<ConfirmedPosition> {
        self.log.as_ref().map(AckLog::confirmed)
    }

    /// Makes later writes carry the epochs of this map.
    pub(crate) fn on_map(&self, map: &ShardMap) {
        self.epochs.follow(map);
    }

    /// Wakes the log after a commit.
    pub(crate) fn wake(&mut self, now: Instant) {
        self.log_at = self.log_at.min(now.max(self.log_busy_until));
    }

    /// Runs a pass of each writer that is due.
    pub(crate) fn turn(&mut self, turn: &TurnContext<'_>) {
        NOW.set(Some(turn.now));
        if let Some(log) = self.log.as_mut().filter(|_| self.log_at <= turn.now) {
            let wait = log.pass(turn.now_ms);

            // A call to a hung Redis fails at once here. The time that it would have blocked is added
            // afterwards.
            self.log_busy_until = turn.now + self.redis.take_blocked_time();
            self.log_at = self.log_busy_until + wait;
        }

        if self.mirror_at <= turn.now {
            self.pass(turn.now, turn.now_ms);
        }
    }

    /// Runs one pass of the mirror and schedules the next.
    pub(crate) fn pass(&mut self, now: Instant, now_ms: i64) {
        let losses = self.redis.losses();
        let wait = self.mirror.pass(now_ms);
        let counts = self.counts();
        if counts.connected && counts.lag_segments == 0 {
            self.losses_mended = losses;
        }

        self.busy_passes = if wait.is_zero() { self.busy_passes + 1 } else { 0 };
        assert!(self.busy_passes < BUSY_PASSES_MAX, "the mirror never waits");

        // Only idle waits are stretched. An unreachable Redis is retried as soon as a real broker would.
        let factor = if counts.connected { IDLE_WAIT_FACTOR } else { 1 };
        self.mirror_at = now + self.redis.take_blocked_time() + (wait * factor).max(PASS_TIME_MIN);
    }

    /// Whether Redis has lost something since the mirror last found it whole.
    pub(crate) fn is_behind_a_loss(&self) -> bool {
        self.losses_mended < self.redis.losses()
    }

    pub(crate) fn timeout(&self) -> Instant {
        let log = self.log.as_ref().map_or(self.mirror_at, |_| self.log_at);
        self.mirror_at.min(log)
    }

    pub(crate) fn counts(&self) -> MirrorCounts {
        *self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Opens an empty store on Redis. If the setup has a log, the acknowledged rows are restored from it.
pub(crate) fn open_fresh_store(
    setup: &RedisSetup,
    dir: &Path,
    now: Instant,
    now_ms: i64,
) -> FreshStore {
    let OpenedStore { store, mut writer, mut recovery } =
        OpenedStore::open(StoreConfig::at(dir.to_owned()), now_ms).expect("a new disk");
    setup.restore(&mut writer, &mut recovery, now_ms).expect("Redis is well");

    let mut redis_writers = RedisWriters::new(setup, &store, None, now, now_ms);
    redis_writers.pass(now, now_ms);
    assert!(redis_writers.counts().connected, "Redis is well");
    FreshStore { store, _writer: writer, _redis_writers: redis_writers }
}

/// Stretches the mirror's idle waits, as a busy machine might. Without it, most of a run's time goes into
/// reading marks that have not changed.
const IDLE_WAIT_FACTOR: u32 = 3;
/// The least time from one pass to the next.
const PASS_TIME_MIN: Duration = Duration::from_millis(5);
/// No run has enough segments or log for this many busy passes in a row.
const BUSY_PASSES_MAX: u32 = 300;
