//! Adds the series that indexes have found to those that were found in the sources.

use super::finder::SeriesLocation;
use super::index_search::GroupMatch;
use super::selected_part::SelectedPart;
use crate::StoreError;
use crate::names::{REMOTE_SECTION, SectionSchema};
use crate::write::head::SeriesSource;
use crate::write::revision::Revision;
use foldhash::{HashMap, HashMapExt};
use indexmap::IndexMap;
use std::sync::{Arc, Weak};

/// The series of listed sections, by their sources.
pub(super) struct ListedParts {
    /// By the addresses of the sources.
    by_source: IndexMap<usize, ListedSeries, foldhash::fast::RandomState>,
    /// A series counts once for each section, until repeats are merged.
    location_count: usize,
    series_max: usize,
}

struct ListedSeries {
    source: Weak<SeriesSource>,
    locations: Vec<SeriesLocation>,
}

impl ListedParts {
    pub(super) fn new(series_max: usize) -> Self {
        Self { by_source: IndexMap::default(), location_count: 0, series_max }
    }

    /// # Errors
    /// There are more series than the limit.
    pub(super) fn add(&mut self, group: &GroupMatch<'_>) -> Result<(), StoreError> {
        let found = Vec::from_iter(group.series.within(0..group.index.series_count()));
        let names = SectionSchema::of_keys(REMOTE_SECTION, group.index.keys(&found));

        for (place, &series) in found.iter().enumerate() {
            let section = group.index.section_of(series);
            let listed = &group.sections[section];
            let sections = vec![(listed.schema, series - group.index.series_of(section).start)];
            let new =
                || ListedSeries { source: listed.source.clone(), locations: Vec::with_capacity(1) };
            let known = self.by_source.entry(listed.source.as_ptr().addr()).or_insert_with(new);
            known.locations.push(SeriesLocation {
                schema: names.clone(),
                column: place,
                sections,
                span: listed.span,
            });
        }

        // Too wide a selection is refused before it takes much more memory than the limit allows.
        self.location_count += found.len();
        if self.location_count / 2 > self.series_max {
            self.by_source.values_mut().for_each(|series| merge_repeats(&mut series.locations));
            self.location_count =
                self.by_source.values().map(|series| series.locations.len()).sum();
            if self.location_count > self.series_max {
                return Err(StoreError::SeriesMax { max: self.series_max });
            }
        }
        Ok(())
    }

    /// Merges them into `parts`, which are sorted by source before and after.
    pub(super) fn join(self, parts: &mut Vec<SelectedPart>, selected_at: Revision) {
        let visited_count = parts.len();
        for ListedSeries { source, mut locations } in self.by_source.into_values() {
            let Some(source) = source.upgrade() else { continue };
            let visited =
                parts[..visited_count].binary_search_by_key(&source.id, |part| part.source.id).ok();
            locations.extend(visited.into_iter().flat_map(|at| parts[at].own_locations()));

            // The order decides how sums round, so it must not depend on how the sections were grouped.
            locations.sort_by_cached_key(|location| {
                (
                    location.is_remote().then_some(location.span.start_ms),
                    location.sections.first().copied(),
                )
            });
            merge_repeats(&mut locations);

            let part = SelectedPart::new(&source, &source.read().labels, Arc::new(locations));
            let part = SelectedPart { selected_at, ..part };
            match visited {
                Some(at) => parts[at] = part,
                None => parts.push(part),
            }
        }
        if parts.len() > visited_count {
            parts.sort_by_cached_key(|part| part.source.id);
        }
    }
}

/// Leaves one location for each series, with all its sections.
fn merge_repeats(locations: &mut Vec<SeriesLocation>) {
    if locations.len() < 2 {
        return;
    }
    let mut known = HashMap::with_capacity(locations.len());
    let firsts = locations
        .iter()
        .enumerate()
        .map(|(at, location)| *known.entry(location.name()).or_insert(at));
    let firsts = Vec::from_iter(firsts);

    for (at, &first) in firsts.iter().enumerate() {
        let Ok([first, repeat]) = locations.get_disjoint_mut([first, at]) else { continue };
        first.sections.append(&mut repeat.sections);
        first.span = first.span.joined(repeat.span);
    }

    // A section that has woken or become idle during the search is found twice.
    let mut is_first = firsts.iter().enumerate().map(|(at, first)| at == *first);
    locations.retain_mut(|location| {
        location.sections.sort_unstable();
        location.sections.dedup();
        is_first.next() == Some(true)
    });
}
