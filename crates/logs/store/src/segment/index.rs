//! A segment's summary and index, and their encoding.
//!
//! ```text
//! index:  summary | numbers of the segments replaced | streams | blocks
//! block:  stored bytes | CRC32C | raw bytes | the number of chunks, and each; or 0, and a list in pages
//! filter page, among the blocks:  stored bytes | CRC32C | its kind | 0, and an empty list
//! ```

use super::MAGIC;
use super::chunk_codec::{ChunkEncoder, take_chunk, take_count};
use super::pages::{KnownStreams, PagedBlock};
use crate::block::BlockEncoding;
use crate::block::search_keys::FilterKind;
use crate::chunk::{ChunkInfo, TimeBounds};
use crate::stream::{LogStream, StreamSelector};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::logs::varint;

/// What the manifest and the memory hold of a segment.
#[derive(Clone, Debug)]
pub(crate) struct SegmentSummary {
    pub(crate) number: u64,
    pub(crate) encoding: BlockEncoding,
    pub(crate) is_encrypted: bool,
    /// The number of the last deletion that has been applied.
    pub(crate) epoch: u64,
    /// When its oldest part was sealed.
    pub(crate) sealed_ns: i64,
    pub(crate) times: TimeBounds,
    pub(crate) entries: u64,
    pub(crate) raw_bytes: u64,
    /// The memory that its index takes.
    pub(crate) index_bytes: u64,
    /// It is 0 in the index's copy of the summary.
    pub(crate) file_bytes: u64,
}

/// The contents of a segment.
#[derive(Debug)]
pub(crate) struct SegmentIndex {
    /// For rebuilding a lost manifest, as is `replaced`.
    pub(crate) summary: SegmentSummary,
    pub(crate) replaced: Vec<u64>,
    pub(crate) blocks: Vec<ListedBlock>,
    /// In the order of the file.
    pub(crate) filter_pages: Vec<FilterPage>,
}

/// A block, as an index holds it.
#[derive(Debug)]
pub(crate) enum ListedBlock {
    Decoded(IndexedBlock),
    Paged(Arc<PagedBlock>),
}

/// A block and its chunks.
#[derive(Clone, Debug)]
pub(crate) struct IndexedBlock {
    pub(crate) location: BlockLocation,
    pub(crate) chunks: Vec<ChunkInfo>,
}

/// A [page of filters](super::filter_pages), as an index lists it.
#[derive(Debug)]
pub(crate) struct FilterPage {
    pub(crate) kind: FilterKind,
    pub(crate) location: BlockLocation,
    /// The places of its blocks in the index.
    pub(crate) blocks: Range<usize>,
}

/// Where a block is stored.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BlockLocation {
    pub(crate) offset: u64,
    /// It is 0 for a block that was found damaged. Its chunks stay listed, so that scans go on warning about them.
    pub(crate) stored_bytes: u64,
    pub(crate) crc: u32,
    pub(crate) raw_bytes: u64,
}

impl SegmentSummary {
    /// Returns the summary of a plain segment that has no entries yet.
    pub(crate) fn new(number: u64, sealed_ns: i64) -> Self {
        Self {
            number,
            encoding: BlockEncoding::Plain,
            is_encrypted: false,
            epoch: 0,
            sealed_ns,
            times: TimeBounds::EMPTY,
            entries: 0,
            raw_bytes: 0,
            index_bytes: 0,
            file_bytes: 0,
        }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put(out, self.number);
        out.push(u8::from(self.encoding == BlockEncoding::Compact));
        out.push(u8::from(self.is_encrypted));
        varint::put(out, self.epoch);
        varint::put_signed(out, self.sealed_ns);
        self.times.encode(0, out);
        for count in [self.entries, self.raw_bytes, self.index_bytes, self.file_bytes] {
            varint::put(out, count);
        }
    }

    pub(crate) fn take(input: &mut &[u8]) -> Option<Self> {
        let encodings = [BlockEncoding::Plain, BlockEncoding::Compact];
        Some(Self {
            number: take_count(input)?,
            encoding: *encodings.get(usize::from(*input.split_off_first()?))?,
            is_encrypted: *input.split_off_first()? != 0,
            epoch: varint::take(input)?,
            sealed_ns: varint::take_signed(input)?,
            times: TimeBounds::take(input, 0)?,
            entries: take_count(input)?,
            raw_bytes: take_count(input)?,
            index_bytes: take_count(input)?,
            file_bytes: take_count(input)?,
        })
    }
}

impl ListedBlock {
    pub(crate) fn location(&self) -> BlockLocation {
        match self {
            Self::Decoded(block) => block.location,
            Self::Paged(block) => block.location,
        }
    }

    pub(crate) fn entries(&self) -> u64 {
        match self {
            Self::Decoded(block) => block.chunks.iter().map(|chunk| chunk.entries).sum(),
            Self::Paged(block) => block.entries,
        }
    }

    /// Returns `None` if its pages are malformed.
    pub(crate) fn decoded(&self) -> Option<Cow<'_, IndexedBlock>> {
        let paged = match self {
            Self::Decoded(block) => return Some(Cow::Borrowed(block)),
            Self::Paged(paged) => paged,
        };
        let mut chunks = Vec::new();
        paged.visit(
            &StreamSelector::default(),
            &mut KnownStreams::default(),
            &mut |_, chunk| chunks.push(chunk.clone()),
        )?;
        Some(Cow::Owned(IndexedBlock { location: paged.location, chunks }))
    }
}

impl BlockLocation {
    fn encode(self, out: &mut Vec<u8>) {
        varint::put(out, self.stored_bytes);
        varint::put(out, self.crc.into());
        varint::put(out, self.raw_bytes);
    }
}

