//! The cache of segment indexes. When it is full, the least recently used index leaves.

use super::index::SegmentIndex;
use super::reader::Segment;
use crate::error::LogStoreError;
use foldhash::HashMap;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Recently used indexes.
#[derive(Debug, Default)]
pub(crate) struct IndexCache(Mutex<CachedIndexes>);

#[derive(Debug, Default)]
struct CachedIndexes {
    by_use: BTreeMap<u64, Arc<SegmentIndex>>,
    /// From a segment's number to its key in `by_use`.
    last_uses: HashMap<u64, u64>,
    uses: u64,
    bytes: u64,
}

impl IndexCache {
    pub(crate) fn load(&self, segment: &Segment) -> Result<Arc<SegmentIndex>, LogStoreError> {
        let mut cached = self.lock();
        if let Some(index) = cached.remove(segment.summary.number) {
            cached.insert(Arc::clone(&index));
            return Ok(index);
        }
        drop(cached);

        let index = Arc::new(segment.file.read_index()?);
        self.lock().insert(Arc::clone(&index));
        Ok(index)
    }

    pub(crate) fn forget(&self, number: u64) {
        self.lock().remove(number);
    }

    fn lock(&self) -> MutexGuard<'_, CachedIndexes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CachedIndexes {
    fn insert(&mut self, index: Arc<SegmentIndex>) {
        self.remove(index.summary.number);
        while self.bytes + index.summary.index_bytes > CACHE_BYTES_MAX
            && let Some((_, oldest)) = self.by_use.first_key_value()
        {
            self.remove(oldest.summary.number);
        }

        self.uses += 1;
        self.bytes += index.summary.index_bytes;
        self.last_uses.insert(index.summary.number, self.uses);
        self.by_use.insert(self.uses, index);
    }

    fn remove(&mut self, number: u64) -> Option<Arc<SegmentIndex>> {
        let index = self.by_use.remove(&self.last_uses.remove(&number)?)?;
        self.bytes -= index.summary.index_bytes;
        Some(index)
    }
}

const CACHE_BYTES_MAX: u64 = 32 << 20;
