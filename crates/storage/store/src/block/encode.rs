//! Encodes samples as an HB1 block. The same rows always give the same bytes.

use super::codec::{
    EncodedColumn, IntegerEncoding, ReferenceColumn, put_floats, put_times, put_varint,
};
use super::format::{
    BlockMeta, DIRECTORY_ENTRY_BYTES, GROUP_COLUMNS, HEADER_BYTES, MAGIC, RegionContent,
};
use super::rows::{RowTable, TimedColumn};
use crate::TimeRange;
use std::cell::RefCell;
use strobe_wire::schema::ColumnKind;
use zstd::bulk::Compressor;

/// Samples to encode.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BlockContent<'a> {
    /// Sorted by time, no time twice.
    Rows(&'a RowTable),
    /// A time column each, sorted, no time twice.
    OwnTimes(&'a [TimedColumn]),
}

/// The samples of a block, column by column.
#[derive(Debug)]
struct TransposedRows {
    /// Each column's values without the gaps, one column after the other.
    values: Vec<u64>,
    /// Where each column begins in `values`, and where the last ends.
    starts: Vec<usize>,
    /// For each column 0 if every row has a value, else 1 and a bitmap of those that have. Empty if there are
    /// no gaps, which a reader then sees in the block's directory alone.
    validity: Vec<u8>,
    /// `None` if columns have their own times.
    rows: Option<usize>,
}

/// Encodes a block. `kinds` has one entry for each column, and `level` is zstd's.
pub(crate) fn encode(
    meta: &BlockMeta,
    content: BlockContent<'_>,
    kinds: &[ColumnKind],
    level: i32,
) -> Vec<u8> {
    encode_spanning(meta, content, kinds, level, span(content))
}

/// Like [`encode`], with the first and last time that the header states.
pub(crate) fn encode_spanning(
    meta: &BlockMeta,
    content: BlockContent<'_>,
    kinds: &[ColumnKind],
    level: i32,
    span: TimeRange,
) -> Vec<u8> {
    // The regions are encoded first, because the directory in front of them holds their lengths.
    let columns = TransposedRows::new(content);
    let mut regions = vec![encode_region(&encode_times(content), &[], level)];
    regions.push(encode_region(&columns.validity, &[], level));
    for first in (0..kinds.len()).step_by(GROUP_COLUMNS) {
        let RegionContent { bytes, bits } = encode_group(content, &columns, kinds, first, level);
        regions.push(encode_region(&bytes, &bits, level));
    }

    let flags = u32::from(matches!(content, BlockContent::OwnTimes(_)));
    let mut out = MAGIC.to_vec();
    out.extend(flags.to_le_bytes());
    out.extend(meta.source.to_le_bytes());
    out.extend(meta.schema.to_le_bytes());
    out.extend(meta.step_ms.to_le_bytes());
    for count in [regions.len(), row_count(content), kinds.len()] {
        out.extend(to_u32(count).to_le_bytes());
    }
    out.extend(span.start_ms.to_le_bytes());
    out.extend(span.end_ms.to_le_bytes());
    assert!(out.len() == HEADER_BYTES);

    // Each region has its own checksum, so a reader can verify one group without reading the rest.
    for region in &regions {
        out.extend(to_u32(region.len()).to_le_bytes());
        out.extend(crc32c::crc32c(region).to_le_bytes());
    }
    assert!(out.len() == HEADER_BYTES + regions.len() * DIRECTORY_ENTRY_BYTES);
    out.extend(crc32c::crc32c(&out).to_le_bytes());
    out.extend(regions.concat());
    out
}

/// Encodes a region. Empty input gives an empty region.
pub(crate) fn encode_region(raw: &[u8], bits: &[u8], level: i32) -> Vec<u8> {
    let mut out = Vec::new();
    if raw.is_empty() {
        return out;
    }

    // The lowest bit of the length says whether the bytes are compressed.
    match compress(raw, level) {
        Some(packed) => {
            put_varint(&mut out, (raw.len() as u64) << 1 | 1);
            put_varint(&mut out, packed.len() as u64);
            out.extend(packed);
        }
        None => {
            put_varint(&mut out, (raw.len() as u64) << 1);
            out.extend(raw);
        }
    }
    out.extend(bits);
    out
}

fn span(content: BlockContent<'_>) -> TimeRange {
    match content {
        BlockContent::Rows(rows) => {
            let first = rows.times.first().copied().unwrap_or(0);
            TimeRange::new(first, rows.times.last().copied().unwrap_or(first))
        }
        BlockContent::OwnTimes(columns) => {
            let first = columns.iter().filter_map(|c| c.times.first()).min().copied().unwrap_or(0);
            let last = columns.iter().filter_map(|c| c.times.last()).max().copied();
            TimeRange::new(first, last.unwrap_or(first))
        }
    }
}

fn row_count(content: BlockContent<'_>) -> usize {
    match content {
        BlockContent::Rows(rows) => rows.len(),
        BlockContent::OwnTimes(columns) => columns.iter().map(|c| c.times.len()).max().unwrap_or(0),
    }
}

fn encode_times(content: BlockContent<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    if let BlockContent::Rows(rows) = content {
        put_times(&mut out, &rows.times);
    }
    out
}

impl TransposedRows {
    fn new(content: BlockContent<'_>) -> Self {
        match content {
            BlockContent::Rows(rows) => Self::of_rows(rows),
            BlockContent::OwnTimes(columns) => {
                let (mut values, mut starts) = (Vec::new(), vec![0]);
                for column in columns {
                    values.extend_from_slice(&column.values);
                    starts.push(values.len());
                }
                Self { values, starts, validity: Vec::new(), rows: None }
            }
        }
    }

    fn of_rows(rows: &RowTable) -> Self {
        let mut in_all_rows = vec![u8::MAX; rows.stride()];
        for valid in rows.valid.chunks(rows.stride().max(1)) {
            in_all_rows.iter_mut().zip(valid).for_each(|(all, byte)| *all &= byte);
        }

        let (mut values, mut starts) = (Vec::with_capacity(rows.values.len()), vec![0]);
        let mut validity = Vec::with_capacity(rows.columns);
        for column in 0..rows.columns {
            let is_full = in_all_rows[column / 8] >> (column % 8) & 1 == 1;
            validity.push(u8::from(!is_full));
            if is_full {
                values.extend(rows.values.chunks_exact(rows.columns).map(|row| row[column]));
            } else {
                let bitmap_at = validity.len();
                validity.resize(bitmap_at + rows.len().div_ceil(8), 0);
                for row in 0..rows.len() {
                    let Some(raw) = rows.value(row, column) else { continue };
                    values.push(raw);
                    validity[bitmap_at + row / 8] |= 1 << (row % 8);
                }
            }
            starts.push(values.len());
        }

        if values.len() == rows.values.len() {
            validity.clear();
        }
        Self { values, starts, validity, rows: Some(rows.len()) }
    }

    /// Whether every row has a value; columns with times of their own share no rows.
    fn is_full(&self, column: usize) -> bool {
        self.rows == Some(self.raws(column).len())
    }

    /// The raw values of a column.
    fn raws(&self, column: usize) -> &[u64] {
        match self.starts.get(column..column + 2) {
            Some(&[start, end]) => &self.values[start..end],
            _ => &[],
        }
    }
}

/// Encodes the group whose first column is `first`.
fn encode_group(
    content: BlockContent<'_>,
    columns: &TransposedRows,
    kinds: &[ColumnKind],
    first: usize,
    level: i32,
) -> RegionContent {
    let (mut lengths, mut body, mut tail) = (Vec::new(), Vec::new(), Vec::new());

    // Possible references for later columns: those that vary and have no reference themselves.
    let mut references: Vec<ReferenceColumn> = Vec::new();
    for (place, (index, kind)) in
        (0..).zip(kinds.iter().enumerate().skip(first).take(GROUP_COLUMNS))
    {
        let (start, bits_start) = (body.len(), tail.len());
        if let BlockContent::OwnTimes(own) = content {
            let times = own.get(index).map_or(&[][..], |c| &c.times);
            put_varint(&mut body, times.len() as u64);
            put_times(&mut body, times);
        }
        match IntegerEncoding::of(columns.raws(index), *kind) {
            None => put_floats(&mut body, columns.raws(index)),
            // Blocks that live for minutes are not worth a search for the shortest form.
            Some(numbers) if level <= LEVEL_SENT => numbers.write_varints(&mut body),
            Some(mut numbers) => {
                // Only columns without gaps line up sample by sample.
                let may_refer = columns.is_full(index) && !numbers.is_flat();
                if may_refer && !references.is_empty() {
                    numbers.subtract_best(&references);
                }

                let RegionContent { bytes, bits } = shorter_encoding(numbers.write(), level);
                body.extend(bytes);
                tail.extend(bits);
                if may_refer && !numbers.has_reference() {
                    references.push(numbers.into_reference(place));
                }
            }
        }

        put_varint(&mut lengths, (body.len() - start) as u64);
        put_varint(&mut lengths, (tail.len() - bits_start) as u64);
    }
    lengths.extend(body);
    RegionContent { bytes: lengths, bits: tail }
}

/// Chooses the encoding that is shorter after compression.
fn shorter_encoding(written: EncodedColumn, level: i32) -> RegionContent {
    match written {
        EncodedColumn::Bytes(bytes) => RegionContent { bytes, bits: Vec::new() },
        EncodedColumn::Either { varints, rice } => {
            // The column is compressed alone, as an estimate of what it will add to its group.
            let packed = compress(&varints, level).map_or(varints.len(), |packed| packed.len());
            if packed.saturating_sub(FRAME_BYTES) < rice.bits.len() + rice.bytes.len() {
                RegionContent { bytes: varints, bits: Vec::new() }
            } else {
                rice
            }
        }
    }
}

/// A count or offset within a block, which is far below 4 GiB.
fn to_u32(count: usize) -> u32 {
    u32::try_from(count).expect("a block is bounded by its rows and columns")
}

thread_local! {
    /// A context costs more to make than a group to compress.
    static PACK: RefCell<Option<(i32, Compressor<'static>)>> = const { RefCell::new(None) };
}

/// Returns `None` if compression does not make it shorter.
fn compress(raw: &[u8], level: i32) -> Option<Vec<u8>> {
    if level == LEVEL_YOUNG || raw.len() < PACK_BYTES_MIN {
        return None;
    }

    // The thread keeps one context, and replaces it when it changes between levels.
    PACK.with_borrow_mut(|context| {
        if context.as_ref().is_none_or(|(of, _)| *of != level) {
            *context = Some((level, Compressor::new(level).ok()?));
        }
        let (_, context) = context.as_mut()?;
        context.compress(raw).ok().filter(|packed| packed.len() < raw.len())
    })
}

/// zstd's level for what is written to disk.
pub(crate) const LEVEL_SEALED: i32 = 3;
/// zstd's level for schemas and footers, which are written once per segment.
pub(crate) const LEVEL_LISTS: i32 = 9;
/// zstd's level for answers to other brokers. Negative levels build no Huffman tables.
pub(crate) const LEVEL_SENT: i32 = -1;
/// In place of a level, for young blocks: they live minutes, in a file, and are not compressed.
pub(crate) const LEVEL_YOUNG: i32 = i32::MIN;
/// The overhead of a zstd frame. A group pays it once, so it is not charged to a column.
const FRAME_BYTES: usize = 9;
/// Shorter input only grows by zstd's header.
const PACK_BYTES_MIN: usize = 24;
