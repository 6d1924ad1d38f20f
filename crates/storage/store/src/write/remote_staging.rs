//! Remote-write in memory: series that come one by one become rows that share their times.
//!
//! ```text
//! samples ──▶ a column each ── FOLD_ROWS of one ──▶ fold ──▶ rows of a section, as a host's are
//!                  │                                 └─ left: times that no other series has
//!                  └── seal ──▶ a block of columns with their own times
//! ```
//!
//! All samples of one scrape of a (job, instance) have the same time. A *fold* gathers a source's columns
//! that have the same times, or a subset of them, into one section with one time column. That takes a tenth
//! of the memory, and is read like a host's section. A row may arrive in parts, with a fold between two
//! requests; [`crate::block::RowTable::sort`] merges the parts.
//!
//! An ordinary fold takes what arrived after the newest seal began, and a seal folds what arrived before.
//! So both know which WAL files the rows are in ([`SealBoundary`]).
//!
//! The section that a column was folded into is its *home*. A selection finds the series there, and
//! searches the staged columns only if some have no home yet.

mod fold;

pub(crate) use fold::seal;

use super::head::SourceState;
use super::name_sizes::staged_bytes;
use super::revision::{Revision, WriteMark};
use super::seal_boundary::SealBoundary;
use super::section::HeadSection;
use super::spill::SpillFile;
use crate::TimeRange;
use crate::block::Sample;
use crate::names::{NameRef, SeriesKey};
use foldhash::HashSet;
use indexmap::IndexMap;
use std::collections::BTreeMap;
use strobe_wire::schema::STALE;

/// A source's remote-write series, with their samples that are not in a section yet.
#[derive(Debug, Default)]
pub(crate) struct RemoteStaging {
    /// A series' position is its *slot*. Slots change when series are dropped.
    columns: IndexMap<SeriesKey, StagedSeries, foldhash::fast::RandomState>,
    /// Their memory, as by [`staged_bytes`].
    series_bytes: usize,
    sample_count: usize,
    /// How many of them have no home.
    homeless: usize,
    /// The sum of their metrics' hashes, which is the same for the new pods of one program.
    homeless_hash: u64,
    /// Changes whenever series are dropped.
    pruned: Revision,
}

/// The samples of one series since its last fold, in arrival order.
#[derive(Debug, Default)]
struct StagedSeries {
    samples: Vec<Sample<u64>>,
    mark: WriteMark,
    boundary: SealBoundary,
    home: Option<u64>,
    home_column: u32,
    /// How many samples the last fold could not align with other series.
    unaligned: usize,
    /// Nothing came since the last seal.
    is_quiet: bool,
}

/// Samples of a series.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IncomingSamples<'a> {
    pub(crate) key: &'a SeriesKey,
    /// Where the series probably is. Any number will do.
    pub(crate) slot: usize,
    pub(crate) samples: &'a [(i64, u64)],
    /// How many seals have begun.
    pub(crate) seals: u64,
}

impl RemoteStaging {
    /// A series' samples that are in no section.
    pub(crate) fn column(&self, name: NameRef<'_>) -> Option<&[Sample<u64>]> {
        // A host stages only `up` and the like. Comparing those is cheaper than hashing a name.
        let found = if self.columns.len() <= COMPARED_SERIES_MAX {
            self.columns.iter().find(|(key, _)| key.view() == name)?.1
        } else {
            self.columns.get(&name)?
        };
        Some(&found.samples)
    }

    /// Counts the samples that have another value than one of the newest that are staged for their time.
    pub(crate) fn count_conflicts(&self, incoming: IncomingSamples<'_>) -> u64 {
        let Some((key, column)) = self.columns.get_index(incoming.slot) else { return 0 };
        let is_repeat = |(time_ms, _): &(i64, u64)| *time_ms <= column.mark.end_ms;
        if !incoming.samples.first().is_some_and(is_repeat) || key != incoming.key {
            return 0;
        }

        let newest = &column.samples[column.samples.len().saturating_sub(FOLD_ROWS)..];
        let conflicts = incoming.samples.iter().filter(|&&(time_ms, value)| {
            let first = newest.iter().find(|staged| staged.time_ms == time_ms);
            first.is_some_and(|it| it.value != value && it.value != STALE && value != STALE)
        });
        conflicts.count() as u64
    }

