//! A cache that is bounded by bytes. When it is full, the entries that were used longest ago leave.

use std::borrow::Borrow;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

/// Values by key. Its owner says how large each is, and passes the bound with each insertion.
#[derive(Debug)]
pub struct BoundedCache<K, V> {
    entries: HashMap<K, CacheEntry<V>>,
    /// The keys by their entries' `last_use`.
    by_use: BTreeMap<u64, K>,
    use_count: u64,
    bytes: usize,
}

/// The size of a new entry, and that of the whole cache.
#[derive(Clone, Copy, Debug)]
pub struct CacheRoom {
    /// What the entry counts for.
    pub entry_bytes: usize,
    /// What all entries may count for together.
    pub bytes_max: usize,
}

#[derive(Debug)]
struct CacheEntry<V> {
    value: V,
    bytes: usize,
    last_use: u64,
}

impl<K: Clone + Eq + Hash, V> BoundedCache<K, V> {
    /// Returns a value, which then is the last to leave.
    pub fn find<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let entry = self.entries.get_mut(key)?;
        let key = self.by_use.remove(&entry.last_use)?;
        self.use_count += 1;
        entry.last_use = self.use_count;
        self.by_use.insert(self.use_count, key);
        Some(&entry.value)
    }

    /// Adds or replaces a value. One that is larger than the bound is kept alone, until the next comes.
    pub fn insert(&mut self, key: K, value: V, room: CacheRoom) {
        self.remove(&key);
        while self.bytes + room.entry_bytes > room.bytes_max
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.remove(&oldest);
        }

        self.use_count += 1;
        self.bytes += room.entry_bytes;
        self.by_use.insert(self.use_count, key.clone());
        let entry = CacheEntry { value, bytes: room.entry_bytes, last_use: self.use_count };
        self.entries.insert(key, entry);
    }

    /// Drops a value, if it is there.
    pub fn remove(&mut self, key: &K) {
        if let Some(entry) = self.entries.remove(key) {
            self.by_use.remove(&entry.last_use);
            self.bytes -= entry.bytes;
        }
    }

    /// Returns what all entries count for.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl<K, V> Default for BoundedCache<K, V> {
    fn default() -> Self {
        Self { entries: HashMap::new(), by_use: BTreeMap::new(), use_count: 0, bytes: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::SeededRandom;

    #[test]
    fn it_holds_what_a_list_in_the_order_of_use_holds() {
        let mut random = SeededRandom::new(1);
        let mut cache = BoundedCache::default();
        let mut model: Vec<(usize, usize)> = Vec::new();
        let bytes_of =
            |model: &[(usize, usize)]| model.iter().map(|(_, bytes)| bytes).sum::<usize>();

        for _ in 0..5000 {
            let key = random.index(20);
            let known = model.iter().position(|entry| entry.0 == key).map(|at| model.remove(at));
            match random.index(5) {
                0 => cache.remove(&key),
                1 | 2 => {
                    assert_eq!(cache.find(&key).copied(), known.map(|(_, bytes)| bytes));
                    model.extend(known);
                }
                _ => {
                    let entry_bytes = random.pick(&[0, 5, 10, 30, 101]);
                    cache.insert(key, entry_bytes, CacheRoom { entry_bytes, bytes_max: 100 });
                    model.push((key, entry_bytes));
                    while model.len() > 1 && bytes_of(&model) > 100 {
                        model.remove(0);
                    }
                }
            }
            assert_eq!(cache.bytes(), bytes_of(&model));
            assert_eq!(cache.by_use.len(), model.len());
        }
    }
}
