//! Reads a block one region at a time, so that a query pays only for the columns that it wants.
//!
//! Call [`Block::open`] first. Then either fetch the times, the validity and a group and pass them to
//! [`Block::column`], or take a [`DecodedGroup`], which holds all three. Damaged bytes give an error, never
//! a panic.

use super::CachedBytes;
use super::codec::{ByteCursor, ColumnBytes, decimal_scale, take_stored, take_times, take_values};
use super::format::{
    BlockMeta, DIRECTORY_ENTRY_BYTES, GROUP_COLUMNS, HEADER_BYTES, MAGIC, ROWS_MAX, RegionContent,
};
use super::gathered::GatheredSeries;
use super::rows::{RowTable, Sample};
use super::wide::with_wide_instructions;
use crate::encryption::pages::{ByteRun, PagedFile};
use crate::{DecodeError, TimeRange};
use std::borrow::Cow;
use std::cell::RefCell;
use std::ops::Range;
use strobe_wire::schema::ColumnKind;
use zstd::bulk::Decompressor;

/// Where a block's bytes are.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BlockData<'a> {
    Memory(&'a [u8]),
    /// A file, an offset and a length.
    File(&'a PagedFile, u64, u32),
}

/// A block whose header and directory are verified.
#[derive(Debug)]
pub(crate) struct Block<'a> {
    data: BlockData<'a>,
    /// The first bytes of a block in a file. One read gets the directory, and usually times and validity.
    front: Vec<u8>,
    pub(crate) meta: BlockMeta,
    pub(crate) columns: usize,
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    pub(crate) rows: usize,
    pub(crate) has_own_times: bool,
    regions: Vec<BlockRegion>,
}

#[derive(Clone, Copy, Debug)]
struct BlockRegion {
    offset: usize,
    length: usize,
    crc: u32,
}

/// A decompressed group.
#[derive(Debug)]
pub(crate) struct ColumnGroup {
    bytes: Vec<u8>,
    bits: Vec<u8>,
    first: usize,
    /// Where each column's bytes and bits are.
    column_ranges: Vec<(Range<usize>, Range<usize>)>,
}

/// A group with its times and validity, so that it can be cached and read without its block.
#[derive(Debug)]
pub(crate) struct DecodedGroup {
    times: Vec<i64>,
    /// The bitmaps of the group's columns. Empty if no column has gaps.
    valid: Vec<Option<Vec<u8>>>,
    group: ColumnGroup,
    rows: usize,
    pub(crate) block_columns: usize,
    has_own_times: bool,
    /// Whether every row is later than the one before.
    is_ascending: bool,
}

/// The rows to which one column's values belong.
#[derive(Clone, Copy)]
struct RowTimes<'a> {
    times: &'a [i64],
    /// One bit for each row, set where the column has a value. `None` if it has one in every row.
    valid: Option<&'a [u8]>,
}

impl BlockData<'_> {
    fn length(&self) -> usize {
        match self {
            Self::Memory(bytes) => bytes.len(),
            Self::File(_, _, length) => *length as usize,
        }
    }

    fn bytes(&self, offset: usize, length: usize) -> Result<Cow<'_, [u8]>, DecodeError> {
        // In a file the next block follows directly, so a read past the end would not fail by itself.
        let end = offset.saturating_add(length);
        if self.length() < end {
            return Err(DecodeError::Malformed("a part extends past the block's end"));
        }

        match self {
            Self::Memory(bytes) => {
                bytes.get(offset..end).map(Cow::Borrowed).ok_or(DecodeError::Truncated)
            }
            Self::File(file, start, block_bytes) => {
                let block = ByteRun { start: *start, bytes: u64::from(*block_bytes) };
                let mut bytes = vec![0; length];
                file.read_item(block, offset as u64, &mut bytes)?;
                Ok(Cow::Owned(bytes))
            }
        }
    }
}

