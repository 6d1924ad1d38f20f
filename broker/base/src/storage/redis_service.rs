//! This broker's Redis: named in its configuration, or attached while it runs. A broker that was restored from a
//! backup is kept out of a Redis that its original still writes to.
//!
//! At the start, call [`restore_log`] before anything is written, then [`RedisService::open_mirror`]. Where a method
//! returns a `String`, that is a sentence for the operator.

use super::registry::HostRegistry;
use super::run::redis_loops::RedisLoops;
use crate::cluster::run::PlaneHandle;
use crate::http::error::ServiceError;
use crate::settings::config::{self, BrokerConfig, StoreChoice};
use crate::system::clock::{monotonic, wall_ms};
use crate::system::threads::{BrokerThreads, lock};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use strobe_store::redis::{
    self, AttachedRedis, ConfirmedPosition, MirrorCounts, RESTORED, RedisConfig, RedisError,
    RedisMirror, SegmentImport, ShardEpochs,
};
use strobe_store::{RecoveryReport, SegmentSummary, Store, StoreWriter};
use strobe_wire::secret_url::SecretUrl;

/// Attaches a Redis to this broker, at most once in a run.
#[derive(Debug)]
pub struct RedisService {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) store: Store,
    pub(super) registry: HostRegistry,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) threads: Arc<BrokerThreads>,
    /// Shared with the mirror's thread. Empty while there is no Redis.
    pub(super) mirror_counts: OnceLock<Arc<Mutex<MirrorCounts>>>,
    /// The epochs that writes to Redis carry, by which it refuses a shard's former owner.
    pub epochs: Arc<ShardEpochs>,
    /// How much of the write-ahead log Redis has.
    pub confirmed: ConfirmedPosition,
}

impl RedisService {
    /// Prepares the mirror for the Redis that is configured, or that was attached in an earlier run.
    pub fn open_mirror(&self, now_ms: i64) -> Result<Option<RedisLoops>, RedisError> {
        let Some(attached) = self.chosen_redis()? else { return Ok(None) };
        let loops = self.new_loops(&attached, now_ms)?;
        self.mirror_counts.get_or_init(|| loops.mirror.counts());
        Ok(Some(loops))
    }

    /// Returns whether this broker writes to a Redis.
    pub fn is_attached(&self) -> bool {
        self.mirror_counts.get().is_some()
    }

    /// Returns the counts of the mirror, if there is one.
    pub fn counts(&self) -> Option<MirrorCounts> {
        self.mirror_counts.get().map(|counts| *lock(counts))
    }

    /// Returns the URL of the Redis that this broker writes to, with its password.
    pub fn url(&self) -> Option<String> {
        self.mirror_counts.get()?;
        self.chosen_redis().ok().flatten().map(|attached| attached.url)
    }

    /// Returns how to reach the Redis that this broker writes to.
    pub fn attached_config(&self) -> Option<RedisConfig> {
        self.url().map(|url| self.config_for(&url))
    }

    /// Tells the running mirror to copy the segments from before Redis too. Returns its counts, if there is one.
    pub fn request_import(&self) -> Option<MirrorCounts> {
        let mut counts = lock(self.mirror_counts.get()?);
        counts.import_wanted = true;
        Some(*counts)
    }

    /// Fails unless this broker has no Redis yet, and the one at `url` answers and may be written to.
    pub fn check_attachable(&self, url: &str) -> Result<(), ServiceError> {
        // The message goes to the operator and the audit log, so it must not show the password.
        let parsed = config::parse_store(url).map_err(|why| {
            ServiceError::refused(format!(
                "{:?} is not a valid Redis URL: {why}",
                SecretUrl::new(url)
            ))
        })?;
        if parsed.is_none() {
            return Err(ServiceError::refused(
                "expected a Redis URL, such as --store redis://HOST:PORT",
            ));
        }
        if self.is_attached() {
            return Err(ServiceError::refused(
                "this broker already has a Redis (broker.store, or `shared-store` in its state \
                 directory); to change it, set broker.store and restart",
            ));
        }

        let config = self.config_for(url);
        redis::check_commands(&config, self.config.hot.durability)
            .map_err(ServiceError::refused)?;
        redis::reach(&config).map_err(ServiceError::refused)?;
        claim_after_restore(&self.config.dir, &config).map_err(ServiceError::refused)
    }

