//! Sections: the parts of a block that are decompressed separately.
//!
//! ```text
//! section: length | frame with the inline values | tail: frames and raw bytes, in the order in which they are read
//! frame:   raw length | stored length | zstd, or the raw bytes if both lengths are equal
//! ```
//!
//! Small values share the inline frame. A large one has its own frame, and so its own entropy tables.

#![deny(clippy::indexing_slicing)]

use std::{fmt, io};

use strobe_wire::logs::varint;
use zstd::bulk::{Compressor, Decompressor};
use zstd::zstd_safe::CParameter;

use super::limits::{BLOCK_RAW_BYTES_MAX, SECTION_INTEGERS_MAX};

/// Writes sections, one after the other.
#[derive(Default)]
pub(super) struct SectionWriter {
    pub inline: Vec<u8>,
    pub tail: Vec<u8>,
    zstd: Compressor<'static>,
    /// Looks for hardly any matches.
    huffman: Option<Compressor<'static>>,
    compressed: Vec<u8>,
}

/// What a [`SectionReader`] needs, kept from one section to the next.
#[derive(Default)]
pub(super) struct SectionBuffers {
    zstd: Decompressor<'static>,
    inline: Vec<u8>,
    frame: Vec<u8>,
}

/// Reads a section. Its functions return `None` if the section is malformed.
pub(super) struct SectionReader<'a> {
    pub inline: &'a [u8],
    pub tail: &'a [u8],
    zstd: &'a mut Decompressor<'static>,
    frame: &'a mut Vec<u8>,
    integers_left: usize,
}

impl SectionWriter {
    pub(super) fn put_frame(&mut self, bytes: &[u8], level: i32) {
        self.put_frame_within(bytes, level, usize::MAX);
    }

    /// Appends a frame of packed integers. In noise, zstd finds many short matches, which save nothing and take several
    /// times as long to decode as literals.
    pub(super) fn put_integer_frame(&mut self, bytes: &[u8], level: i32) {
        let start = self.tail.len();
        self.put_frame(bytes, level);
        let size = self.tail.len() - start;
        let size_max = size + size / LITERALS_GROWTH_DIVISOR;
        if bytes.len() < LITERALS_BYTES_MIN || entropy_bytes(bytes) > size_max {
            return;
        }

        // If this fails, the frame above is as valid.
        let literals = self.compress_as_literals(bytes).ok();
        if let Some(literals) = literals.filter(|frame| frame.len() < size_max.min(bytes.len())) {
            self.tail.truncate(start);
            varint::put(&mut self.tail, bytes.len() as u64);
            varint::put_bytes(&mut self.tail, &literals);
        }
    }

    fn compress_as_literals(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let huffman = match &mut self.huffman {
            Some(huffman) => huffman,
            empty => {
                let mut huffman = Compressor::new(1)?;
                huffman.set_parameter(CParameter::MinMatch(7))?;
                huffman.set_parameter(CParameter::HashLog(6))?;
                empty.insert(huffman)
            }
        };
        huffman.compress(bytes)
    }

    /// Appends a frame, unless it needs more than `bytes_max`. Compression stops as soon as that is clear.
    pub(super) fn put_frame_within(&mut self, bytes: &[u8], level: i32, bytes_max: usize) -> bool {
        let size = self.compress(bytes, level, bytes_max);
        if size > bytes_max {
            return false;
        }
        varint::put(&mut self.tail, bytes.len() as u64);
        let compressed = self.compressed.get(..size).filter(|_| size < bytes.len());
        varint::put_bytes(&mut self.tail, compressed.unwrap_or(bytes));
        true
    }

    /// Returns how many bytes a frame would store at the fastest level.
    pub(super) fn trial_size(&mut self, bytes: &[u8]) -> usize {
        self.compress(bytes, 1, usize::MAX)
    }

    /// Appends the section to a block, and starts the next.
    pub(super) fn finish(&mut self, block: &mut Vec<u8>, level: i32) {
        let inline = std::mem::take(&mut self.inline);
        let tail_bytes = self.tail.len();
        self.put_frame(&inline, level);
        let (tail, inline_frame) = self.tail.split_at(tail_bytes);

        varint::put(block, self.tail.len() as u64);
        block.extend_from_slice(inline_frame);
        block.extend_from_slice(tail);
        self.tail.clear();
    }

