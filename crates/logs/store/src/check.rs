//! Reads a whole store and reports its damage, without locking or changing anything.

use crate::block::{BlockDecoder, BlockQuery, EntryContent};
use crate::chunk::{ALL_TIME, ChunkInfo};
use crate::deletion::DeletionList;
use crate::directory::{GONE_EXTENSION, SEGMENT_EXTENSION, StoreDirectory};
use crate::error::{LogStoreError, damaged, io_error};
use crate::filter::LineFilter;
use crate::manifest::Manifest;
use crate::segment::index::ListedBlock;
use crate::segment::reader::{Segment, SegmentFile};
use crate::write::extents::WalExtents;
use crate::write::wal::{ValidBytes, WalRecord};
use std::path::Path;
use std::sync::Arc;
use strobe_journal::{Journal, JournalPosition, read_between};

/// What [`check`] found.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogCheckReport {
    /// The segment files.
    pub segments: u64,
    /// Their size.
    pub bytes: u64,
    /// Their intact blocks.
    pub blocks: u64,
    /// The entries in those blocks and in the WAL.
    pub entries: u64,
    /// The intact records of the WAL.
    pub wal_records: u64,
    /// One sentence for each damaged place. The store is intact if there is none.
    pub damage: Vec<String>,
}

/// Verifies every checksum of the store in `dir`, and decodes every block. A directory that does not exist is intact.
///
/// # Errors
/// The store is of a newer version, its key is missing, or an I/O operation failed.
pub fn check(dir: &Path) -> Result<LogCheckReport, LogStoreError> {
    let dir = StoreDirectory::new(dir);
    let mut report = LogCheckReport::default();
    if !dir.check_version()? && !dir.has_data()? {
        return Ok(report);
    }

    report.note(DeletionList::load(&dir))?;
    let numbers = match report.note(Manifest::load(&dir))? {
        Some(manifest) => {
            report.damage.extend(manifest.losses.into_iter().map(|loss| loss.warning));
            check_wal(&dir, manifest.checkpoint.wal_through, &mut report)?;
            manifest.segments.iter().map(|summary| summary.number).collect()
        }
        None => {
            check_wal(&dir, 0, &mut report)?;
            dir.segment_numbers(SEGMENT_EXTENSION)?
        }
    };

    let gone = dir.segment_numbers(GONE_EXTENSION)?;
    let mut decoder = BlockDecoder::default();
    for number in numbers.into_iter().filter(|number| !gone.contains(number)) {
        report.segments += 1;
        let file = Arc::new(SegmentFile::new(&dir, number));
        let Some(index) = report.note(file.read_index())? else { continue };
        report.bytes += index.summary.file_bytes;
        if file.open()?.stub().is_some() {
            continue;
        }

        let segment = Segment { summary: index.summary.clone(), file };
        for page in &index.filter_pages {
            report.note(segment.read_block(page.location, &mut Vec::new()))?;
        }
        for block in &index.blocks {
            if report.note(check_block(&segment, block, &mut decoder))?.is_some() {
                report.blocks += 1;
                report.entries += block.entries();
            }
        }
    }
    Ok(report)
}

impl LogCheckReport {
    /// Records damage, and passes other errors on.
    fn note<T>(&mut self, result: Result<T, LogStoreError>) -> Result<Option<T>, LogStoreError> {
        match result {
            Err(error @ LogStoreError::Damaged { .. }) => {
                self.damage.push(error.to_string());
                Ok(None)
            }
            other => other.map(Some),
        }
    }
}

fn check_wal(
    dir: &StoreDirectory,
    sealed_through: u64,
    report: &mut LogCheckReport,
) -> Result<(), LogStoreError> {
    let wal = dir.wal();
    let extents = WalExtents::load(dir, sealed_through);
    for number in extents.numbers().filter(|&number| !dir.wal_file(number).exists()) {
        report.note(extents.check(dir, number, 0))?;
    }
    if !wal.exists() {
        return Ok(());
    }

    let damage = Journal::verify(&wal)?.damage;
    let mut decryptor = dir.cipher.decryptor();
    for file in dir.wal_numbers()?.into_iter().filter(|&file| file > sealed_through) {
        let path = dir.wal_file(file);
        let mut valid = ValidBytes::default();
        let mut error = None;
        let from = JournalPosition { file, offset: 0 };
        read_between(
            &wal,
            from,
            JournalPosition { file, offset: u64::MAX },
            usize::MAX,
            &mut |stored| {
                valid.add(stored);
                match WalRecord::decode(stored, &mut decryptor) {
                    Ok(record) => {
                        report.wal_records += 1;
                        report.entries += record.run.entries.len() as u64;
                    }
                    Err(why) => error = Some(io_error("read", &path)(why)),
                }
            },
        )?;

        report.note(error.map_or(Ok(()), Err))?;
        report.note(valid.check(dir, file, &damage, &extents))?;
    }
    Ok(())
}

/// Decodes a block, and compares it with the index.
fn check_block(
    segment: &Segment,
    block: &ListedBlock,
    decoder: &mut BlockDecoder,
) -> Result<(), LogStoreError> {
    let block = block.decoded().ok_or_else(|| segment.file.note_malformed_index())?;
    let chunks = block.chunks.iter();
    let mut found: Vec<_> =
        chunks.map(|chunk| ChunkInfo::new(chunk.origin.clone(), chunk.positions.start)).collect();
    let indexes: Vec<_> = (0..).take(found.len()).collect();
    let filter = &LineFilter::default();
    let query =
        BlockQuery { filter, chunks: &indexes, time_ns: ALL_TIME, content: EntryContent::Full };

    let mut stored = Vec::new();
    let bytes = segment.read_block(block.location, &mut stored)?;
    let decoded = decoder.scan(bytes, &query, &mut |entry| {
        if let Some(chunk) = found.get_mut(entry.chunk as usize) {
            chunk.add(&entry.entry);
        }
    });

    let is_as_indexed = found.iter().zip(&block.chunks).all(|(found, indexed)| {
        found.positions == indexed.positions
            && found.times == indexed.times
            && found.entries == indexed.entries
            && found.text_bytes == indexed.text_bytes
    });
    let why = match decoded {
        Ok(()) if is_as_indexed => return Ok(()),
        Ok(()) => "the block does not match the index".to_owned(),
        Err(why) => why.to_string(),
    };
    Err(damaged(&segment.file.path, format!("at byte {}: {why}", block.location.offset)))
}
