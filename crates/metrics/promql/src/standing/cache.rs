//! Shares values between queries for as long as any of them uses them, within a bound on their memory.
//!
//! Nothing is evicted. When the bound is reached nothing more is kept, and the queries that come too late are
//! evaluated the ordinary way.

use std::any::Any;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};
pub(super) use strobe_wire::sync::lock;

/// Finds values that somebody else still holds.
#[derive(Debug)]
pub(super) struct WeakTable<K, V>(Mutex<HashMap<K, Weak<V>>>);

/// Entries of any table, held so that they stay in it.
#[derive(Debug, Default)]
pub(crate) struct PinnedEntries(pub(super) Vec<Arc<dyn Any + Send + Sync>>);

/// The bytes that all entries hold together. Relaxed: no other data is published through the sum.
#[derive(Debug, Default)]
pub(super) struct KeptBytes(Arc<AtomicUsize>);

/// One entry's share of [`KeptBytes`], given back when it is dropped.
#[derive(Debug)]
pub(super) struct MemoryLease {
    total: Arc<AtomicUsize>,
    bytes: usize,
}

impl<K: Hash + Eq, V> WeakTable<K, V> {
    pub(super) fn find(&self, key: &K) -> Option<Arc<V>> {
        lock(&self.0).get(key)?.upgrade()
    }

    /// Returns the entry of `key`, which `make` is asked for if there is none.
    pub(super) fn find_or_make(&self, key: K, make: impl FnOnce() -> Option<V>) -> Option<Arc<V>> {
        if let Some(known) = self.find(&key) {
            return Some(known);
        }

        // The table is not locked meanwhile, so another thread may have been faster.
        let made = Arc::new(make()?);
        let mut entries = lock(&self.0);
        if let Some(known) = entries.get(&key).and_then(Weak::upgrade) {
            return Some(known);
        }

        // With room for as many again after each sweep, sweeping costs a constant for each entry.
        if entries.len() == entries.capacity() {
            entries.retain(|_, entry| 0 < entry.strong_count());
            let alive = entries.len();
            entries.reserve(alive);
        }
        entries.insert(key, Arc::downgrade(&made));
        Some(made)
    }
}

impl<K, V> Default for WeakTable<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl KeptBytes {
    /// Returns `None` if the total would exceed `bytes_max`.
    pub(super) fn lease(&self, bytes: usize, bytes_max: usize) -> Option<MemoryLease> {
        let before = self.0.fetch_add(bytes, Ordering::Relaxed);
        // The lease is made before the check, so that dropping it gives refused bytes back.
        let lease = MemoryLease { total: Arc::clone(&self.0), bytes };
        (before.saturating_add(bytes) <= bytes_max).then_some(lease)
    }

    pub(super) fn total(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

impl Drop for MemoryLease {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
