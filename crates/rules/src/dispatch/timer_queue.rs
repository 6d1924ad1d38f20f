//! Deadlines, at most one for each key. Equal deadlines come in the order of their keys.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug)]
pub(super) struct TimerQueue<K> {
    by_time: BTreeSet<TimerEntry<K>>,
    by_key: BTreeMap<K, i64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct TimerEntry<K> {
    pub(super) at_ms: i64,
    pub(super) key: K,
}

impl<K: Ord + Copy> TimerQueue<K> {
    /// Replaces the deadline of a key. `None` cancels it.
    pub(super) fn set(&mut self, key: K, at_ms: Option<i64>) {
        if let Some(at_ms) = self.by_key.remove(&key) {
            self.by_time.remove(&TimerEntry { at_ms, key });
        }
        if let Some(at_ms) = at_ms {
            self.by_key.insert(key, at_ms);
            self.by_time.insert(TimerEntry { at_ms, key });
        }
    }

    /// Sets a deadline, unless the key has an earlier one.
    pub(super) fn set_no_later(&mut self, key: K, at_ms: i64) {
        if self.deadline_ms(key).is_none_or(|old_ms| at_ms < old_ms) {
            self.set(key, Some(at_ms));
        }
    }

    pub(super) fn deadline_ms(&self, key: K) -> Option<i64> {
        self.by_key.get(&key).copied()
    }

    pub(super) fn first(&self) -> Option<TimerEntry<K>> {
        self.by_time.first().copied()
    }

    pub(super) fn next_ms(&self) -> Option<i64> {
        self.first().map(|entry| entry.at_ms)
    }

    pub(super) fn pop_due(&mut self, now_ms: i64) -> Option<K> {
        let key = self.first().filter(|entry| entry.at_ms <= now_ms)?.key;
        self.set(key, None);
        Some(key)
    }

    pub(super) fn shift(&mut self, step_ms: i64) {
        for (key, at_ms) in std::mem::take(self).by_key {
            self.set(key, Some(at_ms + step_ms));
        }
    }

    pub(super) fn len(&self) -> usize {
        self.by_key.len()
    }
}

impl<K> Default for TimerQueue<K> {
    fn default() -> Self {
        Self { by_time: BTreeSet::new(), by_key: BTreeMap::new() }
    }
}
