//! The file input's parsers, for the fuzz target and the property tests.

use super::checkpoint::CheckpointContent;
use super::generation::Generation;
use super::labels::stream_labels;
use super::mounts::LogMountTable;
use super::names::LogFileName;
use crate::container_names::parse_docker_name;
use crate::logs::config::path_glob::PathGlob;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// Parses `bytes` as a checkpoint, one of its records, a mount table, a path and a glob.
pub(crate) fn parse_all(bytes: &[u8]) {
    CheckpointContent::parse(bytes);
    if let Some(generation) = Generation::decode(&mut &*bytes) {
        let mut encoded = Vec::new();
        generation.encode(&mut encoded);
        let again = Generation::decode(&mut &*encoded).expect("what is encoded can be decoded");
        assert_eq!(again.fingerprint, generation.fingerprint);
    }

    let path = Path::new(OsStr::from_bytes(bytes));
    LogMountTable::parse(bytes).find(path);
    parse_docker_name(bytes);
    assert!(LogFileName::parse(path.as_os_str()).base.len() <= bytes.len());
    assert!(stream_labels(path, None, &[]).iter().all(|label| !label.value.is_empty()));

    // Matching takes exponential time in the number of wildcards, and only the operator writes globs.
    let text = String::from_utf8_lossy(bytes.get(..24).unwrap_or(bytes));
    for glob in PathGlob::parse_excludes(&text).unwrap_or_default() {
        glob.matches(Path::new("/var/log/app.log"));
    }
}
