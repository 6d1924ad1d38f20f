//! The keys by which the store recognises an entry that is sent again.
//!
//! They are hashes of what was sent, so neither pipelines nor the batching of a resend change them.

use foldhash::HashMap;
use strobe_wire::logs::{LogEntry, LogLabel};
use xxhash_rust::xxh3::xxh3_64_with_seed as hash;

/// What makes two entries the same one.
#[derive(Clone, Copy, Debug)]
pub(super) enum EntryIdentity {
    /// Its stream, timestamp, line and metadata, and how many equal entries precede it in its request.
    Content,
    /// A key from [`document_key`].
    Document(u64),
    /// Nothing: it is always stored.
    Unknown,
    /// Likewise, but this number names it until then.
    Temporary(u64),
}

/// Counts the equal entries of one request.
#[derive(Debug, Default)]
pub(super) struct RequestKeys(HashMap<u64, u32>);

impl RequestKeys {
    /// Returns the next entry's key, or `None` if the request has had its document before.
    pub(super) fn next(
        &mut self,
        stream_key: u64,
        entry: &LogEntry<'_>,
        identity: EntryIdentity,
    ) -> Option<u64> {
        match identity {
            EntryIdentity::Unknown => Some(0),
            EntryIdentity::Temporary(number) => Some(number),
            EntryIdentity::Document(key) => self.0.insert(key, 1).is_none().then_some(key),
            EntryIdentity::Content => {
                let content = hash_all(
                    stream_key,
                    [&entry.time_ns.to_le_bytes(), entry.text, entry.metadata.0],
                );
                let count = self.0.entry(content).or_default();
                *count += 1;
                Some(content.wrapping_add((*count).into()))
            }
        }
    }
}

pub(super) fn stream_key(labels: &[LogLabel]) -> u64 {
    labels
        .iter()
        .fold(0, |key, label| hash_all(key, [label.name.as_bytes(), label.value.as_bytes()]))
}

/// As in Elasticsearch, an id is unique within its index.
pub(super) fn document_key(scope: &str, index: &str, id: &str) -> u64 {
    hash_all(1, [scope.as_bytes(), index.as_bytes(), id.as_bytes()])
}

fn hash_all<const COUNT: usize>(seed: u64, parts: [&[u8]; COUNT]) -> u64 {
    parts.iter().fold(seed, |seed, part| hash(part, seed))
}
