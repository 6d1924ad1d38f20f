//! A segment's summary and index, and their encoding.
//!
//! ```text
//! index:  summary | numbers of the segments replaced | streams | blocks
//! block:  stored bytes | CRC32C | raw bytes | chunks
//! chunk:  origin | start | span | oldest time | time to the newest | entries | text bytes
//! origin: 0 for that of the chunk before; or stream number + 1 | source | unit
//! ```

use super::MAGIC;
use crate::block::BlockEncoding;
use crate::chunk::{ChunkInfo, ChunkOrigin, TimeBounds, take_source};
use crate::stream::LogStream;
use foldhash::HashMap;
use std::sync::Arc;
use strobe_wire::logs::{PositionUnit, varint};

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
    pub(crate) blocks: Vec<IndexedBlock>,
}

/// A block and its chunks.
#[derive(Debug)]
pub(crate) struct IndexedBlock {
    pub(crate) location: BlockLocation,
    pub(crate) chunks: Vec<ChunkInfo>,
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

impl SegmentIndex {
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &ChunkInfo> {
        self.blocks.iter().flat_map(|block| &block.chunks)
    }

    /// Completes the summary from the blocks, and returns the encoded index.
    pub(crate) fn finish(&mut self) -> Vec<u8> {
        let mut numbers = HashMap::<&LogStream, u64>::default();
        let mut streams = Vec::new();
        let mut blocks = Vec::new();
        let mut previous = None;
        let summary = &mut self.summary;
        for IndexedBlock { location, chunks } in &self.blocks {
            summary.raw_bytes += location.raw_bytes;
            varint::put(&mut blocks, location.stored_bytes);
            varint::put(&mut blocks, location.crc.into());
            varint::put(&mut blocks, location.raw_bytes);
            varint::put(&mut blocks, chunks.len() as u64);
            for chunk in chunks {
                let next_number = numbers.len() as u64;
                let stream = *numbers.entry(&chunk.origin.stream).or_insert_with(|| {
                    chunk.origin.stream.encode(&mut streams);
                    summary.index_bytes += chunk.origin.stream.memory_bytes();
                    next_number
                });
                encode_chunk(chunk, stream, previous.replace(chunk), &mut blocks);
                summary.times = summary.times.union(chunk.times);
                summary.entries += chunk.entries;
                summary.index_bytes += size_of::<ChunkInfo>() as u64;
            }
        }

        let mut out = Vec::new();
        summary.encode(&mut out);
        varint::put(&mut out, self.replaced.len() as u64);
        self.replaced.iter().for_each(|&number| varint::put(&mut out, number));
        varint::put_bytes(&mut out, &streams);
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

        let mut blocks = Vec::<IndexedBlock>::new();
        let mut offset = MAGIC.len() as u64;
        while !input.is_empty() {
            let location = BlockLocation {
                offset,
                stored_bytes: take_count(input)?,
                crc: varint::take(input)?.try_into().ok()?,
                raw_bytes: take_count(input)?,
            };
            offset = offset.checked_add(location.stored_bytes)?;

            let mut chunks = Vec::new();
            for _ in 0..varint::take(input).filter(|&count| count > 0)? {
                let previous = chunks.last().or_else(|| blocks.last()?.chunks.last());
                chunks.push(take_chunk(input, &streams, previous)?);
            }
            chunks.shrink_to_fit();
            blocks.push(IndexedBlock { location, chunks });
        }
        (offset == blocks_end).then_some(Self { summary, replaced, blocks })
    }
}

fn encode_chunk(chunk: &ChunkInfo, stream: u64, previous: Option<&ChunkInfo>, out: &mut Vec<u8>) {
    if let Some(previous) = previous.filter(|previous| previous.origin.is_same(&chunk.origin)) {
        out.push(0);
        varint::put(out, chunk.positions.start.wrapping_sub(previous.positions.end));
    } else {
        varint::put(out, stream + 1);
        out.extend_from_slice(&chunk.origin.source.0.to_le_bytes());
        out.push(chunk.origin.unit as u8);
        varint::put(out, chunk.positions.start);
    }
    varint::put(out, chunk.positions.end - chunk.positions.start);
    chunk.times.encode(previous.map_or(0, |previous| previous.times.max_ns), out);
    varint::put(out, chunk.entries);
    varint::put(out, chunk.text_bytes);
}

fn take_chunk(
    input: &mut &[u8],
    streams: &[Arc<LogStream>],
    previous: Option<&ChunkInfo>,
) -> Option<ChunkInfo> {
    let stream = usize::try_from(varint::take(input)?).ok()?.checked_sub(1);
    let origin = match stream {
        None => previous?.origin.clone(),
        Some(stream) => ChunkOrigin {
            stream: Arc::clone(streams.get(stream)?),
            source: take_source(input)?,
            unit: PositionUnit::from_byte(*input.split_off_first()?)?,
        },
    };
    let base = if stream.is_none() { previous?.positions.end } else { 0 };
    let start = base.wrapping_add(varint::take(input)?);
    Some(ChunkInfo {
        origin,
        positions: start..start.checked_add(varint::take(input)?)?,
        times: TimeBounds::take(input, previous.map_or(0, |previous| previous.times.max_ns))?,
        entries: take_count(input)?,
        text_bytes: take_count(input)?,
    })
}

/// Reads a number that is small enough to be summed without overflow.
fn take_count(input: &mut &[u8]) -> Option<u64> {
    varint::take(input).filter(|&count| count < 1 << 40)
}
