//! Builds the blocks of a portable segment.

use super::portable::PortableBlock;
use crate::block::{BlockBuilder, BlockEncoding, EntryContent};
use crate::chunk::{ALL_TIME, ChunkInfo};
use crate::filter::LineFilter;
use crate::scan::decoded::DecodedUnit;
use crate::scan::rank::ScanWindow;
use crate::scan::selector::SelectedChunk;
use crate::scan::unit::EntryQuery;
use crate::segment::index::{BlockLocation, IndexedBlock};

impl PortableBlock {
    pub(super) fn new(bytes: Vec<u8>, chunks: Vec<ChunkInfo>, raw_bytes: u64) -> Self {
        let stored_bytes = bytes.len() as u64;
        let location =
            BlockLocation { offset: 0, stored_bytes, crc: crc32c::crc32c(&bytes), raw_bytes };
        Self { bytes, listing: IndexedBlock { location, chunks } }
    }

    /// Returns the stand-in for a block that cannot be read, which makes scans of its chunks warn.
    pub(super) fn lost(chunks: &[SelectedChunk]) -> Self {
        Self::new(Vec::new(), chunks.iter().map(|chunk| chunk.info.clone()).collect(), 0)
    }

    /// Encodes the decoded entries of `selected` as blocks of about `raw_bytes_max`.
    pub(super) fn encode(
        decoded: &DecodedUnit,
        selected: &[SelectedChunk],
        encoding: BlockEncoding,
        raw_bytes_max: usize,
    ) -> Vec<Self> {
        let mut blocks = Vec::new();
        let mut builder = BlockBuilder::new();
        let mut rows = decoded.rows.iter().peekable();
        while rows.peek().is_some() {
            let mut chunks = Vec::<ChunkInfo>::new();
            let mut last_slot = None;
            while let Some(row) = rows.next_if(|_| builder.raw_bytes() < raw_bytes_max) {
                let placed = decoded.placed(row);
                let is_adjacent =
                    chunks.last().is_some_and(|last| last.positions.end == placed.start);
                if last_slot.replace(row.slot) != Some(row.slot) || !is_adjacent {
                    builder.begin_chunk();
                    chunks
                        .push(ChunkInfo::new(selected[row.slot].info.origin.clone(), placed.start));
                }
                builder.push(&placed.entry);
                chunks.last_mut().expect("a chunk was just begun").add(&placed.entry);
            }
            let raw_bytes = builder.raw_bytes() as u64;
            blocks.push(Self::new(builder.finish(encoding), chunks, raw_bytes));
        }
        blocks
    }
}

/// Returns whether `selected` has every entry of the block.
pub(super) fn is_whole(block: &IndexedBlock, selected: &[SelectedChunk]) -> bool {
    selected.len() == block.chunks.len()
        && selected.iter().all(|chunk| chunk.is_intact() && chunk.mask.excluded.is_none())
}

/// Calls `read` with a query for whole entries of any time.
pub(super) fn read_everything<T>(read: impl FnOnce(EntryQuery<'_>) -> T) -> T {
    let window = &ScanWindow::new(ALL_TIME);
    read(EntryQuery { window, filter: &LineFilter::default(), content: EntryContent::Full })
}
