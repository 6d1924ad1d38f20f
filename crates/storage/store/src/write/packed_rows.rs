//! A section's newest rows, each kept as its difference from the row before.
//!
//! Most series stand still from one second to the next and the others move little, so a row takes about a tenth
//! of its plain size. The form exists only in memory.
//!
//! ```text
//! record: length u32 │ time i64 │ width u8 │ has gaps u8 │ changed bitmap │ (validity bitmap) │ differences
//! ```
//!
//! A difference is zigzagged and `width` bytes long, and only changed columns have one. So one column is read
//! without decoding the others: its place is the number of changed columns before it.

use crate::TimeRange;
use crate::block::{RowTable, Sample, unzigzag, zigzag};

/// Rows in the order of their arrival.
#[derive(Debug, Clone)]
pub(crate) struct PackedRows {
    columns: usize,
    count: usize,
    /// From the earliest row to the latest.
    span: TimeRange,
    records: Vec<u8>,
    /// The values of the last row, or nothing if there is none.
    last_values: Vec<u64>,
}

/// One row with all its values.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlainRow<'a> {
    pub(crate) time_ms: i64,
    pub(crate) values: &'a [u64],
    /// A bitmap of the columns that have a value, or `None` if all have one.
    pub(crate) valid: Option<&'a [u8]>,
}

/// The parts of one record.
struct RowRecord<'a> {
    time_ms: i64,
    width: usize,
    changed: &'a [u8],
    valid: Option<&'a [u8]>,
    differences: &'a [u8],
}

impl PackedRows {
    pub(crate) fn new(columns: usize) -> Self {
        Self {
            columns,
            count: 0,
            span: TimeRange::EMPTY,
            records: Vec::new(),
            last_values: Vec::new(),
        }
    }

    pub(crate) fn of(table: &RowTable) -> Self {
        let mut rows = Self::new(table.columns);
        rows.append(table);
        rows
    }

    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Returns the memory that its rows take.
    pub(crate) fn bytes(&self) -> usize {
        self.records.len() + size_of_val(self.last_values.as_slice())
    }

    pub(crate) fn may_have_rows_in(&self, range: TimeRange) -> bool {
        0 < self.count && range.overlaps(self.span.start_ms, self.span.end_ms)
    }

    /// Appends raw values and their validity bitmap.
    pub(crate) fn push(&mut self, time_ms: i64, values: &[u64], valid: &[u8]) {
        let stride = self.stride();
        assert!(values.len() == self.columns && valid.len() == stride);
        self.last_values.resize(self.columns, 0);

        // The record's length is worked out first, so that the buffer grows only once.
        let (mut changes, mut all_bits) = (0, 0);
        for (value, last) in values.iter().zip(&self.last_values) {
            changes += usize::from(value != last);
            all_bits |= difference(*value, *last);
        }
        let width = 8 - u8::try_from(all_bits.leading_zeros() / 8).unwrap_or(0);
        let gaps = if is_complete(valid, self.columns) { &[] } else { valid };
        let length = HEADER_BYTES + stride + gaps.len() + changes * usize::from(width);

        let start = self.records.len();
        self.make_room(length + WORD_BYTES);
        self.records.extend(u32::try_from(length).expect("columns are bounded").to_le_bytes());
        self.records.extend(time_ms.to_le_bytes());
        self.records.extend([width, u8::from(!gaps.is_empty())]);
        self.records.resize(start + length + WORD_BYTES, 0);

        // Each difference is written as a whole word, and the next one overwrites the excess. That needs no
        // branch, which would be mispredicted for every other column.
        let (changed, rest) = self.records[start + HEADER_BYTES..].split_at_mut(stride);
        let (validity, differences) = rest.split_at_mut(gaps.len());
        validity.copy_from_slice(gaps);
        let mut at = 0;
        for (bits, (values, lasts)) in
            changed.iter_mut().zip(values.chunks(8).zip(self.last_values.chunks(8)))
        {
            for (bit, (value, last)) in values.iter().zip(lasts).enumerate() {
                let word = difference(*value, *last).to_le_bytes();
                differences[at..at + WORD_BYTES].copy_from_slice(&word);
                at += usize::from(value != last) * usize::from(width);
                *bits |= u8::from(value != last) << bit;
            }
        }

        self.records.truncate(start + length);
        self.last_values.copy_from_slice(values);
        self.span = self.span.widened(time_ms, time_ms);
        self.count += 1;
    }

