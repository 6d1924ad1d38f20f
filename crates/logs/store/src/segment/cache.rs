//! The cache of segment indexes. When it is full, the least recently used index leaves.

use super::index::SegmentIndex;
use super::reader::Segment;
use crate::error::LogStoreError;
use std::sync::{Arc, Mutex};
use strobe_wire::bounded_cache::{BoundedCache, CacheRoom};
use strobe_wire::sync::lock;

/// Recently used indexes, by the number of their segment.
#[derive(Debug, Default)]
pub(crate) struct IndexCache(Mutex<BoundedCache<u64, Arc<SegmentIndex>>>);

impl IndexCache {
    pub(crate) fn load(&self, segment: &Segment) -> Result<Arc<SegmentIndex>, LogStoreError> {
        let number = segment.summary.number;
        if let Some(index) = lock(&self.0).find(&number) {
            return Ok(Arc::clone(index));
        }

        let index = Arc::new(segment.file.read_index()?);
        let entry_bytes = usize::try_from(index.summary.index_bytes).unwrap_or(CACHE_BYTES_MAX);
        let room = CacheRoom { entry_bytes, bytes_max: CACHE_BYTES_MAX };
        lock(&self.0).insert(number, Arc::clone(&index), room);
        Ok(index)
    }

    pub(crate) fn forget(&self, number: u64) {
        lock(&self.0).remove(&number);
    }
}

const CACHE_BYTES_MAX: usize = 32 << 20;
