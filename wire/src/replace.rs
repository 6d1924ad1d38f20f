//! Replaces a file so that a crash leaves either the old or the new one whole.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Has `write` fill the file `draft`, and durably renames that to `path`. Returns it still open.
///
/// # Errors
/// `write` or an I/O operation failed.
pub fn replace_file(
    path: &Path,
    draft: &Path,
    mode: u32,
    write: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<File> {
    // One that a crash has left may have looser permissions. If it cannot be removed, the next call fails.
    drop(fs::remove_file(draft));
    let file = OpenOptions::new().read(true).write(true).create_new(true).mode(mode).open(draft)?;

    // If the disk is full, half a copy would keep it so.
    write(&file)
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(draft, path))
        .inspect_err(|_| drop(fs::remove_file(draft)))?;
    File::open(path.with_file_name("."))?.sync_all()?;
    Ok(file)
}
