//! A selection that is kept up to date, for a reader who asks for the same series again and again.
//!
//! Each round calls [`FollowedSelection::refresh`], and then reads what is new in each [`FollowedPart`]. Only
//! sources whose labels or series have changed are searched again. Peers are not asked.

use super::finder::SeriesFinder;
use super::followed_part::{ColumnPlans, FollowedPart};
use super::matching::CompiledMatcher;
use super::selected_part::SelectedPart;
use crate::labels::METRIC_NAME;
use crate::write::head::{SeriesSource, SourceState};
use crate::write::revision::Revision;
use crate::{LabelMatcher, ScanLimits, Store, StoreError, TimeRange};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The series that satisfy some matchers, with the reader's own `T` for each source.
#[derive(Debug)]
pub struct FollowedSelection<T> {
    matchers: Vec<CompiledMatcher>,
    /// Every source that was searched, by ascending id.
    sources: Vec<SearchedSource<T>>,
    /// The start of the range when all sources were last searched.
    searched_from_ms: i64,
    /// The store's count of the same name at the last refresh.
    handovers: u64,
    /// [`Self::write_count`] at the last refresh.
    writes: Option<u64>,
}

#[derive(Debug)]
struct SearchedSource<T> {
    id: u128,
    layout: Revision,
    staged_layout: Revision,
    /// `None` if nothing matches.
    found: Option<Box<(FollowedPart, T)>>,
}

impl<T: Default> FollowedSelection<T> {
    /// Returns a selection that is empty until it is refreshed.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn new(matchers: &[LabelMatcher]) -> Result<Self, StoreError> {
        let matchers = matchers.iter().map(CompiledMatcher::new).collect::<Result<_, _>>()?;
        Ok(Self {
            matchers,
            sources: Vec::new(),
            searched_from_ms: i64::MIN,
            handovers: 0,
            writes: None,
        })
    }

    /// Selects at least the series that have samples from `start_ms` on, which must never decrease. Returns
    /// whether any part is new or gone.
    ///
    /// # Errors
    /// The sources that had to be searched have more series than `limits` allow. The selection is then empty.
    pub fn refresh(
        &mut self,
        store: &Store,
        start_ms: i64,
        limits: &ScanLimits,
    ) -> Result<bool, StoreError> {
        // Another broker's segments can have samples of any series and any time.
        let handovers = store.shared.handovers.load(Ordering::Acquire);
        let mut has_changed = std::mem::replace(&mut self.handovers, handovers) != handovers;
        if has_changed {
            self.sources.clear();
        }

        // Nothing is written when a series falls out of the range, so only a search can drop it.
        let is_due = self.searched_from_ms.saturating_add(SEARCH_ALL_EVERY_MS) <= start_ms;
        if is_due {
            self.searched_from_ms = start_ms;
        }

        // Alerts begin series all the time, which must not make the rules about other metrics search again.
        let writes = self.write_count(store);
        let is_written = std::mem::replace(&mut self.writes, writes) != writes || writes.is_none();

        let range = TimeRange::new(start_ms, i64::MAX);
        let mut finder =
            SeriesFinder::new(&store.shared.schemas, &self.matchers, range, limits.series_max)
                .with_all_active_sections();
        let mut plans = ColumnPlans::default();
        let current = store.sources_for(&self.matchers);
        let mut searched = Vec::with_capacity(current.len());
        let mut former = std::mem::take(&mut self.sources).into_iter().peekable();

        for source in current {
            while let Some(gone) = former.next_if(|known| known.id < source.id) {
                has_changed |= gone.found.is_some();
            }
            let new = || SearchedSource {
                id: source.id,
                layout: Revision::next(),
                staged_layout: Revision::default(),
                found: None,
            };
            let mut known = former.next_if(|known| known.id == source.id).unwrap_or_else(new);

            // The revision is read before the search, so a change during it is noticed next time.
            let SourceState { layout, staged_layout, .. } = *source.read();
            if known.layout != layout
                || is_written && known.staged_layout != staged_layout
                || is_due
            {
                (known.layout, known.staged_layout) = (layout, staged_layout);
                has_changed |= known.search(source, &mut finder, &mut plans)?;
            }
            searched.push(known);
        }

        self.sources = searched;
        Ok(has_changed || former.any(|gone| gone.found.is_some()))
    }

    /// Returns a number that changes when samples of the selected metric arrive by any way but an agent's
    /// frames, or `None` if the matchers name no metric.
    #[must_use]
    pub fn write_count(&self, store: &Store) -> Option<u64> {
        let metric =
            self.matchers.iter().find_map(|matcher| matcher.required_value(METRIC_NAME))?;
        let counters = [store.shared.metric_writes.counter(metric), &store.shared.handovers];
        Some(counters.iter().map(|counter| counter.load(Ordering::Acquire)).sum())
    }

    /// Calls `visit` for each source with matching series, in the same order until a part is new or gone.
    ///
    /// # Errors
    /// The first that `visit` returns.
    pub fn try_for_each<E>(
        &mut self,
        mut visit: impl FnMut(&mut FollowedPart, &mut T) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut found = self.sources.iter_mut().filter_map(|source| source.found.as_deref_mut());
        found.try_for_each(|(part, kept)| visit(part, kept))
    }
}

impl<T: Default> SearchedSource<T> {
    /// Returns whether other series match than before.
    fn search(
        &mut self,
        source: Arc<SeriesSource>,
        finder: &mut SeriesFinder<'_>,
        plans: &mut ColumnPlans,
    ) -> Result<bool, StoreError> {
        let Some(found) = finder.find_and_count(vec![source])?.pop() else {
            return Ok(self.found.take().is_some());
        };
        let part = SelectedPart::new(&found.source, &found.source_labels, finder.list(&found));
        let part = FollowedPart::new(part, plans);

        // Usually some other section has changed, and what the reader has worked out still holds.
        if self.found.as_ref().is_some_and(|known| known.0.has_same_series(&part)) {
            return Ok(false);
        }
        self.found = Some(Box::new((part, T::default())));
        Ok(true)
    }
}

const SEARCH_ALL_EVERY_MS: i64 = 600_000;
