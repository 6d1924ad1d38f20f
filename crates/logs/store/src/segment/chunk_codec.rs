//! How an index encodes chunks.
//!
//! ```text
//! chunk:  origin | start | span | oldest time | time to the newest | entries | text bytes
//! origin: 0 for that of the chunk before; or stream number + 1 | source | unit
//! ```

use crate::chunk::{ChunkInfo, ChunkOrigin, TimeBounds, take_source};
use crate::stream::LogStream;
use foldhash::HashMap;
use std::sync::Arc;
use strobe_wire::logs::{PositionUnit, varint};

/// Encodes a sequence of chunks, and numbers their streams.
#[derive(Default)]
pub(super) struct ChunkEncoder<'a> {
    /// The encoded streams, in the order of their numbers.
    pub(super) streams: Vec<u8>,
    /// What the chunks take when they are decoded.
    pub(super) memory_bytes: u64,
    numbers: HashMap<&'a LogStream, u64>,
    previous: Option<&'a ChunkInfo>,
}

impl<'a> ChunkEncoder<'a> {
    pub(super) fn put(&mut self, chunk: &'a ChunkInfo, out: &mut Vec<u8>) {
        let next_number = self.numbers.len() as u64;
        let stream = *self.numbers.entry(&chunk.origin.stream).or_insert_with(|| {
            chunk.origin.stream.encode(&mut self.streams);
            self.memory_bytes += chunk.origin.stream.memory_bytes();
            next_number
        });
        encode_chunk(chunk, stream, self.previous.replace(chunk), out);
        self.memory_bytes += size_of::<ChunkInfo>() as u64;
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

pub(super) fn take_chunk(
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
pub(super) fn take_count(input: &mut &[u8]) -> Option<u64> {
    varint::take(input).filter(|&count| count < 1 << 40)
}
