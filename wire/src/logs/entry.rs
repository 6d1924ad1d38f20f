//! One log entry, and entries packed into a buffer.
//!
//! ```text
//! time since the previous entry, zigzag | span | level (3 bits) and marks | metadata | text
//! ```

use super::{ENTRY_METADATA_BYTES_MAX, ENTRY_TEXT_BYTES_MAX, LogMetadata, varint};

/// A line, or a record of several lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogEntry<'a> {
    /// Nanoseconds since the epoch.
    pub time_ns: i64,
    /// How many positions of its source it takes up; at least 1. See [`super::PositionUnit`].
    pub span: u64,
    /// The level that the source gave, or that was detected.
    pub level: LogLevel,
    /// What Strobe has to say about it.
    pub marks: EntryMarks,
    /// Its structured metadata.
    pub metadata: LogMetadata<'a>,
    /// Any bytes, without the final newline.
    pub text: &'a [u8],
}

/// Identifies a source. Its upper half is a time, so that a file sorts after the one that it replaced.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct LogSourceId(pub u128);

/// Identifies an entry, and gives all entries their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct EntryKey {
    /// The entry's timestamp.
    pub time_ns: i64,
    /// Its source.
    pub source: LogSourceId,
    /// The position after its last one.
    pub end: u64,
}

/// The severity of an entry. These are the values of Loki's `detected_level`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum LogLevel {
    /// None was given or detected.
    #[default]
    Unknown,
    /// `trace`.
    Trace,
    /// `debug`.
    Debug,
    /// `info`.
    Info,
    /// `warn`.
    Warn,
    /// `error`.
    Error,
    /// `critical`.
    Critical,
    /// `fatal`.
    Fatal,
}

/// What Strobe notes about an entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct EntryMarks {
    /// The line was too long, and the text is its beginning.
    pub is_truncated: bool,
    /// It is no line but a gap marker. Its text says what was lost, and why.
    pub is_gap: bool,
    /// Its own timestamp was implausible, so it has the time of its arrival.
    pub is_restamped: bool,
}

/// Packed entries, all of which are well formed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EntryBuffer {
    bytes: Vec<u8>,
    count: usize,
    span: u64,
    last_time_ns: i64,
}

impl<'a> LogEntry<'a> {
    /// Returns a plain entry that takes up one position.
    #[must_use]
    pub fn new(time_ns: i64, text: &'a [u8]) -> Self {
        let marks = EntryMarks::default();
        Self { time_ns, span: 1, level: LogLevel::Unknown, marks, metadata: LogMetadata(&[]), text }
    }

    /// Returns the level and the marks as one byte.
    #[must_use]
    #[inline]
    pub fn flags(&self) -> u8 {
        let EntryMarks { is_truncated, is_gap, is_restamped } = self.marks;
        self.level as u8
            | u8::from(is_truncated) << 3
            | u8::from(is_gap) << 4
            | u8::from(is_restamped) << 5
    }

    #[inline]
    fn take(input: &mut &'a [u8], previous_ns: i64) -> Option<Self> {
        let time_ns = previous_ns.wrapping_add(varint::take_signed(input)?);
        let span = varint::take(input)?;
        let flags = *input.split_off_first()?;
        Some(Self {
            time_ns,
            span,
            level: LogLevel::from_flags(flags),
            marks: EntryMarks::from_flags(flags),
            metadata: LogMetadata(varint::take_bytes(input)?),
            text: varint::take_bytes(input)?,
        })
    }

    fn is_within_limits(&self) -> bool {
        self.span > 0
            && self.text.len() <= ENTRY_TEXT_BYTES_MAX
            && self.metadata.0.len() <= ENTRY_METADATA_BYTES_MAX
    }
}

impl LogSourceId {
    /// Returns the id of a source that began at `created_ns`. `unique` is random, or a hash of what the source is.
    #[must_use]
    pub fn new(created_ns: i64, unique: u64) -> Self {
        Self(u128::from(created_ns.max(0).cast_unsigned()) << 64 | u128::from(unique))
    }
}

