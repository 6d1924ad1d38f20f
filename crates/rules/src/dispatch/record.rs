//! The stored form of the dispatcher's state, and the list of what has changed since the last step.
//!
//! A value is JSON, cut into parts that fit a record. The key of a part is `KEY.PART`, with `KEY` in
//! hexadecimal, and its first byte is the version of the format. A field that is added later needs a default.

use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// A record as an earlier step has written it.
#[derive(Clone, Copy, Debug)]
pub struct StoredRecord<'a> {
    pub table: u8,
    pub key: &'a str,
    pub value: &'a [u8],
}

/// A record to write, or to delete if there is no value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordChange {
    pub table: u8,
    pub key: String,
    pub value: Option<Vec<u8>>,
}

/// The numbers are stored. Tables are restored in this order, and each refers only to those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum RecordTable {
    Silences = 1,
    Alerts = 2,
    Groups = 3,
    Channels = 4,
    Messages = 5,
    /// Apart from the messages, so that a retry does not write a large message again.
    Attempts = 6,
    History = 7,
    Deliveries = 8,
    Tokens = 9,
    AlertTimers = 10,
    TimerMark = 11,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct RecordId {
    pub(super) table: RecordTable,
    pub(super) key: u64,
}

#[derive(Debug, Default)]
pub(super) struct ChangeTracker {
    changed: BTreeSet<RecordId>,
    /// How many parts of each value are stored, so that one that shrinks leaves none behind.
    part_counts: BTreeMap<RecordId, usize>,
}

impl ChangeTracker {
    /// Notes that a value was added, changed or removed.
    pub(super) fn mark(&mut self, table: RecordTable, key: u64) {
        self.changed.insert(RecordId { table, key });
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<RecordId> {
        std::mem::take(&mut self.changed)
    }

    /// Returns the changes that store `json`. The empty text deletes the value.
    pub(super) fn split(&mut self, id: RecordId, json: &[u8]) -> Vec<RecordChange> {
        // One byte of each record is taken by the version.
        let mut parts = json.chunks(RECORD_BYTES_MAX - 1);
        let old_count = match parts.len() {
            0 => self.part_counts.remove(&id),
            count => self.part_counts.insert(id, count),
        };

        // Indexes beyond the new parts get no value, which deletes what a longer text has left.
        let indexes = 0..parts.len().max(old_count.unwrap_or(0));
        let change = |index| RecordChange {
            table: id.table as u8,
            key: format!("{:x}.{index}", id.key),
            value: parts.next().map(|part| [&[FORMAT_VERSION], part].concat()),
        };
        indexes.map(change).collect()
    }

    /// Puts values together again. One is `None` if a part is missing or of another version.
    pub(super) fn join<'a>(
        &mut self,
        records: impl IntoIterator<Item = StoredRecord<'a>>,
    ) -> BTreeMap<RecordId, Option<Vec<u8>>> {
        let locate = |record: StoredRecord<'a>| {
            let table = TABLES.into_iter().find(|table| *table as u8 == record.table)?;
            let (key, part) = record.key.split_once('.')?;
            let id = RecordId { table, key: u64::from_str_radix(key, 16).ok()? };
            Some(((id, usize::from(part.parse::<u16>().ok()?)), record.value))
        };
        // Records come in any order, and the map puts the parts of each value in sequence.
        let parts: BTreeMap<_, _> = records.into_iter().filter_map(locate).collect();

        let mut values = BTreeMap::new();
        for ((id, index), part) in parts {
            let is_next = self.part_counts.insert(id, index + 1).unwrap_or(0) == index;
            match (values.entry(id).or_insert_with(|| Some(Vec::new())), part) {
                (Some(json), [FORMAT_VERSION, rest @ ..]) if is_next => {
                    json.extend_from_slice(rest);
                }
                (value, _) => *value = None,
            }
        }
        values
    }
}

/// Hashes texts to a key. Keys are stored, so the hash must never change.
#[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
pub(super) fn hash_key<'a>(texts: impl IntoIterator<Item = &'a str>) -> u64 {
    // No UTF-8 text contains the separator.
    let hasher = texts
        .into_iter()
        .fold(Sha256::new(), |hasher, text| hasher.chain_update(text).chain_update([0xff]));
    hasher.finalize().iter().take(8).fold(0, |key, byte| key << 8 | u64::from(*byte))
}

/// The largest value of a record.
pub const RECORD_BYTES_MAX: usize = 96 << 10;
const FORMAT_VERSION: u8 = 1;
const TABLES: [RecordTable; 11] = [
    RecordTable::Silences,
    RecordTable::Alerts,
    RecordTable::Groups,
    RecordTable::Channels,
    RecordTable::Messages,
    RecordTable::Attempts,
    RecordTable::History,
    RecordTable::Deliveries,
    RecordTable::Tokens,
    RecordTable::AlertTimers,
    RecordTable::TimerMark,
];
