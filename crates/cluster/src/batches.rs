//! A table of records that changes in numbered, atomic batches of any size. The kinds for documents and for
//! alerts are each one such table.
//!
//! ```text
//!   kind | 0            the head: number of the last batch, size of the records, the upload under way
//!   kind | 1 | index    a staged part of that upload
//!   kind | 2 | key      a record
//! ```
//!
//! A batch that does not fit one command is cut into parts, which must be applied in order. All but the last
//! are only staged, and the last makes the whole batch visible. There is one upload at a time: a first part
//! replaces whatever is staged, so a writer that dies leaves nothing behind for long.

use crate::records::{load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use sha2::{Digest, Sha256};

/// Sets or removes one record. Its `Debug` leaves out the value, which may hold secrets.
#[derive(Clone, PartialEq, Eq, Message)]
#[prost(skip_debug)]
pub struct RecordWrite {
    /// The record's key within its table.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    /// `None` removes the record.
    #[prost(bytes = "vec", optional, tag = "2")]
    pub value: Option<Vec<u8>>,
}

/// A record of a table, borrowed from the agreed state.
#[derive(Clone, Copy, Debug)]
pub struct RecordView<'a> {
    /// The record's key within its table.
    pub key: &'a [u8],
    /// The bytes that its writer gave it.
    pub value: &'a [u8],
}

/// Where a table lies in the state, and how large it may grow.
pub(crate) struct BatchTable {
    /// The kind's number, then [`RECORDS`].
    pub(crate) prefix: &'static [u8; 2],
    /// Bounds the keys and values of all records together, and also one batch.
    pub(crate) bytes_max: usize,
}

/// A piece of an encoded batch.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct BatchPart {
    /// The number of the batch that this one follows.
    #[prost(uint64, tag = "1")]
    after: u64,
    /// A digest of the whole batch, which keeps the parts of two writers apart.
    #[prost(fixed64, tag = "2")]
    upload: u64,
    #[prost(uint32, tag = "3")]
    index: u32,
    #[prost(bool, tag = "4")]
    is_last: bool,
    #[prost(bytes = "bytes", tag = "5")]
    data: Bytes,
}

#[derive(Clone, PartialEq, Message)]
struct WriteBatch {
    #[prost(message, repeated, tag = "1")]
    writes: Vec<RecordWrite>,
}

#[derive(Clone, PartialEq, Message)]
struct TableHead {
    #[prost(uint64, tag = "1")]
    batch: u64,
    #[prost(uint64, tag = "2")]
    bytes: u64,
    #[prost(fixed64, tag = "3")]
    upload: u64,
    #[prost(uint32, tag = "4")]
    staged_count: u32,
}

/// Encodes a batch that follows batch number `after`. No key may stand in `writes` twice.
pub(crate) fn split(after: u64, mut writes: Vec<RecordWrite>) -> Vec<BatchPart> {
    writes.sort_by(|a, b| a.key.cmp(&b.key));
    let whole = Bytes::from(WriteBatch { writes }.encode_to_vec());
    let upload =
        u64::from_le_bytes(Sha256::digest(&whole).first_chunk().copied().unwrap_or_default());

    // An empty batch still needs its one part.
    let starts = (0..whole.len().max(1)).step_by(PART_BYTES);
    let part = |(index, start): (u32, usize)| {
        let end = whole.len().min(start + PART_BYTES);
        let is_last = end == whole.len();
        BatchPart { after, upload, index, is_last, data: whole.slice(start..end) }
    };
    (0..).zip(starts).map(part).collect()
}

impl BatchTable {
    /// Returns the number of the last batch, or 0 if there has been none.
    pub(crate) fn last_batch(&self, state: &AgreedState) -> u64 {
        self.head(state).batch
    }

