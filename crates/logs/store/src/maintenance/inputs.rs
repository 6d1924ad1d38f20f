//! Walks through the inputs of a job. Only one block of each is listed at a time, however many streams they have.

use super::eviction::EvictedStreams;
use crate::chunk::{ALL_TIME, ChunkInfo};
use crate::error::LogStoreError;
use crate::scan::decoded::DecodedUnit;
use crate::scan::rank::ScanWindow;
use crate::scan::selector::ChunkSelector;
use crate::scan::unit::{ScanUnit, UnitData};
use crate::segment::filter_pages::FilterReader;
use crate::segment::index::SegmentIndex;
use crate::segment::reader::Segment;
use std::ops::Range;
use std::sync::Arc;

/// Consecutive blocks of a segment.
#[derive(Debug)]
pub(super) struct BlockRun {
    pub(super) segment: Segment,
    pub(super) index: Arc<SegmentIndex>,
    pub(super) places: Range<usize>,
    pub(super) filters: FilterReader,
    /// What the size limit takes out.
    pub(super) evicted: Option<Arc<EvictedStreams>>,
}

/// A block that is not wholly hidden.
#[derive(Debug)]
pub(super) struct InputBlock {
    pub(super) unit: ScanUnit,
    /// Its place in its index.
    pub(super) place: usize,
    /// How many entries it has, the hidden ones included.
    pub(super) entries: u64,
    /// Present from its first chunk's step on.
    pub(super) decoded: Option<DecodedUnit>,
    /// The place of the next chunk among the selected ones.
    pub(super) slot: usize,
    pub(super) following: BlockRun,
}

impl BlockRun {
    pub(super) fn first_block(
        mut self,
        selector: &mut ChunkSelector,
    ) -> Result<Option<Box<InputBlock>>, LogStoreError> {
        for place in &mut self.places {
            let block = &self.index.blocks[place];
            let mut chunks =
                selector.select_in_segment(&self.segment, block, &ScanWindow::new(ALL_TIME))?;
            if let Some(evicted) = &self.evicted {
                for chunk in &mut chunks {
                    let cutoff_ns = evicted.cutoff_ns(&chunk.info.origin.stream);
                    chunk.mask.cutoff_ns = chunk.mask.cutoff_ns.max(cutoff_ns);
                }
                chunks.retain(|chunk| chunk.info.times.max_ns >= chunk.mask.cutoff_ns);
            }
            if !chunks.is_empty() {
                let unit = ScanUnit {
                    data: UnitData::Block(self.segment.clone(), block.location()),
                    chunks,
                };
                return Ok(Some(Box::new(InputBlock {
                    unit,
                    place,
                    entries: block.entries(),
                    decoded: None,
                    slot: 0,
                    following: self,
                })));
            }
        }
        Ok(None)
    }
}

impl InputBlock {
    pub(super) fn next_chunk(&self) -> &ChunkInfo {
        &self.unit.chunks[self.slot].info
    }
}
