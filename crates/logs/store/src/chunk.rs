//! Chunks: consecutive entries of one source. They are what heads and segment indexes list.

use crate::stream::LogStream;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;
use strobe_wire::logs::{LogEntry, LogSourceId, PositionUnit, varint};

/// Where entries come from.
#[derive(Clone, Debug)]
pub(crate) struct ChunkOrigin {
    pub(crate) stream: Arc<LogStream>,
    pub(crate) source: LogSourceId,
    pub(crate) unit: PositionUnit,
}

/// What is known of a chunk without reading its entries.
#[derive(Clone, Debug)]
pub(crate) struct ChunkInfo {
    pub(crate) origin: ChunkOrigin,
    pub(crate) positions: Range<u64>,
    pub(crate) times: TimeBounds,
    pub(crate) entries: u64,
    pub(crate) text_bytes: u64,
}

/// The oldest and the newest timestamp of some entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TimeBounds {
    pub(crate) min_ns: i64,
    pub(crate) max_ns: i64,
}

impl ChunkOrigin {
    #[inline]
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.source == other.source && self.stream.id == other.stream.id && self.unit == other.unit
    }
}

impl ChunkInfo {
    /// Returns a chunk that has no entries yet.
    pub(crate) fn new(origin: ChunkOrigin, start: u64) -> Self {
        Self {
            origin,
            positions: start..start,
            times: TimeBounds::EMPTY,
            entries: 0,
            text_bytes: 0,
        }
    }

    #[inline]
    pub(crate) fn add(&mut self, entry: &LogEntry<'_>) {
        self.positions.end = self.positions.end.saturating_add(entry.span);
        self.times = self.times.union(TimeBounds::at(entry.time_ns));
        self.entries += 1;
        self.text_bytes += entry.text.len() as u64;
    }

    /// The order of chunks in a segment.
    pub(crate) fn storage_order(&self, other: &Self) -> Ordering {
        let streams = self.origin.stream.storage_order(&other.origin.stream);
        let sources = streams.then(self.origin.source.cmp(&other.origin.source));
        sources.then(self.positions.start.cmp(&other.positions.start))
    }
}

impl TimeBounds {
    pub(crate) const EMPTY: Self = Self { min_ns: i64::MAX, max_ns: i64::MIN };

    #[inline]
    pub(crate) fn at(time_ns: i64) -> Self {
        Self { min_ns: time_ns, max_ns: time_ns }
    }

    #[inline]
    pub(crate) fn union(self, other: Self) -> Self {
        Self { min_ns: self.min_ns.min(other.min_ns), max_ns: self.max_ns.max(other.max_ns) }
    }

    pub(crate) fn overlaps(self, time_ns: &Range<i64>) -> bool {
        self.min_ns.max(time_ns.start) < time_ns.end && self.max_ns >= time_ns.start
    }

    pub(crate) fn is_within(self, time_ns: &Range<i64>) -> bool {
        self.min_ns >= time_ns.start && self.max_ns < time_ns.end
    }

    pub(crate) fn length_ns(self) -> i64 {
        self.max_ns.saturating_sub(self.min_ns)
    }

    /// Appends the bounds, relative to a nearby time.
    pub(crate) fn encode(self, base_ns: i64, out: &mut Vec<u8>) {
        varint::put_signed(out, self.min_ns.wrapping_sub(base_ns));
        varint::put(out, self.max_ns.wrapping_sub(self.min_ns).cast_unsigned());
    }

    pub(crate) fn take(input: &mut &[u8], base_ns: i64) -> Option<Self> {
        let min_ns = base_ns.wrapping_add(varint::take_signed(input)?);
        Some(Self { min_ns, max_ns: min_ns.checked_add_unsigned(varint::take(input)?)? })
    }
}

pub(crate) fn take_source(input: &mut &[u8]) -> Option<LogSourceId> {
    Some(LogSourceId(u128::from_le_bytes(input.split_off(..16)?.try_into().ok()?)))
}

pub(crate) const ALL_TIME: Range<i64> = i64::MIN..i64::MAX;
