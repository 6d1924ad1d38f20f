//! A stable sort whose code exists once. Each use of the standard one adds about 6 KiB to the agent.
//!
//! It allocates, and calls the comparison indirectly, so it is for lists that are sorted rarely.

use std::cmp::Ordering;

/// Sorts like [`slice::sort_by`] and [`slice::sort_by_key`].
pub trait SharedSort<T> {
    /// Sorts by a comparison.
    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// Sorts by a key.
    fn shared_sort_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.shared_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let mut sources = sorted_indexes(self.len(), &|a, b| compare(&self[a], &self[b]));

        // Each cycle of the permutation is walked once. A place that is filled becomes its own source.
        for start in 0..sources.len() {
            let mut place = start;
            loop {
                let source = std::mem::replace(&mut sources[place], place);
                if source == start {
                    break;
                }
                self.swap(place, source);
                place = source;
            }
        }
    }
}

#[inline(never)]
fn sorted_indexes(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..count).collect();
    indexes.sort_by(|&a, &b| compare(a, b));
    indexes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_like_the_standard_sort() {
        for length in 0..=6 {
            for digits in 0..4_u32.pow(length) {
                let mut found: Vec<_> =
                    (0..length).map(|at| ((digits >> (2 * at)) % 4, at)).collect();
                let mut wanted = found.clone();
                found.shared_sort_by_key(|it| it.0);
                wanted.sort_by_key(|it| it.0);
                assert_eq!(found, wanted);
            }
        }
    }
}
