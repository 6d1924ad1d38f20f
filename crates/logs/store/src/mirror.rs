//! What a byte-for-byte copy of a running store has to know.

use crate::directory::{GONE_EXTENSION, MANIFEST_FILE, SEGMENT_EXTENSION};
use crate::manifest::Manifest;
use crate::state::lock;
use crate::{LogStore, LogStoreError};
use std::path::PathBuf;
use strobe_journal::JournalPosition;

impl LogStore {
    /// Returns the position after the last committed record, which is in file 0 until the store has a directory.
    #[must_use]
    pub fn wal_end(&self) -> JournalPosition {
        lock(&self.shared.wal).end()
    }

    /// Lists the files that a start would read, except for the WAL, the deletions and the keys of pushes.
    ///
    /// # Errors
    /// The manifest cannot be read.
    pub fn finished_files(&self) -> Result<Vec<PathBuf>, LogStoreError> {
        if self.wal_end().file == 0 {
            return Ok(Vec::new());
        }

        // A segment has its final name while it is written, and only the manifest on the disk says that it is complete.
        let dir = &self.shared.dir;
        let gone = dir.segment_numbers(GONE_EXTENSION)?;
        let segments = Manifest::load(dir)?.segments.into_iter().map(|it| {
            dir.segment_file(
                it.number,
                if gone.contains(&it.number) { GONE_EXTENSION } else { SEGMENT_EXTENSION },
            )
        });
        Ok(segments.chain([MANIFEST_FILE, "version"].map(|name| dir.root.join(name))).collect())
    }
}
