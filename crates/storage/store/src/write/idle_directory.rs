//! Lets a query find series that have ended without visiting every source that has ever existed.
//!
//! ```text
//! a source with active sections, staged series, or an agent's sections ──▶ awake: a query visits it
//! an idle section of pushed series ──▶ a group with others of its day ──▶ an index, once a query wants one
//! ```
//!
//! A query takes a [`DirectorySnapshot`] and then visits the sources. A section that wakes meanwhile is still in the
//! snapshot. One that becomes idle meanwhile is found in its source, by [`super::idle_sections::IdleSections::unlisted`].
//! Nothing here is stored. Take no source's lock while holding the directory's.

use super::revision::Revision;
use crate::TimeRange;
use crate::names::name_index::NameIndex;
use crate::names::{LabelFilter, MetricFilter};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use strobe_wire::sync::lock;

/// The awake sources and the listed sections of a store. `S` is a source, which the directory only points to.
#[derive(Debug)]
pub(crate) struct IdleDirectory<S>(Mutex<DirectoryState<S>>);

#[derive(Debug)]
struct DirectoryState<S> {
    awake: BTreeMap<u128, AwakeSource<S>>,
    groups: BTreeMap<GroupId, Arc<SectionGroup<S>>>,
}

#[derive(Debug)]
struct AwakeSource<S> {
    source: Weak<S>,
    filter: LabelFilter,
}

/// Where a section is listed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct GroupId {
    /// The day on which its sections ended when they were added.
    day: i32,
    number: u32,
}

/// Sections that are indexed together. A change makes a new group without an index.
#[derive(Debug)]
pub(crate) struct SectionGroup<S> {
    /// Sorted by source and schema.
    pub(crate) sections: Vec<ListedSection<S>>,
    /// It contains the spans of all sections.
    pub(crate) span: TimeRange,
    /// The index of all sections, and its bytes.
    index: OnceLock<(NameIndex, usize)>,
    /// Counts [`IdleDirectory::drop_idle_indexes`] since the index was used. Relaxed: it is only a count.
    idle_minutes: AtomicU32,
    /// Whether a section has left within this minute, as most do after a restart. Relaxed: it guards no other data.
    pub(crate) is_shrinking: AtomicBool,
    /// Held while the index is made, so that the panels of a dashboard make it once.
    pub(crate) indexing: Mutex<()>,
}

#[derive(Debug)]
pub(crate) struct ListedSection<S> {
    pub(crate) source: Weak<S>,
    pub(crate) schema: u64,
    pub(crate) span: TimeRange,
    pub(crate) metrics: MetricFilter,
    /// See [`crate::names::SectionSchema::metrics_hash`].
    pub(crate) metrics_hash: u64,
}

/// Where the series of a time range are, at one moment.
pub(crate) struct DirectorySnapshot<S> {
    /// Sorted by id.
    pub(crate) sources: Vec<Arc<S>>,
    pub(crate) groups: Vec<Arc<SectionGroup<S>>>,
    /// It has all sections that were listed before this.
    pub(crate) taken_at: Revision,
}

impl<S> Default for IdleDirectory<S> {
    fn default() -> Self {
        Self(Mutex::new(DirectoryState { awake: BTreeMap::new(), groups: BTreeMap::new() }))
    }
}

impl<S> Clone for ListedSection<S> {
    fn clone(&self) -> Self {
        Self { source: self.source.clone(), ..*self }
    }
}

impl<S> IdleDirectory<S> {
    /// Leaves out the sources that lack one of the labels with these hashes.
    pub(crate) fn snapshot(&self, range: TimeRange, required: &[u64]) -> DirectorySnapshot<S> {
        let taken_at = Revision::next();
        let state = lock(&self.0);
        let groups = state.groups.values().filter(|group| range.meets(group.span));
        let candidates = state.awake.values().filter(|awake| awake.filter.may_have_all(required));
        DirectorySnapshot {
            sources: candidates.filter_map(|awake| awake.source.upgrade()).collect(),
            groups: groups.cloned().collect(),
            taken_at,
        }
    }

    pub(crate) fn index_bytes(&self) -> usize {
        lock(&self.0)
            .groups
            .values()
            .filter_map(|group| group.index.get())
            .map(|(_, bytes)| bytes)
            .sum()
    }

