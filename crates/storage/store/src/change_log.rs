//! Tells a cache of results from which time on samples may have changed since it last looked.
//!
//! ```text
//! generation   7        9      12      Each entry has the oldest time that was changed in its generation or later.
//! from_ms      09:00    11:58  12:00   A change at 11:00 would replace the last two.
//! ```
//!
//! A change is noted once a reader would find it, and a reader takes its mark before it reads. So whatever a reader has
//! missed is noted after its mark. Where the log is imprecise, it names an earlier time.

use serde::{Deserialize, Serialize};
use std::sync::Mutex;
use strobe_wire::sync::lock;

/// A moment in the life of one open store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChangeMark {
    /// Random, and different after each restart.
    store: u64,
    generation: u64,
}

/// The recent changes of a store.
#[derive(Debug)]
pub(crate) struct ChangeLog {
    store: u64,
    /// Both fields ascend.
    entries: Mutex<Vec<ChangeEntry>>,
}

#[derive(Clone, Copy, Debug)]
struct ChangeEntry {
    generation: u64,
    from_ms: i64,
}

impl ChangeLog {
    pub(crate) fn new() -> Self {
        let store = getrandom::u64().expect("Linux has random numbers");
        Self { store, entries: Mutex::default() }
    }

    /// Notes that samples at `from_ms` or later have come, gone or changed.
    pub(crate) fn note(&self, from_ms: i64) {
        let mut entries = lock(&self.entries);
        let generation = entries.last().map_or(0, |last| last.generation) + 1;
        while entries.pop_if(|last| last.from_ms >= from_ms).is_some() {}

        match entries.last_mut() {
            Some(last) if from_ms.abs_diff(last.from_ms) < PRECISION_MS => {
                last.generation = generation;
            }
            _ => entries.push(ChangeEntry { generation, from_ms }),
        }

        // Two old entries become one, with the later generation and the earlier time.
        if entries.len() > ENTRIES_MAX {
            let (pairs, _) = entries[..ENTRIES_MAX / 2].as_chunks::<2>();
            let joined: Vec<ChangeEntry> = pairs
                .iter()
                .map(|[older, newer]| ChangeEntry { from_ms: older.from_ms, ..*newer })
                .collect();
            entries.splice(..ENTRIES_MAX / 2, joined);
        }
    }

    /// Notes a change that may concern any time.
    pub(crate) fn note_all(&self) {
        self.note(i64::MIN);
    }

    pub(crate) fn mark(&self) -> ChangeMark {
        let generation = lock(&self.entries).last().map_or(0, |last| last.generation);
        ChangeMark { store: self.store, generation }
    }

    /// Returns the time before which nothing has changed since this store's mark among `marks`.
    pub(crate) fn unchanged_before_ms(&self, marks: &[ChangeMark]) -> i64 {
        let Some(mark) = marks.iter().find(|mark| mark.store == self.store) else {
            return i64::MIN;
        };
        let entries = lock(&self.entries);
        let first_new = entries.partition_point(|entry| entry.generation <= mark.generation);
        entries.get(first_new).map_or(i64::MAX, |entry| entry.from_ms)
    }
}

const PRECISION_MS: u64 = 1000;
const ENTRIES_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_change_is_overlooked_and_recent_ones_are_precise() {
        let log = ChangeLog::new();
        let mut marks = Vec::new();
        let mut times = Vec::new();
        for second in 0..20_000_i64 {
            marks.push(log.mark());
            times.push(second * 1000 - if second % 997 == 0 { second * 37 } else { second % 7 });
            log.note(times[times.len() - 1]);
        }
        assert!(lock(&log.entries).len() <= ENTRIES_MAX);
        assert_eq!(log.unchanged_before_ms(&[log.mark()]), i64::MAX);
        assert_eq!(log.unchanged_before_ms(&[ChangeLog::new().mark()]), i64::MIN);

        let mut oldest_ms = i64::MAX;
        for (age, (mark, time_ms)) in marks.iter().zip(&times).rev().enumerate() {
            oldest_ms = oldest_ms.min(*time_ms);
            let found_ms = log.unchanged_before_ms(&[*mark]);
            assert!(found_ms <= oldest_ms, "{age}");
            assert!(age > 500 || oldest_ms - found_ms < 1000, "{age}");
        }
    }
}
