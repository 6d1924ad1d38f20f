//! Finds other projects' programs, and remembers them so that a result names the versions that it was measured beside.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Looks for a program on PATH and in /usr/sbin.
pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let dirs = std::env::split_paths(&path).chain(["/usr/sbin".into()]);
    let program = dirs.map(|dir| dir.join(name)).find(|program| program.is_file())?;

    if PEER_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
        note_peer(name, &program);
    }
    Some(program)
}

pub(crate) fn note_peer(name: &str, program: &Path) {
    FOUND
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(name.to_owned(), program.to_owned());
}

/// Returns the peers that this process has found, by name.
pub(crate) fn found_peers() -> BTreeMap<String, PathBuf> {
    FOUND.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// A process makes one measurement.
static FOUND: Mutex<BTreeMap<String, PathBuf>> = Mutex::new(BTreeMap::new());
/// These all answer to `--version`.
const PEER_PREFIXES: [&str; 2] = ["prometheus", "victoria-"];