    /// Returns the staged copy of a key.
    pub(crate) fn key(&self, equal: &SeriesKey) -> Option<SeriesKey> {
        self.columns.get_key_value(equal).map(|(key, _)| key.clone())
    }

    /// Returns how far a series has been written.
    pub(crate) fn mark(&self, name: NameRef<'_>) -> WriteMark {
        // One that is missing may have come and gone since the reader last looked.
        let missing = WriteMark { revision: self.pruned, end_ms: i64::MIN };
        self.columns.get(&name).map_or(missing, |column| column.mark)
    }

    /// Returns the wanted series that cannot be found through a section, unless all their samples lie before or after `range`.
    pub(crate) fn homeless(
        &self,
        range: TimeRange,
        mut is_wanted: impl FnMut(NameRef<'_>) -> bool,
    ) -> Vec<SeriesKey> {
        let TimeRange { start_ms, end_ms } = range;
        let has_begun = |it: &StagedSeries| {
            it.mark.end_ms <= end_ms
                || it.samples.is_empty()
                || it.samples.iter().any(|sample| sample.time_ms <= end_ms)
        };

        // New series are at the end.
        let homeless =
            self.columns.iter().rev().filter(|(_, it)| it.home.is_none()).take(self.homeless);
        homeless
            .filter(|(key, it)| {
                it.mark.end_ms >= start_ms && has_begun(it) && is_wanted(key.view())
            })
            .map(|(key, _)| key.clone())
            .collect()
    }

    /// Returns one of the [`Self::homeless`] for each metric whose hash is not in `seen`, and adds those.
    pub(crate) fn homeless_of_new_metrics(
        &self,
        range: TimeRange,
        seen: &mut HashSet<u64>,
    ) -> Vec<SeriesKey> {
        if self.has_only_seen_metrics(seen) {
            return Vec::new();
        }
        let mut visited = 0;
        let found = self.homeless(range, |name| {
            visited += 1;
            seen.insert(name.metric_hash())
        });
        if visited == self.homeless {
            seen.insert(self.homeless_hash);
        }
        found
    }

    pub(crate) fn has_only_seen_metrics(&self, seen: &HashSet<u64>) -> bool {
        self.homeless == 0 || seen.contains(&self.homeless_hash)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = NameRef<'_>> {
        self.columns.keys().map(SeriesKey::view)
    }

    pub(crate) fn len(&self) -> usize {
        self.columns.len()
    }

    /// Returns the time of the latest sample that any of its series has had.
    pub(crate) fn newest_ms(&self) -> i64 {
        self.columns.values().map(|column| column.mark.end_ms).max().unwrap_or(i64::MIN)
    }

    /// Estimates the memory of the series, beside [`Self::bytes`] of their samples.
    pub(crate) fn series_bytes(&self) -> usize {
        self.series_bytes
    }

    pub(crate) fn bytes(&self) -> usize {
        self.sample_count * 16
    }

    /// Clears the homes that are no longer among `sections`.
    pub(crate) fn forget_missing_homes(&mut self, sections: &BTreeMap<u64, Box<HeadSection>>) {
        for column in self.columns.values_mut() {
            column.home = column.home.filter(|home| sections.contains_key(home));
        }
        self.prune();
    }

    /// Drops series that have neither samples nor a home, and recounts the rest.
    fn prune(&mut self) {
        let count = self.columns.len();
        self.columns.retain(|name, column| {
            let is_kept = !column.samples.is_empty() || column.home.is_some();
            if !is_kept {
                self.series_bytes -= staged_bytes(name.view());
            }
            is_kept
        });
        if self.columns.len() < count {
            self.columns.shrink_to(2 * self.columns.len());
            self.pruned = Revision::next();
        }
        self.sample_count = self.columns.values().map(|column| column.samples.len()).sum();
        let homeless = self.columns.iter().filter(|(_, column)| column.home.is_none());
        self.homeless = homeless.clone().count();
        self.homeless_hash =
            homeless.map(|(key, _)| key.view().metric_hash()).fold(0, u64::wrapping_add);
    }
}

impl StagedSeries {
    /// Samples that came since the newest seal began.
    fn fresh(&self, seals: u64) -> usize {
        let count = self.samples.len();
        count - self.boundary.count(seals, count)
    }

