//! Chooses the source of a remote-write series.
//!
//! Each (job, instance) is a source of its own, which takes kilobytes until its last sample expires, years later.
//! A sender with a new `instance` on every sample would fill any memory, however slowly it is allowed to. So once
//! the store has its share of sources, further series go to the source without labels, and keep `job` and
//! `instance` among their own. They are found like any other, only more slowly.

use crate::labels::SeriesName;
use crate::labels::remote_id;
use crate::state::StoreState;
use std::sync::{Once, PoisonError};
use strobe_wire::schema::Labels;

/// Returns whether a source with these labels may be created.
pub(crate) fn has_room_for_source(shared: &StoreState, labels: &Labels) -> bool {
    let count = shared.sources.read().unwrap_or_else(PoisonError::into_inner).len();
    let is_full = shared.memory.sources_max <= count;
    if is_full {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            log::warn!(
                "the store has {count} hosts and remote-write instances, the most that it can index in \
                 memory; further instances are stored without an index, which slows queries"
            );
        });
    }

    let text_bytes: usize = labels.0.iter().map(|(_, value)| value.len()).sum();
    labels.0.is_empty() || !is_full && text_bytes <= SOURCE_TEXT_BYTES_MAX
}

/// Returns whether a series is being written to the shared source. It should stay there even if there is room
/// again, because the rollups of two sources are not merged.
pub(crate) fn is_in_shared_source(shared: &StoreState, series: &SeriesName) -> bool {
    shared
        .known_source(shared_source_id())
        .is_some_and(|source| source.read().remote.column(series.view()).is_some())
}

pub(crate) fn shared_source_id() -> u128 {
    remote_id(&Labels::default())
}

/// Returns a series' labels in the shared source.
pub(crate) fn shared_labels(own: &Labels, source: &Labels) -> Labels {
    Labels::new(own.0.iter().chain(&source.0).cloned().collect())
}

/// A source's labels are held three times, so long ones would exceed what a source is reckoned to take.
const SOURCE_TEXT_BYTES_MAX: usize = 512;