impl SegmentIndex {
    pub(crate) fn new(summary: SegmentSummary, replaced: Vec<u64>) -> Self {
        Self { summary, replaced, blocks: Vec::new(), filter_pages: Vec::new() }
    }

    /// Lists a page that has the filters of all blocks since the last one of its kind.
    pub(super) fn add_filter_page(&mut self, kind: FilterKind, location: BlockLocation) {
        let previous = self.filter_pages.iter().rfind(|page| page.kind == kind);
        let blocks = previous.map_or(0, |page| page.blocks.end)..self.blocks.len();
        self.filter_pages.push(FilterPage { kind, location, blocks });
    }

    /// Returns `None` if some pages are malformed.
    pub(crate) fn visit_chunks(&self, mut visit: impl FnMut(&ChunkInfo)) -> Option<()> {
        self.blocks
            .iter()
            .try_for_each(|block| block.decoded().map(|it| it.chunks.iter().for_each(&mut visit)))
    }

    /// Completes the summary from the blocks, and returns the encoded index.
    pub(crate) fn finish(&mut self) -> Vec<u8> {
        let mut encoder = ChunkEncoder::default();
        let mut blocks = Vec::new();
        let summary = &mut self.summary;
        let mut filter_pages = self.filter_pages.iter().peekable();
        for (place, block) in self.blocks.iter().enumerate() {
            let location = block.location();
            summary.raw_bytes += location.raw_bytes;
            summary.entries += block.entries();
            location.encode(&mut blocks);

            match block {
                ListedBlock::Decoded(IndexedBlock { chunks, .. }) => {
                    varint::put(&mut blocks, chunks.len() as u64);
                    for chunk in chunks {
                        encoder.put(chunk, &mut blocks);
                        summary.times = summary.times.union(chunk.times);
                    }
                }
                ListedBlock::Paged(paged) => {
                    blocks.push(0);
                    paged.encode(&mut blocks);
                    summary.times = summary.times.union(paged.times);
                    summary.index_bytes += paged.memory_bytes();
                }
            }

            while let Some(page) = filter_pages.next_if(|page| page.blocks.end == place + 1) {
                BlockLocation { raw_bytes: page.kind as u64, ..page.location }.encode(&mut blocks);
                blocks.extend(NO_CHUNKS);
            }
        }
        summary.index_bytes += encoder.memory_bytes;

        let mut out = Vec::new();
        summary.encode(&mut out);
        varint::put(&mut out, self.replaced.len() as u64);
        self.replaced.iter().for_each(|&number| varint::put(&mut out, number));
        varint::put_bytes(&mut out, &encoder.streams);
        out.extend_from_slice(&blocks);
        out
    }

    /// Decodes an index whose blocks must end at `blocks_end`.
    pub(crate) fn decode(mut bytes: &[u8], blocks_end: u64) -> Option<Self> {
        let input = &mut bytes;
        let summary = SegmentSummary::take(input)?;
        let replaced = (0..varint::take(input)?).map(|_| varint::take(input));
        let replaced = replaced.collect::<Option<_>>()?;

        let mut encoded_streams = varint::take_bytes(input)?;
        let mut streams = Vec::new();
        while !encoded_streams.is_empty() {
            streams.push(Arc::new(LogStream::take(&mut encoded_streams)?));
        }

        let mut index = Self::new(summary, replaced);
        let mut previous = None;
        let mut offset = MAGIC.len() as u64;
        while !input.is_empty() {
            let location = BlockLocation {
                offset,
                stored_bytes: take_count(input)?,
                crc: varint::take(input)?.try_into().ok()?,
                raw_bytes: take_count(input)?,
            };
            offset = offset.checked_add(location.stored_bytes)?;

            if let Some(rest) = input.strip_prefix(&NO_CHUNKS) {
                *input = rest;
                // A later version may have further kinds.
                if let Some(kind) =
                    FilterKind::ALL.into_iter().find(|kind| *kind as u64 == location.raw_bytes)
                {
                    index.add_filter_page(kind, location);
                }
                continue;
            }

            let count = varint::take(input)?;
            if count == 0 {
                index.blocks.push(ListedBlock::Paged(Arc::new(PagedBlock::take(input, location)?)));
                continue;
            }
            let mut chunks = Vec::new();
            for _ in 0..count {
                chunks.push(take_chunk(input, &streams, chunks.last().or(previous.as_ref()))?);
            }
            chunks.shrink_to_fit();
            previous = chunks.last().cloned();
            index.blocks.push(ListedBlock::Decoded(IndexedBlock { location, chunks }));
        }
        (offset == blocks_end).then_some(index)
    }
}

/// A list in pages that has no times, entries or pages.
const NO_CHUNKS: [u8; 5] = [0; 5];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::{BlockDecoder, BlockQuery, EntryContent};
    use crate::segment::filter_pages::PageDraft;

    /// That is how release 95470830 reads it after a downgrade.
    #[test]
    fn a_page_of_filters_is_also_a_valid_block_without_chunks() {
        let mut list = NO_CHUNKS.strip_prefix(&[0]).unwrap();
        let listed = ListedBlock::Paged(
            PagedBlock::take(&mut list, BlockLocation::default()).unwrap().into(),
        );
        assert!(list.is_empty());
        assert!(listed.decoded().unwrap().chunks.is_empty());

        let mut page = PageDraft::default();
        page.push(b"filter");
        let query = BlockQuery {
            filter: &crate::LineFilter::default(),
            chunks: &[],
            time_ns: 0..1,
            content: EntryContent::Full,
        };
        assert_eq!(
            BlockDecoder::default().scan(&page.take(1).unwrap(), &query, &mut |_| panic!()),
            Ok(())
        );
    }
}
