//! A segment on its way to another store.
//!
//! ```text
//! 1 | ids of the deletions that it has heeded | losses | the index, as in a segment | blocks
//! ```

#![deny(clippy::indexing_slicing)]

use std::sync::mpsc::SyncSender;

use crate::block::BlockEncoding;
use crate::chunk::ChunkInfo;
use crate::manifest::DataLoss;
use crate::scan::request::SourceCoverage;
use crate::segment::MAGIC;
use crate::segment::index::{IndexedBlock, ListedBlock, SegmentIndex, SegmentSummary};
use std::collections::BTreeSet;
use strobe_wire::logs::{PositionSet, varint};

/// Blocks that belong to no store, and what a store has to know to adopt them.
#[derive(Debug)]
pub struct PortableSegment {
    pub(super) encoding: BlockEncoding,
    /// The sender's deletions. The entries have survived them, so they must not be applied again.
    pub(super) heeded: BTreeSet<String>,
    pub(crate) losses: Vec<DataLoss>,
    pub(super) blocks: Vec<PortableBlock>,
}

/// An encoded block that is not encrypted, and its chunks.
#[derive(Debug)]
pub(super) struct PortableBlock {
    /// Empty for a block that was lost.
    pub(super) bytes: Vec<u8>,
    pub(super) listing: IndexedBlock,
}

/// A segment that waits for the maintenance.
#[derive(Debug)]
pub(crate) struct PendingAdoption {
    pub(crate) segment: PortableSegment,
    /// What the store had received of its sources before.
    pub(crate) received: Vec<SourceCoverage>,
    /// Gets a message when the segment is durable.
    pub(crate) done: SyncSender<()>,
}

impl PortableSegment {
    /// Returns the positions of its entries. A source may occur more than once.
    #[must_use]
    pub fn coverage(&self) -> Vec<SourceCoverage> {
        let of_chunk = |chunk: &ChunkInfo| {
            let mut positions = PositionSet::default();
            positions.insert(chunk.positions.clone());
            SourceCoverage { source: chunk.origin.source, positions }
        };
        self.chunks().map(of_chunk).collect()
    }

    /// Returns the number of its entries.
    #[must_use]
    pub fn entries(&self) -> u64 {
        self.chunks().map(|chunk| chunk.entries).sum()
    }

    /// Returns the bytes to send.
    #[must_use]
    pub fn encode(self) -> Vec<u8> {
        let mut out = vec![VERSION];
        varint::put(&mut out, self.heeded.len() as u64);
        self.heeded.iter().for_each(|id| varint::put_bytes(&mut out, id.as_bytes()));
        DataLoss::encode_all(&self.losses, &mut out);

        let summary = SegmentSummary { encoding: self.encoding, ..SegmentSummary::new(0, 0) };
        let mut index = SegmentIndex::new(summary, Vec::new());
        let mut blocks = Vec::new();
        for PortableBlock { mut bytes, listing } in self.blocks {
            blocks.append(&mut bytes);
            index.blocks.push(ListedBlock::Decoded(listing));
        }

        // Empty time bounds have no encoding.
        if !index.blocks.is_empty() {
            varint::put_bytes(&mut out, &index.finish());
            out.append(&mut blocks);
        }
        out
    }

    /// Returns `None` if the bytes are malformed, of a newer version, or fail a checksum.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let input = &mut bytes.strip_prefix(&[VERSION])?;
        let heeded = (0..varint::take(input)?).map(|_| varint::take_text(input).map(str::to_owned));
        let heeded = heeded.collect::<Option<_>>()?;
        let losses = DataLoss::take_all(input)?;
        if input.is_empty() {
            return Some(Self {
                encoding: BlockEncoding::Plain,
                heeded,
                losses,
                blocks: Vec::new(),
            });
        }

        let index = varint::take_bytes(input)?;
        let index = SegmentIndex::decode(index, (MAGIC.len() + input.len()) as u64)?;
        let blocks = index.blocks.into_iter().map(|listing| {
            let ListedBlock::Decoded(listing) = listing else { return None };
            let bytes = input.split_off(..usize::try_from(listing.location.stored_bytes).ok()?)?;
            (crc32c::crc32c(bytes) == listing.location.crc)
                .then(|| PortableBlock { bytes: bytes.to_vec(), listing })
        });
        let blocks = blocks.collect::<Option<_>>()?;
        Some(Self { encoding: index.summary.encoding, heeded, losses, blocks })
    }

    pub(super) fn chunks(&self) -> impl Iterator<Item = &ChunkInfo> {
        self.blocks.iter().flat_map(|block| &block.listing.chunks)
    }
}

const VERSION: u8 = 1;