    pub(crate) fn records<'a>(&self, state: &'a AgreedState) -> Vec<RecordView<'a>> {
        let records = state.scan(self.prefix);
        records.map(|(key, value)| RecordView { key: &key[self.prefix.len()..], value }).collect()
    }

    /// Stages a part or, if it is the last, applies its batch. Returns the number of the last batch.
    pub(crate) fn apply(
        &self,
        state: &mut AgreedState,
        part: &BatchPart,
    ) -> Result<u64, CommandRefusal> {
        let mut head = self.head(state);
        if part.after != head.batch {
            return Err(CommandRefusal::Version);
        }

        // A part whose outcome was unknown comes again, and its first copy may arrive later still.
        let staged_count = if head.upload == part.upload { head.staged_count } else { 0 };
        if part.index < staged_count {
            return Ok(head.batch);
        }
        if staged_count < part.index {
            return Err(CommandRefusal::Missing);
        }
        if self.bytes_max / PART_BYTES < part.index as usize || PART_BYTES < part.data.len() {
            return Err(CommandRefusal::TooMuch);
        }

        if part.is_last {
            let bytes = self.commit(state, &head, part)?;
            self.clear_staged(state, &head);
            head = TableHead { batch: head.batch + 1, bytes, ..TableHead::default() };
        } else {
            if part.index == 0 {
                self.clear_staged(state, &head);
            }
            state.put(self.key(STAGED, &part.index.to_be_bytes()), part.data.to_vec());
            (head.upload, head.staged_count) = (part.upload, part.index + 1);
        }
        save(state, self.key(HEAD, &[]), &head);
        Ok(head.batch)
    }

    /// Applies the batch that `last` completes. Returns the size of all records after it.
    fn commit(
        &self,
        state: &mut AgreedState,
        head: &TableHead,
        last: &BatchPart,
    ) -> Result<u64, CommandRefusal> {
        let mut whole = Vec::new();
        for index in 0..last.index {
            let staged = state.get(&self.key(STAGED, &index.to_be_bytes()));
            whole.extend_from_slice(staged.ok_or(CommandRefusal::Missing)?);
        }
        whole.extend_from_slice(&last.data);
        let WriteBatch { writes } =
            WriteBatch::decode(whole.as_slice()).map_err(|_| CommandRefusal::Malformed)?;

        // With a key twice, the sum below would take its old record out twice.
        if !writes.is_sorted_by(|a, b| a.key < b.key) {
            return Err(CommandRefusal::Malformed);
        }
        let mut bytes = head.bytes;
        for RecordWrite { key, value } in &writes {
            let size = |value: Option<&[u8]>| value.map_or(0, |v| (key.len() + v.len()) as u64);
            bytes += size(value.as_deref());
            bytes = bytes.saturating_sub(size(state.get(&self.key(RECORDS, key))));
        }
        if (self.bytes_max as u64) < bytes || writes.iter().any(|w| KEY_BYTES_MAX < w.key.len()) {
            return Err(CommandRefusal::TooMuch);
        }

        for RecordWrite { key, value } in writes {
            match value {
                Some(value) => state.put(self.key(RECORDS, &key), value),
                None => state.remove(&self.key(RECORDS, &key)),
            }
        }
        Ok(bytes)
    }

    fn clear_staged(&self, state: &mut AgreedState, head: &TableHead) {
        for index in 0..head.staged_count {
            state.remove(&self.key(STAGED, &index.to_be_bytes()));
        }
    }

    fn head(&self, state: &AgreedState) -> TableHead {
        load(state, &self.key(HEAD, &[])).unwrap_or_default()
    }

    fn key(&self, section: u8, rest: &[u8]) -> Vec<u8> {
        [&[self.prefix[0], section], rest].concat()
    }
}

impl std::fmt::Debug for RecordWrite {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordWrite").field("key", &self.key).finish_non_exhaustive()
    }
}

const HEAD: u8 = 0;
const STAGED: u8 = 1;
pub(crate) const RECORDS: u8 = 2;
/// Leaves room in a command for the fields around the data.
pub(crate) const PART_BYTES: usize = 120 << 10;
/// Twice the longest path that Linux takes, since documents are named by their paths.
const KEY_BYTES_MAX: usize = 8192;

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: BatchTable = BatchTable { prefix: &[200, RECORDS], bytes_max: 4 * PART_BYTES };

    fn put(key: u8, length: usize) -> RecordWrite {
        RecordWrite { key: vec![key], value: Some(vec![key; length]) }
    }

    fn write(state: &mut AgreedState, writes: Vec<RecordWrite>) -> Result<u64, CommandRefusal> {
        let parts = split(TABLE.last_batch(state), writes);
        parts.iter().try_fold(0, |_, part| TABLE.apply(state, part))
    }

    #[test]
    fn a_large_batch_shows_whole_or_not_at_all() {
        let mut state = AgreedState::default();
        let parts = split(0, vec![put(2, 2 * PART_BYTES), put(1, 10)]);
        for index in [0, 1, 1, 0] {
            assert_eq!(TABLE.apply(&mut state, &parts[index]), Ok(0));
            assert!(TABLE.records(&state).is_empty());
        }

        assert_eq!(TABLE.apply(&mut state, &parts[2]), Ok(1));
        assert_eq!(TABLE.records(&state)[1].value, vec![2; 2 * PART_BYTES]);
        assert_eq!(state.scan(&[200]).count(), 3, "the head and two records");
        assert_eq!(TABLE.apply(&mut state, &parts[2]), Err(CommandRefusal::Version));
    }

    #[test]
    fn the_parts_of_two_writers_are_never_mixed() {
        let mut state = AgreedState::default();
        let [first, second] = [1, 2].map(|key| split(0, vec![put(key, PART_BYTES)]));
        TABLE.apply(&mut state, &first[0]).unwrap();
        TABLE.apply(&mut state, &second[0]).unwrap();

        assert_eq!(TABLE.apply(&mut state, &first[1]), Err(CommandRefusal::Missing));
        assert_eq!(TABLE.apply(&mut state, &second[1]), Ok(1));
        assert_eq!(TABLE.records(&state)[0].value, vec![2; PART_BYTES]);
    }

    #[test]
    fn a_full_table_refuses_until_a_batch_makes_room() {
        let mut state = AgreedState::default();
        assert_eq!(write(&mut state, vec![put(1, 3 * PART_BYTES)]), Ok(1));
        assert_eq!(write(&mut state, vec![put(2, PART_BYTES)]), Err(CommandRefusal::TooMuch));
        assert_eq!(TABLE.records(&state).len(), 1);

        let removal = RecordWrite { key: vec![1], value: None };
        assert_eq!(write(&mut state, vec![put(2, PART_BYTES), removal]), Ok(2));
        assert_eq!(write(&mut state, vec![put(3, 1), put(3, 2)]), Err(CommandRefusal::Malformed));
    }
}