impl LogLevel {
    /// Every level, from the least to the most severe.
    pub const ALL: [Self; 8] = [
        Self::Unknown,
        Self::Trace,
        Self::Debug,
        Self::Info,
        Self::Warn,
        Self::Error,
        Self::Critical,
        Self::Fatal,
    ];

    /// Returns the level in a byte from [`LogEntry::flags`].
    #[must_use]
    #[inline]
    pub fn from_flags(flags: u8) -> Self {
        Self::ALL.get(usize::from(flags & 7)).copied().unwrap_or_default()
    }

    /// Returns its value as `detected_level`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Trace => "trace",
            Self::Debug => "debug",
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
            Self::Critical => "critical",
            Self::Fatal => "fatal",
        }
    }
}

impl EntryMarks {
    /// Returns the marks in a byte from [`LogEntry::flags`].
    #[must_use]
    #[inline]
    pub fn from_flags(flags: u8) -> Self {
        Self {
            is_truncated: flags & 1 << 3 != 0,
            is_gap: flags & 1 << 4 != 0,
            is_restamped: flags & 1 << 5 != 0,
        }
    }
}

impl EntryBuffer {
    /// Checks packed entries. Returns `None` if one is malformed or over a limit.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let mut buffer = Self::default();
        let mut rest = bytes;
        while !rest.is_empty() {
            let entry = LogEntry::take(&mut rest, buffer.last_time_ns)?;
            if !entry.is_within_limits() || !entry.metadata.is_valid() {
                return None;
            }
            buffer.count += 1;
            buffer.span = buffer.span.checked_add(entry.span)?;
            buffer.last_time_ns = entry.time_ns;
        }
        buffer.bytes = bytes.to_vec();
        Some(buffer)
    }

    /// Appends an entry.
    ///
    /// # Panics
    /// Its span is 0, or its text or metadata is over the limit.
    #[inline]
    pub fn push(&mut self, entry: &LogEntry<'_>) {
        assert!(entry.is_within_limits(), "a log entry is cut to size before it is packed");

        varint::put_signed(&mut self.bytes, entry.time_ns.wrapping_sub(self.last_time_ns));
        varint::put(&mut self.bytes, entry.span);
        self.bytes.push(entry.flags());
        varint::put_bytes(&mut self.bytes, entry.metadata.0);
        varint::put_bytes(&mut self.bytes, entry.text);

        self.count += 1;
        self.span = self.span.saturating_add(entry.span);
        self.last_time_ns = entry.time_ns;
    }

    /// Returns the entries in the order in which they were appended.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = LogEntry<'_>> {
        let mut rest = self.bytes.as_slice();
        let mut previous_ns = 0;
        std::iter::from_fn(move || {
            let entry = LogEntry::take(&mut rest, previous_ns)?;
            previous_ns = entry.time_ns;
            Some(entry)
        })
    }

    /// Gives the entries that have no level the one that `level_of` returns.
    pub fn fill_levels(&mut self, mut level_of: impl FnMut(&LogEntry<'_>) -> LogLevel) {
        let mut rest = self.bytes.as_mut_slice();
        let mut previous_ns = 0;
        loop {
            let mut after = &*rest;
            let Some(entry) = LogEntry::take(&mut after, previous_ns) else { return };
            previous_ns = entry.time_ns;
            let level =
                if entry.level == LogLevel::Unknown { level_of(&entry) } else { entry.level };

            // The flags follow two integers, each of which ends with its first byte below 128.
            let (packed, later) = rest.split_at_mut(rest.len() - after.len());
            if let Some([flags, ..]) = packed.splitn_mut(3, |byte| *byte < 0x80).nth(2) {
                *flags |= level as u8;
            }
            rest = later;
        }
    }

    /// Returns the number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Returns whether there is no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the sum of the entries' spans.
    #[must_use]
    pub fn span(&self) -> u64 {
        self.span
    }

    /// Returns the packed entries, for [`Self::parse`].
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }
}
