//! The lines of a block or head page, each reduced to the number of its class.

use crate::chunk::ChunkInfo;
use crate::stream::LogStream;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::logs::{EntryMarks, LogEntry, LogLevel, LogMetadata};

/// Lines in classes. A query treats the lines of one class and one stream alike, but for their times and measures.
#[derive(Debug, Default)]
pub struct LineClasses {
    /// The rows that were asked for.
    pub chunks: Vec<ClassedChunk>,
    /// For each row its class, or [`Self::UNSELECTED`].
    pub classes: Vec<u32>,
    /// For each row. It is empty if the time of each chunk will do for its rows.
    pub times_ns: Vec<i64>,
    /// For each row, if the projection has a measure. NaN means that of the stand-in.
    pub measures: Vec<f64>,
    stand_ins: Vec<StandIn>,
    bytes: Vec<u8>,
}

/// Consecutive rows of one stream.
#[derive(Debug)]
pub struct ClassedChunk {
    /// Their stream.
    pub stream: Arc<LogStream>,
    /// Their indexes.
    pub rows: Range<usize>,
    /// The oldest timestamp in the stored chunk.
    pub time_ns: i64,
    /// 1, unless the index has answered for the chunk.
    pub lines_per_row: u64,
    /// The size of the stored chunk's text.
    pub text_bytes: u64,
}

#[derive(Debug)]
struct StandIn {
    flags: u8,
    metadata: Range<usize>,
    text: Range<usize>,
    is_whole: bool,
}

/// The stand-in of a new class.
#[derive(Debug, Default)]
pub(crate) struct ReducedLine {
    pub(crate) flags: u8,
    pub(crate) metadata: Vec<u8>,
    pub(crate) text: Vec<u8>,
}

impl LineClasses {
    /// The class of a row that is outside of the time range, or lacks a needed value.
    pub const UNSELECTED: u32 = u32::MAX;

    /// Returns the number of classes.
    #[must_use]
    pub fn class_count(&self) -> usize {
        self.stand_ins.len()
    }

    /// Returns the line that a pipeline can be given in place of those of a class. It has no time.
    #[must_use]
    pub fn stand_in(&self, class: u32) -> Option<LogEntry<'_>> {
        let StandIn { flags, metadata, text, .. } = self.stand_ins.get(class as usize)?;
        Some(LogEntry {
            level: LogLevel::from_flags(*flags),
            marks: EntryMarks::from_flags(*flags),
            metadata: LogMetadata(self.bytes.get(metadata.clone())?),
            ..LogEntry::new(0, self.bytes.get(text.clone())?)
        })
    }

    /// Returns whether the class is a single line that could not be reduced.
    #[must_use]
    pub fn is_whole(&self, class: u32) -> bool {
        self.stand_ins.get(class as usize).is_some_and(|stand_in| stand_in.is_whole)
    }

    /// Returns whether a row is a gap marker.
    #[must_use]
    pub fn has_gap(&self) -> bool {
        self.stand_ins.iter().any(|stand_in| EntryMarks::from_flags(stand_in.flags).is_gap)
    }

    pub(crate) fn add_class(&mut self, line: &ReducedLine) -> u32 {
        let stand_in = StandIn {
            flags: line.flags,
            metadata: self.append(&line.metadata),
            text: self.append(&line.text),
            is_whole: false,
        };
        self.push(stand_in)
    }

    pub(crate) fn add_whole_line(&mut self, entry: &LogEntry<'_>) -> u32 {
        let stand_in = StandIn {
            flags: entry.flags(),
            metadata: self.append(entry.metadata.0),
            text: self.append(entry.text),
            is_whole: true,
        };
        self.push(stand_in)
    }

    fn append(&mut self, bytes: &[u8]) -> Range<usize> {
        self.bytes.extend_from_slice(bytes);
        self.bytes.len() - bytes.len()..self.bytes.len()
    }

    fn push(&mut self, stand_in: StandIn) -> u32 {
        self.stand_ins.push(stand_in);
        u32::try_from(self.stand_ins.len() - 1).expect("a block has far fewer lines")
    }
}

impl ClassedChunk {
    pub(crate) fn new(info: &ChunkInfo, rows: Range<usize>) -> Self {
        Self {
            stream: Arc::clone(&info.origin.stream),
            rows,
            time_ns: info.times.min_ns,
            lines_per_row: 1,
            text_bytes: info.text_bytes,
        }
    }
}
