//! What is known of the entries of a map. The probes never remove one, so those that stop changing are evicted here.

use foldhash::HashMap;
use std::hash::Hash;
use std::time::Duration;

/// Gives out numbers for the lines of reports. No other run since the host's boot has given out the same.
#[derive(Debug)]
pub(crate) struct LineNumbers(pub(crate) u64);

/// The entries of one map, by their keys.
#[derive(Debug, Default)]
pub(crate) struct EntryTable<K>(HashMap<K, KnownEntry>);

/// One cgroup, or one operation of a disk.
#[derive(Debug)]
pub(crate) struct KnownEntry {
    pub(crate) line: u64,
    /// `None` until the probes have had room to note it.
    pub(crate) name: Option<Box<str>>,
    /// The sum of its counters, which changes if any of them does.
    sum: u64,
    changed_at: Duration,
}

impl LineNumbers {
    pub(crate) fn take(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

impl<K: Copy + Eq + Hash> EntryTable<K> {
    pub(crate) fn entry(
        &mut self,
        key: K,
        numbers: &mut LineNumbers,
        now: Duration,
    ) -> &mut KnownEntry {
        self.0.entry(key).or_insert_with(|| KnownEntry {
            line: numbers.take(),
            name: None,
            sum: 0,
            changed_at: now,
        })
    }

    /// Returns the number of the key's line, if it has a name.
    pub(crate) fn line(&self, key: K) -> Option<u64> {
        self.0.get(&key).filter(|entry| entry.name.is_some()).map(|entry| entry.line)
    }

    /// Forgets the idle entries, and returns their keys. `capacity` is that of the map.
    pub(crate) fn evict(&mut self, capacity: usize, now: Duration) -> Vec<K> {
        let idle_max = if self.0.len() > capacity / 2 { CROWDED_IDLE_MAX } else { IDLE_MAX };
        self.0
            .extract_if(|_, entry| now > entry.changed_at + idle_max)
            .map(|(key, _)| key)
            .collect()
    }
}

impl KnownEntry {
    /// Returns whether the counters have changed.
    pub(crate) fn update(&mut self, counters: &[u64], now: Duration) -> bool {
        let sum = counters.iter().fold(0_u64, |sum, counter| sum.wrapping_add(*counter));
        let has_changed = std::mem::replace(&mut self.sum, sum) != sum;
        if has_changed {
            self.changed_at = now;
        }
        has_changed
    }
}

/// An agent has this long to read an entry's last values.
const IDLE_MAX: Duration = Duration::from_mins(10);
const CROWDED_IDLE_MAX: Duration = Duration::from_secs(12);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_entry_goes_sooner_from_a_crowded_map_and_returns_as_another_line() {
        let mut table = EntryTable::default();
        let mut numbers = LineNumbers(0);
        let later = Duration::from_secs(20);
        for (key, counter, now) in [
            ("idle", 1, Duration::ZERO),
            ("busy", 1, Duration::ZERO),
            ("idle", 1, later),
            ("busy", 2, later),
        ] {
            table.entry(key, &mut numbers, now).update(&[counter], now);
        }

        assert!(table.evict(100, later).is_empty());
        assert_eq!(table.evict(3, later), ["idle"]);
        assert_eq!(table.entry("idle", &mut numbers, later).line, 3);
    }
}
