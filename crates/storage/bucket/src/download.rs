//! Fetches the files of a snapshot. It never writes to the archive.

use crate::content::{ContentHasher, ContentId, FolderId};
use crate::error::{BucketError, io_error};
use crate::snapshot::{ArchivedFile, Snapshot};
use crate::target::{ArchiveTarget, side_by_side};
use std::fs::{DirBuilder, File};
use std::io::Read;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use strobe_journal::cold::is_segment;

/// What to fetch, and where to.
#[derive(Debug)]
pub struct Download<'a> {
    /// The archive.
    pub target: &'a ArchiveTarget,
    /// The snapshot's folder.
    pub folder: FolderId,
    /// The files.
    pub snapshot: &'a Snapshot,
    /// Intact files that are here already are kept.
    pub to: &'a Path,
    /// Whether segments stay in the archive, and only their stubs are fetched.
    pub is_on_demand: bool,
}

/// How far a download has come.
#[derive(Debug, Default)]
pub struct DownloadReport {
    /// The size of the finished files.
    pub done_bytes: u64,
    /// The size of all.
    pub total_bytes: u64,
    /// A message for each unusable segment. Its stub takes its place if possible, so that queries say what they lack.
    pub damage: Vec<String>,
}

impl Download<'_> {
    /// Fetches the files whose paths are wanted.
    ///
    /// # Errors
    /// A request failed, or a file other than a segment is unusable.
    pub fn run(
        &self,
        is_wanted: &dyn Fn(&str) -> bool,
        progress: &(dyn Fn(&DownloadReport) + Sync),
    ) -> Result<DownloadReport, BucketError> {
        let files = Vec::from_iter(self.snapshot.files.iter().filter(|file| is_wanted(file.0)));
        let size = |file: &ArchivedFile| {
            file.stub.filter(|_| self.is_on_demand).unwrap_or(file.content).bytes
        };
        let total_bytes = files.iter().map(|file| size(file.1)).sum();
        let report = Mutex::new(DownloadReport { total_bytes, ..DownloadReport::default() });

        side_by_side(&files, FILES_AT_ONCE, |&(name, file)| {
            let fetched = self.fetch(&self.to.join(name), file);
            let mut report = report.lock().unwrap_or_else(PoisonError::into_inner);
            match fetched {
                Err(why) if why.is_loss() && is_segment(Path::new(name)) => {
                    report.damage.push(format!("{name}: {why}"));
                }
                Err(why) if why.is_loss() => {
                    return Err(BucketError::Refused(format!(
                        "{name}: {why}; --at restores an earlier snapshot"
                    )));
                }
                fetched => fetched?,
            }
            report.done_bytes += size(file);
            progress(&report);
            Ok(())
        })?;
        Ok(report.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    fn fetch(&self, path: &Path, file: &ArchivedFile) -> Result<(), BucketError> {
        let parent = path.parent().unwrap_or(self.to);
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(parent)
            .map_err(io_error("create", parent))?;
        let save = |id: ContentId, folder| {
            if content_of(path) == Some(id) { Ok(()) } else { id.save(self.target, folder, path) }
        };

        match file.stub.filter(|_| self.is_on_demand).map(|stub| save(stub, self.folder)) {
            Some(Err(why)) if why.is_loss() => {}
            Some(saved) => return saved,
            None => {}
        }
        save(file.content, file.home).inspect_err(|why| {
            // The loss is reported either way. The stub only lets queries name what is missing.
            drop(file.stub.filter(|_| why.is_loss()).map(|stub| save(stub, self.folder)));
        })
    }
}

fn content_of(path: &Path) -> Option<ContentId> {
    let mut file = File::open(path).ok()?;
    let (mut hasher, mut buffer) = (ContentHasher::new(), vec![0; 1 << 18]);
    while let count @ 1.. = file.read(&mut buffer).ok()? {
        hasher.add(&buffer[..count]);
    }
    file.sync_data().ok().map(|()| hasher.finish())
}

/// Each holds one piece in memory.
const FILES_AT_ONCE: usize = 8;
