//! Moves segments between the disk and the archive.
//!
//! A segment becomes a stub only after a snapshot lists it, and all of it was read back and verified.

use crate::content::{ContentId, FolderId, matches_pages, twice_if_damaged};
use crate::error::{BucketError, io_error};
use crate::snapshot::ArchivedFile;
use crate::target::ArchiveTarget;
use crate::writer::{FolderWriter, identity};
use std::fmt;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use strobe_journal::cold::{self, StoredFile, Stub, is_segment};
use strobe_journal::disk;

/// How much of the history stays on the disk.
pub struct DiskPolicy<'a> {
    /// The state directory.
    pub dir: &'a Path,
    /// Without a limit, evicted segments are fetched back.
    pub bytes_max: Option<u64>,
    /// Segments that are not evicted.
    pub pinned: &'a [PathBuf],
    /// Fetching leaves this much space free.
    pub free_bytes_min: u64,
    /// Is told of each file that was replaced. Returns whether there is time for more.
    pub on_swap: &'a dyn Fn(&Path) -> bool,
}

impl FolderWriter {
    /// Evicts the oldest segments beyond the limit, and ends the dependence on other folders. Returns the bytes of the
    /// segments on the disk, or `None` if the time has run out.
    ///
    /// # Errors
    /// The first failure. An unusable object does not keep the others waiting.
    pub fn balance_disk(&mut self, policy: &DiskPolicy<'_>) -> Result<Option<u64>, BucketError> {
        let size = |path: &Path| fs::metadata(path).map_or(0, |found| found.len());
        let segments = self.newest.files.iter().map(|(path, file)| (policy.dir.join(path), *file));
        let mut segments = Vec::from_iter(segments.filter(|it| is_segment(&it.0)));
        let mut local_bytes: u64 = segments.iter().map(|it| size(&it.0)).sum();
        // Freeing the disk is more urgent than copying.
        segments.sort_by_key(|(_, file)| (file.home != self.folder(), file.last_ms));

        let mut loss = None;
        for (path, archived) in segments {
            let bytes_before = size(&path);
            match self.place(&path, &archived, policy, local_bytes) {
                Ok(false) => {}
                Ok(true) if !(policy.on_swap)(&path) => return loss.map_or(Ok(None), Err),
                Ok(true) => local_bytes = (local_bytes + size(&path)).saturating_sub(bytes_before),
                Err(why) if why.is_loss() => _ = loss.get_or_insert_with(|| why.of_file(&path)),
                Err(why) => return Err(why),
            }
        }
        loss.map_or(Ok(Some(local_bytes)), Err)
    }

    /// Returns the size of the segments of which the disk has only a stub.
    #[must_use]
    pub fn evicted_bytes(&self, dir: &Path) -> u64 {
        let segments =
            self.newest.paths().map(|path| dir.join(path)).filter(|path| is_segment(path));
        segments.filter_map(|path| Some(StoredFile::open(&path).ok()?.stub()?.bytes)).sum()
    }

