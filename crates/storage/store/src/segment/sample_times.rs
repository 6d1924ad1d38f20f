//! The times of the samples that a rollup block counts, by which a sample that arrives again is recognised, and
//! the later of two rows' last values is known.
//!
//! ```text
//! chunk: lists varint, (count varint, length varint, times as deltas of deltas)…, columns varint, each one's list varint…
//! ```
//!
//! The chunk follows its block, and the footer does not list it. Only rollups of remote-write have one, since
//! agents' frames are deduplicated by their numbers. The series of one scrape share a list, and regular times
//! compress to a few bytes.
//!
//! In Redis the times are a trailer of the block's value, which earlier versions ignore:
//!
//! ```text
//! trailer: CRC32C of the rest u32, length of the chunk u32, the chunk as a zstd frame
//! ```
//!
//! Every listed sample is counted. The reverse need not hold: a block may have been extended from one without times.

use super::format::PACKED_BYTES_MAX;
use super::step_times::{GroupStepTimes, StepTimes};
use crate::DecodeError;
use crate::block::GROUP_COLUMNS;
use crate::block::codec::{ByteCursor, put_times, put_varint, take_times};
use crate::block::encode::LEVEL_SEALED;
use std::collections::HashMap;
use std::sync::Arc;

/// Ascending times for each column. Stale markers are left out.
#[derive(Debug, Default)]
pub(crate) struct SampleTimes {
    columns: Vec<Arc<[i64]>>,
    /// The distinct lists, numbered in the order in which they first occur. Only used while writing.
    numbers: HashMap<Arc<[i64]>, usize>,
    distinct_times: usize,
}

impl SampleTimes {
    /// Adds the next column's times, in any order. Beyond [`TIMES_MAX`], a new list is stored as empty.
    pub(crate) fn push(&mut self, mut times: Vec<i64>) {
        times.sort();
        times.dedup();
        if TIMES_MAX < self.distinct_times + times.len() && !self.numbers.contains_key(&*times) {
            times.clear();
        }

        let known = self.numbers.get_key_value(&*times).map(|(list, _)| Arc::clone(list));
        let list = known.unwrap_or_else(|| {
            let list: Arc<[i64]> = times.into();
            self.distinct_times += list.len();
            self.numbers.insert(Arc::clone(&list), self.numbers.len());
            list
        });
        self.columns.push(list);
    }

    pub(crate) fn column(&self, column: usize) -> &[i64] {
        self.columns.get(column).map_or(&[], |list| list)
    }

    pub(crate) fn columns(&self) -> &[Arc<[i64]>] {
        &self.columns
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.columns.iter().all(|list| list.is_empty())
    }

    /// Encodes what [`Self::push`] has added.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut lists: Vec<_> = self.numbers.iter().collect();
        lists.sort_by_key(|(_, number)| **number);

        let mut out = Vec::new();
        put_varint(&mut out, lists.len() as u64);
        for (list, _) in lists {
            put_varint(&mut out, list.len() as u64);
            let mut times = Vec::new();
            put_times(&mut times, list);
            put_varint(&mut out, times.len() as u64);
            out.extend(times);
        }
        put_varint(&mut out, self.columns.len() as u64);
        for list in &self.columns {
            put_varint(&mut out, self.numbers.get(list).map_or(0, |number| *number as u64));
        }
        out
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let EncodedTimes { lists, columns } = EncodedTimes::split(bytes)?;
        let lists = lists.iter().map(|list| list.decode().map(Arc::from));
        let lists: Vec<Arc<[i64]>> = lists.collect::<Result<_, _>>()?;

        let list =
            |number: &usize| lists.get(*number).cloned().ok_or(DecodeError::Malformed(NO_LIST));
        Ok(Self { columns: columns.iter().map(list).collect::<Result<_, _>>()?, ..Self::default() })
    }

    /// Decodes the steps of the series in the `group`th group of columns.
    pub(super) fn decode_steps(
        bytes: &[u8],
        group: usize,
        step_ms: u32,
    ) -> Result<GroupStepTimes, DecodeError> {
        let EncodedTimes { lists, columns } = EncodedTimes::split(bytes)?;
        let mut steps = Vec::new();
        for equal in columns
            .chunks(GROUP_COLUMNS)
            .nth(group)
            .ok_or(DecodeError::Malformed(NO_LIST))?
            .chunk_by(usize::eq)
        {
            let times = lists.get(equal[0]).ok_or(DecodeError::Malformed(NO_LIST))?.decode()?;
            steps.extend(std::iter::repeat_n(StepTimes::new(&times, step_ms), equal.len()));
        }
        Ok(GroupStepTimes(steps))
    }

    /// Decodes the times of one column alone.
    pub(super) fn decode_column(bytes: &[u8], column: usize) -> Result<Vec<i64>, DecodeError> {
        let EncodedTimes { lists, columns } = EncodedTimes::split(bytes)?;
        columns
            .get(column)
            .and_then(|number| lists.get(*number))
            .ok_or(DecodeError::Malformed(NO_LIST))?
            .decode()
    }
}

