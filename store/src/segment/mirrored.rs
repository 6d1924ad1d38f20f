//! What a byte-for-byte copy of a running store has to know.
//!
//! A copy must follow retention, but not the loss of a file. So each segment that was listed for a copy has an empty file
//! in `mirrored/`, which retention removes first. That needs no free space.

use crate::directory::{SEGMENTS_DIR, is_unfinished};
use crate::error::io_error;
use crate::{Store, StoreError};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use strobe_journal::JournalPosition;

impl Store {
    /// Returns the position after the last committed record.
    #[doc(hidden)]
    #[must_use]
    pub fn wal_end(&self) -> JournalPosition {
        self.shared.synced()
    }

    /// Lists the files that a copy needs beside the WAL, and also the segments in use that are not on the disk.
    ///
    /// # Errors
    /// The directory cannot be read.
    #[doc(hidden)]
    pub fn finished_files(&self) -> Result<Vec<PathBuf>, StoreError> {
        let dir = self.shared.config().dir.join(SEGMENTS_DIR);
        let mut names: BTreeSet<OsString> = self
            .shared
            .segments()
            .iter()
            .filter_map(|it| Some(it.path.file_name()?.into()))
            .collect();
        update_marks(&dir.with_file_name(MARKS_DIR), &names);

        for entry in fs::read_dir(&dir).map_err(io_error("list", &dir))? {
            let entry = entry.map_err(io_error("list", &dir))?;
            names.extend(
                entry.file_type().is_ok_and(|kind| !kind.is_dir()).then(|| entry.file_name()),
            );
        }
        Ok(names.iter().map(|name| dir.join(name)).filter(|path| !is_unfinished(path)).collect())
    }

    /// Returns whether a segment that an earlier run listed for a copy is gone without having expired.
    #[doc(hidden)]
    #[must_use]
    pub fn has_lost_segments(&self) -> bool {
        let dir = self.shared.config().dir.join(SEGMENTS_DIR);
        marks(&dir.with_file_name(MARKS_DIR))
            .iter()
            .any(|name| dir.join(name).symlink_metadata().is_err())
    }
}

/// Call it before a segment is removed on purpose.
pub(crate) fn unmark(store_dir: &Path, segment: &Path) {
    drop(fs::remove_file(store_dir.join(MARKS_DIR).join(segment.file_name().unwrap_or_default())));
}

/// What fails, as on a full disk, is tried again by the next call.
fn update_marks(dir: &Path, segments: &BTreeSet<OsString>) {
    let marks = marks(dir);
    marks.difference(segments).for_each(|name| drop(fs::remove_file(dir.join(name))));
    for name in segments.difference(&marks) {
        drop(fs::create_dir(dir));
        drop(fs::File::create(dir.join(name)));
    }
}

fn marks(dir: &Path) -> BTreeSet<OsString> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.file_name()).collect()
}

const MARKS_DIR: &str = "mirrored";
