//! How soon lines get their columns and filters, at any rate of arrival.

use super::support::*;
use crate::block::BlockEncoding;
use crate::config::{SECOND_NS, StoreSizes};
use strobe_test_support::TestDir;

/// A store that gets lines of about 100 bytes.
struct FedStore {
    test: TestStore,
    lines: u64,
    _dir: TestDir,
}

impl FedStore {
    fn new() -> Self {
        let dir = TestDir::in_memory("log-recent");
        let test = TestStore::try_open(&dir, unlimited(), START_NS, SIZES).unwrap();
        Self { test, lines: 0, _dir: dir }
    }

    /// Lets a second pass, in which so many lines arrive.
    fn feed(&mut self, lines: u64) {
        if lines > 0 {
            self.test.add(&run(&"a".repeat(90), self.lines..self.lines + lines));
        }
        self.lines += lines;
        self.test.pass(SECOND_NS);
    }

    /// Returns the size of the lines that a query has to parse one by one.
    fn unindexed_bytes(&self) -> u64 {
        let view = self.test.store.snapshot().view;
        let summaries = view.segments.iter().map(|segment| &segment.summary);
        let plain = summaries.filter(|summary| summary.encoding == BlockEncoding::Plain);
        view.head.memory_bytes + plain.map(|summary| summary.raw_bytes).sum::<u64>()
    }
}

#[test]
fn few_lines_lack_columns_while_they_arrive_slowly() {
    for lines_per_s in [1, 10, 50] {
        let mut store = FedStore::new();
        for second in 0..700 {
            store.feed(lines_per_s);
            let bytes = store.unindexed_bytes();
            assert!(bytes < 2 * SIZES.slow_head_bytes, "{lines_per_s}/s, at {second} s: {bytes}");
        }
        assert_eq!(store.test.texts().len() as u64, store.lines);
    }
}

#[test]
fn lines_get_columns_within_seconds_of_the_end_of_any_burst() {
    for (lines_per_s, seconds) in [(300, 1), (300, 9), (2000, 1), (2000, 7), (2000, 20)] {
        let mut store = FedStore::new();
        (0..seconds).for_each(|_| store.feed(lines_per_s));
        (0..4).for_each(|_| store.feed(0));

        let bytes = store.unindexed_bytes();
        assert!(bytes < SIZES.slow_head_bytes, "{lines_per_s}/s for {seconds} s: {bytes}");
        assert_eq!(store.test.texts().len() as u64, store.lines);
    }
}

#[test]
fn lines_that_arrive_fast_are_compacted_only_in_full_jobs() {
    let mut store = FedStore::new();
    (0..15).for_each(|_| store.feed(2000));
    assert_eq!(store.test.store.stats().plain_segments, 15);
}

/// Heads are the default ones, divided by 128.
const SIZES: StoreSizes = StoreSizes {
    head_bytes: 128 << 10,
    slow_head_bytes: 24 << 10,
    segment_bytes: 4 << 20,
    ..StoreSizes::DEFAULT
};
