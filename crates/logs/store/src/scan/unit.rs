//! Reads the wanted entries of one block or head page.

use super::decoded::DecodedUnit;
use super::rank::ScanWindow;
use super::selector::SelectedChunk;
use crate::block::{BlockDecoder, BlockEntry, BlockError, BlockQuery, EntryContent};
use crate::error::{LogStoreError, damaged};
use crate::filter::LineFilter;
use crate::head::HeadPage;
use crate::segment::index::BlockLocation;
use crate::segment::reader::Segment;
use std::sync::Arc;
use strobe_wire::logs::PlacedEntry;

/// The selected chunks of one block or head page.
#[derive(Debug)]
pub(crate) struct ScanUnit {
    pub(crate) data: UnitData,
    /// In stored order.
    pub(crate) chunks: Vec<SelectedChunk>,
}

/// Where a unit's entries are.
#[derive(Debug)]
pub(crate) enum UnitData {
    Page(Arc<HeadPage>),
    Block(Segment, BlockLocation),
}

/// What is wanted of the entries in selected chunks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryQuery<'a> {
    pub(crate) window: &'a ScanWindow,
    pub(crate) filter: &'a LineFilter,
    pub(crate) content: EntryContent,
}

/// One thread's buffers for reading units.
#[derive(Debug, Default)]
pub(crate) struct UnitReader {
    decoder: BlockDecoder,
    stored: Vec<u8>,
}

impl ScanUnit {
    /// Asks the filter that an earlier version put in front of the block, without reading the rest.
    pub(crate) fn may_match(&self, filter: &LineFilter) -> bool {
        let UnitData::Block(segment, location) = &self.data else { return true };
        let plan = filter.plan();
        !plan.has_needles()
            || !segment
                .read_filter(*location, &mut Vec::new())
                .is_some_and(|start| plan.rules_out(start))
    }

    /// Returns about how much memory the decoded unit can take.
    pub(crate) fn raw_bytes(&self) -> u64 {
        match &self.data {
            UnitData::Page(page) => page.memory_bytes,
            UnitData::Block(_, location) => location.raw_bytes,
        }
    }
}

impl EntryQuery<'_> {
    /// Passes on what is wanted of a whole entry: all of it, nothing, or the pieces that are not excluded.
    #[inline]
    pub(crate) fn admit(
        &self,
        chunk: &SelectedChunk,
        placed: PlacedEntry<'_>,
        mut emit: impl FnMut(PlacedEntry<'_>),
    ) {
        if chunk.mask.hides(&placed.entry) {
            return;
        }
        let mut on_piece = |piece: PlacedEntry<'_>| {
            if self.window.contains(piece.key(chunk.info.origin.source))
                && (piece.entry.marks.is_gap || self.filter.matches(piece.entry.text))
            {
                emit(self.strip(piece));
            }
        };
        match &chunk.mask.excluded {
            Some(excluded) => excluded.subtract_from(placed, chunk.info.origin.unit, on_piece),
            None => on_piece(placed),
        }
    }

    #[inline]
    fn strip<'a>(&self, mut placed: PlacedEntry<'a>) -> PlacedEntry<'a> {
        if self.content == EntryContent::NoText {
            placed.entry.text = &[];
        }
        placed
    }
}

impl UnitReader {
    /// Returns the wanted entries in stored order. A damaged block yields none.
    pub(crate) fn read(
        &mut self,
        unit: &ScanUnit,
        query: EntryQuery<'_>,
    ) -> Result<DecodedUnit, LogStoreError> {
        let mut decoded = DecodedUnit::new(&unit.chunks);
        match &unit.data {
            UnitData::Page(page) => {
                for (slot, chunk) in unit.chunks.iter().enumerate() {
                    for placed in page.chunks[chunk.index as usize].placed_entries() {
                        query.admit(chunk, placed, |piece| decoded.push(slot, &piece));
                    }
                }
            }
            UnitData::Block(segment, location) => {
                let read = self.read_block(segment, *location, &unit.chunks, query, &mut decoded);
                read.inspect_err(|error| segment.file.note_error(error))?;
            }
        }
        Ok(decoded)
    }

    fn read_block(
        &mut self,
        segment: &Segment,
        location: BlockLocation,
        chunks: &[SelectedChunk],
        query: EntryQuery<'_>,
        decoded: &mut DecodedUnit,
    ) -> Result<(), LogStoreError> {
        let block = segment.read_block(location, &mut self.stored)?;
        decode_block(&mut self.decoder, block, chunks, query, decoded).map_err(|why| {
            damaged(&segment.file.path, format!("at byte {}: {why}", location.offset))
        })
    }
}

/// Adds the wanted entries of an encoded block to `decoded`.
pub(crate) fn decode_block(
    decoder: &mut BlockDecoder,
    block: &[u8],
    chunks: &[SelectedChunk],
    query: EntryQuery<'_>,
    decoded: &mut DecodedUnit,
) -> Result<(), BlockError> {
    // An exclusion may cut an entry, and a piece may pass a filter that the whole entry does not.
    let is_cut = chunks.iter().any(|chunk| chunk.mask.excluded.is_some());
    // An entry that is deleted or expired must not stand in for others.
    let may_hide = |chunk: &SelectedChunk| !chunk.is_intact();
    let needs_text = chunks.iter().any(|chunk| chunk.mask.needs_text())
        || query.content == EntryContent::Exemplar && chunks.iter().any(may_hide);
    let no_filter = LineFilter::default();
    let indexes: Vec<_> = chunks.iter().map(|chunk| chunk.index).collect();
    let block_query = BlockQuery {
        filter: if is_cut { &no_filter } else { query.filter },
        chunks: &indexes,
        time_ns: query.window.time_ns.clone(),
        content: if needs_text { EntryContent::Full } else { query.content },
    };
    let query = EntryQuery { filter: if is_cut { query.filter } else { &no_filter }, ..query };

    let mut slot = 0;
    let mut visit = |found: BlockEntry<'_>| {
        while indexes.get(slot).is_some_and(|&index| index < found.chunk) {
            slot += 1;
        }
        let Some(chunk) = chunks.get(slot) else { return };
        let start = chunk.info.positions.start.saturating_add(found.offset);
        let placed = PlacedEntry { start, entry: found.entry };
        query.admit(chunk, placed, |piece| decoded.push(slot, &piece));
    };
    decoder.scan(block, &block_query, &mut visit)
}
