//! Which positions each broker holds, and which of them it answers for.

use super::encoding::encode_fields;
use super::task::{BrokerTask, LocalScan, TaskKind};
use crate::error::LogQueryError;
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_log_store::SourceCoverage;
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogSourceId, PositionSet};

/// Asks for the positions that a broker holds of some streams.
#[derive(Clone)]
pub(crate) struct CoverageTask {
    pub(crate) matchers: Vec<LabelMatcher>,
    pub(crate) time_ns: Range<i64>,
    /// The only sources that are wanted, sorted.
    pub(crate) sources: Option<Vec<LogSourceId>>,
}

/// Positions of any sources. No set is empty.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct CoverageMap(pub(crate) BTreeMap<LogSourceId, PositionSet>);

/// The positions that each broker answers for, by its id. No position is in two shares.
#[derive(Default)]
pub(crate) struct BrokerShares(pub(crate) BTreeMap<u64, CoverageMap>);

encode_fields!(CoverageTask: matchers, time_ns, sources);

impl BrokerTask for CoverageTask {
    const KIND: TaskKind = TaskKind::Coverage;
    type Answer = Vec<SourceCoverage>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let mut held = local.coverage(&self.matchers, self.time_ns.clone())?;
        if let Some(sources) = &self.sources {
            held.retain(|coverage| sources.binary_search(&coverage.source).is_ok());
        }
        Ok(held)
    }
}

impl CoverageMap {
    pub(crate) fn insert(&mut self, source: LogSourceId, positions: Range<u64>) {
        if !positions.is_empty() {
            self.0.entry(source).or_default().insert(positions);
        }
    }

    pub(crate) fn insert_all(&mut self, source: LogSourceId, positions: &PositionSet) {
        positions.ranges().iter().for_each(|range| self.insert(source, range.clone()));
    }

    pub(crate) fn overlaps(&self, held: &SourceCoverage) -> bool {
        let Some(known) = self.0.get(&held.source) else { return false };
        held.positions.ranges().iter().any(|range| !known.overlapping(range).is_empty())
    }

    /// Returns the positions of `held` that are not in this map.
    pub(crate) fn missing_of(&self, held: &[SourceCoverage]) -> Self {
        let mut missing = Self::default();
        for SourceCoverage { source, positions } in held {
            for range in positions.ranges() {
                let known = self.0.get(source).map_or(&[][..], |known| known.overlapping(range));
                let mut from = range.start;
                for known in known {
                    missing.insert(*source, from..known.start);
                    from = known.end;
                }
                missing.insert(*source, from..range.end);
            }
        }
        missing
    }

    pub(crate) fn into_list(self) -> Vec<SourceCoverage> {
        self.0.into_iter().map(|(source, positions)| SourceCoverage { source, positions }).collect()
    }
}

impl BrokerShares {
    /// Gives each position to the broker with the lowest id that holds it.
    pub(crate) fn divide(held: &BTreeMap<u64, Vec<SourceCoverage>>) -> Self {
        let mut taken = CoverageMap::default();
        let shares = held.iter().map(|(&broker, held)| {
            let share = taken.missing_of(held);
            share.0.iter().for_each(|(&source, positions)| taken.insert_all(source, positions));
            (broker, share)
        });
        Self(shares.collect())
    }

    /// Returns the shares of all brokers but one.
    ///
    /// The overlaps alone would not do: during a drain, a broker receives copies between the two rounds.
    pub(crate) fn excluded_at(&self, broker: u64) -> Vec<SourceCoverage> {
        let mut excluded = CoverageMap::default();
        for (_, share) in self.0.iter().filter(|(id, _)| **id != broker) {
            share.0.iter().for_each(|(&source, positions)| excluded.insert_all(source, positions));
        }
        excluded.into_list()
    }
}