    /// Returns whether the file was replaced.
    fn place(
        &mut self,
        path: &Path,
        archived: &ArchivedFile,
        policy: &DiskPolicy<'_>,
        local_bytes: u64,
    ) -> Result<bool, BucketError> {
        let file = match StoredFile::open(path) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(false),
            Err(why) if why.kind() == ErrorKind::InvalidData => {
                return self.install_stub(
                    path,
                    &File::open(path).map_err(io_error("open", path))?,
                    archived,
                );
            }
            opened => opened.map_err(io_error("open", path))?,
        };
        let has_room = |bytes: u64| {
            disk::free_bytes(policy.dir)
                .is_ok_and(|free| free > policy.free_bytes_min.saturating_add(bytes))
        };
        match (file.stub(), policy.bytes_max) {
            _ if archived.is_mangled_stub(&file) => self.install_stub(path, file.local(), archived),
            (Some(stub), None) if has_room(stub.bytes) => fetch_segment(&self.target, path),
            (Some(stub), _) if stub.folder != self.folder().0 => self.copy_home(path, &file, stub),
            (None, Some(bytes_max))
                if local_bytes > bytes_max && !policy.pinned.iter().any(|it| it == path) =>
            {
                self.evict(path, file.local(), archived)
            }
            _ => Ok(false),
        }
    }

    fn evict(
        &mut self,
        path: &Path,
        file: &File,
        archived: &ArchivedFile,
    ) -> Result<bool, BucketError> {
        if archived.stub.is_none()
            || identity(path, &file.metadata().map_err(io_error("read", path))?)
                != archived.identity
        {
            return Ok(false);
        }
        self.verify(archived.content)?;
        self.install_stub(path, file, archived)
    }

    fn install_stub(
        &mut self,
        path: &Path,
        old: &File,
        archived: &ArchivedFile,
    ) -> Result<bool, BucketError> {
        let Some(stub) = archived.stub else { return Ok(false) };
        let saved = stub.save(&self.target, self.folder(), &path.with_file_name(DRAFT));
        self.note_if_damaged(stub, saved)?;
        swap_draft(path, old)
    }

    /// Copies a segment from the folder that this directory was restored from.
    fn copy_home(
        &mut self,
        path: &Path,
        file: &StoredFile,
        stub: &Stub,
    ) -> Result<bool, BucketError> {
        let (content, target) = (ContentId::of_original(stub), self.target.clone());
        self.put_missing(content, &|piece| {
            let key = FolderId(stub.folder).data_key(&piece.name);
            let body = target.get(key.clone(), None)?;
            if matches_pages(stub, &piece.range, &body) {
                Ok(body)
            } else {
                Err(BucketError::Damaged(key))
            }
        })?;
        self.verify(content)?;

        let draft = path.with_file_name(DRAFT);
        let written = Stub { folder: self.folder().0, ..stub.clone() }
            .encode(file)
            .and_then(|bytes| fs::write(&draft, bytes));
        written
            .and_then(|()| File::open(&draft)?.sync_data())
            .map_err(io_error("write", &draft))?;
        swap_draft(path, file.local())
    }

    pub(crate) fn verify(&mut self, content: ContentId) -> Result<(), BucketError> {
        let read =
            twice_if_damaged(|| content.download(&self.target, self.folder(), &mut |_| Ok(())));
        self.note_if_damaged(content, read)
    }

    /// Has the next round upload it again.
    fn note_if_damaged(
        &mut self,
        content: ContentId,
        read: Result<(), BucketError>,
    ) -> Result<(), BucketError> {
        if let Err(BucketError::Damaged(_)) = read {
            self.note_damaged(content);
        }
        read
    }
}

/// Returns how many segments in a state directory are stubs.
#[must_use]
pub fn count_evicted(dir: &Path) -> usize {
    let files =
        ["store/segments", "logs/segments"].into_iter().flat_map(|it| fs::read_dir(dir.join(it)));
    let segments = files.flatten().flatten().map(|it| it.path()).filter(|it| is_segment(it));
    segments.filter(|path| StoredFile::open(path).is_ok_and(|it| it.stub().is_some())).count()
}

/// Replaces a stub by its whole segment. Returns whether `path` was one.
///
/// # Errors
/// The segment cannot be fetched or written.
pub fn fetch_segment(target: &ArchiveTarget, path: &Path) -> Result<bool, BucketError> {
    let file = StoredFile::open(path).map_err(io_error("open", path))?;
    let Some(stub) = file.stub() else { return Ok(false) };
    ContentId::of_original(stub).save(
        target,
        FolderId(stub.folder),
        &path.with_file_name(DRAFT),
    )?;
    swap_draft(path, file.local())
}

fn swap_draft(path: &Path, old: &File) -> Result<bool, BucketError> {
    let is_swapped =
        cold::swap(path, old, &path.with_file_name(DRAFT)).map_err(io_error("replace", path))?;
    disk::sync_dir(path.parent().unwrap_or(path))
        .map(|()| is_swapped)
        .map_err(io_error("sync", path))
}

impl fmt::Debug for DiskPolicy<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("DiskPolicy").field("bytes_max", &self.bytes_max).finish_non_exhaustive()
    }
}

/// The stores, their copies and backups all skip this extension.
const DRAFT: &str = "archive.tmp";
