//! Removes the segments that a rewritten one replaces.
//!
//! The file `replaced` has a line for each: the new name and the old one. It is saved before the new segment gets its
//! name, so a start that finds both removes the old one. A running store waits until no query uses it.

use crate::StoreError;
use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::segment::Segment;
use crate::segment::marks::unmark;
use crate::state::{ReplacedSegments, StoreState};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use strobe_journal::disk;

pub(super) fn announce(new: &Path, old: &[Arc<Segment>]) -> Result<(), StoreError> {
    let name = |path: &Path| path.file_name().unwrap_or_default().display().to_string();
    let lines: Vec<_> =
        old.iter().map(|it| format!("{} {}\n", name(new), name(&it.path))).collect();
    let path = new.with_file_name(FILE_NAME);
    disk::replace(&path, &path.with_extension("part"), lines.concat().as_bytes())
        .and_then(|()| disk::sync_dir(new.parent().unwrap_or(new)))
        .map_err(io_error("write", &path))
}

pub(super) fn remove_if_unused(shared: &StoreState) -> Result<(), StoreError> {
    let mut replaced = shared.replaced();
    if replaced.segments.is_empty() {
        return Ok(());
    }
    replaced.waits += 1;
    if replaced.waits > WAITS_MAX || replaced.segments.iter().all(|it| Arc::strong_count(it) == 1) {
        remove_listed(&shared.config().dir, true)?;
        *replaced = ReplacedSegments::default();
    }
    Ok(())
}

/// Completes or forgets the replacement that the last run has announced.
pub(crate) fn recover(store_dir: &Path) -> Result<(), StoreError> {
    remove_listed(store_dir, false)
}

/// In a running store the new segment `is_published`, even if retention has removed it since.
fn remove_listed(store_dir: &Path, is_published: bool) -> Result<(), StoreError> {
    let dir = store_dir.join(SEGMENTS_DIR);
    let path = dir.join(FILE_NAME);
    let Ok(text) = fs::read_to_string(&path) else { return Ok(()) };

    for (new, old) in
        text.lines().filter(|line| !line.contains('/')).filter_map(|line| line.split_once(' '))
    {
        let old = dir.join(old);
        if old.is_file() && (is_published || dir.join(new).is_file()) {
            unmark(store_dir, &old);
            disk::remove(&old).map_err(io_error("remove", &old))?;
        }
    }
    disk::sync_dir(&dir).and_then(|()| disk::remove(&path)).map_err(io_error("remove", &path))
}

const FILE_NAME: &str = "replaced";
/// Ten minutes of retention passes. A query that takes longer gets a warning.
const WAITS_MAX: u32 = 300;