    /// Returns the compressed size, or the raw size if compression gains nothing or exceeds `bytes_max`.
    fn compress(&mut self, bytes: &[u8], level: i32, bytes_max: usize) -> usize {
        let capacity = bytes.len().min(bytes_max);
        if self.compressed.len() < capacity {
            self.compressed = vec![0; capacity];
        }
        let output = self.compressed.get_mut(..capacity).unwrap_or_default();
        self.zstd.context_mut().compress(output, bytes, level).unwrap_or(bytes.len())
    }
}

impl SectionBuffers {
    /// Opens the section at the start of `block`, and advances `block` to the next.
    pub(super) fn open<'a, 'b>(&'a mut self, block: &mut &'b [u8]) -> Option<SectionReader<'a>>
    where
        'b: 'a,
    {
        let mut tail = varint::take_bytes(block)?;
        take_frame(&mut self.zstd, &mut tail, BLOCK_RAW_BYTES_MAX * 2, &mut self.inline)?;
        Some(SectionReader {
            inline: &self.inline,
            tail,
            zstd: &mut self.zstd,
            frame: &mut self.frame,
            integers_left: SECTION_INTEGERS_MAX,
        })
    }
}

impl SectionReader<'_> {
    /// Reads the length of a sequence of integers, and charges it to the section's limit.
    pub(super) fn take_count(&mut self, count_max: usize) -> Option<usize> {
        let count = usize::try_from(varint::take(&mut self.inline)?).ok()?;
        self.integers_left = self.integers_left.checked_sub(count)?;
        (count <= count_max).then_some(count)
    }

    pub(super) fn take_frame(&mut self, bytes_max: usize) -> Option<&[u8]> {
        take_frame(self.zstd, &mut self.tail, bytes_max, self.frame)?;
        Some(self.frame)
    }

    pub(super) fn skip_frame(&mut self) -> Option<()> {
        varint::take(&mut self.tail)?;
        varint::take_bytes(&mut self.tail).map(drop)
    }

    /// Replaces `out` with the next frame.
    pub(super) fn take_frame_into(&mut self, out: &mut Vec<u8>) -> Option<()> {
        take_frame(self.zstd, &mut self.tail, BLOCK_RAW_BYTES_MAX * 2, out)
    }
}

impl fmt::Debug for SectionWriter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SectionWriter").finish_non_exhaustive()
    }
}

impl fmt::Debug for SectionBuffers {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SectionBuffers").finish_non_exhaustive()
    }
}

fn take_frame(
    zstd: &mut Decompressor<'static>,
    input: &mut &[u8],
    bytes_max: usize,
    out: &mut Vec<u8>,
) -> Option<()> {
    let raw_bytes = usize::try_from(varint::take(input)?).ok().filter(|&n| n <= bytes_max)?;
    let stored = varint::take_bytes(input)?;

    out.clear();
    out.reserve(raw_bytes);
    if stored.len() == raw_bytes {
        out.extend_from_slice(stored);
    } else {
        zstd.decompress_to_buffer(stored, out).ok()?;
    }
    (out.len() == raw_bytes).then_some(())
}

/// Returns about how many bytes Huffman coding alone would make of some.
pub(super) fn entropy_bytes(bytes: &[u8]) -> usize {
    let mut counts = [0_usize; 256];
    for &byte in bytes {
        counts.get_mut(usize::from(byte)).into_iter().for_each(|count| *count += 1);
    }
    let total = log2_sixteenths(bytes.len());
    counts.iter().map(|&count| count * (total - log2_sixteenths(count))).sum::<usize>() / 128
}

/// Interpolates linearly between powers of 2. Integers make the choice of encoding the same on every machine.
pub(super) fn log2_sixteenths(value: usize) -> usize {
    let exponent = value.checked_ilog2().unwrap_or(0) as usize;
    16 * exponent + ((value << 4 >> exponent) & 15)
}

/// A shorter frame is decoded in no time either way.
const LITERALS_BYTES_MIN: usize = 2048;
/// A frame may grow by this part to be decoded sooner.
const LITERALS_GROWTH_DIVISOR: usize = 16;
