//! Finds the sections into which staged samples have moved since their series were selected.
//!
//! A selection notes each series' sections. A fold or a seal can then move its staged samples into another one, and
//! the scan would look in neither place.

use super::finder::SeriesLocation;
use super::selected_part::SelectedPart;
use crate::TimeRange;
use crate::state::StoreState;
use crate::write::head::SourceState;
use crate::write::revision::Revision;

/// Returns `locations` with the sections that they have gained within `bounds`, or `None` if there are none.
///
/// Call it after reading the head: samples that were no longer staged by then have moved before this looks.
pub(super) fn relocate(
    shared: &StoreState,
    part: &SelectedPart,
    locations: &[SeriesLocation],
    bounds: TimeRange,
) -> Option<Vec<SeriesLocation>> {
    let filled = sections_filled_since(&part.source.read(), part.selected_at, bounds);

    let mut relocated: Option<Vec<SeriesLocation>> = None;
    for id in filled {
        let Some(schema) = shared.section_schema(&part.source, id) else { continue };
        for (series, location) in locations.iter().enumerate() {
            if location.sections.iter().all(|(known, _)| *known != id)
                && let Some(column) = schema.column_of(location.name())
            {
                let all = relocated.get_or_insert_with(|| locations.to_vec());
                all[series].sections.push((id, column));
            }
        }
    }
    relocated
}

fn sections_filled_since(state: &SourceState, since: Revision, bounds: TimeRange) -> Vec<u64> {
    if state.folded <= since {
        return Vec::new();
    }

    let is_filled = |revision: Revision, span: TimeRange| {
        since < revision && bounds.overlaps(span.start_ms, span.end_ms)
    };
    let active =
        state.sections.iter().filter(|(_, it)| it.is_remote() && is_filled(it.revision, it.span));
    let idle = state.idle.iter().filter(|(_, it)| it.is_remote && is_filled(it.revision, it.span));
    active.map(|(id, _)| *id).chain(idle.map(|(id, _)| *id)).collect()
}
