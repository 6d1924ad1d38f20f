//! The names of a store's files.
//!
//! ```text
//! DIR/wal/        the journal (its lock and version are the store's)
//! DIR/segments/   raw-N.seg, min-N.seg, hour-N.seg; *.part are unfinished and removed at start
//!                 raw1-N.seg and so on: merged, or written anew after a deletion; see also replaced, deletions
//!                 horizon, cover, cuts, missing: what has to outlast segments and WAL files
//! DIR/mirrored/   a mark for each segment
//! ```

use crate::StoreError;
use crate::error::io_error;
use std::fs;
use std::path::{Path, PathBuf};
use strobe_journal::disk;

/// A segment's file in a directory listing. Sorts by number.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SegmentFile {
    pub(crate) number: u64,
    pub(crate) path: PathBuf,
}

/// Lists the segment files of a directory, sorted by number.
pub(crate) fn segment_files(dir: &Path) -> Result<Vec<SegmentFile>, StoreError> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).map_err(io_error("list", dir))? {
        let path = entry.map_err(io_error("list", dir))?.path();
        let stem = path.file_name().and_then(|name| name.to_str());
        let digits = stem.and_then(|stem| stem.strip_suffix(".seg")?.split('-').nth(1));
        if let Some(number) = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
            files.push(SegmentFile { number, path });
        }
    }

    files.sort();
    Ok(files)
}

/// Returns the number of the newest WAL file of the store in `dir`, or 0 if there is none.
pub(crate) fn newest_wal_number(dir: &Path) -> Result<u64, StoreError> {
    let dir = dir.join(WAL_DIR);
    let entries = fs::read_dir(&dir).map_err(io_error("list", &dir))?.flatten();
    Ok(entries.filter_map(|entry| number_in_name(&entry.path(), 0)).max().unwrap_or(0))
}

/// Parses a part of `KIND-NUMBER.seg` or `KIND-NUMBER-ORIGIN-ORIGINAL_NUMBER.seg`, counted from 0.
pub(crate) fn number_in_name(path: &Path, part: usize) -> Option<u64> {
    let digits = path.file_stem()?.to_str()?.split('-').nth(part)?;
    u64::from_str_radix(digits, 16).ok()
}

pub(crate) fn is_unfinished(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| ["part", "tmp", "new"].iter().any(|end| extension == *end))
}

/// Removes the `.part` files that interrupted writes have left.
pub(crate) fn remove_unfinished(dir: &Path) -> Result<(), StoreError> {
    for entry in fs::read_dir(dir).map_err(io_error("list", dir))? {
        let path = entry.map_err(io_error("list", dir))?.path();
        if path.extension().is_some_and(|extension| extension == "part") {
            disk::remove(&path).map_err(io_error("remove", &path))?;
        }
    }
    Ok(())
}

pub(crate) const SEGMENTS_DIR: &str = "segments";
pub(crate) const WAL_DIR: &str = "wal";
pub(crate) const SPILL_FILE: &str = "young";
pub(crate) const SCHEMAS_FILE: &str = "names";
