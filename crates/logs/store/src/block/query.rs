//! What a scan asks of a block, and what it gets.

use std::ops::Range;

use strobe_wire::logs::LogEntry;

use crate::fields::projection::FieldProjection;
use crate::filter::{LineFilter, NeededValue};

/// What a scan delivers of each entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EntryContent {
    /// Everything.
    Full,
    /// Everything but the text, which is empty. The line filter still applies.
    NoText,
    /// Everything, but the text may be that of an earlier delivered entry with the same stored template. The two
    /// differ only in words that have a digit. Most lines of a compact block then need not be built.
    Exemplar,
}

/// Selects entries of a block.
#[derive(Debug)]
pub(crate) struct BlockQuery<'a> {
    pub filter: &'a LineFilter,
    /// Indexes of chunks, sorted.
    pub chunks: &'a [u32],
    pub time_ns: Range<i64>,
    pub content: EntryContent,
}

/// Selects the entries of a block that are put into classes.
#[derive(Debug)]
pub(crate) struct ClassQuery<'a> {
    pub projection: &'a FieldProjection,
    /// Indexes of chunks, sorted.
    pub chunks: &'a [u32],
    /// `None` selects all their entries, and leaves the times unread.
    pub time_ns: Option<Range<i64>>,
    /// Whether one of the streams has the measured label.
    pub is_measure_hidden: bool,
    /// An entry that lacks one of these in its line and its metadata may be left out.
    pub needed_values: &'a [&'a NeededValue],
}

/// An entry and its place in a block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockEntry<'a> {
    pub chunk: u32,
    /// The sum of the spans before it in its chunk.
    pub offset: u64,
    pub entry: LogEntry<'a>,
}
