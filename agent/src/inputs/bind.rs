//! What the inputs that listen on a socket have in common.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

/// Removes the socket file that an earlier run left at `path`. Any other kind of file is an error.
pub(crate) fn remove_stale_socket(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.file_type().is_socket() => fs::remove_file(path),
        Ok(_) => {
            Err(io::Error::new(ErrorKind::AlreadyExists, "the path exists and is not a socket"))
        }
        Err(_) => Ok(()),
    }
}

/// The time between two attempts to bind a socket.
pub(crate) const BIND_RETRY_NS: u64 = 10_000_000_000;