    /// Attaches a Redis, for later runs too. What is sealed from now on goes there, and older segments if `import`.
    pub fn attach(&self, url: &str, import: bool) -> Result<String, ServiceError> {
        // Repeating the command with `--import` is how an operator asks for the older segments afterwards.
        if import && let Some(message) = self.import_later(url)? {
            return Ok(message);
        }
        self.check_attachable(url)?;

        // The newest segment marks the border between those from before Redis and those after.
        let SegmentSummary { newest: until, count: older_segments } = self.store.segment_summary();
        let attached =
            AttachedRedis { url: url.to_owned(), import: SegmentImport { until, wanted: import } };
        let loops = self.new_loops(&attached, wall_ms()).map_err(ServiceError::refused)?;

        // Two requests may have passed the check at once. Only one of them sets the cell.
        if self.mirror_counts.set(loops.mirror.counts()).is_err() {
            return Err(ServiceError::refused("a Redis was just attached to this broker"));
        }
        attached.save(&self.config.dir).map_err(ServiceError::refused)?;
        loops.start(&self.threads).map_err(ServiceError::refused)?;
        log::warn!("this broker now writes to Redis");

        Ok(match (older_segments, import) {
            (0, _) => "All of this broker's data will be written to Redis.".to_owned(),
            (count, true) => format!(
                "Newly sealed data is written to Redis, and {count} older segments are imported in the \
                 background: `strobe cluster doctor` and strobe_broker_redis_import_segments show the \
                 progress."
            ),
            (count, false) => format!(
                "Newly sealed data is written to Redis; {count} older segments stay local (use --import \
                 to copy them)."
            ),
        })
    }

    /// Takes back the shards that a restored copy of one of the cluster's brokers has claimed in Redis.
    pub fn reclaim(&self) -> Result<String, ServiceError> {
        let attached = self.chosen_redis().map_err(ServiceError::refused)?;
        let attached = attached.ok_or_else(|| ServiceError::refused("this broker has no Redis"))?;
        let config = self.config_for(&attached.url);

        // A broker that is cut off may know outdated owners. Any read that a quorum confirms rules that out.
        if self.plane.is_clustered() {
            self.plane.confirmed_config_versions().map_err(ServiceError::refused)?;
        }

        let reclaim = || redis::reclaim(&config, &self.epochs).map_err(ServiceError::refused);
        let shards = reclaim()?;
        if shards == 0 {
            return Ok("Redis has no newer shard owners than this cluster; nothing was changed."
                .to_owned());
        }

        // A copy that is still running claims the shards again within this time.
        std::thread::park_timeout(WATCH_FOR);
        if 0 < reclaim()? {
            return Err(ServiceError::refused(
                "another broker is still writing there with its own epochs, and would fence this cluster \
                 off again: stop the broker that was restored from a backup, then run the command again",
            ));
        }

        log::warn!("reclaimed {shards} shards in Redis from another cluster");
        Ok(format!(
            "Reclaimed {shards} shards in Redis for this cluster. Its brokers will write their backlog \
             within seconds; see `strobe cluster doctor`."
        ))
    }

    /// Starts to import older segments if `url` is the Redis that is attached already. Returns `None` if it is not.
    fn import_later(&self, url: &str) -> Result<Option<String>, ServiceError> {
        // A Redis in the configuration overrides the saved one, which is then not the one in use.
        let given = AttachedRedis::load(&self.config.dir).map_err(ServiceError::refused)?;
        let configured = match self.config.store {
            StoreChoice::Redis => Some(&self.config.redis.url),
            StoreChoice::Local => None,
        };
        let same = given
            .filter(|given| given.url == url && configured.is_none_or(|used| *used == given.url));
        let Some(mut attached) = same.filter(|_| self.is_attached()) else { return Ok(None) };

        // The wish is saved first, so that the import goes on after a restart.
        attached.import.wanted = true;
        attached.save(&self.config.dir).map_err(ServiceError::refused)?;
        self.request_import();

        log::warn!("importing the segments from before Redis was attached");
        Ok(Some(
            "This broker already uses that Redis; its older data is now imported in the background: \
             `strobe cluster doctor` and strobe_broker_redis_import_segments show the progress."
                .to_owned(),
        ))
    }

