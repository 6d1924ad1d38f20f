//! Tells which sources cannot have a metric or a label, so that a selection skips them.
//!
//! It takes the place of an inverted index. It has a fixed size, covers sealed series too, and a series that ends
//! costs it nothing. With 300 distinct labels in a source, under 1 % of the lookups for another pass. With many
//! thousands all do, and the source's schemas are bisected by metric.

use super::{NameRef, SectionSchema};
use strobe_wire::schema::Labels;

/// A Bloom filter of the metrics and labels that a source's series have had.
#[derive(Debug, Default)]
pub(crate) enum LabelFilter {
    #[default]
    Empty,
    Bits(Box<[u64; WORDS]>),
    /// A host. Its schemas are shared, and a selection looks at each only once.
    Any,
}

impl LabelFilter {
    pub(crate) fn add_schema(&mut self, schema: &SectionSchema) {
        if schema.is_remote() {
            schema.names().for_each(|name| self.add(name));
        } else {
            *self = Self::Any;
        }
    }

    pub(crate) fn add_source_labels(&mut self, labels: &Labels) {
        self.add(NameRef::Plain("", labels));
    }

    pub(crate) fn add(&mut self, name: NameRef<'_>) {
        if matches!(self, Self::Empty) {
            *self = Self::Bits(Box::new([0; WORDS]));
        }
        if let Self::Bits(words) = self {
            name.each_hash(|hash| words[word_index(hash)] |= bits(hash));
        }
    }

    /// Takes a [`super::label_hash`].
    pub(crate) fn may_have(&self, hash: u64) -> bool {
        match self {
            Self::Empty => false,
            Self::Bits(words) => words[word_index(hash)] & bits(hash) == bits(hash),
            Self::Any => true,
        }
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
