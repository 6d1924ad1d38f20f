//! Finds and reads the files that a configuration names.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Returns the files that a glob pattern names.
pub fn matching_files(pattern: &str) -> Result<Vec<PathBuf>, String> {
    let mut paths = Vec::new();
    for found in glob::glob(pattern)
        .map_err(|why| format!("{pattern:?} is not a valid glob pattern: {}", why.msg))?
    {
        let path = found.map_err(|why| why.to_string())?;

        // Editors leave hidden lock and swap files beside the ones that they have open.
        let is_hidden =
            path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        if !is_hidden && !path.is_dir() {
            paths.push(std::path::absolute(&path).unwrap_or(path));
        }
    }
    Ok(paths)
}

/// Reads a regular file, with a limit on its size.
pub fn read_at_most(path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    // A pipe would block the reader, and be empty at the next reload.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(bytes_max as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}
