//! A bounded cache of blocks that were fetched from Redis.

use super::keys::BlockAddress;
use std::collections::HashMap;
use std::sync::Arc;

/// Two generations of blocks. One that is not used while the young generation fills is dropped.
#[derive(Debug, Default)]
pub(super) struct HistoryCache {
    young: HashMap<HistoryCacheKey, Arc<Vec<u8>>>,
    old: HashMap<HistoryCacheKey, Arc<Vec<u8>>>,
    young_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct HistoryCacheKey {
    pub(super) source: u128,
    pub(super) step_ms: u32,
    pub(super) address: BlockAddress,
}

impl HistoryCache {
    pub(super) fn find(&mut self, key: &HistoryCacheKey) -> Option<Arc<Vec<u8>>> {
        if let Some(block) = self.young.get(key) {
            return Some(Arc::clone(block));
        }
        let block = self.old.remove(key)?;
        self.keep(*key, &block);
        Some(block)
    }

    pub(super) fn keep(&mut self, key: HistoryCacheKey, block: &Arc<Vec<u8>>) {
        if CACHE_BYTES / 2 < self.young_bytes {
            self.old = std::mem::take(&mut self.young);
            self.young_bytes = 0;
        }
        if self.young.insert(key, Arc::clone(block)).is_none() {
            self.young_bytes += block.len();
        }
    }
}

/// The bound of both generations together.
const CACHE_BYTES: usize = 64 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_bounded_and_keeps_what_is_used() {
        let mut cache = HistoryCache::default();
        let place = |n| BlockAddress {
            first_ms: n,
            last_ms: n,
            schema: 1,
            store: 1,
            segment: 1,
            offset: 1,
        };
        let key = |n| HistoryCacheKey { source: 1, step_ms: 0, address: place(n) };
        let block = Arc::new(vec![0; 1 << 20]);
        cache.keep(key(0), &block);
        for n in 1..500 {
            cache.keep(key(n), &block);
            assert!(cache.find(&key(0)).is_some(), "{n}");
            let held = cache.young.len() + cache.old.len();
            assert!(held <= (CACHE_BYTES >> 20) + 2, "{held} MiB");
        }
        assert!(cache.find(&key(1)).is_none());
    }
}
