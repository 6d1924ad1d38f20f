//! Finds series among the sections of the [`crate::write::idle_directory`], by the indexes of their groups.
//!
//! An index is made after a start, or when a query first needs a good part of its group, and is kept while there is room. A narrower
//! query, or one that finds no room, indexes just the sections that may match, and drops that again.

use super::finder::RequiredLabels;
use super::matching::CompiledMatcher;
use crate::labels::{INSTANCE, METRIC_NAME};
use crate::names::SeriesSet;
use crate::names::name_index::{NameIndex, NameIndexBuilder};
use crate::write::head::SeriesSource;
use crate::write::idle_directory::{DirectorySnapshot, ListedSection, SectionGroup};
use crate::write::revision::Revision;
use crate::{Store, StoreError, TimeRange};
use foldhash::HashSet;
use hugepage_config::heap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_wire::sync::lock;

/// The matching series of one group.
pub(super) struct GroupMatch<'a> {
    /// In the order of the index.
    pub(super) sections: &'a [ListedSection<SeriesSource>],
    pub(super) index: &'a NameIndex,
    pub(super) series: SeriesSet,
    /// Whether all sections lie wholly within the range.
    pub(super) is_within_range: bool,
}

impl Store {
    /// Makes the indexes that the first queries would otherwise wait for, the newest first and while there is room.
    pub fn index_ended_series(&self, is_wanted: impl Fn() -> bool) {
        let directory = &self.shared.directory;
        for group in directory.snapshot(TimeRange::ALL, &[]).groups.iter().rev() {
            let mut kept_bytes = directory.index_bytes();
            if !is_wanted() || kept_bytes >= self.shared.memory.index_bytes {
                return;
            }
            if !group.is_shrinking.load(Ordering::Relaxed) {
                self.kept_index(group, &mut kept_bytes);
            }
        }
    }

    /// Returns the sources to visit and the groups to search.
    pub(super) fn places_for(
        &self,
        matchers: &[CompiledMatcher],
        range: TimeRange,
    ) -> DirectorySnapshot<SeriesSource> {
        let snapshot =
            || self.shared.directory.snapshot(range, &RequiredLabels::of(matchers).hashes);
        if matchers.iter().all(|matcher| matcher.required_value(INSTANCE).is_none()) {
            return snapshot();
        }

        // The few sections of one instance are found soonest in its sources.
        let sources = self.sources_for(matchers);
        if sources.iter().map(|source| source.read().idle.listed_count()).sum::<usize>()
            <= FEW_SECTIONS
        {
            return DirectorySnapshot {
                sources,
                groups: Vec::new(),
                taken_at: Revision::default(),
            };
        }
        DirectorySnapshot { sources, ..snapshot() }
    }

