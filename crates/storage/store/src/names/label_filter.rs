//! Tells which sources cannot have a metric or a label, so that a selection skips them.
//!
//! It takes the place of an inverted index. It has a fixed size, covers sealed series too, and a series that ends
//! costs it nothing. With 300 distinct labels in a source, under 1 % of the lookups for another pass. With many
//! thousands all do, and the source's schemas are bisected by metric.
//!
//! It is read without the source's lock, since taking thousands of those is most of a small query. It is changed only under
//! the write lock, and bits are never cleared. Relaxed: a query that must find a series is ordered after its write anyway.

use super::{NameRef, SectionSchema};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use strobe_wire::schema::Labels;

/// A Bloom filter of the metrics and labels that a source's series have had. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LabelFilter(Arc<[AtomicU64; WORDS]>);

impl Default for LabelFilter {
    fn default() -> Self {
        Self(Arc::new([const { AtomicU64::new(0) }; WORDS]))
    }
}

impl LabelFilter {
    pub(crate) fn add_schema(&mut self, schema: &SectionSchema) {
        if schema.is_remote() {
            schema.names().for_each(|name| self.add(name));
        } else {
            // A host passes every lookup. Its schemas are shared, and a selection looks at each only once.
            self.0.iter().for_each(|word| word.store(u64::MAX, Relaxed));
        }
    }

    pub(crate) fn add_source_labels(&mut self, labels: &Labels) {
        self.add(NameRef::Plain("", labels));
    }

    pub(crate) fn add(&mut self, name: NameRef<'_>) {
        name.each_hash(|hash| {
            let word = &self.0[word_index(hash)];
            word.store(word.load(Relaxed) | bits(hash), Relaxed);
        });
    }

    /// Takes results of [`super::label_hash`].
    pub(crate) fn may_have_all(&self, hashes: &[u64]) -> bool {
        hashes.iter().all(|&hash| self.0[word_index(hash)].load(Relaxed) & bits(hash) == bits(hash))
    }
}

fn word_index(hash: u64) -> usize {
    (hash >> 32) as usize % WORDS
}

/// All are in one word, so a lookup misses the cache once.
pub(super) fn bits(hash: u64) -> u64 {
    [0, 6, 12, 18].iter().fold(0, |bits, shift| bits | 1 << (hash >> shift & 63))
}

const WORDS: usize = 64;
