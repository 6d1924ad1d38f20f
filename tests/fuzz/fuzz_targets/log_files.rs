//! The log store's manifest, indexes, deletions and WAL records: whatever they hold, using the store does not panic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::path::Path;

fuzz_target!(|data: &[u8]| {
    // In memory, a sync costs nothing.
    let memory = Path::new("/dev/shm");
    let parent = if memory.is_dir() { memory.to_owned() } else { std::env::temp_dir() };
    let dir = parent.join(format!("strobe-fuzz-log-files-{}", std::process::id()));
    strobe_log_store::fuzz_files(&dir, data);
});
