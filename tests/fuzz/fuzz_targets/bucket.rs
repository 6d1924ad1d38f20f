//! What comes from an archive: a snapshot, or the stub of a segment.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_bucket::Snapshot;
use strobe_journal::cold::Stub;

fuzz_target!(|data: &[u8]| {
    if let Ok(snapshot) = Snapshot::decode("", data) {
        assert!(snapshot.paths().all(|path| !path.starts_with('/') && !path.contains("/../")));
    }
    if let Some(stub) = Stub::decode(data) {
        assert!(stub.resident.iter().all(|range| range.end <= stub.bytes));
    }
});
