//! Takes a snapshot of a store's files by hard links, without copying them.
//!
//! Segments and closed WAL files are never changed, only removed, and small files are replaced by a rename.
//! So a hard link preserves a file as it is now.

use crate::compact::maintenance::await_worker;
use crate::directory::{SEGMENTS_DIR, WAL_DIR, is_unfinished};
use crate::error::io_error;
use crate::{StoreError, StoreWriter};
use std::fs;
use std::path::Path;

impl StoreWriter {
    /// Commits, and links all files into `to`, which must be on the same file system.
    ///
    /// # Errors
    /// The commit or a file operation failed.
    pub fn link_to(&mut self, to: &Path, now_ms: i64) -> Result<(), StoreError> {
        self.commit(now_ms)?;

        // A step of maintenance could remove a file between the listing and its link.
        await_worker(self, now_ms)?;

        // Only closed WAL files can be linked. Labels that wait for a row are logged with it later, and the
        // registry has them.
        let closed = self.rotate()?;

        let from = self.shared.config().dir.clone();
        for folder in [SEGMENTS_DIR, WAL_DIR] {
            let (from, to) = (from.join(folder), to.join(folder));
            fs::create_dir_all(&to).map_err(io_error("make", &to))?;
            for entry in fs::read_dir(&from).map_err(io_error("list", &from))? {
                let path = entry.map_err(io_error("list", &from))?.path();

                // A file that is still being written would keep changing under its second name.
                if folder == WAL_DIR && !is_closed(&path, closed) || is_unfinished(&path) {
                    continue;
                }
                let name = path.file_name().unwrap_or_default();
                fs::hard_link(&path, to.join(name)).map_err(io_error("link", &path))?;
            }
        }
        Ok(())
    }
}

/// Returns whether this is a WAL file with a number up to `closed`.
fn is_closed(path: &Path, closed: u64) -> bool {
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    stem.and_then(|stem| u64::from_str_radix(stem, 16).ok()).is_some_and(|n| n <= closed)
}