impl<'a> Block<'a> {
    /// Checks the header and the directory.
    ///
    /// # Errors
    /// The header is damaged or cannot be read.
    pub(crate) fn open(data: BlockData<'a>) -> Result<Self, DecodeError> {
        let front = match data {
            BlockData::Memory(_) => Vec::new(),
            BlockData::File(..) => data.bytes(0, data.length().min(FRONT_BYTES))?.into_owned(),
        };
        let part = |length| match data {
            BlockData::Memory(bytes) => bytes.get(..length).ok_or(DecodeError::Truncated),
            BlockData::File(..) => front.get(..length).ok_or(DecodeError::Truncated),
        };

        let mut cursor = ByteCursor(part(HEADER_BYTES)?);
        if cursor.array::<4>()? != MAGIC {
            return Err(DecodeError::Malformed("not an HB1 block"));
        }
        let has_own_times = cursor.u32()? & 1 == 1;
        let meta =
            BlockMeta { source: cursor.u128()?, schema: cursor.u64()?, step_ms: cursor.u32()? };
        let (count, rows) = (cursor.u32()? as usize, cursor.u32()? as usize);
        let columns = cursor.u32()? as usize;
        let (first_ms, last_ms) = (cursor.u64()?.cast_signed(), cursor.u64()?.cast_signed());

        // The counts size reads and allocations before the checksum can be verified.
        if COLUMNS_MAX < columns || count != 2 + columns.div_ceil(GROUP_COLUMNS) || ROWS_MAX < rows
        {
            return Err(DecodeError::Malformed("invalid counts in the header"));
        }

        // The directory of a very wide block reaches beyond the first read.
        let length = HEADER_BYTES + count * DIRECTORY_ENTRY_BYTES;
        let long;
        let head = if let Ok(head) = part(length + 4) {
            head
        } else {
            long = data.bytes(0, length + 4)?;
            &long
        };
        let (head, sum) = head.split_at(length);
        if sum != crc32c::crc32c(head).to_le_bytes() {
            return Err(DecodeError::HeaderChecksum);
        }

        // Only lengths are stored: the regions follow each other without gaps.
        let mut cursor = ByteCursor(head.get(HEADER_BYTES..).unwrap_or(&[]));
        let mut regions = Vec::with_capacity(count);
        let mut offset = length + 4;
        for _ in 0..count {
            let length = cursor.u32()? as usize;
            regions.push(BlockRegion { offset, length, crc: cursor.u32()? });
            offset = offset.saturating_add(length);
        }
        Ok(Self { data, front, meta, columns, first_ms, last_ms, rows, has_own_times, regions })
    }

