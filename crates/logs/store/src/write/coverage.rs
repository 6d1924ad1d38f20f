//! What the store has received: each source's positions.
//!
//! Coverage does not depend on the entries, so what retention or a deletion removed is still refused when it comes
//! again. Forgetting can cause duplicates, but never a loss.

#![deny(clippy::indexing_slicing)]

use crate::chunk::take_source;
use crate::config::{HOUR_NS, SECOND_NS};
use foldhash::HashMap;

use strobe_wire::logs::{LogSourceId, PositionSet, varint};

/// What has been committed.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    sources: HashMap<LogSourceId, SourceState>,
}

#[derive(Debug)]
struct SourceState {
    positions: PositionSet,
    written_ns: i64,
}

impl Coverage {
    pub(crate) fn positions(&self, source: LogSourceId) -> Option<&PositionSet> {
        self.sources.get(&source).map(|state| &state.positions)
    }

    pub(crate) fn source_count(&self) -> usize {
        self.sources.len()
    }

    pub(crate) fn set_positions(
        &mut self,
        source: LogSourceId,
        mut positions: PositionSet,
        written_ns: i64,
    ) {
        // Filling the holes would refuse entries that are yet to come, so the lowest ranges go instead.
        if positions.ranges().len() > RANGES_MAX {
            let all = std::mem::take(&mut positions);
            let kept = all.ranges().iter().skip(all.ranges().len() - RANGES_MAX / 2);
            kept.for_each(|range| positions.insert(range.clone()));
        }
        self.sources.insert(source, SourceState { positions, written_ns });
    }

    /// Adds positions that another store had received by `written_ns`.
    pub(crate) fn add_history(
        &mut self,
        source: LogSourceId,
        added: &PositionSet,
        written_ns: i64,
    ) {
        let mut state = self
            .sources
            .remove(&source)
            .unwrap_or_else(|| SourceState { positions: PositionSet::default(), written_ns });
        added.ranges().iter().for_each(|range| state.positions.insert(range.clone()));
        self.set_positions(source, state.positions, state.written_ns.max(written_ns));
    }

    /// Forgets the sources that are idle for too long. Near the limit, it forgets those idle for the longest too.
    pub(crate) fn forget_sources(&mut self, now_ns: i64) {
        let mut cutoff_ns = now_ns.saturating_sub(SOURCE_MEMORY_NS);
        if let Some(excess) = self.sources.len().checked_sub(SOURCES_MAX / 10 * 9) {
            let mut times: Vec<_> = self.sources.values().map(|state| state.written_ns).collect();
            let (_, &mut needed_ns, _) = times.select_nth_unstable(excess);
            let inactive_ns = now_ns.saturating_sub(HOUR_NS);
            cutoff_ns = cutoff_ns.max(needed_ns.saturating_add(1).min(inactive_ns));
        }
        self.sources.retain(|_, state| state.written_ns >= cutoff_ns);
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut sources: Vec<_> =
            self.sources.iter().map(|(source, state)| (*source, state)).collect();
        sources.sort_unstable_by_key(|(source, _)| *source);
        varint::put(&mut out, sources.len() as u64);
        for (source, state) in sources {
            out.extend_from_slice(&source.0.to_le_bytes());
            varint::put_signed(&mut out, state.written_ns / SECOND_NS);
            varint::put(&mut out, state.positions.ranges().len() as u64);
            let mut end = 0;
            for range in state.positions.ranges() {
                varint::put(&mut out, range.start - end);
                varint::put(&mut out, range.end - range.start);
                end = range.end;
            }
        }

        out
    }

    /// Decodes coverage. No bytes are no coverage.
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let input = &mut bytes;
        let mut coverage = Self::default();
        let count = if input.is_empty() { 0 } else { varint::take(input)? };
        for _ in 0..count {
            let source = take_source(input)?;
            let written_ns = varint::take_signed(input)?.checked_mul(SECOND_NS)?;
            let mut positions = PositionSet::default();
            let mut end = 0_u64;
            for _ in 0..varint::take(input)? {
                let start = end.checked_add(varint::take(input)?)?;
                end = start.checked_add(varint::take(input)?)?;
                positions.insert(start..end);
            }
            coverage.set_positions(source, positions, written_ns);
        }

        // Older versions put the hashes of whole pushes here.
        Some(coverage)
    }
}

pub(super) const SOURCES_MAX: usize = 1_000_000;
const SOURCE_MEMORY_NS: i64 = 90 * 24 * HOUR_NS;
/// For one source. Each failover, and each hole that a deletion left in drained entries, adds one.
const RANGES_MAX: usize = 16_384;