    /// Returns the Redis that the settings name, or else the one saved in the state directory.
    fn chosen_redis(&self) -> Result<Option<AttachedRedis>, RedisError> {
        let saved = AttachedRedis::load(&self.config.dir)?;
        if self.config.store == StoreChoice::Local {
            return Ok(saved);
        }

        // The saved choice about older segments holds only for the same Redis. Another one gets everything.
        let url = self.config.redis.url.clone();
        let import = saved.filter(|saved| saved.url == url).map(|saved| saved.import);
        Ok(Some(AttachedRedis { url, import: import.unwrap_or_default() }))
    }

    fn new_loops(&self, attached: &AttachedRedis, now_ms: i64) -> Result<RedisLoops, RedisError> {
        let parts = redis::MirrorParts {
            store: &self.store,
            registry: Some(Arc::new(self.registry.clone())),
            stopping: self.threads.stop_flag().into_atomic(),
            now_ms,
            clock: monotonic,
        };

        let mirror = RedisMirror::new(self.config_for(&attached.url), parts)?;
        let mirror = mirror.attached(attached.import, &self.epochs);
        Ok(RedisLoops { ack_log: mirror.log(self.confirmed.clone()), mirror })
    }

    fn config_for(&self, url: &str) -> RedisConfig {
        RedisConfig { url: url.to_owned(), ..self.config.redis.clone() }
    }
}

/// Reads back from Redis what was acknowledged before the state directory was lost. Fails if Redis does not allow
/// a required command.
pub fn restore_log(
    config: &BrokerConfig,
    writer: &mut StoreWriter,
    recovery: &mut RecoveryReport,
    now_ms: i64,
) -> Result<(), RedisError> {
    if config.store != StoreChoice::Redis {
        let Some(AttachedRedis { url, .. }) = AttachedRedis::load(&config.dir)? else {
            return Ok(());
        };
        let attached = RedisConfig { url, ..config.redis.clone() };
        return redis::check_commands(&attached, config.hot.durability);
    }
    redis::check_commands(&config.redis, config.hot.durability)?;
    claim_after_restore(&config.dir, &config.redis)?;

    let records = match redis::restore(&config.redis, writer, recovery, now_ms) {
        Err(RedisError::Restore { .. }) if !config.hot.durability.is_copied() => {
            // The broker's own settings promise no copy in Redis, so it starts. The fleet's configuration, lost as
            // well, may have promised one for some hosts. The mirror will report what is wrong with Redis.
            log::warn!("if Redis holds a lost log, the next start recovers it");
            return Ok(());
        }
        done => done?,
    };
    if 0 < records {
        log::info!("recovered {records} log records from Redis");
    }
    Ok(())
}

/// If the directory was restored from a backup, fails while anybody writes to the Redis: the original may be alive.
fn claim_after_restore(dir: &Path, config: &RedisConfig) -> Result<(), RedisError> {
    let path = dir.join(RESTORED);
    if !path.exists() {
        return Ok(());
    }

    log::warn!(
        "this state directory was restored from a backup: waiting {} s to check whether other brokers \
         write to its Redis",
        WATCH_FOR.as_secs()
    );
    let (before, until) = (redis::activity(config)?, monotonic() + WATCH_FOR);
    while monotonic() < until {
        std::thread::park_timeout(WATCH_EVERY);
        if redis::activity(config)?.has_grown_since(&before) {
            return Err(redis::in_use(config));
        }
    }

    // Without the marker, later starts treat this directory as the original.
    std::fs::remove_file(&path).map_err(|source| RedisError::Id { path, source })
}

/// A running broker shows itself in Redis more often than this.
const WATCH_FOR: Duration = Duration::from_secs(5);
const WATCH_EVERY: Duration = Duration::from_millis(500);