    /// Returns the bytes that follow a block in memory.
    pub(crate) fn trailer(&self) -> &'a [u8] {
        let (BlockData::Memory(bytes), Some(last)) = (self.data, self.regions.last()) else {
            return &[];
        };
        bytes.get(last.offset.saturating_add(last.length)..).unwrap_or(&[])
    }

    /// Verifies and decodes the whole block, and returns its number of samples.
    ///
    /// # Errors
    /// Describes the first damaged region.
    pub(crate) fn check(&self) -> Result<u64, DecodeError> {
        // Decoding skips regions that it does not need, so every checksum is verified separately.
        for index in 0..self.regions.len() {
            self.region(index)?;
        }

        let (times, valid) = (self.times()?, self.validity()?);
        let mut samples = 0;
        for index in 0..self.columns.div_ceil(GROUP_COLUMNS) {
            let group = self.group(index)?;
            for column in index * GROUP_COLUMNS..self.columns.min((index + 1) * GROUP_COLUMNS) {
                self.column(&group, column, &times, &valid, &mut |_, _| samples += 1)?;
            }
        }
        Ok(samples)
    }

    /// The times of all rows; empty if every column has its own.
    pub(crate) fn times(&self) -> Result<Vec<i64>, DecodeError> {
        if self.has_own_times {
            return Ok(Vec::new());
        }
        let bytes = self.region(0)?.bytes;
        take_times(&mut ByteCursor(&bytes), self.rows)
    }

    /// Calls `visit` with the time of every row, or of every sample if every column has its own.
    pub(crate) fn each_time(&self, visit: &mut impl FnMut(i64)) -> Result<(), DecodeError> {
        self.times()?.into_iter().for_each(&mut *visit);
        let columns = if self.has_own_times { self.columns } else { 0 };
        for index in 0..columns.div_ceil(GROUP_COLUMNS) {
            let group = self.group(index)?;
            for column in index * GROUP_COLUMNS..columns.min((index + 1) * GROUP_COLUMNS) {
                self.column(&group, column, &[], &[], &mut |time, _| visit(time))?;
            }
        }
        Ok(())
    }

    /// Returns each column's bitmap, or `None` for a column without gaps. Empty if no column has gaps.
    pub(crate) fn validity(&self) -> Result<Vec<Option<Vec<u8>>>, DecodeError> {
        self.validity_of(0..self.columns)
    }

    fn validity_of(&self, wanted: Range<usize>) -> Result<Vec<Option<Vec<u8>>>, DecodeError> {
        // Most blocks have no gaps, and the directory shows that without a read.
        if self.has_own_times || self.regions.get(1).is_some_and(|region| region.length == 0) {
            return Ok(Vec::new());
        }

        let bytes = self.region(1)?.bytes;
        let mut cursor = ByteCursor(&bytes);
        let stride = self.rows.div_ceil(8);
        let mut columns = Vec::with_capacity(wanted.len());
        for column in 0..wanted.end {
            let [flag] = cursor.array::<1>()?;
            let bitmap = if flag == 0 { None } else { Some(cursor.slice(stride)?) };
            if column >= wanted.start {
                columns.push(bitmap.map(<[u8]>::to_vec));
            }
        }
        Ok(columns)
    }

    /// Decompresses the 16 columns from `index * 16` on.
    pub(crate) fn group(&self, index: usize) -> Result<ColumnGroup, DecodeError> {
        let RegionContent { bytes, bits } = self.region(2 + index)?;
        let first = index * GROUP_COLUMNS;
        let count = self.columns.saturating_sub(first).min(GROUP_COLUMNS);
        let mut cursor = ByteCursor(&bytes);
        let mut lengths = Vec::with_capacity(count);
        for _ in 0..count {
            let length = usize::try_from(cursor.varint()?)?;
            lengths.push((length, usize::try_from(cursor.varint()?)?));
        }

        // The columns' bytes begin where the table of lengths ends.
        let (mut at, mut bits_at) = (bytes.len() - cursor.0.len(), 0_usize);
        let mut places = Vec::with_capacity(count);
        let step = |at: &mut usize, length: usize, all: usize| {
            let end = at.checked_add(length).filter(|end| *end <= all);
            let end = end.ok_or(DecodeError::Malformed("a column extends past its group's end"))?;
            Ok::<_, DecodeError>(std::mem::replace(at, end)..end)
        };
        for (length, bits_length) in lengths {
            let place = step(&mut at, length, bytes.len())?;
            places.push((place, step(&mut bits_at, bits_length, bits.len())?));
        }
        Ok(ColumnGroup { bytes, bits, first, column_ranges: places })
    }

    /// Returns the stored size of each group.
    pub(crate) fn group_bytes(&self) -> impl Iterator<Item = usize> {
        self.regions.iter().skip(2).map(|region| region.length)
    }

    /// Returns about what part of a group's stored size each of its columns takes.
    pub(crate) fn column_shares(&self, index: usize) -> Result<Vec<f64>, DecodeError> {
        let ColumnGroup { bytes, bits, column_ranges, .. } = self.group(index)?;

        // Bits are stored as they are, and the bytes of all columns are compressed together.
        let stored_bytes = self.group_bytes().nth(index).unwrap_or(0);
        let ratio = stored_bytes.saturating_sub(bits.len()) as f64 / bytes.len().max(1) as f64;
        let sizes = column_ranges
            .iter()
            .map(|(bytes, bits)| bytes.len() as f64 * ratio + bits.len() as f64);
        let total = sizes.clone().sum::<f64>().max(f64::MIN_POSITIVE);
        Ok(sizes.map(|size| size / total).collect())
    }

    /// Calls `each` with the (time, raw bits) of `column`, which is in `group`.
    pub(crate) fn column(
        &self,
        group: &ColumnGroup,
        column: usize,
        times: &[i64],
        valid: &[Option<Vec<u8>>],
        each: &mut impl FnMut(i64, u64),
    ) -> Result<(), DecodeError> {
        let own_rows = self.has_own_times.then_some(self.rows);
        let valid = valid.get(column).and_then(Option::as_deref);
        group.column(column, own_rows, RowTimes { times, valid }, each)
    }

    /// Decodes all columns, which must share their times, as rows.
    pub(crate) fn rows(&self) -> Result<RowTable, DecodeError> {
        let (times, valid) = (self.times()?, self.validity()?);
        let mut rows = RowTable::blank(self.columns, times.clone());
        let mut complete = vec![0; rows.stride()];

        for index in 0..self.columns.div_ceil(GROUP_COLUMNS) {
            let group = self.group(index)?;
            for column in index * GROUP_COLUMNS..self.columns.min((index + 1) * GROUP_COLUMNS) {
                // Without gaps the n-th value is that of the n-th row.
                if !self.has_own_times && valid.get(column).is_none_or(Option::is_none) {
                    let mut places = rows.values.chunks_exact_mut(self.columns);
                    self.column(&group, column, &times, &[], &mut |_, raw| {
                        places.next().into_iter().for_each(|row| row[column] = raw);
                    })?;
                    complete[column / 8] |= 1 << (column % 8);
                    continue;
                }

                // Rows and samples both ascend in time, so one pass matches them.
                let mut row = 0;
                self.column(&group, column, &times, &valid, &mut |time, raw| {
                    while times.get(row).is_some_and(|at| *at != time) {
                        row += 1;
                    }
                    rows.set(row, column, raw);
                })?;
            }
        }

        rows.valid.iter_mut().zip(complete.iter().cycle()).for_each(|(bits, more)| *bits |= more);
        Ok(rows)
    }

    /// Decompresses a group into a form that outlives the block.
    pub(crate) fn decode_group(&self, index: usize) -> Result<DecodedGroup, DecodeError> {
        let group = self.group(index)?;
        let valid = self.validity_of(group.first..group.first + group.column_ranges.len())?;
        let times = self.times()?;
        Ok(DecodedGroup {
            is_ascending: times.is_sorted_by(|a, b| a < b),
            times,
            valid,
            group,
            rows: self.rows,
            block_columns: self.columns,
            has_own_times: self.has_own_times,
        })
    }

    /// Reads, verifies and decompresses a region.
    fn region(&self, index: usize) -> Result<RegionContent, DecodeError> {
        let &BlockRegion { offset, length, crc } =
            self.regions.get(index).ok_or(DecodeError::Malformed("no such part"))?;

        // A region that came with the first read costs no further system call.
        let bytes = match self.front.get(offset..offset.saturating_add(length)) {
            Some(bytes) => Cow::Borrowed(bytes),
            None => self.data.bytes(offset, length)?,
        };
        if crc32c::crc32c(&bytes) != crc {
            return Err(DecodeError::PartChecksum(index));
        }
        if bytes.is_empty() {
            return Ok(RegionContent::default());
        }

        // The lowest bit says whether the bytes are compressed. Whatever follows them is Rice codes.
        let mut cursor = ByteCursor(&bytes);
        let head = cursor.varint()?;
        let raw = usize::try_from(head >> 1)?;
        if head & 1 == 0 {
            return Ok(RegionContent {
                bytes: cursor.slice(raw)?.to_vec(),
                bits: cursor.0.to_vec(),
            });
        }

        // Decompression allocates the declared length, so it is bounded first.
        if REGION_BYTES_MAX < raw {
            return Err(DecodeError::PartSize(index));
        }
        let packed = usize::try_from(cursor.varint()?)?;
        Ok(RegionContent {
            bytes: decompress(cursor.slice(packed)?, raw)?,
            bits: cursor.0.to_vec(),
        })
    }
}

