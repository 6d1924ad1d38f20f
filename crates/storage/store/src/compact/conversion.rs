//! Encrypts the segments from before encryption was turned on, a piece at each tick.
//!
//! A copy replaces its original by a rename. Its steps never run beside those of retention, so it cannot
//! bring back a file that was just removed.

use crate::encryption::pages::{PagedFile, PagedWriter};
use crate::error::io_error;
use crate::segment::Segment;
use crate::state::StoreState;
use crate::{Store, StoreError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_journal::{disk, free_bytes};

/// The conversion of one segment. Call [`Self::step`] until it returns `true`, then [`Self::finish`].
#[derive(Debug)]
pub(super) struct ConversionJob {
    segment: Arc<Segment>,
    plain: PagedFile,
    part: PathBuf,
    out: PagedWriter,
    offset: u64,
}

impl Store {
    /// Returns how many segments and WAL files still wait to be encrypted.
    #[must_use]
    pub fn files_to_encrypt(&self) -> usize {
        let segments = self.shared.segments().iter().filter(|s| s.awaits_encryption()).count();
        segments + self.shared.plain_wal_files.load(Ordering::Relaxed)
    }
}

impl ConversionJob {
    /// Begins with the newest plain segment, since the oldest may expire before their turn.
    pub(super) fn next(shared: &StoreState) -> Result<Option<Self>, StoreError> {
        let segments = shared.segments();
        let Some(segment) = segments.iter().rfind(|s| s.awaits_encryption()).cloned() else {
            return Ok(None);
        };

        // The copy must not use up the room that ingest needs.
        let config = shared.config();
        if free_bytes(&config.dir)? < config.free_bytes_min.saturating_add(segment.bytes) {
            return Err(io_error("copy", &segment.path)(std::io::ErrorKind::StorageFull.into()));
        }

        let plain = PagedFile::open(&segment.path).map_err(io_error("open", &segment.path))?;
        let part = segment.path.with_extension("part");
        let out = PagedWriter::create(&part).map_err(io_error("make", &part))?;
        Ok(Some(Self { segment, plain, part, out, offset: 0 }))
    }

    /// Copies one piece. Returns whether all is copied.
    pub(super) fn step(&mut self) -> Result<bool, StoreError> {
        let mut piece = vec![0; BYTES_PER_TICK];
        let read = self.plain.salvage_at(&mut piece, self.offset);
        piece.truncate(read.map_err(io_error("read", &self.segment.path))?);
        self.out.write_all(&piece).map_err(io_error("write", &self.part))?;
        self.offset += piece.len() as u64;
        Ok(self.offset == self.plain.bytes())
    }

    /// Puts the copy in the place of the original.
    pub(super) fn finish(self) -> Result<(), StoreError> {
        let Self { segment, part, out, .. } = self;
        if !segment.path.exists() {
            return disk::remove(&part).map_err(io_error("remove", &part));
        }

        // The copy must be durable before its name is, or a crash could lose the segment.
        out.finish().and_then(|file| file.sync_data()).map_err(io_error("write", &part))?;
        disk::rename(&part, &segment.path).map_err(io_error("rename", &part))?;
        let dir = part.parent().unwrap_or_else(|| Path::new("."));
        disk::sync_dir(dir).map_err(io_error("sync", dir))?;
        segment.note_encrypted();
        Ok(())
    }
}

/// A few milliseconds of work.
const BYTES_PER_TICK: usize = 2 << 20;
