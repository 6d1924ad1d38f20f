//! Fetches blocks from Redis that a query needs and the local directory lacks.
//!
//! A query first lists addresses in the index, and then fetches the blocks in batches, through a bounded
//! cache. A failure never fails the query: it becomes a warning, and Redis is left alone for a while.

use super::batch::CommandBatch;
use super::cipher::ValueCipher;
use super::config::RedisConfig;
use super::error::RedisError;
use super::extent::{ExpiryTimes, StoreExtent};
use super::failure::RedisFailure;
use super::keys::{BlockAddress, RedisKeys, span_ms};
use super::lineage::LineageFile;
use super::link::{ReadPreference, RedisLink};
use super::query_stats::QueryStats;
use super::stores::{KnownStores, LineageKey};
use super::target::RedisTarget;
use super::visibility::RedisView;
use crate::compact::level::{HOURS, MINUTES};
use crate::{StoreConfig, StoreError, TimeRange};
use redis::RedisResult;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_wire::bounded_cache::{BoundedCache, CacheRoom};

/// The readers' side of Redis.
#[derive(Debug)]
pub(crate) struct RedisHistory {
    pub(super) target: Arc<RedisTarget>,
    reads: ReadPreference,
    pub(super) keys: RedisKeys,
    cipher: ValueCipher,
    pub(super) store_id: u64,
    lineage: LineageFile,
    keep_raw_ms: i64,
    clock: fn() -> Instant,
    idle: Mutex<Vec<RedisLink>>,
    outage: Mutex<Option<RedisOutage>>,
    cache: Mutex<BoundedCache<HistoryCacheKey, Arc<Vec<u8>>>>,
    stores: Mutex<Arc<KnownStores>>,
    // All atomics here are relaxed: none of them guards other data.
    /// Blocks that Redis has and this directory never had end before this time.
    elsewhere_ms: AtomicI64,
    /// The wall time of the mirror's last pass.
    seen_ms: AtomicI64,
    /// Redis' clock has jumped as far as the wall clock.
    pub(super) is_jump_confirmed: AtomicBool,
    /// Whether hosts and schemas were read.
    pub(super) has_catalog: AtomicBool,
    /// The other stores' progress when their hosts and schemas were last read.
    pub(super) catalog_stores: Mutex<KnownStores>,
    /// Whether a caller is waiting for them to be read again.
    pub(super) awaited: AtomicBool,
    /// This broker's id; 0 outside a cluster.
    pub(super) broker: AtomicU64,
    /// No rollup in Redis covers an earlier time. Only known while a store has published no extent.
    pub(super) first_rollup_ms: AtomicI64,
    /// Series that ended by this time may be unknown, as a host has more sections than are read back.
    pub(super) catalog_cut_ms: AtomicI64,
    /// Whether this broker is being drained.
    pub(super) is_leaving: AtomicBool,
    /// When a member left the cluster, until `stores` has been read after that; otherwise `i64::MIN`.
    pub(super) member_left_ms: AtomicI64,
    /// The ids of the cluster's members; empty while they are unknown.
    pub(super) members: Mutex<Vec<u64>>,
}

/// A recent failure. Until it expires, queries get its warning without asking Redis.
#[derive(Debug)]
struct RedisOutage {
    until: Instant,
    why: String,
}

impl RedisHistory {
    pub(super) fn new(
        config: &RedisConfig,
        cipher: ValueCipher,
        store_id: u64,
        lineage: LineageFile,
        now_ms: i64,
        clock: fn() -> Instant,
    ) -> Result<Self, RedisError> {
        Ok(Self {
            target: Arc::new(RedisTarget::of(config)?),
            reads: if config.read_replicas {
                ReadPreference::Replica
            } else {
                ReadPreference::Primary
            },
            keys: RedisKeys::new(&config.prefix),
            cipher,
            store_id,
            lineage,
            keep_raw_ms: config.raw_ms,
            clock,
            idle: Mutex::default(),
            outage: Mutex::default(),
            cache: Mutex::default(),
            stores: Mutex::default(),
            elsewhere_ms: AtomicI64::new(now_ms),
            seen_ms: AtomicI64::new(now_ms),
            is_jump_confirmed: AtomicBool::new(false),
            has_catalog: AtomicBool::new(false),
            catalog_stores: Mutex::default(),
            awaited: AtomicBool::new(false),
            broker: AtomicU64::new(0),
            first_rollup_ms: AtomicI64::new(i64::MIN),
            catalog_cut_ms: AtomicI64::new(i64::MIN),
            is_leaving: AtomicBool::new(false),
            member_left_ms: AtomicI64::new(i64::MIN),
            members: Mutex::default(),
        })
    }

