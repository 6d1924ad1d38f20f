//! What a store does before it hands over. What queries answer afterwards is tested in `promql`.

use crate::OpenedStore;
use crate::test_fixtures::{HOST, Place, T0, write};

/// Young blocks lie in a file beside the memory. They must be sealed before a broker leaves, even if nothing else is left.
#[test]
fn rows_are_sealed_wherever_they_wait() {
    let place = Place::new("waiting");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(place.config(), T0).unwrap();
    let is_in_memory = || {
        crate::state::measure_head(&store.shared);
        0 < store.counts().head_bytes
    };
    let rows = (0..100).take_while(|&row| {
        write(&mut writer, HOST, row..row + 1);
        is_in_memory()
    });
    assert!(rows.count() < 99, "they come to be in the file alone");

    writer.complete(T0 + HOUR).unwrap();
    assert!(!store.shared.sources().iter().any(|source| source.read().has_unsealed()));
    assert!(!store.segment_listings(1).is_empty());
}

const HOUR: i64 = 3_600_000;
