//! A cache of decompressed column groups. A dashboard asks for the same ones every few seconds, and for the
//! last half hour of a thousand hosts, opening blocks is nine tenths of the work.
//!
//! There are two generations, and a group that is used moves to the young one. When that holds half of the
//! bytes, or has been the young one for [`GENERATION_MS`], it becomes the old one, and the old one is dropped.
//! Blocks never change, so nothing needs invalidating. Errors are not cached.
//!
//! A repeated query that is larger than the cache would evict each group just before it is needed, and
//! never hit. So evicted keys are remembered for a few generations, and only every sixteenth that returns
//! is admitted again. A group that was never cached is admitted at once.
//!
//! That is not so for a reader that moves on, as a rule does. It would leave groups in the cache that nobody
//! reads again, so its reads are only counted until a group has had several.

use crate::DecodeError;
use crate::block::{CachedBytes, DecodedGroup};
use foldhash::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::mem;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The cache, divided into shards with a lock each.
#[derive(Debug)]
pub(crate) struct BlockCache<T = DecodedGroup> {
    shards: [Mutex<CacheShard<T>>; SHARDS],
    /// The bound of one generation of one shard.
    bytes_max: usize,
    /// When [`Self::drop_unused`] last did so. Relaxed: only retention uses it.
    aged_ms: AtomicI64,
    /// Relaxed, like `misses`: they are only statistics.
    hits: AtomicU64,
    misses: AtomicU64,
}

/// Which group of which block.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct GroupKey {
    pub(crate) block: BlockLocation,
    pub(crate) group: usize,
}

/// Where a block lies.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum BlockLocation {
    /// A segment's number, which is never reused, and an offset in it.
    Segment(u64, u64),
    /// A young block's number.
    Young(u64),
}

/// When a group that had to be read is cached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CacheAdmission {
    /// Its reader is likely to ask again.
    AtOnce,
    /// Only once it has been read [`POPULAR_READS`] times.
    WhenPopular,
}

/// How many groups were found in the cache, and how many had to be read.
pub(crate) struct CacheCounts {
    pub(crate) hits: u64,
    pub(crate) misses: u64,
}

#[derive(Debug)]
struct CacheShard<T> {
    young: HashMap<GroupKey, Arc<T>>,
    young_bytes: usize,
    old: HashMap<GroupKey, Arc<T>>,
    /// The keys of the most recently dropped generations.
    evicted: [HashSet<GroupKey>; EVICTED_GENERATIONS],
    /// How often an evicted key was asked for again.
    returns: usize,
    popularity: ReadCounts,
}

/// Counts recent reads of groups by a hash of their keys. A collision only admits a group early.
#[derive(Debug, Default)]
struct ReadCounts {
    by_hash: Vec<u8>,
    total: usize,
}

impl<T: CachedBytes> BlockCache<T> {
    /// Returns an empty cache that holds at most about `bytes_max` bytes.
    pub(crate) fn new(bytes_max: usize) -> Self {
        let (hits, misses) = (AtomicU64::new(0), AtomicU64::new(0));
        let (bytes_max, aged_ms) = (bytes_max / 2 / SHARDS, AtomicI64::new(i64::MIN));
        Self { shards: Default::default(), bytes_max, aged_ms, hits, misses }
    }

    /// Returns a group from the cache, or from `read`.
    pub(crate) fn find_or_read(
        &self,
        key: GroupKey,
        admission: CacheAdmission,
        read: impl FnOnce() -> Result<T, DecodeError>,
    ) -> Result<Arc<T>, DecodeError> {
        let (BlockLocation::Segment(_, number) | BlockLocation::Young(number)) = key.block;
        // Offsets of blocks share their low bits at most by chance.
        let shard = usize::try_from(number ^ number >> 9).unwrap_or(0) % SHARDS;
        let Some(shard) = self.shards.get(shard) else { return read().map(Arc::new) };
        let lock = || shard.lock().unwrap_or_else(PoisonError::into_inner);

        if let Some(group) = lock().find(&key, self.bytes_max) {
            self.hits.fetch_add(1, Ordering::Relaxed);
            return Ok(group);
        }

        // The shard is not locked during the read. At worst two threads read the same group.
        self.misses.fetch_add(1, Ordering::Relaxed);
        let group = Arc::new(read()?);
        let mut shard = lock();
        if admission == CacheAdmission::AtOnce || POPULAR_READS <= shard.popularity.add(key) {
            shard.admit(key, Arc::clone(&group), self.bytes_max);
        }
        Ok(group)
    }

