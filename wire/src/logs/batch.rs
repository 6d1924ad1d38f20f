//! Runs of consecutive entries, and the batch in which they travel.
//!
//! ```text
//! batch: version (1) | run | run | …
//! run:   number of labels | name, value, … | source, u128 LE | unit | start | packed entries, with their length
//! ```

use super::{EntryBuffer, EntryKey, LogEntry, LogSourceId, PositionUnit, varint};
use crate::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX};

/// What is sent, stored and acknowledged together.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogBatch {
    /// The runs, of any sources.
    pub runs: Vec<LogRun>,
}

/// Consecutive entries of one source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRun {
    /// The stream's labels. A broker adds the host's, and sorts them by name before it stores them.
    pub labels: Vec<LogLabel>,
    /// The source.
    pub source: LogSourceId,
    /// What the source's positions count.
    pub unit: PositionUnit,
    /// The position at which the first entry begins.
    pub start: u64,
    /// The entries.
    pub entries: EntryBuffer,
}

/// One label of a stream.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LogLabel {
    /// The name.
    pub name: String,
    /// The value.
    pub value: String,
}

/// An entry with its place in its source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlacedEntry<'a> {
    /// The position at which it begins.
    pub start: u64,
    /// The entry.
    pub entry: LogEntry<'a>,
}

/// Why bytes are not a batch.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum LogFormatError {
    /// A newer program wrote it.
    #[error("log batch format {0} is not supported by this version; upgrade the broker")]
    Version(u8),
    /// It is cut off, or something in it is over a limit.
    #[error("malformed log batch")]
    Malformed,
}

impl LogBatch {
    /// Appends the encoded batch to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.push(VERSION);
        self.runs.iter().for_each(|run| run.encode(out));
    }

    /// Decodes a batch.
    ///
    /// # Errors
    /// The bytes are of another version, or malformed.
    pub fn decode(mut bytes: &[u8]) -> Result<Self, LogFormatError> {
        let version = *bytes.split_off_first().ok_or(LogFormatError::Malformed)?;
        if version != VERSION {
            return Err(LogFormatError::Version(version));
        }

        let mut runs = Vec::new();
        while !bytes.is_empty() {
            runs.push(LogRun::take(&mut bytes).ok_or(LogFormatError::Malformed)?);
        }
        Ok(Self { runs })
    }
}

impl LogRun {
    /// Returns the position after the last entry.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.start.saturating_add(self.entries.span())
    }

    /// Returns the entries with their positions.
    pub fn placed_entries(&self) -> impl Iterator<Item = PlacedEntry<'_>> {
        let mut next = self.start;
        self.entries.iter().map(move |entry| {
            let placed = PlacedEntry { start: next, entry };
            next = placed.end();
            placed
        })
    }

    /// Appends the encoded run to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        varint::put(out, self.labels.len() as u64);
        for label in &self.labels {
            varint::put_bytes(out, label.name.as_bytes());
            varint::put_bytes(out, label.value.as_bytes());
        }
        out.extend_from_slice(&self.source.0.to_le_bytes());
        out.push(self.unit as u8);
        varint::put(out, self.start);
        varint::put_bytes(out, self.entries.as_bytes());
    }

    /// Decodes a run from the front of `input`. Returns `None` if it is malformed, empty or over a limit.
    pub fn take(input: &mut &[u8]) -> Option<Self> {
        let count = varint::take(input).filter(|&count| count <= LABELS_MAX as u64)?;
        let labels = (0..count).map(|_| LogLabel::take(input)).collect::<Option<_>>()?;
        let source = LogSourceId(u128::from_le_bytes(input.split_off(..16)?.try_into().ok()?));
        let unit = PositionUnit::from_byte(*input.split_off_first()?)?;
        let start = varint::take(input)?;
        let entries = EntryBuffer::parse(varint::take_bytes(input)?)?;

        start.checked_add(entries.span())?;
        (!entries.is_empty()).then_some(Self { labels, source, unit, start, entries })
    }
}

impl LogLabel {
    /// Returns a label.
    pub fn new(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self { name: name.into(), value: value.into() }
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        let name = varint::take_text(input).filter(|name| name.len() <= LABEL_NAME_BYTES_MAX)?;
        let value =
            varint::take_text(input).filter(|value| value.len() <= LABEL_VALUE_BYTES_MAX)?;
        Some(Self::new(name, value))
    }
}

impl PlacedEntry<'_> {
    /// Returns the position after its last one.
    #[must_use]
    #[inline]
    pub fn end(&self) -> u64 {
        self.start.saturating_add(self.entry.span)
    }

    /// Returns its key, given the source that it belongs to.
    #[must_use]
    #[inline]
    pub fn key(&self, source: LogSourceId) -> EntryKey {
        EntryKey { time_ns: self.entry.time_ns, source, end: self.end() }
    }
}

const VERSION: u8 = 1;
