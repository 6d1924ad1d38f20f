//! The filters of a segment's blocks. They are stored in pages, so that one read rules out many blocks.
//!
//! ```text
//! page: a block without entries | length and filter of each block since the previous page of this kind
//! ```
//!
//! A page is listed, checksummed and encrypted like a block. Release 95470830 takes it for an empty one, and so reads these
//! segments too. A page that cannot be read rules nothing out.

use super::index::{FilterPage, SegmentIndex};
use super::reader::Segment;
use crate::block::filters::BlockFilters;
use crate::block::search_keys::{FilterKind, SearchKeys};
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::logs::varint;

/// The filters of one kind that are not written yet.
#[derive(Debug, Default)]
pub(super) struct PageDraft {
    filters: Vec<u8>,
}

/// Reads the filters of a segment. It keeps the last page of each kind, so blocks should be asked for in order.
#[derive(Debug)]
pub(crate) struct FilterReader {
    segment: Segment,
    index: Arc<SegmentIndex>,
    /// In the order of [`FilterKind::ALL`].
    pages: [LoadedPage; FilterKind::ALL.len()],
}

#[derive(Debug, Default)]
struct LoadedPage {
    blocks: Range<usize>,
    stored: Vec<u8>,
    /// For each block, a range of `stored`. It is empty if the page cannot be read.
    filters: Vec<Range<usize>>,
}

impl PageDraft {
    pub(super) fn push(&mut self, filter: &[u8]) {
        varint::put_bytes(&mut self.filters, filter);
    }

    /// Returns the page and starts the next, provided that its filters take `bytes_min`.
    pub(super) fn take(&mut self, bytes_min: usize) -> Option<Vec<u8>> {
        (self.filters.len() >= bytes_min)
            .then(|| [&EMPTY_BLOCK[..], &std::mem::take(&mut self.filters)].concat())
    }
}

impl FilterReader {
    pub(crate) fn new(segment: &Segment, index: &Arc<SegmentIndex>) -> Self {
        Self { segment: segment.clone(), index: Arc::clone(index), pages: Default::default() }
    }

    /// Returns whether the block at this place of the index may have a substring.
    pub(crate) fn may_have(&mut self, block: usize, keys: &SearchKeys) -> bool {
        // Words come first: their pages are smaller, and stay on the disk when the segment is evicted.
        let mut kinds = FilterKind::ALL.into_iter().filter(|kind| !keys.of_kind(*kind).is_empty());
        kinds.all(|kind| self.filter(block, kind).is_none_or(|filter| keys.may_be_in(kind, filter)))
    }

    /// Returns whether the block certainly has no gap marker. One that has gets no filters.
    pub(crate) fn is_without_gaps(&mut self, block: usize) -> bool {
        self.filter(block, FilterKind::Words).is_some_and(|filter| !filter.is_empty())
    }

    /// Returns `None` if the filters were never made, or cannot be read.
    pub(crate) fn copy(&mut self, block: usize) -> Option<BlockFilters> {
        let [words, ids, whole, grams, names] =
            FilterKind::ALL.map(|kind| self.filter(block, kind).map(<[u8]>::to_vec));
        Some(BlockFilters([words?, ids?, whole?, grams?, names?]))
    }

    fn filter(&mut self, block: usize, kind: FilterKind) -> Option<&[u8]> {
        let loaded = self.pages.get_mut(kind as usize)?;
        if !loaded.blocks.contains(&block) {
            let pages = &self.index.filter_pages;
            let page =
                pages.iter().find(|page| page.kind == kind && page.blocks.contains(&block))?;
            loaded.blocks = page.blocks.clone();
            loaded.filters = read_page(&self.segment, page, &mut loaded.stored).unwrap_or_default();
        }
        loaded.stored.get(loaded.filters.get(block - loaded.blocks.start)?.clone())
    }
}

/// Returns where each filter is in `stored`.
fn read_page(
    segment: &Segment,
    page: &FilterPage,
    stored: &mut Vec<u8>,
) -> Option<Vec<Range<usize>>> {
    let plain = segment.read_block(page.location, stored).ok()?;
    let plain_bytes = plain.len();
    let mut rest = plain.strip_prefix(&EMPTY_BLOCK)?;
    let ranges = page.blocks.clone().map(|_| {
        let filter_bytes = varint::take_bytes(&mut rest)?.len();
        let end = plain_bytes - rest.len();
        Some(end - filter_bytes..end)
    });
    let ranges = ranges.collect();

    // Decryption leaves a header before the page.
    if segment.summary.is_encrypted {
        *stored = plain.to_vec();
    }
    ranges
}

/// In the plain format, whose reader ignores what follows.
const EMPTY_BLOCK: [u8; 17] = [1, 9, 5, 5, 0, 0, 0, 0, 0, 0, 0, 5, 1, 1, 0, 0, 0];
