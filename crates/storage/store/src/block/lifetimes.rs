//! When each column of a block has its first and its last sample.

use super::{Block, CachedBytes, GROUP_COLUMNS};
use crate::{DecodeError, TimeRange};

#[derive(Debug)]
pub(crate) enum ColumnLifetimes {
    /// Every column has a sample in every row.
    Shared(TimeRange),
    ByColumn(Vec<TimeRange>),
}

impl ColumnLifetimes {
    pub(crate) fn of(block: &Block<'_>) -> Result<Self, DecodeError> {
        if block.has_own_times {
            let mut spans = vec![TimeRange::EMPTY; block.columns];
            for (index, spans) in spans.chunks_mut(GROUP_COLUMNS).enumerate() {
                let group = block.decode_group(index)?;
                for (span, column) in spans.iter_mut().zip(index * GROUP_COLUMNS..) {
                    group
                        .column(column, &mut |time_ms, _| *span = span.widened(time_ms, time_ms))?;
                }
            }
            return Ok(Self::ByColumn(spans));
        }

        let whole = TimeRange::new(block.first_ms, block.last_ms);
        let validity = block.validity()?;
        if validity.is_empty() {
            return Ok(Self::Shared(whole));
        }
        let times = block.times()?;
        let span_of = |bitmap: &Vec<u8>| {
            let mut rows = (0..times.len()).filter(|row| bitmap[row / 8] >> (row % 8) & 1 == 1);
            TimeRange::spanning(
                [rows.next(), rows.next_back()].into_iter().flatten().map(|row| times[row]),
            )
        };
        Ok(Self::ByColumn(
            validity.iter().map(|bitmap| bitmap.as_ref().map_or(whole, span_of)).collect(),
        ))
    }

    pub(crate) fn of_column(&self, column: usize) -> TimeRange {
        match self {
            Self::Shared(span) => *span,
            Self::ByColumn(spans) => spans.get(column).copied().unwrap_or(TimeRange::EMPTY),
        }
    }
}

impl CachedBytes for ColumnLifetimes {
    fn bytes(&self) -> usize {
        128 + if let Self::ByColumn(spans) = self { size_of_val(&spans[..]) } else { 0 }
    }
}