    /// Call it once a minute. Indexes go after a day without use, or soon if they fill `bytes_max`.
    pub(crate) fn drop_idle_indexes(&self, bytes_max: usize) {
        let minutes_max =
            if self.index_bytes() >= bytes_max { CROWDED_MINUTES_MAX } else { IDLE_MINUTES_MAX };
        let mut state = lock(&self.0);
        state.awake.retain(|_, awake| awake.source.strong_count() > 0);
        for group in state.groups.values_mut() {
            group.is_shrinking.store(false, Ordering::Relaxed);
            if group.index.get().is_some()
                && group.idle_minutes.fetch_add(1, Ordering::Relaxed) >= minutes_max
            {
                without_index(group);
            }
        }
    }

    pub(super) fn wake(&self, id: u128, source: &Weak<S>, filter: &LabelFilter) {
        lock(&self.0)
            .awake
            .insert(id, AwakeSource { source: source.clone(), filter: filter.clone() });
    }

    pub(super) fn put_to_sleep(&self, id: u128) {
        lock(&self.0).awake.remove(&id);
    }

    /// Adds a section, or replaces the one that is listed in `group`. Returns where it is.
    pub(super) fn list(&self, section: ListedSection<S>, group: Option<GroupId>) -> GroupId {
        let mut state = lock(&self.0);
        let id = group.unwrap_or_else(|| state.open_group(section.span.end_ms));
        let group = without_index(
            state.groups.entry(id).or_insert_with(|| Arc::new(SectionGroup::new(Vec::new()))),
        );

        group.span = group.span.joined(section.span);
        match group.find(&section.source, section.schema) {
            Ok(at) => group.sections[at] = section,
            Err(at) => group.sections.insert(at, section),
        }
        id
    }

    pub(super) fn unlist(&self, source: &Weak<S>, schema: u64, id: GroupId) {
        let mut state = lock(&self.0);
        let Some(group) = state.groups.get_mut(&id).map(without_index) else { return };
        if let Ok(at) = group.find(source, schema) {
            group.sections.remove(at);
            *group.is_shrinking.get_mut() = true;
            group.sections.shrink_to(2 * group.sections.len().next_power_of_two());
        }
        if group.sections.is_empty() {
            state.groups.remove(&id);
        }
    }
}

impl<S> DirectoryState<S> {
    /// Returns a group with room for a section that ends at this time.
    fn open_group(&self, end_ms: i64) -> GroupId {
        let day = i32::try_from(end_ms.div_euclid(DAY_MS)).unwrap_or(i32::MIN);
        let first = GroupId { day, number: 0 };
        match self.groups.range(first..=GroupId { day, number: u32::MAX }).next_back() {
            Some((last, group)) if group.sections.len() < GROUP_SECTIONS_MAX => *last,
            Some((last, _)) => GroupId { day, number: last.number + 1 },
            None => first,
        }
    }
}

impl<S> SectionGroup<S> {
    pub(crate) fn new(sections: Vec<ListedSection<S>>) -> Self {
        let span =
            sections.iter().map(|section| section.span).fold(TimeRange::EMPTY, TimeRange::joined);
        Self {
            sections,
            span,
            index: OnceLock::new(),
            idle_minutes: AtomicU32::new(0),
            is_shrinking: AtomicBool::new(false),
            indexing: Mutex::default(),
        }
    }

    pub(crate) fn index(&self) -> Option<&NameIndex> {
        self.idle_minutes.store(0, Ordering::Relaxed);
        self.index.get().map(|(index, _)| index)
    }

    /// Keeps an index of all its sections.
    pub(crate) fn keep_index(&self, index: NameIndex, bytes: usize) -> &NameIndex {
        &self.index.get_or_init(|| (index, bytes)).0
    }

    fn find(&self, source: &Weak<S>, schema: u64) -> Result<usize, usize> {
        self.sections.binary_search_by_key(&(source.as_ptr(), schema), |section| {
            (section.source.as_ptr(), section.schema)
        })
    }
}

/// Prepares a group for a change. Running queries keep it as it was.
fn without_index<S>(group: &mut Arc<SectionGroup<S>>) -> &mut SectionGroup<S> {
    if Arc::get_mut(group).is_none() {
        *group = Arc::new(SectionGroup::new(group.sections.clone()));
    }
    let group = Arc::get_mut(group).expect("it is cloned only under the directory's lock");
    group.index.take();
    group
}

const DAY_MS: i64 = 86_400_000;
/// The newest group is indexed again whenever a section joins it, and a query pays a few microseconds for each group.
const GROUP_SECTIONS_MAX: usize = 512;
const IDLE_MINUTES_MAX: u32 = 24 * 60;
const CROWDED_MINUTES_MAX: u32 = 5;