    /// Calls `visit` for each group with series that satisfy all matchers, and may have samples in `range`.
    pub(super) fn search_groups(
        &self,
        groups: &[Arc<SectionGroup<SeriesSource>>],
        matchers: &[CompiledMatcher],
        range: TimeRange,
        visit: &mut dyn FnMut(GroupMatch<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut search = |group: &SectionGroup<SeriesSource>, index: &NameIndex| {
            matches_in(group, index, matchers, range).map_or(Ok(()), &mut *visit)
        };
        let required = RequiredLabels::of(matchers);
        let may_match = |section: &&ListedSection<SeriesSource>| {
            range.meets(section.span)
                && section.metrics.may_have_all(required.metric)
                && section.source.upgrade().is_some_and(|source| required.may_be_in(&source.read()))
        };
        let mut kept_bytes = None;

        for group in groups {
            if let Some(index) = group.index() {
                if required.hashes.iter().all(|hash| index.may_have(*hash)) {
                    search(group, index)?;
                }
                continue;
            }
            let mut wanted = Vec::from_iter(group.sections.iter().filter(may_match).cloned());
            if wanted.is_empty() {
                continue;
            }

            let kept_bytes = kept_bytes.get_or_insert_with(|| self.shared.directory.index_bytes());
            let is_worth_keeping = *kept_bytes < self.shared.memory.index_bytes
                && wanted.len() * WANTED_ONE_IN >= group.sections.len()
                && !group.is_shrinking.load(Ordering::Relaxed);
            if is_worth_keeping && let Some(index) = self.kept_index(group, kept_bytes) {
                search(group, index)?;
                continue;
            }

            let metric = matchers.iter().find_map(|matcher| matcher.required_value(METRIC_NAME));
            let index = self.index_of(&mut wanted, metric);
            search(&SectionGroup::new(wanted), &index)?;
        }
        Ok(())
    }

    /// Like [`Self::search_groups`], for a caller that wants only metric names. The pods of one program have the same
    /// ones, so only one of those is read.
    pub(super) fn search_metrics(
        &self,
        groups: &[Arc<SectionGroup<SeriesSource>>],
        matchers: &[CompiledMatcher],
        range: TimeRange,
        visit: &mut dyn FnMut(GroupMatch<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut seen = HashSet::default();
        for group in groups {
            if let Some(index) = group.index() {
                matches_in(group, index, matchers, range).map_or(Ok(()), &mut *visit)?;
                continue;
            }

            let is_new = |section: &&ListedSection<SeriesSource>| {
                range.meets(section.span) && seen.insert(section.metrics_hash)
            };
            let mut examples = Vec::from_iter(group.sections.iter().filter(is_new).cloned());
            let index = self.index_of(&mut examples, None);

            // An example stands for others, so its own times must not rule a metric out.
            matches_in(&SectionGroup::new(examples), &index, matchers, TimeRange::ALL)
                .map_or(Ok(()), &mut *visit)?;
        }
        Ok(())
    }

    /// Indexes a whole group, and adds the index's size to `kept_bytes`. Returns `None` if a section is missing.
    fn kept_index<'g>(
        &self,
        group: &'g SectionGroup<SeriesSource>,
        kept_bytes: &mut usize,
    ) -> Option<&'g NameIndex> {
        let _turn = lock(&group.indexing);
        if let Some(index) = group.index() {
            *kept_bytes += index.bytes();
            return Some(index);
        }
        let mut sections = group.sections.clone();
        let index = self.index_of(&mut sections, None);
        if sections.len() < group.sections.len() {
            return None;
        }

        // From here on it is the store's memory, and not this query's.
        let bytes = index.bytes();
        *kept_bytes += bytes;
        heap::add_growth(-bytes.cast_signed());
        Some(group.keep_index(index, bytes))
    }

    /// Indexes sections. Those that have expired meanwhile, or whose names cannot be read, are removed.
    fn index_of(
        &self,
        sections: &mut Vec<ListedSection<SeriesSource>>,
        only_metric: Option<&str>,
    ) -> NameIndex {
        let mut builder = NameIndexBuilder::default();
        sections.retain(|section| {
            let Some(source) = section.source.upgrade() else { return false };
            let Some(schema) = self.shared.schemas.get(section.schema) else {
                if self.shared.schemas.has(section.schema) {
                    self.note(UNREADABLE_NAMES.to_owned());
                }
                return false;
            };
            let labels = Arc::clone(&source.read().labels);
            builder.add_section(&schema, &labels, only_metric);
            true
        });
        builder.finish()
    }
}

fn matches_in<'a>(
    group: &'a SectionGroup<SeriesSource>,
    index: &'a NameIndex,
    matchers: &[CompiledMatcher],
    range: TimeRange,
) -> Option<GroupMatch<'a>> {
    let mut series = index.matching(matchers)?;
    let is_within_range = range.covers(group.span);
    if !is_within_range {
        let timely =
            (0..group.sections.len()).filter(|section| range.meets(group.sections[*section].span));
        series.intersect(&SeriesSet::of_runs(
            index.series_count(),
            timely.map(|section| index.series_of(section)),
        ));
    }
    Some(GroupMatch { sections: &group.sections, index, series, is_within_range })
}

const UNREADABLE_NAMES: &str = "series are missing: their names cannot be read from the disk";
/// Reading the names of so many takes about as long as searching the indexes of a week.
const FEW_SECTIONS: usize = 64;
/// A whole group is indexed if a query wants one in so many of its sections.
const WANTED_ONE_IN: usize = 16;