impl ColumnGroup {
    /// Calls `each` with the (time, raw bits) of `column`. `own_rows` is the block's row count if its
    /// columns have their own times.
    fn column(
        &self,
        column: usize,
        own_rows: Option<usize>,
        RowTimes { times, valid }: RowTimes<'_>,
        each: &mut impl FnMut(i64, u64),
    ) -> Result<(), DecodeError> {
        let place = column.checked_sub(self.first).ok_or(DecodeError::Malformed(NOT_HERE))?;
        let ColumnBytes { bytes, bits } =
            self.read(place).ok_or(DecodeError::Malformed(NOT_HERE))?;
        let other = |place: u8| self.read(place.into());

        if let Some(rows) = own_rows {
            // Such a column starts with its count and its times, and never has a reference.
            let mut cursor = ByteCursor(bytes);
            let count = usize::try_from(cursor.varint()?)?;
            if rows < count {
                return Err(DecodeError::Malformed("a column has more samples than the block"));
            }
            let times = take_times(&mut cursor, count)?;
            let mut at = times.iter();
            let read = ColumnBytes { bytes: cursor.0, bits };
            return take_values(read, count, usize::MAX, |_| None, &mut |raw| {
                if let Some(&time) = at.next() {
                    each(time, raw);
                }
            });
        }

        // Without gaps, values and rows correspond one to one.
        let read = ColumnBytes { bytes, bits };
        let Some(bitmap) = valid else {
            let mut at = times.iter();
            return take_values(read, times.len(), usize::MAX, other, &mut |raw| {
                if let Some(&time) = at.next() {
                    each(time, raw);
                }
            });
        };

        // Gaps are not stored, so the n-th value belongs to the n-th set bit.
        let set = |row: &usize| bitmap.get(row / 8).is_some_and(|byte| byte >> (row % 8) & 1 == 1);
        let count = (0..times.len()).filter(set).count();
        let mut at = times.iter().enumerate().filter(|(row, _)| set(row));
        take_values(read, count, usize::MAX, other, &mut |raw| {
            if let Some((_, &time)) = at.next() {
                each(time, raw);
            }
        })
    }

