//! The list of a block that has many chunks. It stays compressed in memory, in pages.
//!
//! ```text
//! list: oldest time | time to the newest | entries | pages
//! page: chunks | Bloom filter of its labels | raw bytes | zstd of (streams | chunks)
//! ```
//!
//! A decoded stream takes about 30 times the memory. Chunks are sorted by their labels, so the filters leave a
//! selector few pages to read, and in those only the selected streams are built.

use super::chunk_codec::{ChunkEncoder, take_chunk, take_count};
use super::index::BlockLocation;
use crate::bloom;
use crate::chunk::{ChunkInfo, TimeBounds};
use crate::stream::{LogStream, StreamSelector, label_key};
use foldhash::{HashMap, HashSet};
use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use strobe_wire::logs::varint;
use zstd::bulk::{Compressor, Decompressor};

/// A block, and the pages that list its chunks.
#[derive(Debug)]
pub(crate) struct PagedBlock {
    pub(crate) location: BlockLocation,
    pub(crate) times: TimeBounds,
    pub(crate) entries: u64,
    pages: Box<[u8]>,
}

/// The streams that a scan has built, by their encoding. Most occur again in the next segment.
#[derive(Debug, Default)]
pub(crate) struct KnownStreams {
    streams: HashMap<Box<[u8]>, Arc<LogStream>>,
    bytes_left: u64,
}

struct IndexPage<'a> {
    chunks: u32,
    filter: &'a [u8],
    raw_bytes: usize,
    packed: &'a [u8],
}

impl PagedBlock {
    pub(super) fn new(
        location: BlockLocation,
        chunks: &[ChunkInfo],
        page_chunks: usize,
    ) -> io::Result<Self> {
        let mut zstd = Compressor::new(1)?;
        let mut pages = Vec::new();
        for page in chunks.chunks(page_chunks) {
            let mut encoder = ChunkEncoder::default();
            let mut listed = Vec::new();
            page.iter().for_each(|chunk| encoder.put(chunk, &mut listed));
            let mut raw = Vec::new();
            varint::put_bytes(&mut raw, &encoder.streams);
            raw.append(&mut listed);

            varint::put(&mut pages, page.len() as u64);
            varint::put_bytes(&mut pages, &label_filter(page));
            varint::put(&mut pages, raw.len() as u64);
            varint::put_bytes(&mut pages, &zstd.compress(&raw)?);
        }

        let times =
            chunks.iter().map(|chunk| chunk.times).fold(TimeBounds::EMPTY, TimeBounds::union);
        Ok(Self {
            location,
            times,
            entries: chunks.iter().map(|chunk| chunk.entries).sum(),
            pages: pages.into(),
        })
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        (size_of::<Self>() + self.pages.len()) as u64
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        self.times.encode(0, out);
        varint::put(out, self.entries);
        varint::put_bytes(out, &self.pages);
    }

    pub(super) fn take(input: &mut &[u8], location: BlockLocation) -> Option<Self> {
        let times = TimeBounds::take(input, 0)?;
        Some(Self {
            location,
            times,
            entries: take_count(input)?,
            pages: varint::take_bytes(input)?.into(),
        })
    }

    /// Visits the chunks of the selected streams, each with its place in the block. `None` means a malformed list.
    pub(crate) fn visit(
        &self,
        selector: &StreamSelector,
        known: &mut KnownStreams,
        visit: &mut dyn FnMut(u32, &ChunkInfo),
    ) -> Option<()> {
        let mut input = &*self.pages;
        let mut end = 0_u32;
        while !input.is_empty() {
            let page = IndexPage::take(&mut input)?;
            let first = end;
            end = end.checked_add(page.chunks)?;
            if selector.may_match(page.filter) {
                page.visit(selector, known, &mut |place, chunk| visit(first + place, chunk))?;
            }
        }
        Some(())
    }
}

impl<'a> IndexPage<'a> {
    fn take(input: &mut &'a [u8]) -> Option<Self> {
        Some(Self {
            chunks: varint::take(input)?.try_into().ok()?,
            filter: varint::take_bytes(input)?,
            raw_bytes: varint::take(input)?
                .try_into()
                .ok()
                .filter(|&bytes| bytes <= PAGE_BYTES_MAX)?,
            packed: varint::take_bytes(input)?,
        })
    }

    fn visit(
        &self,
        selector: &StreamSelector,
        known: &mut KnownStreams,
        visit: &mut dyn FnMut(u32, &ChunkInfo),
    ) -> Option<()> {
        let raw = ZSTD.with_borrow_mut(|zstd| zstd.decompress(self.packed, self.raw_bytes)).ok()?;
        let input = &mut raw.as_slice();

        // Each chunk is encoded relative to the one before, so those of other streams are decoded too.
        let unselected = Arc::new(LogStream { id: 0, labels: Vec::new() });
        let mut streams = Vec::new();
        let mut rest = varint::take_bytes(input)?;
        while !rest.is_empty() {
            let encoded = LogStream::take_encoded(&mut rest)?;
            streams.push(if selector.may_select_encoded(encoded)? {
                known.decode(encoded)?
            } else {
                Arc::clone(&unselected)
            });
        }
        if streams.iter().all(|stream| Arc::ptr_eq(stream, &unselected)) {
            return Some(());
        }

        let mut previous = None;
        for place in 0..self.chunks {
            let chunk = previous.insert(take_chunk(input, &streams, previous.as_ref())?);
            if !Arc::ptr_eq(&chunk.origin.stream, &unselected) {
                visit(place, chunk);
            }
        }
        Some(())
    }
}

impl KnownStreams {
    /// The default remembers nothing.
    pub(crate) fn for_query() -> Self {
        Self { streams: HashMap::default(), bytes_left: KNOWN_BYTES_MAX }
    }

    fn decode(&mut self, encoded: &[u8]) -> Option<Arc<LogStream>> {
        if let Some(known) = self.streams.get(encoded) {
            return Some(Arc::clone(known));
        }
        let stream = Arc::new(LogStream::take(&mut &*encoded)?);
        if let Some(left) =
            self.bytes_left.checked_sub(stream.memory_bytes() + encoded.len() as u64)
        {
            self.bytes_left = left;
            self.streams.insert(encoded.into(), Arc::clone(&stream));
        }
        Some(stream)
    }
}

/// Has a key for each label, and one for its name alone.
fn label_filter(chunks: &[ChunkInfo]) -> Vec<u8> {
    let mut keys = HashSet::default();
    let mut previous = [].as_slice();
    for chunk in chunks {
        let labels = &chunk.origin.stream.labels;
        for (place, label) in labels.iter().enumerate() {
            if previous.get(place) != Some(label) {
                keys.extend([label_key(&label.name, ""), label_key(&label.name, &label.value)]);
            }
        }
        previous = labels;
    }
    let bytes = FILTER_BYTES_PER_KEY * keys.len();
    bloom::build(keys, bytes)
}

thread_local! {
    static ZSTD: RefCell<Decompressor<'static>> = RefCell::default();
}

/// A label that a page lacks passes its filter one time in 200.
const FILTER_BYTES_PER_KEY: usize = 2;
/// Enough for a page of streams that are at every limit on labels.
const PAGE_BYTES_MAX: usize = 128 << 20;
const KNOWN_BYTES_MAX: u64 = 16 << 20;