    /// Returns whether a broker is known to be no member of the cluster any more.
    pub(super) fn has_left(&self, broker: u64) -> bool {
        let members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
        broker != 0 && !members.is_empty() && !members.contains(&broker)
    }

    /// Ends the warning about a member that left at `left_ms`, unless another has left since.
    pub(super) fn forget_member_left(&self, left_ms: i64) {
        let relaxed = Ordering::Relaxed;
        let _ = self.member_left_ms.compare_exchange(left_ms, i64::MIN, relaxed, relaxed);
    }

    /// Returns the time before which everything in Redis has expired.
    pub(crate) fn oldest_ms(&self, store: &StoreConfig, now_ms: i64) -> i64 {
        let rollups = store.minute_retention_ms.max(store.hour_retention_ms);
        now_ms.saturating_sub(self.keep_raw_ms.max(rollups))
    }

    /// Returns the times before which blocks may have expired.
    pub(super) fn expiry_times(&self, store: &StoreConfig) -> ExpiryTimes {
        ExpiryTimes::at(self.seen_ms.load(Ordering::Relaxed), self.keep_raw_ms, store)
    }

    /// Returns what the mirror has read so far.
    pub(super) fn view(&self, store: &StoreConfig) -> RedisView {
        // The mirror publishes the stores before it has read their hosts, so they are taken in the other order.
        let elsewhere_ms = self.elsewhere_ms();
        let has_catalog = self.has_catalog.load(Ordering::Relaxed);
        let catalog_stores =
            self.catalog_stores.lock().unwrap_or_else(PoisonError::into_inner).clone();
        RedisView {
            store_id: self.store_id,
            lineage: LineageKey::new(self.lineage.id, self.broker.load(Ordering::Relaxed)),
            copies: self.lineage.copies.clone(),
            unread_until_ms: if has_catalog { i64::MIN } else { elsewhere_ms },
            catalog_stores,
            stores: self.stores(),
            assumed: StoreExtent::assumed_from(self.first_rollup_ms.load(Ordering::Relaxed)),
            expiry: self.expiry_times(store),
        }
    }

    pub(super) fn elsewhere_ms(&self) -> i64 {
        self.elsewhere_ms.load(Ordering::Relaxed)
    }

    /// Sets `elsewhere_ms`. The mirror calls this after it has read the catalog.
    pub(super) fn set_elsewhere(&self, elsewhere_ms: i64) {
        self.elsewhere_ms.store(elsewhere_ms, Ordering::Relaxed);
        self.has_catalog.store(true, Ordering::Relaxed);
    }

    /// Records up to which progress of these stores queries know their hosts and series.
    pub(super) fn set_catalog_stores(&self, stores: &KnownStores) {
        self.catalog_stores.lock().unwrap_or_else(PoisonError::into_inner).clone_from(stores);
        self.awaited.store(false, Ordering::Relaxed);
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.awaited.load(Ordering::Relaxed)
    }

