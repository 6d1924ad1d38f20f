//! Keeps the cuts of removed segments for as long as the WAL files that they cover exist.
//!
//! The replay skips rows that a segment says are sealed. A segment of old samples expires at once, long before its
//! WAL files are released, and without its cut every restart would store those rows again.
//!
//! The file has a line for each cut: its time, and the last WAL file that it covers.

use crate::StoreError;
use crate::error::io_error;
use std::path::Path;
use strobe_journal::disk;

/// Every row before `cut_ms` in the WAL files up to `wal_through` is sealed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SealCut {
    pub(crate) cut_ms: i64,
    pub(crate) wal_through: u64,
}

/// Reads the file in `dir`. Lines that cannot be read are skipped, so their rows are replayed.
pub(crate) fn read(dir: &Path) -> Vec<SealCut> {
    let parse = |line: &str| {
        let (cut_ms, wal_through) = line.split_once(' ')?;
        Some(SealCut { cut_ms: cut_ms.parse().ok()?, wal_through: wal_through.parse().ok()? })
    };
    let text = std::fs::read_to_string(dir.join(FILE_NAME)).unwrap_or_default();
    text.lines().filter_map(parse).collect()
}

/// Adds a cut, and forgets those that cover no WAL file from `wal_oldest` on. Writes only if that is a change.
pub(super) fn update(dir: &Path, new: Option<SealCut>, wal_oldest: u64) -> Result<(), StoreError> {
    let stored = read(dir);
    let includes =
        |a: &SealCut, b: &SealCut| b.cut_ms <= a.cut_ms && b.wal_through <= a.wal_through;

    let mut cuts = stored.clone();
    if let Some(new) = new.filter(|new| !stored.iter().any(|known| includes(known, new))) {
        cuts.retain(|known| !includes(&new, known));
        cuts.push(new);
    }
    cuts.retain(|cut| wal_oldest <= cut.wal_through && cut.cut_ms != i64::MIN);
    if cuts == stored {
        return Ok(());
    }

    write(dir, &format(&cuts))
}

/// Returns the text of a file with these cuts.
pub(crate) fn format(cuts: &[SealCut]) -> String {
    let lines: Vec<_> =
        cuts.iter().map(|cut| format!("{} {}\n", cut.cut_ms, cut.wal_through)).collect();
    lines.concat()
}

/// Replaces the file in `dir`, which is created if need be.
pub(crate) fn write(dir: &Path, text: &str) -> Result<(), StoreError> {
    std::fs::create_dir_all(dir).map_err(io_error("create", dir))?;
    let (part, path) = (dir.join("cuts.part"), dir.join(FILE_NAME));
    disk::replace(&path, &part, text.as_bytes()).map_err(io_error("write", &part))?;
    disk::sync_dir(dir).map_err(io_error("sync", dir))
}

const FILE_NAME: &str = "cuts";