    /// Appends a table with the same number of columns.
    pub(crate) fn append(&mut self, table: &RowTable) {
        assert!(table.columns == self.columns);
        let (columns, stride) = (self.columns, self.stride());
        for (row, time_ms) in table.times.iter().enumerate() {
            let values = &table.values[row * columns..][..columns];
            self.push(*time_ms, values, &table.valid[row * stride..][..stride]);
        }
    }

    /// Removes all rows and returns them. The buffers stay, since the next rows need as much.
    pub(crate) fn take(&mut self) -> RowTable {
        let mut table = RowTable::with_capacity(self.columns, self.count);
        let complete = complete_bitmap(self.columns);
        self.each_row(|row| {
            table.push_plain(row.time_ms, row.values, row.valid.unwrap_or(&complete));
        });

        // A flood of rows must not leave its buffer behind.
        self.records.shrink_to(self.records.len().min(KEPT_BYTES_MAX) * 5 / 4);
        self.records.clear();
        self.last_values.clear();
        (self.count, self.span) = (0, TimeRange::EMPTY);
        table
    }

    /// Visits the rows in order.
    pub(crate) fn each_row(&self, mut visit: impl FnMut(PlainRow<'_>)) {
        let mut values = vec![0_u64; self.columns];
        for record in self.records() {
            let mut rank = 0;
            for (values, mut bits) in values.chunks_mut(8).zip(record.changed.iter().copied()) {
                while bits != 0 {
                    let value = &mut values[bits.trailing_zeros() as usize];
                    *value = value.wrapping_add_signed(record.difference(rank));
                    rank += 1;
                    bits &= bits - 1;
                }
            }
            visit(PlainRow { time_ms: record.time_ms, values: &values, valid: record.valid });
        }
    }

    pub(crate) fn times(&self) -> impl Iterator<Item = i64> {
        self.records().map(|record| record.time_ms)
    }

    /// Returns the samples of a column within a range, in the order of the rows.
    pub(crate) fn column(
        &self,
        column: usize,
        range: TimeRange,
    ) -> impl Iterator<Item = Sample<u64>> {
        let rows = if column < self.columns { self.count } else { 0 };
        let mut value = 0_u64;

        self.records().take(rows).filter_map(move |record| {
            if has_bit(record.changed, column) {
                let rank = bits_before(record.changed, column);
                value = value.wrapping_add_signed(record.difference(rank));
            }
            let has_value = record.valid.is_none_or(|valid| has_bit(valid, column));
            let time_ms = record.time_ms;
            (has_value && range.contains(time_ms)).then_some(Sample { time_ms, value })
        })
    }

    fn records(&self) -> impl Iterator<Item = RowRecord<'_>> {
        let (mut unread, stride) = (self.records.as_slice(), self.stride());

        std::iter::from_fn(move || {
            let (length, rest) = unread.split_first_chunk()?;
            let (time, rest) = rest.split_first_chunk()?;
            let (&[width, has_gaps], rest) = rest.split_first_chunk()?;
            let (changed, rest) = rest.split_at(stride);
            let (valid, differences) = rest.split_at(usize::from(has_gaps) * stride);
            unread = &unread[u32::from_le_bytes(*length) as usize..];

            let (time_ms, valid) = (i64::from_le_bytes(*time), (has_gaps == 1).then_some(valid));
            Some(RowRecord { time_ms, width: usize::from(width), changed, valid, differences })
        })
    }

    /// Grows the buffer by a quarter at least. Doubling would leave a third of a fleet's buffers unused.
    fn make_room(&mut self, bytes: usize) {
        if self.records.capacity() - self.records.len() < bytes {
            self.records.reserve_exact(bytes.max(self.records.len() / 4));
        }
    }

    fn stride(&self) -> usize {
        self.columns.div_ceil(8)
    }
}

impl PlainRow<'_> {
    pub(crate) fn value(&self, column: usize) -> Option<u64> {
        let value = self.values.get(column).copied();
        value.filter(|_| self.valid.is_none_or(|valid| has_bit(valid, column)))
    }
}

