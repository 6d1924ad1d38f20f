//! Verifies every byte of a store without changing anything.

use super::format::{DAMAGE_MAX, read_footer, scan_chunks};
use super::missing;
use crate::StoreError;
use crate::block::{Block, BlockData};
use crate::directory::{SEGMENTS_DIR, SegmentFile, WAL_DIR, number_in_name, segment_files};
use crate::encryption::DirectoryKeys;
use crate::encryption::pages::PagedFile;
use crate::error::io_error;
use crate::wal::pack::RecordUnpacker;
use std::path::Path;
use strobe_journal::{Journal, JournalPosition, JournalReport, read_between};

/// What [`check`] found.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CheckReport {
    /// Segment files read.
    pub segments: u64,
    /// Blocks whose every byte was decoded.
    pub blocks: u64,
    /// Valid WAL records.
    pub wal_records: u64,
    /// Each broken place: file, offset, what is wrong.
    pub damage: Vec<String>,
    /// Each segment file.
    pub files: Vec<SegmentReport>,
}

/// What one segment file holds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SegmentReport {
    /// Time between two samples; 0 for raw ones.
    pub step_ms: u32,
    /// The number of blocks.
    pub blocks: u64,
    /// The samples in undamaged blocks.
    pub samples: u64,
    /// Bytes of the blocks.
    pub block_bytes: u64,
    /// Bytes of the file, all included.
    pub bytes: u64,
}

/// Verifies every checksum of the store in `dir` and decodes every block.
///
/// # Errors
/// A file or directory could not be read at all.
pub fn check(dir: &Path) -> Result<CheckReport, StoreError> {
    let mut report = CheckReport::default();
    for name in missing::names_in(dir) {
        report.damage.push(format!("{} is missing", dir.join(SEGMENTS_DIR).join(name).display()));
    }
    for SegmentFile { path, .. } in segment_files(&dir.join(SEGMENTS_DIR))? {
        let file = check_segment(&path, &mut report.damage)?;
        report.segments += 1;
        report.blocks += file.blocks;
        report.files.push(file);
    }

    let JournalReport { records, damage } = Journal::verify(&dir.join(WAL_DIR))?;
    report.wal_records = records;
    let missing = crate::wal::losses::missing_files(dir, 0);
    report.damage.extend(
        missing.iter().map(|file| format!("{}: WAL file {file} is missing", dir.display())),
    );
    report.damage.extend(
        damage.iter().map(|d| format!("{} at byte {}: {}", d.path.display(), d.offset, d.why)),
    );
    if DirectoryKeys::of(dir).is_some() {
        check_packs(&dir.join(WAL_DIR), &mut report)?;
    }
    Ok(report)
}

/// Decrypts the WAL, and counts the records in its packs.
fn check_packs(dir: &Path, report: &mut CheckReport) -> Result<(), StoreError> {
    let names = std::fs::read_dir(dir).map_err(io_error("list", dir))?.flatten();
    let last = names.filter_map(|entry| number_in_name(&entry.path(), 0)).max().unwrap_or(0);
    let end = JournalPosition { file: last, offset: u64::MAX };

    let mut unpacker = RecordUnpacker::new(dir);
    report.wal_records = 0;
    read_between(dir, JournalPosition::default(), end, usize::MAX, &mut |stored| {
        if let Err(why) = unpacker.unpack(stored, &mut |_| report.wal_records += 1)
            && report.damage.len() < DAMAGE_MAX
        {
            report.damage.push(format!("{}: {why}", dir.display()));
        }
    })?;
    Ok(())
}

/// Checks every byte of a segment file.
pub(crate) fn check_segment(
    path: &Path,
    damage: &mut Vec<String>,
) -> Result<SegmentReport, StoreError> {
    let file = PagedFile::open(path).map_err(io_error("open", path))?;
    let bytes = file.bytes();

    // The blocks of an evicted segment are not on this disk. Otherwise the scan verifies every chunk, listed or not.
    let step_ms = read_footer(&file, path, bytes, damage)?.step_ms;
    if file.is_evicted() {
        return Ok(SegmentReport { step_ms, bytes, ..SegmentReport::default() });
    }
    let before = damage.len();
    let footer = scan_chunks(&file, path, bytes, damage)?;

    let mut report = SegmentReport { step_ms: footer.step_ms, bytes, ..SegmentReport::default() };
    for entry in &footer.entries {
        report.blocks += 1;
        report.block_bytes += u64::from(entry.length);
        let data = BlockData::File(&file, entry.offset, entry.length);
        match Block::open(data).and_then(|block| block.check()) {
            Ok(samples) => report.samples += samples,
            Err(why) => damage.push(format!("{} at byte {}: {why}", path.display(), entry.offset)),
        }
    }
    damage.truncate(damage.len().min(before + DAMAGE_MAX));
    Ok(report)
}
