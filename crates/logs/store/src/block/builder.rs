//! Collects entries and encodes them as a block.

use super::needles;
use strobe_wire::logs::EntryMarks;
use strobe_wire::logs::LogEntry;

use super::compact::CompactEncoder;
use super::entries::RawEntries;
use super::integers::EncodingEffort;
use super::limits::{BLOCK_RAW_BYTES_MAX, ENTRY_OVERHEAD_BYTES, is_within_limits};
use super::plain;
use super::section::SectionWriter;

/// How much work goes into making a block small.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BlockEncoding {
    /// Fast zstd.
    Plain,
    /// Templates, typed columns and a dictionary; or zstd where that is smaller.
    Compact,
}

/// Collects entries, and keeps its buffers from one block to the next.
#[derive(Debug, Default)]
pub(crate) struct BlockBuilder {
    entries: RawEntries,
    raw_bytes: usize,
    writer: SectionWriter,
    compact: CompactEncoder,
}

impl BlockBuilder {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Starts the next chunk. A block's first chunk needs this call too.
    pub(crate) fn begin_chunk(&mut self) {
        self.entries.begin_chunk();
        self.raw_bytes += ENTRY_OVERHEAD_BYTES;
    }

    /// Appends an entry to the current chunk.
    #[inline]
    pub(crate) fn push(&mut self, entry: &LogEntry<'_>) {
        assert!(is_within_limits(entry), "a log entry is cut to size before it is stored");
        self.entries.push(entry);
        self.raw_bytes += entry.text.len() + entry.metadata.0.len() + ENTRY_OVERHEAD_BYTES;
    }

    /// Returns the size of the entries. It must be at most [`BLOCK_RAW_BYTES_MAX`].
    pub(crate) fn raw_bytes(&self) -> usize {
        self.raw_bytes
    }

    /// Returns whether it has no entry.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.table.len() == 0
    }

    /// Returns the block, and starts an empty one.
    pub(crate) fn finish(&mut self, encoding: BlockEncoding) -> Vec<u8> {
        assert!(self.raw_bytes <= BLOCK_RAW_BYTES_MAX, "a larger block could not be read");

        let block = match encoding {
            BlockEncoding::Plain => self.plain_block(EncodingEffort::Fast, usize::MAX),
            BlockEncoding::Compact => {
                let compact = self.compact_block();
                let bytes_max = compact.as_ref().map_or(usize::MAX, Vec::len);
                // Trying zstd takes a tenth of the time, and has little to gain on a block that has shrunk this much.
                let is_worth_trying =
                    self.raw_bytes < TRIAL_BYTES_MAX || bytes_max > self.raw_bytes / 20;
                let plain = is_worth_trying
                    .then(|| self.plain_block(EncodingEffort::Thorough, bytes_max))
                    .flatten();
                compact
                    .into_iter()
                    .chain(plain)
                    .min_by_key(Vec::len)
                    .map(|block| self.with_filter(block))
            }
        };

        self.entries.clear();
        self.raw_bytes = 0;
        block.expect("a plain block without a limit is always written")
    }

    pub(super) fn compact_block(&mut self) -> Option<Vec<u8>> {
        self.compact.write(&self.entries, &mut self.writer)
    }

    /// Gap markers pass every line filter, so a block with one must always be read.
    fn with_filter(&self, block: Vec<u8>) -> Vec<u8> {
        let is_gap = |flags: &u64| {
            u8::try_from(*flags).is_ok_and(|flags| EntryMarks::from_flags(flags).is_gap)
        };
        if self.entries.flags.iter().any(is_gap) {
            block
        } else {
            needles::with_filter(block, &mut self.entries.texts.iter())
        }
    }

    fn plain_block(&mut self, effort: EncodingEffort, bytes_max: usize) -> Option<Vec<u8>> {
        plain::write(&self.entries, &mut self.writer, effort, bytes_max)
    }
}

const TRIAL_BYTES_MAX: usize = 1 << 20;