    /// Drops the groups that nobody has read for a generation. Most are of blocks that no longer exist.
    /// Returns `false`, and does nothing, until a generation has passed.
    pub(crate) fn drop_unused(&self, now_ms: i64) -> bool {
        if now_ms.abs_diff(self.aged_ms.load(Ordering::Relaxed)) < GENERATION_MS {
            return false;
        }
        self.aged_ms.store(now_ms, Ordering::Relaxed);

        // These were not pushed out by others, so they are not remembered as evicted.
        for shard in &self.shards {
            let mut shard = shard.lock().unwrap_or_else(PoisonError::into_inner);
            shard.old = mem::take(&mut shard.young);
            shard.young_bytes = 0;
            shard.evicted = Default::default();
        }
        true
    }

    pub(crate) fn counts(&self) -> CacheCounts {
        CacheCounts {
            hits: self.hits.load(Ordering::Relaxed),
            misses: self.misses.load(Ordering::Relaxed),
        }
    }

    /// Empties the cache.
    #[cfg(test)]
    pub(crate) fn clear(&self) {
        for shard in &self.shards {
            *shard.lock().unwrap_or_else(PoisonError::into_inner) = CacheShard::default();
        }
    }

    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        let of = |shard: &Mutex<CacheShard<T>>| {
            let shard = shard.lock().unwrap();
            shard.young.values().chain(shard.old.values()).map(|group| group.bytes()).sum::<usize>()
        };
        self.shards.iter().map(of).sum()
    }
}

impl<T> Default for CacheShard<T> {
    fn default() -> Self {
        Self {
            young: HashMap::default(),
            young_bytes: 0,
            old: HashMap::default(),
            evicted: Default::default(),
            returns: 0,
            popularity: ReadCounts::default(),
        }
    }
}

impl<T: CachedBytes> CacheShard<T> {
    fn find(&mut self, key: &GroupKey, bytes_max: usize) -> Option<Arc<T>> {
        if let Some(group) = self.young.get(key) {
            return Some(Arc::clone(group));
        }
        let group = self.old.remove(key)?;
        self.insert(*key, Arc::clone(&group), bytes_max);
        Some(group)
    }

    /// Caches a group that was just read, unless it was evicted recently.
    fn admit(&mut self, key: GroupKey, group: Arc<T>, bytes_max: usize) {
        if !self.old.is_empty() && self.evicted.iter().any(|evicted| evicted.contains(&key)) {
            self.returns += 1;
            if !self.returns.is_multiple_of(READMIT_EVERY) {
                return;
            }
        }
        self.insert(key, group, bytes_max);
    }

    fn insert(&mut self, key: GroupKey, group: Arc<T>, bytes_max: usize) {
        // A group larger than a whole generation would evict everything and still break the bound.
        let bytes = group.bytes();
        if bytes_max < bytes {
            return;
        }

        if bytes_max < self.young_bytes + bytes {
            let evicted = mem::replace(&mut self.old, mem::take(&mut self.young));
            self.young_bytes = 0;
            if !evicted.is_empty() {
                self.evicted.rotate_right(1);
                self.evicted[0] = evicted.into_keys().collect();
            }
        }
        self.young_bytes += bytes;
        self.young.insert(key, group);
    }
}

impl ReadCounts {
    /// Counts a read, and returns how many the group has had.
    fn add(&mut self, key: GroupKey) -> u8 {
        // Starting over when a quarter is used keeps collisions rare.
        if self.total.is_multiple_of(READ_COUNTERS / 4) {
            self.by_hash.clear();
            self.by_hash.resize(READ_COUNTERS, 0);
        }
        self.total = self.total.wrapping_add(1);

        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(key);
        let count = &mut self.by_hash[usize::try_from(hash >> 32).unwrap_or(0) % READ_COUNTERS];
        *count = count.saturating_add(1);
        *count
    }
}