    fn read(&self, place: usize) -> Option<ColumnBytes<'_>> {
        let (bytes, bits) = self.column_ranges.get(place)?;
        Some(ColumnBytes {
            bytes: self.bytes.get(bytes.clone())?,
            bits: self.bits.get(bits.clone())?,
        })
    }
}

impl DecodedGroup {
    /// Appends the samples of `column`, which is in the group, that lie within `bounds`.
    pub(crate) fn push_samples(
        &self,
        column: usize,
        kind: ColumnKind,
        bounds: TimeRange,
        out: &mut GatheredSeries,
    ) -> Result<(), DecodeError> {
        let place = column.checked_sub(self.group.first).ok_or(DecodeError::Malformed(NOT_HERE))?;
        let valid = self.valid.get(place).and_then(Option::as_deref);
        let sample = |time_ms, raw| Sample { time_ms, value: kind.value(raw) };

        if self.has_own_times || valid.is_some() || !self.is_ascending {
            return self.column(column, &mut |time_ms, raw| {
                out.extend(bounds.contains(time_ms).then(|| sample(time_ms, raw)));
            });
        }

        // Values and rows correspond one to one, so decoding can stop at the last row that is wanted.
        let Range { start: first, end } = self.rows_within(bounds);
        let Some(times) = self.times.get(first..end) else { return Ok(()) };

        // Each value depends on the one before. A loop that does nothing else keeps its state in registers.
        RAW_VALUES.with_borrow_mut(|raws| {
            raws.resize(end.max(raws.len()), 0);
            let read = self.group.read(place).ok_or(DecodeError::Malformed(NOT_HERE))?;
            let other = |place: u8| self.group.read(place.into());
            let mut slots = raws.iter_mut();
            let emit = move |raw| slots.next().into_iter().for_each(|slot| *slot = raw);
            with_wide_instructions(
                #[inline(always)]
                || take_stored(read, self.times.len(), end, other, emit),
            )?;

            out.append_times(times);
            append_values(
                raws.get(first..end).unwrap_or(&[]),
                decimal_scale(read),
                kind,
                &mut out.values,
            );
            Ok(())
        })
    }