    pub(super) fn set_seen(&self, now_ms: i64) {
        self.seen_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(super) fn set_stores(&self, stores: &KnownStores) {
        *self.stores.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(stores.clone());
    }

    pub(super) fn set_broker(&self, broker: u64) {
        self.broker.store(broker, Ordering::Relaxed);
    }

    pub(super) fn stores(&self) -> Arc<KnownStores> {
        Arc::clone(&self.stores.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Runs a batch. On failure it adds a warning to the query and returns `None`.
    fn query(&self, query: &QueryStats, batch: &CommandBatch) -> Option<Vec<::redis::Value>> {
        // Each answer has a timeout, but a query can need many answers, so their sum is bounded too.
        if query.is_spent() {
            query.warn(format!(
                "Redis at {} is slow: samples stored only there are missing; narrow the query",
                self.target.address
            ));
            return None;
        }

        // Without this pause, every query would wait for its own timeout while Redis is down.
        let begin = (self.clock)();
        if let Some(outage) = &*self.outage.lock().unwrap_or_else(PoisonError::into_inner)
            && begin < outage.until
        {
            query.warn(outage.why.clone());
            return None;
        }

        let answers = self.try_query(batch);
        let end = (self.clock)();
        query.spend(end.saturating_duration_since(begin));

        let mut outage = self.outage.lock().unwrap_or_else(PoisonError::into_inner);
        match answers {
            Ok(answers) => {
                *outage = None;
                Some(answers)
            }
            Err(error) => {
                let sentence = RedisFailure::of(&error).describe(&self.target.address, &error);
                let why = format!("{sentence}; samples stored only there are missing");
                query.warn(why.clone());
                *outage = Some(RedisOutage { until: end + OUTAGE_PAUSE, why });
                None
            }
        }
    }

    fn try_query(&self, batch: &CommandBatch) -> RedisResult<Vec<::redis::Value>> {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        if let Some(mut link) = idle {
            match link.query(batch) {
                Ok(answers) => {
                    self.return_link(link);
                    return Ok(answers);
                }

                // Redis may have restarted since the link was last used. The other idle links are dead too,
                // then.
                Err(error) if error.is_io_error() && !error.is_timeout() => {
                    self.idle.lock().unwrap_or_else(PoisonError::into_inner).clear();
                }
                Err(error) => return Err(error),
            }
        }

        let mut link = RedisLink::open(&self.target, self.reads, ANSWER_MAX)?;
        let answers = link.query(batch)?;
        self.return_link(link);
        Ok(answers)
    }

    fn return_link(&self, link: RedisLink) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < IDLE_MAX {
            idle.push(link);
        }
    }

    /// Lists a source's blocks of all stores that may overlap `bounds`.
    ///
    /// The result has one listing for each of [`STEPS`], and then the late and the unrolled blocks.
    /// A block can be in two of them.
    pub(super) fn list(
        &self,
        query: &QueryStats,
        source: u128,
        bounds: TimeRange,
    ) -> Option<Vec<IndexListing>> {
        let mut batch = CommandBatch::default();
        for step in STEPS {
            // The index is by first time, so a block that starts up to one span earlier may still overlap.
            let from = bounds.start_ms.saturating_sub(span_ms(step));
            let index = batch.cmd("ZRANGEBYSCORE", &self.keys.index(source, step));
            index.arg(from).arg(bounds.end_ms).arg("LIMIT").arg(0).arg(ADDRESSES_MAX);
        }
        let unrolled = [0, MINUTES.step_ms].map(|step| self.keys.unrolled_index(source, step));
        for key in [self.keys.late_index(source)].iter().chain(&unrolled) {
            let index = batch.cmd("ZRANGEBYSCORE", key);
            index.arg(bounds.start_ms).arg("+inf").arg("LIMIT").arg(0).arg(ADDRESSES_MAX);
        }

        let answers = self.query(query, &batch)?;
        let listed = STEPS.into_iter().chain([0, 0, MINUTES.step_ms]).zip(answers);
        let listed = listed.map(|(step_ms, answer)| {
            let texts: Vec<String> = ::redis::from_redis_value(answer).ok()?;
            if ADDRESSES_MAX <= texts.len() {
                query.warn(format!(
                    "Redis at {} has more than {ADDRESSES_MAX} blocks for one host in this range: the \
                     newest are missing; use a shorter range",
                    self.target.address
                ));
            }
            let addresses = texts.iter().filter_map(|text| text.parse().ok()).collect();
            Some(IndexListing { step_ms, addresses })
        });
        listed.collect()
    }

    /// Calls `visit` with each of these blocks that can be fetched.
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub(super) fn blocks(
        &self,
        query: &QueryStats,
        source: u128,
        addresses: &[(u32, BlockAddress)],
        expiry: ExpiryTimes,
        visit: &mut dyn FnMut(&BlockAddress, &[u8], u32) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        for chunk in addresses.chunks(BLOCKS_PER_BATCH) {
            let key_of = |&(step_ms, address): &(u32, BlockAddress)| HistoryCacheKey {
                source,
                step_ms,
                address,
            };
            let mut cached: Vec<Option<Arc<Vec<u8>>>> = self.with_cache(|cache| {
                chunk.iter().map(|item| cache.find(&key_of(item)).cloned()).collect()
            });

            // Only cache misses are requested, so the answers line up with the empty slots.
            let mut batch = CommandBatch::default();
            for ((step, address), _) in
                chunk.iter().zip(&cached).filter(|(_, cached)| cached.is_none())
            {
                let key = self.keys.blocks(source, *step, address.first_ms);
                batch.cmd("HGET", &key).arg(address.to_string());
            }
            if !batch.is_empty() {
                let Some(answers) = self.query(query, &batch) else { return Ok(()) };
                let lacking = chunk.iter().zip(&mut cached).filter(|(_, cached)| cached.is_none());
                for ((item, slot), answer) in lacking.zip(answers) {
                    let Ok(Some(bytes)) = ::redis::from_redis_value::<Option<Vec<u8>>>(answer)
                    else {
                        self.warn_unless_expired(query, &item.1, expiry.of_step(item.0));
                        continue;
                    };
                    let key = self.keys.blocks(source, item.0, item.1.first_ms);
                    let Some(block) = self.decrypt(query, &key, bytes).map(Arc::new) else {
                        continue;
                    };
                    let room = CacheRoom {
                        entry_bytes: block.len() + CACHE_ENTRY_BYTES,
                        bytes_max: CACHE_BYTES_MAX,
                    };
                    self.with_cache(|cache| cache.insert(key_of(item), Arc::clone(&block), room));
                    *slot = Some(block);
                }
            }

            // Cached or not, blocks are visited in the given order, on which the choice among rollups
            // depends.
            for ((step, address), block) in chunk.iter().zip(cached) {
                if let Some(block) = block {
                    visit(address, &block, *step)?;
                }
            }
        }
        Ok(())
    }

    /// Reports a block that the index lists and Redis lacks, unless its retention is over.
    fn warn_unless_expired(&self, query: &QueryStats, block: &BlockAddress, expiry_ms: i64) {
        if expiry_ms.saturating_add(EXPIRY_SLACK_MS) <= block.last_ms {
            query.warn(format!(
                "Redis at {} has dropped blocks before the end of their retention; their samples are \
                 missing",
                self.target.address
            ));
        }
    }

    /// Decrypts a block. If that fails, it adds a warning to the query.
    fn decrypt(&self, query: &QueryStats, key: &str, value: Vec<u8>) -> Option<Vec<u8>> {
        let address = &self.target.address;
        let why = match self.cipher.decrypt(key, value) {
            Ok(Some(block)) => return Some(block),
            Ok(None) => format!("Redis at {address} has a damaged block"),
            Err(error) => RedisFailure::of(&error).describe(address, &error),
        };
        query.warn(format!("{why}; its samples are missing"));
        None
    }

    fn with_cache<T>(
        &self,
        act: impl FnOnce(&mut BoundedCache<HistoryCacheKey, Arc<Vec<u8>>>) -> T,
    ) -> T {
        act(&mut self.cache.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct HistoryCacheKey {
    source: u128,
    step_ms: u32,
    address: BlockAddress,
}

/// One answer of the index.
pub(super) struct IndexListing {
    pub(super) step_ms: u32,
    pub(super) addresses: Vec<BlockAddress>,
}

const STEPS: [u32; 3] = [0, MINUTES.step_ms, HOURS.step_ms];
/// Longest wait for one answer, and for a connection.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// How long Redis is left alone after a failure.
const OUTAGE_PAUSE: Duration = Duration::from_secs(5);
/// `seen_ms` is as old as the mirror's last pass.
const EXPIRY_SLACK_MS: i64 = 60_000;
/// Connections kept: two query threads, each with a second one for scans.
const IDLE_MAX: usize = 4;
/// One batch is a few megabytes of answers.
const BLOCKS_PER_BATCH: usize = 64;
/// The bound for one source and step: 7 days of 100 sections.
const ADDRESSES_MAX: usize = 1 << 17;
const CACHE_BYTES_MAX: usize = 64 << 20;
/// What the cache itself takes for a block.
const CACHE_ENTRY_BYTES: usize = 256;
