//! The first half of a restore from an archive: fetches a snapshot into the new state directory.

use super::folders::{FolderOrigin, REPLACED_FILE};
use crate::backup::{self, BackupError, BackupManifest, RestoreMode};
use std::error::Error;
use std::path::Path;
use strobe_broker_base::system::clock::wall_ms;
use strobe_bucket::{ArchiveTarget, Download, DownloadReport, FolderId};
use strobe_store::encryption::{DirectoryKeys, KEYRING_FILES};

/// What to fetch, and for which state directory.
#[derive(Debug)]
pub struct SnapshotDownload<'a> {
    /// The archive.
    pub target: &'a ArchiveTarget,
    /// The broker's folder in it.
    pub folder: FolderId,
    /// The last snapshot up to this time is taken, or else the newest.
    pub at_ms: Option<i64>,
    /// The state directory. It must be empty, except for an earlier attempt.
    pub dir: &'a Path,
    /// Whether the history stays in the archive.
    pub is_on_demand: bool,
}

/// A snapshot whose files are verified and in the state directory's download folder.
#[derive(Debug)]
pub struct DownloadedSnapshot {
    /// A message for each segment that is missing or damaged.
    pub damage: Vec<String>,
    made_ms: i64,
    /// Its list of replaced folders includes the one that it came from.
    origin: FolderOrigin,
    paths: Vec<String>,
}

impl SnapshotDownload<'_> {
    /// Fetches the files. `unlock` is called for an encrypted snapshot, with the folder that has its keyring.
    ///
    /// # Errors
    /// There is no such snapshot, the key is wrong, or a request or a write failed.
    pub fn run(
        &self,
        unlock: &dyn Fn(&Path) -> Result<(), String>,
        progress: &(dyn Fn(&DownloadReport) + Sync),
    ) -> Result<DownloadedSnapshot, Box<dyn Error>> {
        let Self { target, folder, at_ms, dir, is_on_demand } = *self;
        let to = &backup::download_dir(dir)?;
        let snapshot = target.snapshot_at(folder, at_ms.unwrap_or(i64::MAX))?;
        let age = if at_ms.is_some() { " that old" } else { "" };
        let snapshot =
            &snapshot.ok_or_else(|| format!("folder {folder} has no intact snapshot{age}"))?;
        let download = Download { target, folder, snapshot, to, is_on_demand };

        // A wrong key is noticed before the long part.
        KEYRING_FILES.iter().for_each(|name| drop(std::fs::remove_file(to.join(name))));
        download.run(&|path| KEYRING_FILES.contains(&path), &|_| {})?;
        if DirectoryKeys::exist_in(to) {
            unlock(to)?;
        }

        let report = download.run(&|_| true, progress);
        let damage =
            report.map_err(|why| format!("{why}; the same command continues the download"))?.damage;
        let mut origin: FolderOrigin = serde_json::from_value(snapshot.origin.clone())?;
        origin.replaces.insert(folder, wall_ms());
        let paths =
            snapshot.paths().filter(|path| to.join(path).exists()).map(str::to_owned).collect();
        Ok(DownloadedSnapshot { damage, made_ms: snapshot.made_ms, origin, paths })
    }
}

impl DownloadedSnapshot {
    /// Makes the state directory from the download. The manifest has no sizes and checksums.
    ///
    /// # Errors
    /// A file operation failed.
    pub fn restore(self, dir: &Path, mode: RestoreMode<'_>) -> Result<BackupManifest, BackupError> {
        let manifest = BackupManifest::of_paths(self.made_ms, self.origin.cluster, self.paths);
        let from = backup::download_dir(dir)?;
        let manifest = backup::restore_checked(manifest, &from, dir, mode)?;

        let replaces = serde_json::to_vec(&self.origin.replaces).expect("its keys are texts");
        backup::write(&dir.join(REPLACED_FILE), &replaces)?;
        backup::remove(&from);
        Ok(manifest)
    }
}
