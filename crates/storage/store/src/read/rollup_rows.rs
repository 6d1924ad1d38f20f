//! An ordered map from a time to a rollup row.
//!
//! A month has 43,200 rows for each series, and a tree with an entry for each costs more than decoding them. Rows arrive
//! in ascending runs, so they are appended to pages. The size of a page bounds the cost of any other order.

use crate::compact::bucket::RollupBucket;
use std::collections::BTreeMap;

/// Rows of one step, in the order of their times.
#[derive(Clone, Debug)]
pub(super) struct RowsByTime {
    /// A page has the times that differ only in so many low bits.
    page_bits: u32,
    pages: BTreeMap<i64, Vec<(i64, RollupBucket)>>,
}

impl RowsByTime {
    pub(super) fn new(step_ms: i64) -> Self {
        // Single samples have the step 1, but are much further apart.
        Self { page_bits: step_ms.max(100).ilog2().min(40) + 8, pages: BTreeMap::new() }
    }

    pub(super) fn get(&self, time_ms: i64) -> Option<&RollupBucket> {
        let page = self.pages.get(&(time_ms >> self.page_bits))?;
        Some(&page[page.binary_search_by_key(&time_ms, |row| row.0).ok()?].1)
    }

    pub(super) fn contains(&self, time_ms: i64) -> bool {
        self.get(time_ms).is_some()
    }

    pub(super) fn get_or_insert(&mut self, time_ms: i64, row: RollupBucket) -> &mut RollupBucket {
        let page = self.pages.entry(time_ms >> self.page_bits).or_default();
        let found = if page.last().is_none_or(|last| last.0 < time_ms) {
            Err(page.len())
        } else {
            page.binary_search_by_key(&time_ms, |row| row.0)
        };
        let at = found.unwrap_or_else(|at| {
            page.insert(at, (time_ms, row));
            at
        });
        &mut page[at].1
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (i64, &RollupBucket)> {
        self.pages.values().flatten().map(|(time_ms, row)| (*time_ms, row))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut RollupBucket> {
        self.pages.values_mut().flatten().map(|(_, row)| row)
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(i64, &RollupBucket) -> bool) {
        for page in self.pages.values_mut() {
            page.retain(|(time_ms, row)| keep(*time_ms, row));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn it_agrees_with_a_tree(minutes in proptest::collection::vec(-300..300_i64, 0..400)) {
            let (mut rows, mut tree) = (RowsByTime::new(60_000), BTreeMap::new());
            for time in minutes.iter().map(|minute| minute * 60_000) {
                proptest::prop_assert_eq!(rows.get(time), tree.get(&time));
                rows.get_or_insert(time, RollupBucket::EMPTY).add(time, 1.0);
                tree.entry(time).or_insert(RollupBucket::EMPTY).add(time, 1.0);
            }
            rows.retain(|time, _| time % 7 != 0);
            tree.retain(|time, _| time % 7 != 0);
            proptest::prop_assert!(rows.iter().eq(tree.iter().map(|(time, row)| (*time, row))));
        }
    }
}
