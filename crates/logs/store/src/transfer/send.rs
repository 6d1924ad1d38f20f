//! Reads a snapshot as portable segments.

use super::block::{is_whole, read_everything};
use super::portable::{PortableBlock, PortableSegment};
use crate::block::BlockEncoding;
use crate::chunk::{ALL_TIME, ChunkInfo};
use crate::error::LogStoreError;
use crate::scan::rank::ScanWindow;
use crate::scan::request::SourceCoverage;
use crate::scan::selector::ChunkSelector;
use crate::scan::snapshot::LogSnapshot;
use crate::scan::unit::{ScanUnit, UnitData, UnitReader};
use crate::segment::index::IndexedBlock;
use crate::segment::reader::Segment;
use crate::stream::StreamSelector;
use std::sync::Arc;

struct SegmentSender<'a, E> {
    snapshot: &'a LogSnapshot,
    selector: ChunkSelector,
    reader: UnitReader,
    send: &'a mut dyn FnMut(PortableSegment) -> Result<(), E>,
    /// What is collected for the next segment, and about how large that will be.
    blocks: Vec<PortableBlock>,
    bytes: u64,
    unreadable: Option<LogStoreError>,
}

impl LogSnapshot {
    /// Calls `send` with all readable entries that are not `sent` yet, a few MiB at a time. Returns why the first of
    /// the others cannot be read.
    ///
    /// # Errors
    /// The first error of `send`.
    pub fn send_segments<E>(
        &self,
        sent: &[SourceCoverage],
        send: &mut dyn FnMut(PortableSegment) -> Result<(), E>,
    ) -> Result<Option<LogStoreError>, E> {
        let mut selector = ChunkSelector::new(&self.view, self.now_ns, StreamSelector::default());
        selector.exclude(sent);
        let reader = UnitReader::default();
        let mut sender = SegmentSender {
            snapshot: self,
            selector,
            reader,
            send,
            blocks: Vec::new(),
            bytes: 0,
            unreadable: None,
        };

        self.view.segments.iter().try_for_each(|segment| sender.send_segment(segment))?;
        sender.send_heads()?;
        Ok(sender.unreadable)
    }
}

impl<E> SegmentSender<'_, E> {
    fn send_segment(&mut self, segment: &Segment) -> Result<(), E> {
        let encoding = segment.summary.encoding;
        match self.snapshot.shared.indexes.load(segment) {
            Ok(index) => {
                for block in &index.blocks {
                    let block = block.decoded().ok_or_else(|| segment.file.note_malformed_index());
                    let blocks = block.and_then(|block| self.read_block(segment, &block));
                    self.add(blocks, encoding)?;
                }
            }
            Err(error) => self.add(Err(error), encoding)?,
        }

        // Retention removes whole segments, so two of different ages are not mixed.
        if self.blocks.is_empty() { Ok(()) } else { self.flush(encoding) }
    }

    /// The heads are not sealed first, because a full disk is a common reason to leave.
    fn send_heads(&mut self) -> Result<(), E> {
        let view = &self.snapshot.view;
        for page in view.heads().flat_map(|head| &head.pages) {
            let chunks = self.selector.select_in_page(page, &ScanWindow::new(ALL_TIME));
            let unit = ScanUnit { data: UnitData::Page(Arc::clone(page)), chunks };
            let blocks = self.rewrite(&unit, BlockEncoding::Plain);
            self.add(blocks, BlockEncoding::Plain)?;
        }
        if self.blocks.is_empty() && view.losses.is_empty() {
            Ok(())
        } else {
            self.flush(BlockEncoding::Plain)
        }
    }

    fn read_block(
        &mut self,
        segment: &Segment,
        block: &IndexedBlock,
    ) -> Result<Vec<PortableBlock>, LogStoreError> {
        let chunks =
            self.selector.select_in_block(block, segment.summary.epoch, &ScanWindow::new(ALL_TIME));
        if chunks.is_empty() {
            return Ok(Vec::new());
        }
        if block.location.stored_bytes == 0 {
            return Ok(vec![PortableBlock::lost(&chunks)]);
        }

        let listed_bytes: u64 = block.chunks.iter().map(index_bytes).sum();
        if is_whole(block, &chunks) && listed_bytes <= BLOCK_INDEX_BYTES_MAX {
            let bytes = segment.read_block(block.location, &mut Vec::new())?.to_vec();
            return Ok(vec![PortableBlock::new(
                bytes,
                block.chunks.clone(),
                block.location.raw_bytes,
            )]);
        }

        // A block of very many streams is split, since their labels would not fit into one message.
        let mut blocks = Vec::new();
        let mut rest = chunks.into_iter().peekable();
        while rest.peek().is_some() {
            let mut unit = ScanUnit {
                data: UnitData::Block(segment.clone(), block.location),
                chunks: Vec::new(),
            };
            let mut bytes = 0;
            while let Some(chunk) = rest.next_if(|_| bytes < BLOCK_INDEX_BYTES_MAX) {
                bytes += index_bytes(&chunk.info);
                unit.chunks.push(chunk);
            }
            blocks.extend(self.rewrite(&unit, segment.summary.encoding)?);
        }
        Ok(blocks)
    }

    fn rewrite(
        &mut self,
        unit: &ScanUnit,
        encoding: BlockEncoding,
    ) -> Result<Vec<PortableBlock>, LogStoreError> {
        let decoded = read_everything(|query| self.reader.read(unit, query))?;
        let raw_bytes_max = self.snapshot.shared.sizes.compact_block_bytes;
        Ok(PortableBlock::encode(&decoded, &unit.chunks, encoding, raw_bytes_max))
    }

    fn add(
        &mut self,
        blocks: Result<Vec<PortableBlock>, LogStoreError>,
        encoding: BlockEncoding,
    ) -> Result<(), E> {
        let blocks = blocks.unwrap_or_else(|error| {
            self.unreadable.get_or_insert(error);
            Vec::new()
        });
        for block in blocks {
            self.bytes += block.bytes.len() as u64
                + block.listing.chunks.iter().map(index_bytes).sum::<u64>();
            self.blocks.push(block);
            if self.bytes >= self.snapshot.shared.sizes.compact_block_bytes as u64 {
                self.flush(encoding)?;
            }
        }
        Ok(())
    }

    fn flush(&mut self, encoding: BlockEncoding) -> Result<(), E> {
        let view = &self.snapshot.view;
        self.bytes = 0;
        (self.send)(PortableSegment {
            encoding,
            heeded: view.deletions.shared().map(|deletion| deletion.request.id.clone()).collect(),
            losses: view.losses.to_vec(),
            blocks: std::mem::take(&mut self.blocks),
        })
    }
}

/// Returns an upper bound of what a chunk adds to an encoded index.
fn index_bytes(chunk: &ChunkInfo) -> u64 {
    let labels = chunk.origin.stream.labels.iter().map(|it| it.name.len() + it.value.len() + 4);
    labels.sum::<usize>() as u64 + 80
}

/// With the block itself and the ones before it, this stays below the 16 MiB of a message between brokers.
const BLOCK_INDEX_BYTES_MAX: u64 = 4 << 20;