/// Longer than the pause of any dashboard that is open.
const GENERATION_MS: u64 = 600_000;
/// More than a single rule causes: it reads a block when it is new, and again as its window slides out of it.
const POPULAR_READS: u8 = 6;
/// The counters of one shard. All shards together remember 131,072 reads.
const READ_COUNTERS: usize = 32 << 10;
/// Enough that a few queries with two threads each seldom contend.
const SHARDS: usize = 16;
/// Enough to recognise a repeated query of four times the cache's size.
const EVICTED_GENERATIONS: usize = 8;
/// Some evicted groups are admitted again, so that the cache can follow a changing workload.
const READMIT_EVERY: usize = 16;

#[cfg(test)]
mod tests {
    use super::CacheAdmission::{AtOnce, WhenPopular};
    use super::*;

    /// Caching every group that the default rules read once would cost memory for each host.
    #[test]
    fn a_group_that_rules_read_is_cached_only_if_many_do() {
        let cache = BlockCache::new(64 << 20);
        let read_fleet = || {
            for number in 0..10_000 {
                let key = GroupKey { block: BlockLocation::Young(number), group: 0 };
                cache.find_or_read(key, WhenPopular, || Ok(DecodedGroup::of_bytes(1))).unwrap();
            }
            cache.bytes() / DecodedGroup::of_bytes(1).bytes()
        };

        let cached: Vec<usize> = (0..POPULAR_READS).map(|_| read_fleet()).collect();
        assert!(cached[2] < 500, "{cached:?}");
        assert_eq!(cached.last(), Some(&10_000));
    }

    /// A repeated query that is larger than the cache must not evict each block just before it needs it again.
    #[test]
    fn a_question_larger_than_this_finds_what_fits() {
        let pieces = BlockCache::new(256 << 10);
        let ask = |numbers: std::ops::Range<u64>| {
            let before = pieces.counts();
            for number in numbers {
                let key = GroupKey { block: BlockLocation::Young(number), group: 0 };
                pieces.find_or_read(key, AtOnce, || Ok(DecodedGroup::of_bytes(400))).unwrap();
            }
            let after = pieces.counts();
            let (found, read) = (after.hits - before.hits, after.misses - before.misses);
            found * 100 / (found + read)
        };
        let whole = u64::try_from((256 << 10) / DecodedGroup::of_bytes(400).bytes()).unwrap();
        let shares: Vec<u64> = (0..12).map(|_| ask(0..whole * 2)).collect();
        assert_eq!(shares[0], 0);
        assert!(11 * 20 < shares[1..].iter().sum::<u64>(), "{shares:?}");
        // Another question, which fits, is at home at once.
        ask(100_000..100_000 + whole / 4);
        assert_eq!(ask(100_000..100_000 + whole / 4), 100);
        assert!(pieces.bytes() <= 256 << 10, "{}", pieces.bytes());
    }

    #[test]
    fn what_is_used_stays_and_the_bound_holds() {
        let pieces = BlockCache::new(64 << 10);
        let key = |number| GroupKey { block: BlockLocation::Young(number), group: 0 };
        let mut read = 0;
        for number in 0..2_000 {
            for wanted in [0, number] {
                let piece = pieces.find_or_read(key(wanted), AtOnce, || {
                    read += 1;
                    Ok(DecodedGroup::of_bytes(100 + usize::try_from(wanted).unwrap()))
                });
                assert_eq!(
                    piece.unwrap().bytes(),
                    DecodedGroup::of_bytes(0).bytes() + 100 + usize::try_from(wanted).unwrap()
                );
            }
        }
        assert_eq!(read, 2_000, "the first is used always, the others once");
        assert!(pieces.bytes() <= 64 << 10, "{}", pieces.bytes());
        assert!(32 << 10 < pieces.bytes() * 2, "{}", pieces.bytes());
        assert!(pieces.find_or_read(key(5_000), AtOnce, || Err(DecodeError::Truncated)).is_err());
        assert!(
            pieces.find_or_read(key(5_000), AtOnce, || Ok(DecodedGroup::of_bytes(1))).is_ok(),
            "an error is not kept"
        );
    }
}
