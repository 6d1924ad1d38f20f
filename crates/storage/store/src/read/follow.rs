//! A selection that is kept up to date, for a reader who asks for the same series again and again.
//!
//! Each round calls [`FollowedSelection::refresh`], and then reads what is new in each [`FollowedPart`]. Only
//! sources whose labels or series have changed are searched again. Peers are not asked.
//!
//! Nothing is kept of a source that does not match, since there are as many selections as selectors in all rules.
//! Revisions only grow, so one number for the selection tells which sources have changed.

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
    /// By ascending id.
    sources: Vec<MatchingSource<T>>,
    /// Changes of a layout before this are known. With the default, every source is searched.
    layouts_known: Revision,
    /// The same for staged series, of which only those of the selected metric matter.
    staged_known: Revision,
    /// The start of the range when all sources were last searched.
    searched_from_ms: i64,
    /// The store's count of the same name at the last refresh, plus its changes of deletions.
    handovers: u64,
    /// [`Self::write_count`] at the last refresh.
    writes: Option<u64>,
}

#[derive(Debug)]
struct MatchingSource<T> {
    id: u128,
    followed: Box<(FollowedPart, T)>,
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
            layouts_known: Revision::default(),
            staged_known: Revision::default(),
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
        // Another broker's segments and deletions can concern any series and any time.
        let handovers =
            store.shared.handovers.load(Ordering::Acquire) + store.shared.deletions.list().revision;
        let mut has_changed = std::mem::replace(&mut self.handovers, handovers) != handovers;
        if has_changed {
            self.sources.clear();
            self.layouts_known = Revision::default();
        }

        // Nothing is written when a series falls out of the range, so only a search can drop it.
        let is_due = self.searched_from_ms.saturating_add(SEARCH_ALL_EVERY_MS) <= start_ms;
        if is_due {
            self.searched_from_ms = start_ms;
            self.layouts_known = Revision::default();
        }

        // Alerts begin series all the time, which must not make the rules about other metrics search again.
        let writes = self.write_count(store);
        let is_written = std::mem::replace(&mut self.writes, writes) != writes || writes.is_none();

        let range = TimeRange::new(start_ms, i64::MAX);
        let mut finder =
            SeriesFinder::new(&store.shared.schemas, &self.matchers, range, limits.series_max)
                .with_all_active_sections();
        let mut plans = ColumnPlans::default();

        // This is taken before any source is looked at, so a change meanwhile is noticed next time. After an
        // error the default stays, and all are searched.
        let began = Revision::next();
        let layouts_known = std::mem::take(&mut self.layouts_known);
        let mut matching = Vec::with_capacity(self.sources.len());
        let mut former = std::mem::take(&mut self.sources).into_iter().peekable();

        for source in store.sources_for(&self.matchers) {
            while former.next_if(|known| known.id < source.id).is_some() {
                has_changed = true;
            }
            let mut known = former.next_if(|known| known.id == source.id);

            let SourceState { layout, staged_layout, .. } = *source.read();
            let has_new_staged = is_written && self.staged_known < staged_layout;
            if layouts_known <= layout || has_new_staged {
                has_changed |= search(&mut known, &source, &mut finder, &mut plans)?;
            }

            // A followed part has all active sections, so only a later layout can have one that it lacks.
            if let Some(known) = &mut known {
                known.followed.0.note_selected_at(began);
            }
            matching.extend(known);
        }

        (self.sources, self.layouts_known) = (matching, began);
        if is_written {
            self.staged_known = began;
        }
        Ok(has_changed || former.next().is_some())
    }

    /// Returns a number that changes when samples of the selected metric arrive by any way but an agent's
    /// frames, or `None` if the matchers name no metric.
    #[must_use]
    pub fn write_count(&self, store: &Store) -> Option<u64> {
        let metric =
            self.matchers.iter().find_map(|matcher| matcher.required_value(METRIC_NAME))?;
        let counters = [store.shared.metric_writes.counter(metric), &store.shared.handovers];
        Some(
            counters.iter().map(|counter| counter.load(Ordering::Acquire)).sum::<u64>()
                + store.shared.deletions.list().revision,
        )
    }

    /// Calls `visit` for each source with matching series, in the same order until a part is new or gone.
    ///
    /// # Errors
    /// The first that `visit` returns.
    pub fn try_for_each<E>(
        &mut self,
        mut visit: impl FnMut(&mut FollowedPart, &mut T) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut found = self.sources.iter_mut().map(|source| &mut *source.followed);
        found.try_for_each(|(part, kept)| visit(part, kept))
    }
}

/// Brings what is `known` of a source up to date. Returns whether other series match than before.
fn search<T: Default>(
    known: &mut Option<MatchingSource<T>>,
    source: &Arc<SeriesSource>,
    finder: &mut SeriesFinder<'_>,
    plans: &mut ColumnPlans,
) -> Result<bool, StoreError> {
    let id = source.id;
    let Some(found) = finder.find_in(source, None)? else {
        return Ok(known.take().is_some());
    };
    let part = SelectedPart::new(&found.source, &found.source_labels, finder.list(&found));
    let part = FollowedPart::new(part, plans);

    // Usually some other section has changed, and what the reader has worked out still holds.
    if known.as_ref().is_some_and(|known| known.followed.0.has_same_series(&part)) {
        return Ok(false);
    }
    *known = Some(MatchingSource { id, followed: Box::new((part, T::default())) });
    Ok(true)
}

const SEARCH_ALL_EVERY_MS: i64 = 600_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MatchOp;
    use crate::test_fixtures::{Place, T0, write};
    use strobe_wire::ids::HostId;
    use strobe_wire::schema::Labels;

    /// An entry for every host in each selector of each rule would cost 2 kB a host for the default rules.
    #[test]
    fn a_host_that_does_not_match_costs_nothing_and_is_found_when_it_does() {
        let place = Place::new("follow");
        let (store, mut writer, _) = place.open();
        (1..=3).for_each(|host| write(&mut writer, HostId(host), 0..2));

        let matcher = LabelMatcher { name: "dc".into(), op: MatchOp::Equal, value: "y".into() };
        let mut selection = FollowedSelection::<()>::new(&[matcher]).unwrap();
        let mut refresh = || {
            let limits = ScanLimits { series_max: 100, samples_max: 100 };
            let has_changed = selection.refresh(&store, T0, &limits).unwrap();
            (has_changed, selection.sources.iter().map(|source| source.id).collect::<Vec<_>>())
        };
        let mut move_host = |host, dc| {
            writer.host(HostId(host), "node", "h", &Labels::of(&[("dc", dc)])).unwrap();
            writer.commit(T0).unwrap();
        };
        assert_eq!(refresh(), (false, vec![]));

        move_host(2, "y");
        assert_eq!(refresh(), (true, vec![2]));
        assert_eq!(refresh(), (false, vec![2]));

        move_host(2, "x");
        move_host(3, "y");
        assert_eq!(refresh(), (true, vec![3]));
    }
}
