//! Replaces a file by its encrypted form, atomically.

use std::fs::File;
use std::io;
use std::path::Path;
use strobe_wire::replace::replace_file;

/// Replaces a file by what `write` makes. A crash leaves one or the other whole.
pub fn replace(path: &Path, write: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    replace_file(path, &path.with_file_name("encrypting.new"), 0o600, write).map(drop)
}
