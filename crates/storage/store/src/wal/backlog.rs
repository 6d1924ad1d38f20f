//! Keeps released WAL files for followers that lag, as hard links outside the store.
//!
//! So a follower delays no release, and adds nothing to a replay, a backup or a copy. Its owner removes the links.

use crate::Store;
use crate::directory::WAL_DIR;
use crate::state::StoreState;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

/// A released WAL file.
#[derive(Debug)]
pub struct BacklogFile {
    pub number: u64,
    pub bytes: u64,
    pub path: PathBuf,
}

impl Store {
    /// Has released WAL files kept in `dir` whenever that exists. Only the first call counts.
    pub fn keep_backlog_in(&self, dir: PathBuf) {
        self.shared.backlog_dir.get_or_init(|| dir);
    }

    /// Lists those files, the oldest first.
    #[must_use]
    pub fn backlog(&self) -> Vec<BacklogFile> {
        let entries = self
            .shared
            .backlog_dir
            .get()
            .into_iter()
            .flat_map(std::fs::read_dir)
            .flatten()
            .flatten();
        let mut files = Vec::from_iter(entries.filter_map(|entry| {
            let number =
                u64::from_str_radix(entry.file_name().to_str()?.strip_suffix(".log")?, 16).ok()?;
            Some(BacklogFile { number, bytes: entry.metadata().ok()?.len(), path: entry.path() })
        }));
        files.sort_by_key(|file| file.number);
        files
    }

    /// Returns how many files could not be kept since the last call.
    #[must_use]
    pub fn take_unkept_files(&self) -> u64 {
        self.shared.unkept_files.swap(0, Ordering::Relaxed)
    }
}

/// A failure does not stop the release, since that may be what frees a full disk.
pub(crate) fn keep(shared: &StoreState, number: u64) {
    let Some(dir) = shared.backlog_dir.get() else { return };
    let name = format!("{number:016x}.log");
    let linked = std::fs::hard_link(shared.config().dir.join(WAL_DIR).join(&name), dir.join(&name));
    if let Err(why) = linked.and_then(|()| strobe_journal::disk::sync_dir(dir))
        && !matches!(why.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists)
    {
        log::warn!("cannot keep WAL file {number} in {}: {why}", dir.display());
        shared.unkept_files.fetch_add(1, Ordering::Relaxed);
    }
}
