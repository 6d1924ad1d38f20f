//! The records in the files of a Prometheus block: `index` (version 2), `chunks/*` and `tombstones`.
//!
//! Each record is followed by its CRC32C, which [`verified`] checks and removes. The other functions take what is left.

#![deny(clippy::indexing_slicing)]

mod bits;
mod chunk;

pub use chunk::{ChunkSamples, decode_chunk, is_known_encoding};

use crate::native_histogram::HistogramError;
use crate::remote_write::WrittenLabel;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use strobe_wire::logs::varint;

/// Why a record cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TsdbError {
    #[error("a checksum is wrong")]
    Checksum,
    #[error("a record is malformed")]
    Malformed,
    #[error("chunk encoding {0} is not supported")]
    Encoding(u8),
    #[error("a native histogram cannot be stored: {0}")]
    Histogram(#[from] HistogramError),
}

/// An entry of the index.
#[derive(Debug)]
pub struct IndexedSeries<'s> {
    pub labels: Vec<WrittenLabel<'s>>,
    /// The chunks that overlap the time asked for: the file's index in the upper half, and the offset in the lower.
    pub chunks: Vec<u64>,
}

/// Removes the checksum from the end of a record.
///
/// # Errors
/// It does not match.
pub fn verified(record: &[u8]) -> Result<&[u8], TsdbError> {
    let (body, sum) = record.split_last_chunk().ok_or(TsdbError::Malformed)?;
    if crc32c::crc32c(body) == u32::from_be_bytes(*sum) {
        Ok(body)
    } else {
        Err(TsdbError::Checksum)
    }
}

/// Reads the texts to which labels refer by position.
#[must_use]
pub fn read_symbols(table: &[u8]) -> Option<Vec<Box<str>>> {
    let (count, mut rest) = table.split_first_chunk()?;
    (0..u32::from_be_bytes(*count))
        .map(|_| Some(String::from_utf8_lossy(varint::take_bytes(&mut rest)?).into()))
        .collect()
}

/// Reads one entry of the index.
#[must_use]
pub fn read_series<'s>(
    mut entry: &[u8],
    symbols: &'s [Box<str>],
    times: &RangeInclusive<i64>,
) -> Option<IndexedSeries<'s>> {
    let entry = &mut entry;
    let symbol = |entry: &mut &[u8]| symbols.get(usize::try_from(varint::take(entry)?).ok()?);
    let labels = (0..varint::take(entry)?)
        .map(|_| Some(WrittenLabel { name: symbol(entry)?, value: symbol(entry)? }));
    let mut series = IndexedSeries { labels: labels.collect::<Option<_>>()?, chunks: Vec::new() };

    // All but the first chunk's start and position are differences.
    let mut end_ms = 0_i64;
    let mut position = 0_u64;
    for index in 0..varint::take(entry)? {
        let start_ms = if index == 0 {
            varint::take_signed(entry)?
        } else {
            end_ms.wrapping_add_unsigned(varint::take(entry)?)
        };
        end_ms = start_ms.checked_add_unsigned(varint::take(entry)?)?;
        position = if index == 0 {
            varint::take(entry)?
        } else {
            position.checked_add_signed(varint::take_signed(entry)?)?
        };
        if start_ms <= *times.end() && end_ms >= *times.start() {
            series.chunks.push(position);
        }
    }
    Some(series)
}

/// Returns the deleted times of each series, by its offset in the index divided by 16.
#[must_use]
pub fn read_tombstones(mut body: &[u8]) -> Option<HashMap<u64, Vec<RangeInclusive<i64>>>> {
    let mut all: HashMap<_, Vec<_>> = HashMap::new();
    while !body.is_empty() {
        all.entry(varint::take(&mut body)?)
            .or_default()
            .push(varint::take_signed(&mut body)?..=varint::take_signed(&mut body)?);
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_chunk_of_any_bytes_has_the_samples_it_announces_or_fails(encoding in 1..4_u8, count in 0..9_u8, bytes in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..200)) {
            let mut samples = ChunkSamples::default();
            if decode_chunk(&[&[encoding, 0, count][..], &bytes].concat(), &mut samples).is_ok() {
                prop_assert_eq!(samples.floats.len() + samples.histograms.len(), usize::from(count));
            }
            drop((read_symbols(&bytes), read_tombstones(&bytes), read_series(&bytes, &["a".into()], &(0..=9))));
        }
    }
}