/// A chunk whose lists are not decoded yet.
struct EncodedTimes<'a> {
    lists: Vec<EncodedList<'a>>,
    /// Each column's index into `lists`.
    columns: Vec<usize>,
}

struct EncodedList<'a> {
    count: usize,
    bytes: &'a [u8],
}

impl<'a> EncodedTimes<'a> {
    fn split(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        let mut cursor = ByteCursor(bytes);
        let size = |number: u64| usize::try_from(number).map_err(DecodeError::from);

        // Each item takes at least a byte, so a false count ends with the input.
        let mut lists = Vec::new();
        for _ in 0..cursor.varint()? {
            let count = size(cursor.varint()?)?;
            let length = size(cursor.varint()?)?;
            lists.push(EncodedList { count, bytes: cursor.slice(length)? });
        }
        let mut columns = Vec::new();
        for _ in 0..cursor.varint()? {
            columns.push(size(cursor.varint()?)?);
        }
        Ok(Self { lists, columns })
    }
}

impl EncodedList<'_> {
    fn decode(&self) -> Result<Vec<i64>, DecodeError> {
        take_times(&mut ByteCursor(self.bytes), self.count)
    }
}

/// Returns the trailer that carries a chunk to Redis.
pub(super) fn encode_trailer(chunk: &[u8]) -> Option<Vec<u8>> {
    let length = u32::try_from(chunk.len()).ok()?.to_le_bytes();
    let frame = zstd::bulk::compress(chunk, LEVEL_SEALED).ok()?;
    let crc = crc32c::crc32c_append(crc32c::crc32c(&length), &frame);
    Some([&crc.to_le_bytes()[..], &length, &frame].concat())
}

/// Returns the times of one column, or `None` if the trailer is empty or damaged.
pub(crate) fn column_in_trailer(trailer: &[u8], column: usize) -> Option<Vec<i64>> {
    let (crc, rest) = trailer.split_first_chunk::<4>()?;
    if *crc != crc32c::crc32c(rest).to_le_bytes() {
        return None;
    }

    let (length, frame) = rest.split_first_chunk::<4>()?;
    let length = (u32::from_le_bytes(*length) as usize).min(PACKED_BYTES_MAX);
    SampleTimes::decode_column(&zstd::bulk::decompress(frame, length).ok()?, column).ok()
}

/// Returns the latest of the ascending `times` in `(end_ms - step_ms, end_ms]`.
pub(crate) fn latest_in_step(times: &[i64], end_ms: i64, step_ms: i64) -> Option<i64> {
    let last = times.partition_point(|time| *time <= end_ms).checked_sub(1)?;
    times.get(last).copied().filter(|time| end_ms - step_ms < *time)
}

const NO_LIST: &str = "a list of times is missing";
/// The bound for one block, 16 MiB of memory: a day of 360 series that each have their own times, 15 s apart.
const TIMES_MAX: usize = 2 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    #[test]
    fn series_of_one_scrape_share_their_times() {
        let mut times = SampleTimes::default();
        (0..400).for_each(|_| times.push((0..240).map(|scrape| scrape * 15_000).collect()));
        assert!(times.encode().len() < 700, "{}", times.encode().len());
    }

    #[test]
    fn a_trailer_gives_the_times_back_unless_it_is_damaged() {
        let mut times = SampleTimes::default();
        times.push(vec![1, 2]);
        times.push(vec![5, 7, 20]);
        let mut trailer = encode_trailer(&times.encode()).unwrap();
        assert_eq!(column_in_trailer(&trailer, 1), Some(vec![5, 7, 20]));

        *trailer.last_mut().unwrap() ^= 1;
        assert_eq!(column_in_trailer(&trailer, 1), None);
    }

    proptest! {
        #[test]
        fn times_are_read_back(columns in vec(btree_set(any::<i64>(), 0..4), 0..6)) {
            let mut times = SampleTimes::default();
            columns.iter().for_each(|column| times.push(column.iter().rev().copied().collect()));

            let read = SampleTimes::decode(&times.encode()).unwrap();
            for (index, column) in columns.iter().enumerate() {
                prop_assert!(read.column(index).iter().eq(column));
                prop_assert!(SampleTimes::decode_column(&times.encode(), index).unwrap().iter().eq(column));
            }
        }

        #[test]
        fn any_bytes_give_an_error_or_no_more_columns_than_bytes(bytes in vec(any::<u8>(), 0..40)) {
            let columns = SampleTimes::decode(&bytes).map_or(0, |times| times.columns.len());
            prop_assert!(columns <= bytes.len());
        }
    }
}
