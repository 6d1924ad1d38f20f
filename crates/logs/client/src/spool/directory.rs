//! A process's own directory in a spool that several share.
//!
//! The kernel releases the lock on it when the process ends, in whatever way. Whoever then gets the lock moves the
//! segments into their own directory.

use super::EXTENSION;
use crate::encoder::SourceId;
use crate::process::UninheritedFile;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(super) struct ProcessDirectory {
    pub(super) path: PathBuf,
    lock: UninheritedFile,
}

impl ProcessDirectory {
    pub(super) fn create(root: &Path, source: SourceId) -> io::Result<Self> {
        let path = root.join(format!("{PREFIX}{:016x}", source.unique));
        Ok(Self { lock: create_locked(&path)?, path })
    }

    pub(super) fn restore(&mut self) -> io::Result<()> {
        self.lock = create_locked(&self.path)?;
        Ok(())
    }

    /// Moves the segments of ended processes here, and returns their new paths, oldest first.
    pub(super) fn adopt_orphans(&self) -> Vec<PathBuf> {
        let owner = self.lock.file.metadata().map(|metadata| metadata.uid()).ok();
        let mut adopted = Vec::new();
        for entry in fs::read_dir(self.root()).into_iter().flatten().flatten() {
            // Another user's records must not be sent in this one's name, nor a link lead out of the spool.
            let is_candidate = entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes())
                && entry.metadata().is_ok_and(|found| found.is_dir() && Some(found.uid()) == owner);
            let Some(Ok(file)) = is_candidate.then(|| File::open(entry.path())) else { continue };
            let orphan = UninheritedFile::new(file);
            if orphan.file.try_lock().is_err() {
                continue;
            }

            for segment in fs::read_dir(entry.path()).into_iter().flatten().flatten() {
                let path = self.path.join(segment.file_name());
                let is_segment = path.extension().is_some_and(|extension| extension == EXTENSION);
                if is_segment && !path.exists() && fs::rename(segment.path(), &path).is_ok() {
                    adopted.push(path);
                }
            }
            // It fails while segments are left, which the next start adopts.
            let _ = fs::remove_dir(entry.path());
        }
        adopted.sort();
        adopted
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.lock.file.sync_all()?;
        File::open(self.root())?.sync_all()
    }

    fn root(&self) -> &Path {
        self.path.parent().expect("it was joined to the root")
    }
}

fn create_locked(path: &Path) -> io::Result<UninheritedFile> {
    // Until it is locked, another process may take the directory for an orphan and remove it.
    for _ in 0..CREATE_ATTEMPTS {
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        let lock = match File::open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            opened => UninheritedFile::new(opened?),
        };
        match lock.file.lock() {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
            Ok(()) if path.exists() => return Ok(lock),
            Ok(()) => {}
        }
    }
    Err(io::Error::other("its subdirectory keeps being removed"))
}

const PREFIX: &str = "process-";
const CREATE_ATTEMPTS: usize = 16;
