//! Numbers records and packs them into runs, in version 1 of the brokers' batch format (`wire/src/logs/`).
//!
//! ```text
//! batch: version (1) | run | run | …
//! run:   number of labels | name, value, … | source, u128 LE | unit (1) | first position | entries, with their length
//! entry: time since the previous entry, zigzag | span (1) | level and marks | metadata, with its length | text, likewise
//! ```
//!
//! Integers are LEB128, and names and values begin with their length.

use crate::config::StreamLabel;
use crate::record::{MESSAGE, NAME_BYTES_MAX, RecordItem, RecordView, TRUNCATED};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

/// Identifies the records of one logger in one process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SourceId {
    pub(crate) created_ns: u64,
    pub(crate) unique: u64,
}

/// Says which records a run, or several consecutive ones, hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RunExtent {
    /// The random half of the source's id.
    pub(crate) source: u64,
    /// The position of the first record, and the one after the last.
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The ring's offset after the last record.
    pub(crate) ring_end: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct EncodedRun {
    pub(crate) extent: RunExtent,
    pub(crate) bytes: Vec<u8>,
}

#[derive(Debug)]
pub(crate) struct RunEncoder {
    source: SourceId,
    /// What comes before the first position.
    run_header: Vec<u8>,
    pid: String,
    positions: Range<u64>,
    entries: Vec<u8>,
    previous_ns: i64,
    metadata: Vec<u8>,
    /// Where the names are in `metadata`.
    names: Vec<Range<usize>>,
    name: Vec<u8>,
}

impl SourceId {
    pub(crate) fn new(now_ns: i64) -> Self {
        // A forked child has its parent's random keys, so the process id and the time are hashed too.
        let unique = RandomState::new().hash_one((std::process::id(), now_ns));
        Self { created_ns: now_ns.cast_unsigned(), unique }
    }
}

impl RunEncoder {
    pub(crate) fn new(labels: &[StreamLabel], source: SourceId) -> Self {
        let mut run_header = Vec::new();
        put_integer(&mut run_header, labels.len() as u64);
        for label in labels {
            put_bytes(&mut run_header, label.name.as_bytes());
            put_bytes(&mut run_header, label.value.as_bytes());
        }
        run_header.extend(source.unique.to_le_bytes());
        run_header.extend(source.created_ns.to_le_bytes());
        run_header.push(UNIT_RECORDS);
        Self {
            source,
            run_header,
            pid: std::process::id().to_string(),
            positions: 0..0,
            entries: Vec::new(),
            previous_ns: 0,
            metadata: Vec::new(),
            names: Vec::new(),
            name: Vec::new(),
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.entries.len() >= RUN_TARGET_BYTES
    }

    /// Returns the position at which the next run starts.
    pub(crate) fn next_position(&self) -> u64 {
        self.positions.start
    }

    pub(crate) fn push(&mut self, record: &RecordView<'_>) {
        self.metadata.clear();
        self.names.clear();
        let mut flags = record.flags;
        let mut message = None;
        for item in record.items() {
            if item.name == MESSAGE {
                message = message.or(Some(item.value));
            } else if !self.add_field(item) {
                flags |= TRUNCATED;
            }
        }
        let pid = std::mem::take(&mut self.pid);
        self.add_field(RecordItem { name: b"pid", value: pid.as_bytes() });
        self.pid = pid;

        let step_ns = record.time_ns.wrapping_sub(self.previous_ns);
        put_integer(&mut self.entries, ((step_ns << 1) ^ (step_ns >> 63)).cast_unsigned());
        self.entries.extend([1, flags]);
        put_bytes(&mut self.entries, &self.metadata);
        put_bytes(&mut self.entries, message.unwrap_or_default());
        self.previous_ns = record.time_ns;
        self.positions.end += 1;
    }

    /// Returns the records since the last call as a run, if there are any.
    pub(crate) fn finish(&mut self, ring_end: u64) -> Option<EncodedRun> {
        let Range { start, end } = self.positions;
        if start == end {
            return None;
        }
        let mut bytes = Vec::with_capacity(self.run_header.len() + self.entries.len() + 20);
        bytes.extend_from_slice(&self.run_header);
        put_integer(&mut bytes, start);
        put_bytes(&mut bytes, &self.entries);

        self.entries.clear();
        self.previous_ns = 0;
        self.positions.start = end;
        Some(EncodedRun {
            extent: RunExtent { source: self.source.unique, start, end, ring_end },
            bytes,
        })
    }

    /// Adds a field under a valid name, unless an earlier one has that name. Returns false if there is no room.
    fn add_field(&mut self, field: RecordItem<'_>) -> bool {
        let valid = |&byte: &u8| if byte.is_ascii_alphanumeric() { byte } else { b'_' };
        self.name.clear();
        self.name.extend(field.name.iter().map(valid));
        if self.name.starts_with(b"strobe_") || self.name.starts_with(b"__") {
            self.name.splice(..0, *b"exported_");
        } else if self.name[0].is_ascii_digit() {
            self.name.insert(0, b'_');
        }
        if self.names.iter().any(|name| self.metadata[name.clone()] == self.name) {
            return true;
        }

        let value = String::from_utf8_lossy(field.value);
        let size = self.metadata.len() + 2 * NAME_BYTES_MAX + value.len();
        if size > METADATA_BYTES_MAX || self.names.len() == FIELDS_MAX {
            return false;
        }
        put_bytes(&mut self.metadata, &self.name);
        self.names.push(self.metadata.len() - self.name.len()..self.metadata.len());
        put_bytes(&mut self.metadata, value.as_bytes());
        true
    }
}

fn put_integer(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.push(value.to_le_bytes()[0]);
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_integer(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

pub(crate) const BATCH_VERSION: u8 = 1;
/// Half of the 1 MiB that agents and brokers take, which is also nginx's default limit.
pub(crate) const REQUEST_BYTES_MAX: usize = 512 << 10;
const UNIT_RECORDS: u8 = 1;
const RUN_TARGET_BYTES: usize = 64 << 10;
/// Brokers take 64 KiB. The rest is for the fields that pipelines add.
const METADATA_BYTES_MAX: usize = 48 << 10;
const FIELDS_MAX: usize = 128;

// The last term is for labels and headers.
const _: () = assert!(
    RUN_TARGET_BYTES + crate::record::MESSAGE_BYTES_MAX + METADATA_BYTES_MAX + (64 << 10)
        < REQUEST_BYTES_MAX
);
