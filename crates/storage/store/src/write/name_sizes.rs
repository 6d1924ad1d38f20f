//! What the names of series take in memory, and how much they may have. [`super::name_memory`] holds them to it.

use crate::names::{NameRef, SeriesKey};
use strobe_wire::schema::{Labels, Schema};

/// How a store divides the memory that its process may use.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryShares {
    /// What the replay may gather before it seals. It is about what the broker's default limits admit, so an
    /// ordinary WAL is not sealed in pieces.
    pub(crate) replay_bytes: usize,
    /// The schemas of finished sections.
    pub(crate) finished_bytes: usize,
    /// The indexes of idle sections.
    pub(crate) index_bytes: usize,
    pub(crate) sources_max: usize,
}

impl MemoryShares {
    pub(crate) fn of(memory_bytes: u64) -> Self {
        let bytes = usize::try_from(memory_bytes).unwrap_or(usize::MAX);
        Self {
            replay_bytes: bytes / 3,
            finished_bytes: bytes / 16,
            index_bytes: bytes / 32,
            sources_max: bytes / 8 / SOURCE_BYTES,
        }
    }
}

/// Estimates the memory of an active remote-write series: at most this, if it shares no label with another.
#[must_use]
pub fn staged_series_bytes(name: &str, labels: &Labels) -> usize {
    staged_bytes(NameRef::Plain(name, labels))
}

/// The name counts twice, since a seal copies it.
pub(crate) fn staged_bytes(name: NameRef<'_>) -> usize {
    STAGED_BYTES + 2 * name_bytes(name)
}

/// Estimates the memory of sorted keys. A label counts unless the key before has it too.
pub(crate) fn keys_bytes(keys: &[SeriesKey]) -> usize {
    let mut before = &[][..];
    let mut bytes = 0;
    for SeriesKey(labels) in keys {
        let new = labels.iter().enumerate().filter(|(at, label)| before.get(*at) != Some(*label));
        bytes += new
            .map(|(_, it)| INTERNED_LABEL_BYTES + it.pair.0.len() + it.pair.1.len())
            .sum::<usize>();
        bytes += KEY_BYTES + size_of_val(&labels[..]);
        before = labels;
    }
    bytes
}

/// Estimates the memory of a schema.
#[must_use]
pub fn schema_bytes(schema: &Schema) -> usize {
    schema
        .columns
        .iter()
        .map(|column| name_bytes(NameRef::Plain(&column.name, &column.labels)))
        .sum()
}

fn name_bytes(name: NameRef<'_>) -> usize {
    let labels = name.labels().map(|(name, value)| LABEL_BYTES + name.len() + value.len());
    NAME_BYTES + name.metric().len() + labels.sum::<usize>()
}

// These include glibc's overhead, some 24 bytes for a short string. `crates/storage/store/tests/series_memory.rs` checks them.
const NAME_BYTES: usize = 112;
const LABEL_BYTES: usize = 96;
const INTERNED_LABEL_BYTES: usize = 160;
const KEY_BYTES: usize = 48;
/// An entry of a hash table that has just doubled, and the samples between two folds.
const STAGED_BYTES: usize = 640;
/// A source with its labels, its entries in the indexes, and one section.
const SOURCE_BYTES: usize = 4096;