    /// Returns whether a fold is worth trying. Unaligned samples are tried again only when they have
    /// doubled, so series that never share their times cost linear time.
    fn is_due(&self, seals: u64) -> bool {
        self.fold_rows().max(2 * self.unaligned) <= self.fresh(seals)
    }

    /// Staged samples are a quarter of a series' memory. It takes fewer to fill a section than to found one.
    fn fold_rows(&self) -> usize {
        if self.home.is_some() { FOLD_ROWS / 2 } else { FOLD_ROWS }
    }
}

/// Stages samples of a series, after a fold if one is due. Returns its slot.
pub(crate) fn push(
    source: u128,
    state: &mut SourceState,
    incoming: IncomingSamples<'_>,
    spill: &SpillFile,
) -> usize {
    let IncomingSamples { key, slot, samples, seals } = incoming;
    let mut slot = find_or_add(state, key, slot);

    // Folding comes before adding: the other series have their samples of the previous request by now, but
    // not yet those of this one.
    let column = &state.remote.columns[slot];
    if column.is_due(seals) {
        let last_ms = column.samples.iter().map(|sample| sample.time_ms).max().unwrap_or(i64::MIN);
        fold::fold_through(source, state, last_ms, seals, spill);
        slot = find_or_add(state, key, slot);
    }

    let column = &mut state.remote.columns[slot];
    column.is_quiet &= samples.is_empty();
    column.boundary.note(seals, column.samples.len());
    column.samples.extend(samples.iter().map(|&(time_ms, value)| Sample { time_ms, value }));
    state.remote.sample_count += samples.len();

    let span = TimeRange::spanning(samples.iter().map(|sample| sample.0));
    if span.start_ms <= column.mark.end_ms {
        column.mark.revision = Revision::next();
    }
    column.mark.end_ms = column.mark.end_ms.max(span.end_ms);

    // Selections go by the home's time span, so it has to include the staged samples.
    if let Some(section) = column.home.and_then(|home| state.sections.get_mut(&home)) {
        section.widen(span.start_ms, span.end_ms);
    }
    slot
}

fn find_or_add(state: &mut SourceState, key: &SeriesKey, likely_slot: usize) -> usize {
    let remote = &mut state.remote;
    if remote.columns.get_index(likely_slot).is_some_and(|(found, _)| found == key) {
        return likely_slot;
    }
    if let Some(slot) = remote.columns.get_index_of(key) {
        return slot;
    }

    state.idle.wake_source();
    remote.homeless += 1;
    remote.homeless_hash = remote.homeless_hash.wrapping_add(key.view().metric_hash());
    remote.series_bytes += staged_bytes(key.view());
    state.filter.add(key.view());
    state.staged_layout = Revision::next();

    // Doubling would leave a third of the slots unused.
    if remote.columns.len() == remote.columns.capacity() {
        remote.columns.reserve_exact(1 + remote.columns.len() / 4);
    }
    let mark = WriteMark { revision: Revision::next(), end_ms: i64::MIN };
    let new =
        StagedSeries { mark, samples: Vec::with_capacity(FOLD_ROWS), ..StagedSeries::default() };
    remote.columns.insert_full(key.clone(), new).0
}

/// Up to so many staged series, one is looked for without hashing.
const COMPARED_SERIES_MAX: usize = 8;
/// A fold is due when a new series has staged this many samples, of 16 bytes each.
const FOLD_ROWS: usize = 8;

#[cfg(test)]
mod tests;
