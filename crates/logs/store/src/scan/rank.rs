//! Ranks, which let one piece of code serve both directions, and the part of the order that a scan still wants.

use super::request::{ScanOrder, ScanRequest};
use crate::chunk::{ChunkInfo, TimeBounds};
use std::ops::Range;
use strobe_wire::logs::{EntryKey, LogSourceId};

/// A place in a scan's order. Lower ranks come first: in a backward scan, all bits of the key are inverted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Rank(EntryKey);

/// The timestamps and ranks that are wanted.
#[derive(Clone, Debug)]
pub(crate) struct ScanWindow {
    pub(crate) time_ns: Range<i64>,
    is_backward: bool,
    after: Option<Rank>,
    through: Option<Rank>,
}

impl ScanWindow {
    pub(crate) fn new(time_ns: Range<i64>) -> Self {
        Self { time_ns, is_backward: false, after: None, through: None }
    }

    pub(crate) fn of(request: &ScanRequest<'_>) -> Self {
        let is_backward = request.order == ScanOrder::Backward;
        let mut window = Self { is_backward, ..Self::new(request.time_ns.clone()) };
        if let Some(after) = request.after {
            window.start_after(window.rank(after));
        }
        window
    }

    pub(crate) fn start_after(&mut self, rank: Rank) {
        self.after = Some(rank);
        self.narrow_time(rank, !self.is_backward);
    }

    pub(crate) fn end_at(&mut self, rank: Rank) {
        self.through = Some(rank);
        self.narrow_time(rank, self.is_backward);
    }

    #[inline]
    pub(crate) fn rank(&self, key: EntryKey) -> Rank {
        if !self.is_backward {
            return Rank(key);
        }
        Rank(EntryKey { time_ns: !key.time_ns, source: LogSourceId(!key.source.0), end: !key.end })
    }

    #[inline]
    pub(crate) fn contains(&self, key: EntryKey) -> bool {
        let rank = self.rank(key);
        self.time_ns.contains(&key.time_ns)
            && self.after.is_none_or(|after| rank > after)
            && !self.is_past(rank)
    }

    #[inline]
    pub(crate) fn is_past(&self, rank: Rank) -> bool {
        self.through.is_some_and(|through| rank > through)
    }

    pub(crate) fn overlaps(&self, chunk: &ChunkInfo) -> bool {
        let [first, last] = self.chunk_ranks(chunk);
        chunk.times.overlaps(&self.time_ns)
            && self.after.is_none_or(|after| last > after)
            && !self.is_past(first)
    }

    /// Returns the lowest and the highest rank that an entry of the chunk can have.
    pub(crate) fn chunk_ranks(&self, chunk: &ChunkInfo) -> [Rank; 2] {
        let source = chunk.origin.source;
        let low = EntryKey { time_ns: chunk.times.min_ns, source, end: chunk.positions.start };
        let high = EntryKey { time_ns: chunk.times.max_ns, source, end: chunk.positions.end };
        if self.is_backward { [high, low] } else { [low, high] }.map(|key| self.rank(key))
    }

    /// Returns the lowest rank that an entry within these times can have.
    pub(crate) fn first_rank(&self, times: TimeBounds) -> Rank {
        let time_ns = if self.is_backward { !times.max_ns } else { times.min_ns };
        Rank(EntryKey { time_ns, source: LogSourceId(0), end: 0 })
    }

    fn narrow_time(&mut self, rank: Rank, is_oldest: bool) {
        let time_ns = if self.is_backward { !rank.0.time_ns } else { rank.0.time_ns };
        if is_oldest {
            self.time_ns.start = self.time_ns.start.max(time_ns);
        } else {
            self.time_ns.end = self.time_ns.end.min(time_ns.saturating_add(1));
        }
    }
}
