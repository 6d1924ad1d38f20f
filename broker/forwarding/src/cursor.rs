//! An output's place in the WAL, saved before and after each round.
//!
//! The file is one padded line of JSON within a sector, overwritten in place. It is synced only between WAL files, so
//! a power failure makes the output repeat some samples, and never skip any.

use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_journal::JournalPosition;
use xxhash_rust::xxh3::xxh3_64;

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OutputCursor {
    pub(super) file: u64,
    /// What lies before this offset is older than the output.
    pub(super) offset: u64,
    /// How many of the samples after it have been dealt with.
    pub(super) sent: usize,
    /// How many may have been. The difference is repeated in the same requests, which a receiver has whole or not at all.
    pub(super) attempted: usize,
    pub(super) complete_ms: i64,
}

pub(super) struct CursorFile {
    file: File,
    pub(super) saved: OutputCursor,
    pub(super) was_damaged: bool,
}

impl CursorFile {
    /// A new output begins at `end`.
    pub(super) fn open(path: &Path, end: JournalPosition, now_ms: i64) -> io::Result<Self> {
        let file =
            File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        let found = serde_json::from_reader::<_, OutputCursor>(io::BufReader::new(&file)).ok();
        if let Some(saved) = found.filter(|it| it.file <= end.file && it.complete_ms >= 0) {
            return Ok(Self { file, saved, was_damaged: false });
        }

        let mut new =
            Self { was_damaged: file.metadata()?.len() > 0, file, saved: OutputCursor::default() };
        new.file.set_len(0)?;
        new.save(OutputCursor {
            file: end.file,
            offset: end.offset,
            complete_ms: now_ms,
            ..new.saved
        })?;
        path.parent().map_or(Ok(()), strobe_journal::disk::sync_dir)?;
        Ok(new)
    }

    pub(super) fn save(&mut self, cursor: OutputCursor) -> io::Result<()> {
        let before = std::mem::replace(&mut self.saved, cursor);
        if cursor != before {
            self.file.write_all_at(
                format!("{:<255}\n", serde_json::to_string(&cursor)?).as_bytes(),
                0,
            )?;
        }
        if cursor.file == before.file { Ok(()) } else { self.file.sync_data() }
    }
}

pub(super) fn path_of(dir: &Path, output: &str) -> PathBuf {
    dir.join(format!("{:016x}.{EXTENSION}", xxh3_64(output.as_bytes())))
}

pub(super) const EXTENSION: &str = "cursor";