    fn rows_within(&self, bounds: TimeRange) -> Range<usize> {
        // Usually the whole block is wanted. A search would miss the processor's cache at every step.
        let times = self.times.as_slice();
        if matches!(*times, [first, .., last] if bounds.contains(first) && bounds.contains(last)) {
            return 0..times.len();
        }
        times.partition_point(|time| *time < bounds.start_ms)
            ..times.partition_point(|time| *time <= bounds.end_ms)
    }

    /// Calls `each` with the time and the raw bits of every sample of `column`, which is in the group.
    pub(crate) fn column(
        &self,
        column: usize,
        each: &mut impl FnMut(i64, u64),
    ) -> Result<(), DecodeError> {
        let place = column.checked_sub(self.group.first).ok_or(DecodeError::Malformed(NOT_HERE))?;
        let rows = RowTimes {
            times: &self.times,
            valid: self.valid.get(place).and_then(Option::as_deref),
        };
        self.group.column(column, self.has_own_times.then_some(self.rows), rows, each)
    }

    #[cfg(test)]
    pub(crate) fn of_bytes(bytes: usize) -> Self {
        let group = ColumnGroup {
            bytes: vec![0; bytes],
            bits: Vec::new(),
            first: 0,
            column_ranges: Vec::new(),
        };
        Self {
            times: Vec::new(),
            valid: Vec::new(),
            group,
            rows: 0,
            block_columns: 0,
            has_own_times: false,
            is_ascending: true,
        }
    }
}

impl CachedBytes for DecodedGroup {
    fn bytes(&self) -> usize {
        let valid =
            self.valid.iter().flatten().map(Vec::len).sum::<usize>() + size_of_val(&self.valid[..]);
        let ColumnGroup { bytes, bits, column_ranges, .. } = &self.group;
        // The constant covers the struct and the cache's entry.
        bytes.len()
            + bits.len()
            + size_of_val(&column_ranges[..])
            + valid
            + 8 * self.times.len()
            + 320
    }
}

/// Converts what a column has stored. Each usual case has a loop of its own, without branches.
#[expect(clippy::cast_precision_loss, reason = "decimals are stored only if they are below 2^53")]
fn append_values(stored: &[u64], scale: Option<u8>, kind: ColumnKind, out: &mut Vec<f64>) {
    let stored = stored.iter().copied();
    match (scale, kind) {
        (None, ColumnKind::Float) => out.extend(stored.map(f64::from_bits)),
        (None, _) => out.extend(stored.map(|raw| kind.value(raw))),
        (Some(0), ColumnKind::Float) => out.extend(stored.map(|int| int.cast_signed() as f64)),
        (Some(scale), _) => {
            let decimal = ColumnKind::Gauge { scale };
            out.extend(stored.map(|int| kind.value(decimal.value(int).to_bits())));
        }
    }
}

