//! Forgets the sources whose samples have all expired. Where pods send by remote-write, each is a source.
//!
//! The writer keeps the labels of a host, since a host is announced only once. They are given to the source
//! again if another row comes.

use crate::StoreWriter;
use crate::labels::INSTANCE;
use crate::labels::remote_id;
use crate::state::StoreState;
use crate::write::head::SeriesSource;
use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

/// Call this when retention has forgotten expired sections.
pub(super) fn forget(writer: &mut StoreWriter) {
    for id in remove_empty_sources(&writer.shared) {
        if writer.labels.get(&id).is_some_and(|labels| remote_id(labels) == id) {
            writer.labels.remove(&id);
        }
    }
}

/// Removes the sources that have no samples and that nobody holds. Returns their ids.
fn remove_empty_sources(shared: &StoreState) -> Vec<u128> {
    let mut empty = shared.sources();
    empty.retain(|source| source.read().is_empty());
    if empty.is_empty() {
        return Vec::new();
    }

    // Whoever holds a source may be about to add to it. With both locks taken, nobody else can get one.
    let mut sources = shared.sources.write().unwrap_or_else(PoisonError::into_inner);
    let mut instances = shared.instances.write().unwrap_or_else(PoisonError::into_inner);
    let mut index_entries: HashMap<u128, usize> =
        empty.iter().map(|source| (source.id, 0)).collect();
    for source in instances.values().flatten() {
        index_entries.entry(source.id).and_modify(|entries| *entries += 1);
    }
    let is_unheld = |source: &Arc<SeriesSource>| {
        // One reference is in `sources` and one in `empty`.
        Arc::strong_count(source) == 2 + index_entries[&source.id]
    };
    empty.retain(|source| is_unheld(source) && source.read().is_empty());

    for source in &empty {
        sources.remove(&source.id);
    }
    let mut guests = 0;
    instances.retain(|instance, indexed| {
        for gone in indexed.extract_if(.., |source| !sources.contains_key(&source.id)) {
            guests += u64::from(gone.read().labels.value(INSTANCE).unwrap_or_default() != instance);
        }
        !indexed.is_empty()
    });
    let counted = shared.guest_entries.load(Ordering::Relaxed);
    shared.guest_entries.fetch_sub(guests.min(counted), Ordering::Relaxed);

    empty.iter().map(|source| source.id).collect()
}