impl RowRecord<'_> {
    /// Returns the difference of the changed column that has `rank` others before it.
    fn difference(&self, rank: usize) -> i64 {
        // `differences` reaches to the end of the buffer, so nearly always a whole word can be read.
        let bytes = &self.differences[rank * self.width..];
        let word = bytes.first_chunk().copied().unwrap_or_else(|| {
            let mut word = [0; WORD_BYTES];
            word[..bytes.len()].copy_from_slice(bytes);
            word
        });
        unzigzag(u64::from_le_bytes(word) & u64::MAX >> (64 - 8 * self.width))
    }
}

/// Returns the validity bitmap of a row in which every column has a value.
pub(crate) fn complete_bitmap(columns: usize) -> Vec<u8> {
    complete_bytes(columns).collect()
}

fn is_complete(valid: &[u8], columns: usize) -> bool {
    valid.iter().copied().eq(complete_bytes(columns))
}

fn complete_bytes(columns: usize) -> impl Iterator<Item = u8> {
    (0..columns.div_ceil(8)).map(move |byte| u8::MAX >> (8 * (byte + 1)).saturating_sub(columns))
}

fn difference(value: u64, last: u64) -> u64 {
    zigzag(value.wrapping_sub(last).cast_signed())
}

fn has_bit(bitmap: &[u8], index: usize) -> bool {
    bitmap[index / 8] >> (index % 8) & 1 == 1
}

/// Counts the set bits below `index`.
fn bits_before(bitmap: &[u8], index: usize) -> usize {
    let (words, bytes) = bitmap[..index / 8].as_chunks();
    let in_words: u32 = words.iter().map(|word| u64::from_le_bytes(*word).count_ones()).sum();
    let partial = u64::from(bitmap[index / 8] & !(u8::MAX << (index % 8)));
    let rest = bytes.iter().fold(partial, |rest, byte| rest << 8 | u64::from(*byte));
    (in_words + rest.count_ones()) as usize
}

/// Length, time, width and the flag for gaps.
const HEADER_BYTES: usize = 4 + 8 + 1 + 1;
const WORD_BYTES: usize = 8;
/// A minute of a section in which a thousand columns move.
const KEPT_BYTES_MAX: usize = 256 << 10;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const ALWAYS: TimeRange = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };

    #[test]
    fn a_row_in_which_a_third_moves_takes_a_tenth_of_its_plain_size() {
        let (mut plain, valid) = (RowTable::new(112), complete_bitmap(112));
        for second in 0..60 {
            let value =
                |column: u64| (column << 20) + u64::from(column.is_multiple_of(3)) * 50 * second;
            let values: Vec<u64> = (0..112).map(value).collect();
            plain.push_plain(1000 * second.cast_signed(), &values, &valid);
        }

        let bytes = PackedRows::of(&plain).bytes();
        assert!(bytes * 10 < 60 * 112 * 8, "{bytes}");
    }

    fn tables() -> impl Strategy<Value = RowTable> {
        let value = prop_oneof![3 => Just(7_u64), 2 => 0..300_u64, 1 => any::<u64>()];
        (0..150_usize).prop_flat_map(move |columns| {
            let bitmap = prop::collection::vec(any::<u8>(), columns.div_ceil(8));
            let valid = prop_oneof![Just(complete_bitmap(columns)), bitmap];
            let row = (any::<i64>(), prop::collection::vec(value.clone(), columns), valid);
            prop::collection::vec(row, 0..12).prop_map(move |rows| {
                let mut table = RowTable::new(columns);
                rows.iter()
                    .for_each(|(time, values, valid)| table.push_plain(*time, values, valid));
                table
            })
        })
    }

    proptest! {
        #[test]
        fn rows_and_columns_come_back_as_they_were(table in tables()) {
            let mut packed = PackedRows::of(&table);
            for column in 0..table.columns {
                let sample = |(row, time): (usize, &i64)| Some((*time, table.value(row, column)?));
                let wanted: Vec<_> = table.times.iter().enumerate().filter_map(sample).collect();
                let found = packed.column(column, ALWAYS).map(|it| (it.time_ms, it.value));
                prop_assert_eq!(found.collect::<Vec<_>>(), wanted);
            }
            prop_assert_eq!(packed.column(table.columns, ALWAYS).count(), 0);

            // The second time shows that nothing of the first is left.
            for _ in 0..2 {
                prop_assert_eq!(&packed.take(), &table);
                prop_assert_eq!(packed.bytes(), 0);
                packed.append(&table);
            }
        }
    }
}
