//! The head: committed entries that are in the WAL and in memory, but in no segment yet.
//!
//! Chunks are grouped in pages. A commit changes only the last page, so a snapshot shares all the others.

use crate::chunk::{ChunkInfo, ChunkOrigin, TimeBounds};
use std::sync::Arc;
use strobe_wire::logs::{EntryBuffer, PlacedEntry};

/// Committed chunks in arrival order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Head {
    pub(crate) pages: Vec<Arc<HeadPage>>,
    pub(crate) memory_bytes: u64,
    pub(crate) entries: u64,
}

/// Chunks that a scan treats as one block.
#[derive(Clone, Debug)]
pub(crate) struct HeadPage {
    pub(crate) chunks: Vec<Arc<HeadChunk>>,
    pub(crate) times: TimeBounds,
    pub(crate) memory_bytes: u64,
}

/// A chunk with its entries. It is one record of the WAL.
#[derive(Debug)]
pub(crate) struct HeadChunk {
    pub(crate) info: ChunkInfo,
    pub(crate) entries: EntryBuffer,
    /// The number of the last deletion before the commit. Only later deletions apply to the chunk.
    pub(crate) epoch: u64,
    pub(crate) arrival_ns: i64,
    /// One for each entry, or none at all. They recognise a resend of pushed entries.
    pub(crate) push_keys: Vec<u64>,
}

impl Head {
    pub(crate) fn push(&mut self, chunk: Arc<HeadChunk>, page_chunks: usize) {
        let has_room =
            |page: &HeadPage| page.chunks.len() < page_chunks && page.memory_bytes < PAGE_BYTES;
        if !self.pages.last().is_some_and(|page| has_room(page)) {
            let page = HeadPage { chunks: Vec::new(), times: TimeBounds::EMPTY, memory_bytes: 0 };
            self.pages.push(Arc::new(page));
        }

        self.memory_bytes += chunk.memory_bytes();
        self.entries += chunk.info.entries;
        let page = Arc::make_mut(self.pages.last_mut().expect("a page was just added"));
        page.times = page.times.union(chunk.info.times);
        page.memory_bytes += chunk.memory_bytes();
        page.chunks.push(chunk);
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Arc<HeadChunk>> {
        self.pages.iter().flat_map(|page| &page.chunks)
    }

    /// Returns the epoch of the first chunk, which is the lowest.
    pub(crate) fn epoch(&self) -> Option<u64> {
        self.chunks().next().map(|chunk| chunk.epoch)
    }
}

impl HeadChunk {
    pub(crate) fn new(origin: ChunkOrigin, start: u64, entries: EntryBuffer) -> Self {
        let mut info = ChunkInfo::new(origin, start);
        entries.iter().for_each(|entry| info.add(&entry));
        Self { info, entries, epoch: 0, arrival_ns: 0, push_keys: Vec::new() }
    }

    pub(crate) fn placed_entries(&self) -> impl Iterator<Item = PlacedEntry<'_>> {
        place(&self.entries, self.info.positions.start)
    }

    /// Labels count for each chunk, because its WAL record repeats them, and it may be the last to hold them.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let labels = self.info.origin.stream.labels.iter();
        let label_bytes: usize = labels.map(|label| label.name.len() + label.value.len()).sum();
        (self.entries.as_bytes().len() + label_bytes + 8 * self.push_keys.len()) as u64
            + CHUNK_OVERHEAD_BYTES
    }
}

/// Returns the entries with their positions, given that of the first.
pub(crate) fn place(entries: &EntryBuffer, start: u64) -> impl Iterator<Item = PlacedEntry<'_>> {
    let mut next = start;
    entries.iter().map(move |entry| {
        let placed = PlacedEntry { start: next, entry };
        next = placed.end();
        placed
    })
}

const PAGE_BYTES: u64 = 256 << 10;
/// A [`HeadChunk`], its pointers and the allocator's headers.
const CHUNK_OVERHEAD_BYTES: u64 = 224;
