//! Follows a small text file that is edited while a program runs.
//!
//! An editor may empty a file before it writes it. So a change counts only when two polls in a row find the same.

use super::decode;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// A file, and what was last found in it.
#[derive(Debug)]
pub struct WatchedText {
    path: PathBuf,
    reported: Result<String, String>,
    /// What the last poll found, if that differs from `reported`.
    candidate: Option<Result<String, String>>,
}

impl WatchedText {
    /// Reads the file for the first time.
    #[must_use]
    pub fn open(path: &Path) -> Self {
        Self { path: path.to_owned(), reported: read_regular(path), candidate: None }
    }

    /// Returns the file's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the text as of the last change.
    ///
    /// # Errors
    /// Why the file could not be read.
    pub fn text(&self) -> Result<&str, &str> {
        self.reported.as_deref().map_err(String::as_str)
    }

    /// Reads the file again. Returns whether [`Self::text`] has changed.
    pub fn poll(&mut self) -> bool {
        let found = read_regular(&self.path);
        let previous = self.candidate.take();
        if found == self.reported {
            return false;
        }

        let is_settled = previous.as_ref() == Some(&found);
        match is_settled {
            true => self.reported = found,
            false => self.candidate = Some(found),
        }
        is_settled
    }
}

fn read_regular(path: &Path) -> Result<String, String> {
    // A pipe would block, or seem empty at the second reading.
    if !path.metadata().map_err(|why| why.to_string())?.is_file() {
        return Err("it is not a regular file".to_owned());
    }

    let mut bytes = Vec::new();
    let file = File::open(path).map_err(|why| why.to_string())?;
    file.take(BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|why| why.to_string())?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(format!("it has more than {BYTES_MAX} bytes"));
    }
    decode(&bytes).map_err(|why| why.to_string())
}

const BYTES_MAX: u64 = 1 << 20;
