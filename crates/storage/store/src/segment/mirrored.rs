//! What a copy of a running store needs to know of it.

use super::marks::{update_marks, without_segment};
use crate::directory::{SEGMENTS_DIR, is_unfinished};
use crate::error::io_error;
use crate::{Store, StoreError};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use strobe_journal::JournalPosition;

impl Store {
    /// Returns the position after the last committed record.
    #[must_use]
    pub fn wal_end(&self) -> JournalPosition {
        self.shared.synced()
    }

    /// Lists the files that a copy needs beside the WAL, and also the segments in use that are not on the disk.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn finished_files(&self) -> Result<Vec<PathBuf>, StoreError> {
        let dir = self.shared.config().dir.join(SEGMENTS_DIR);
        let mut names: BTreeSet<OsString> = self
            .shared
            .segments()
            .iter()
            .filter_map(|it| Some(it.path.file_name()?.into()))
            .collect();
        update_marks(&self.shared.config().dir, &names);

        for entry in fs::read_dir(&dir).map_err(io_error("list", &dir))? {
            let entry = entry.map_err(io_error("list", &dir))?;
            names.extend(
                entry.file_type().is_ok_and(|kind| !kind.is_dir()).then(|| entry.file_name()),
            );
        }
        Ok(names.iter().map(|name| dir.join(name)).filter(|path| !is_unfinished(path)).collect())
    }

    /// Returns whether a segment of an earlier run is gone without having expired.
    #[must_use]
    pub fn has_lost_segments(&self) -> bool {
        !without_segment(&self.shared.config().dir).is_empty()
    }
}