thread_local! {
    /// A context costs more to make than a group to decompress.
    static UNPACK: RefCell<Option<Decompressor<'static>>> = const { RefCell::new(None) };
    /// A column between decoding and conversion.
    static RAW_VALUES: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

pub(crate) fn decompress(bytes: &[u8], length: usize) -> Result<Vec<u8>, DecodeError> {
    UNPACK.with_borrow_mut(|context| {
        let context = match context {
            Some(context) => context,
            none => none.insert(Decompressor::new()?),
        };
        context.decompress(bytes, length).map_err(DecodeError::from)
    })
}

const NOT_HERE: &str = "the column is not in this group";
/// The size of the first read: enough for the directory, times and validity of a few hundred columns.
const FRONT_BYTES: usize = 4096;
const COLUMNS_MAX: usize = 65_536;
const REGION_BYTES_MAX: usize = 256 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::codec::{EncodedColumn, IntegerEncoding};
    use crate::block::encode::{BlockContent, LEVEL_SEALED, encode};
    use crate::block::{RowTable, TimedColumn};
    use proptest::prelude::*;

    const META: BlockMeta = BlockMeta { source: 7, schema: 9, step_ms: 0 };

    fn decode(bytes: &[u8]) -> Result<Vec<Vec<(i64, u64)>>, DecodeError> {
        let block = Block::open(BlockData::Memory(bytes))?;
        let (times, valid) = (block.times()?, block.validity()?);
        let mut out = Vec::new();
        for column in 0..block.columns {
            let group = block.group(column / GROUP_COLUMNS)?;
            let mut samples = Vec::new();
            block.column(&group, column, &times, &valid, &mut |t, v| samples.push((t, v)))?;
            out.push(samples);
        }
        Ok(out)
    }

    fn rows(table: &[(i64, Vec<Option<u64>>)], columns: usize) -> RowTable {
        let mut rows = RowTable::new(columns);
        for (time, values) in table {
            rows.times.push(*time);
            let mut valid = vec![0_u8; columns.div_ceil(8)];
            for (index, value) in values.iter().enumerate() {
                rows.values.push(value.unwrap_or(0));
                valid[index / 8] |= u8::from(value.is_some()) << (index % 8);
            }
            rows.valid.extend(valid);
        }
        rows
    }

    fn table() -> impl Strategy<Value = Vec<(i64, Vec<Option<u64>>)>> {
        let value = prop_oneof![
            any::<u64>(),
            0..1000_u64,
            any::<f64>().prop_map(f64::to_bits),
            (0..10_000_i32).prop_map(|n| (f64::from(n) / 100.0).to_bits()),
        ];
        let row = prop::collection::vec(prop::option::weighted(0.9, value), 19);
        prop::collection::btree_map(any::<i64>(), row, 1..40).prop_map(|m| m.into_iter().collect())
    }

    /// What moves alike is stored once, whatever its unit, and noise as bits: a clock, a busy counter,
    /// the same in pages, a gauge that is the counter and a little, one that stands still.
    #[test]
    fn columns_that_move_alike_are_stored_once() {
        let mut random = strobe_wire::random::SeededRandom::new(1);
        let (mut counter, mut table) = (0, Vec::new());
        for row in 0..600 {
            counter += 1000 + random.below(1024);
            let values = [row * 1000, counter, counter * 4096 + 77, counter + row % 3, 5, u64::MAX];
            let time = i64::try_from(row * 1000).unwrap();
            table.push((time, values.into_iter().map(Some).collect::<Vec<_>>()));
        }
        let kinds = [ColumnKind::Gauge { scale: 0 }; 6];
        let bytes = encode(&META, BlockContent::Rows(&rows(&table, 6)), &kinds, LEVEL_SEALED);
        let back = decode(&bytes).unwrap();
        for (column, samples) in back.iter().enumerate() {
            let wanted: Vec<_> = table.iter().map(|(t, v)| (*t, v[column].unwrap())).collect();
            assert_eq!(samples, &wanted, "column {column}");
        }
        // The counter's ten bits of noise a row are 750 bytes.
        assert!(bytes.len() < 1200, "{}", bytes.len());
    }

    #[test]
    fn rice_codes_that_end_early_are_an_error() {
        let noise: Vec<u64> = (1..200_u64).map(|row| row.pow(5) % 1009).collect();
        let encoding = IntegerEncoding::of(&noise, ColumnKind::Gauge { scale: 0 }).unwrap();
        let EncodedColumn::Either { rice, .. } = encoding.write() else { panic!("no Rice codes") };

        for (missing_bytes, is_whole) in [(0, true), (20, false)] {
            let bits = &rice.bits[..rice.bits.len() - missing_bytes];
            let read = ColumnBytes { bytes: &rice.bytes, bits };
            let taken = take_values(read, noise.len(), usize::MAX, |_| None, &mut |_| ());
            assert_eq!(taken.is_ok(), is_whole);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]
        #[test]
        fn what_is_encoded_is_decoded_to_the_bit(table in table()) {
            let kind = |n| match n % 3 {
                0 => ColumnKind::Float,
                1 => ColumnKind::Counter { scale: 2 },
                _ => ColumnKind::Gauge { scale: 0 },
            };
            let kinds: Vec<ColumnKind> = (0..19).map(kind).collect();
            let rows = rows(&table, 19);
            let bytes = encode(&META, BlockContent::Rows(&rows), &kinds, LEVEL_SEALED);
            prop_assert_eq!(&bytes, &encode(&META, BlockContent::Rows(&rows), &kinds, LEVEL_SEALED));
            let back = decode(&bytes).unwrap();
            for column in 0..19 {
                let wanted: Vec<(i64, u64)> = table
                    .iter()
                    .filter_map(|(time, row)| row[column].map(|value| (*time, value)))
                    .collect();
                prop_assert_eq!(&back[column], &wanted);
            }
            let own: Vec<TimedColumn> = back
                .iter()
                .map(|samples| TimedColumn {
                    times: samples.iter().map(|s| s.0).collect(),
                    values: samples.iter().map(|s| s.1).collect(),
                })
                .collect();
            let bytes = encode(&META, BlockContent::OwnTimes(&own), &[ColumnKind::Float; 19], LEVEL_SEALED);
            prop_assert_eq!(decode(&bytes).unwrap(), back);
        }

        #[test]
        fn a_cached_group_gives_the_samples_of_any_range(
            table in table(), ends in any::<[prop::sample::Index; 2]>(), has_gaps: bool,
        ) {
            let fill = |value: &Option<u64>| value.or((!has_gaps).then_some(0));
            let table: Vec<(i64, Vec<_>)> =
                table.iter().map(|(time, row)| (*time, row.iter().map(fill).collect())).collect();
            let kinds = [ColumnKind::Gauge { scale: 1 }; 19];
            let bytes = encode(&META, BlockContent::Rows(&rows(&table, 19)), &kinds, LEVEL_SEALED);
            let group = Block::open(BlockData::Memory(&bytes)).unwrap().decode_group(1).unwrap();
            let bounds = TimeRange::new(ends[0].get(&table).0, ends[1].get(&table).0);

            let mut found = GatheredSeries::default();
            group.push_samples(17, kinds[17], bounds, &mut found).unwrap();

            let found: Vec<_> = found.iter().map(|it| (it.time_ms, it.value.to_bits())).collect();
            let within = table.iter().filter(|(time, _)| bounds.contains(*time));
            let wanted: Vec<_> = within
                .filter_map(|(time, row)| Some((*time, kinds[17].value(row[17]?).to_bits())))
                .collect();
            prop_assert_eq!(found, wanted);
        }

        #[test]
        fn every_flip_and_cut_is_an_error_and_never_a_panic(
            table in table(), at in any::<prop::sample::Index>(), bit in 0..8_u8,
        ) {
            let rows = rows(&table, 19);
            let kinds = [ColumnKind::Float; 19];
            let bytes = encode(&META, BlockContent::Rows(&rows), &kinds, LEVEL_SEALED);
            let at = at.index(bytes.len());
            let mut bad = bytes.clone();
            bad[at] ^= 1 << bit;
            let check = |b: &[u8]| Block::open(BlockData::Memory(b)).and_then(|b| b.check());
            prop_assert!(check(&bad).is_err());
            prop_assert!(check(&bytes[..at]).is_err());
            prop_assert!(check(&bytes).is_ok());
        }

        #[test]
        fn rubbish_behind_right_checksums_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let read = ColumnBytes { bytes: &bytes, bits: bytes.get(30..).unwrap_or(&[]) };
            let _ = take_values(read, 30, usize::MAX, |_| Some(read), &mut |_| ());
            let _ = take_times(&mut ByteCursor(&bytes), 1 << 40);
        }
    }
}
