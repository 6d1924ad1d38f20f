//! Backups of a running store.
//!
//! A backup is made from one view, so nothing has to pause. The heads become a WAL of its own.

use crate::directory::{SEGMENT_EXTENSION, StoreDirectory, sync_dir};
use crate::error::{LogStoreError, io_error};
use crate::scan::snapshot::LogSnapshot;
use crate::segment::reader::Segment;
use crate::state::{SharedState, StoreView};
use crate::write::wal::Wal;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use strobe_journal::Journal;
use strobe_journal::disk::OutputFile;

/// What a backup holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BackupSummary {
    /// The number of files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// How much of it is in hard links, and takes no more space.
    pub linked_bytes: u64,
}

impl LogSnapshot {
    /// Copies its entries into a directory that is new or empty. Segments are hard links where possible.
    /// A store that has never had a commit or a deletion creates nothing.
    ///
    /// # Errors
    /// The directory is not empty, or an I/O operation failed. The caller removes the incomplete copy.
    pub fn back_up(&self, to: &Path) -> Result<BackupSummary, LogStoreError> {
        back_up(&self.shared, &self.view, to)
    }
}

fn back_up(
    shared: &SharedState,
    view: &StoreView,
    to: &Path,
) -> Result<BackupSummary, LogStoreError> {
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(io_error("back up logs to", to)(ErrorKind::DirectoryNotEmpty.into()));
    }

    if !shared.dir.check_version()? {
        return Ok(BackupSummary::default());
    }
    let copy = StoreDirectory { root: to.to_owned(), cipher: shared.dir.cipher.clone() };
    copy.create_folders()?;

    let mut summary = BackupSummary::default();
    for segment in view.segments.iter() {
        let path = copy.segment_file(segment.summary.number, SEGMENT_EXTENSION);
        if fs::hard_link(&segment.file.path, &path).is_ok() {
            summary.linked_bytes += segment.summary.file_bytes;
        } else {
            copy_segment(segment, &path)?;
        }
    }
    sync_dir(&copy.segments())?;

    write_wal(view, &copy)?;
    if !view.deletions.deletions.is_empty() || view.deletions.join.is_some() {
        view.deletions.save(&copy)?;
    }
    view.manifest().save(&copy)?;
    copy.write_version()?;

    for dir in [copy.wal(), copy.segments(), copy.root] {
        let entries = fs::read_dir(&dir).map_err(io_error("list", &dir))?.flatten();
        for file in entries.filter_map(|entry| entry.metadata().ok()).filter(fs::Metadata::is_file)
        {
            summary.files += 1;
            summary.bytes += file.len();
        }
    }
    Ok(summary)
}

fn write_wal(view: &StoreView, copy: &StoreDirectory) -> Result<(), LogStoreError> {
    let mut journal =
        Journal::recover(&copy.wal(), strobe_journal::ScanBounds::WIDE, &mut |_, _| ())?.journal;
    journal.skip_numbers_through(view.checkpoint.wal_through);
    let mut wal = Wal::new(copy.clone(), Some(journal));
    view.heads().try_for_each(|head| wal.commit(&mut head.chunks().map(|chunk| &**chunk)))
}

/// Copies a segment to another file system, or one that has been removed since the view was taken.
fn copy_segment(segment: &Segment, to: &Path) -> Result<(), LogStoreError> {
    match segment.file.open() {
        Ok(from) => copy_file(from.local(), to).map_err(io_error("copy a segment to", to)),
        // The file is missing, and the copy will warn about that as the store does.
        Err(error @ LogStoreError::Damaged { .. }) => {
            segment.file.note_error(&error);
            Ok(())
        }
        Err(error) => Err(error),
    }
}

fn copy_file(from: &File, to: &Path) -> io::Result<()> {
    let mut out = OutputFile::create(to)?;
    let mut buffer = vec![0; 1 << 20];
    let mut offset = 0;
    while let count @ 1.. = from.read_at(&mut buffer, offset)? {
        out.write_all(&buffer[..count])?;
        offset += count as u64;
    }
    out.sync_data()
}
