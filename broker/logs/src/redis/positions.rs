//! Positions of many sources.

use foldhash::HashMap;
use std::ops::Range;
use strobe_log_store::{ScannedEntry, SourceCoverage};
use strobe_wire::logs::{LogRun, LogSourceId, PositionSet};

#[derive(Debug, Default)]
pub(super) struct SourcePositions(HashMap<LogSourceId, PositionSet>);

impl SourcePositions {
    pub(super) fn from_coverage(coverage: Vec<SourceCoverage>) -> Self {
        Self(coverage.into_iter().map(|each| (each.source, each.positions)).collect())
    }

    pub(super) fn to_coverage(&self) -> Vec<SourceCoverage> {
        let sources = self.0.iter();
        sources.map(|(&source, set)| SourceCoverage { source, positions: set.clone() }).collect()
    }

    pub(super) fn add(&mut self, run: &LogRun) {
        self.0.entry(run.source).or_default().insert(run.start..run.end());
    }

    pub(super) fn has_run(&self, run: &LogRun) -> bool {
        self.has(run.source, &(run.start..run.end()))
    }

    pub(super) fn overlaps_run(&self, run: &LogRun) -> bool {
        let set = self.0.get(&run.source);
        set.is_some_and(|set| !set.overlapping(&(run.start..run.end())).is_empty())
    }

    pub(super) fn has_entry(&self, found: &ScannedEntry<'_>) -> bool {
        self.has(found.source, &(found.placed.start..found.placed.end()))
    }

    fn has(&self, source: LogSourceId, wanted: &Range<u64>) -> bool {
        let known = self.0.get(&source).map(|set| set.overlapping(wanted));
        matches!(known, Some([range]) if range.start <= wanted.start && wanted.end <= range.end)
    }
}
