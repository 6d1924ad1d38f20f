//! Reads committed records from another thread while the journal is being written.

use crate::directory::{file_numbers, file_path};
use crate::error::{JournalError, io_error};
use crate::record::{HEADER_BYTES, MAGIC, RECORD_BYTES_MAX, crc};
use crate::scan::{ScanBounds, VisitFlow, scan_from};
use std::fs::File;
use std::io::{BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::path::Path;

/// A position in a journal, ordered by file and then by offset.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct JournalPosition {
    /// The file's number.
    pub file: u64,
    /// Bytes from its beginning.
    pub offset: u64,
}

/// Calls `visit` with the records between `from` and `through`, which must be committed, until about
/// `bytes_max` have been read. Returns the position after the last record. Removed files and damaged
/// records are skipped.
///
/// # Errors
/// An I/O operation failed.
pub fn read_between(
    dir: &Path,
    from: JournalPosition,
    through: JournalPosition,
    bytes_max: usize,
    visit: &mut dyn FnMut(&[u8]),
) -> Result<JournalPosition, JournalError> {
    let mut at = from;
    let mut left = bytes_max;

    // File numbers have gaps only at the start. List the directory instead of trying each number.
    if at.file < through.file
        && let Some(first) = file_numbers(dir)?.into_iter().find(|n| at.file <= *n)
        && at.file < first
    {
        at = JournalPosition { file: first, offset: 0 };
    }

    while at.file <= through.file && 0 < left {
        let end = if at.file == through.file { through.offset } else { u64::MAX };
        let FileProgress { offset, is_exhausted } = read_file(dir, at, end, &mut left, visit)?;

        // The position stays in the last file even at its end, because later commits may extend it.
        if !is_exhausted || at.file == through.file {
            return Ok(JournalPosition { file: at.file, offset });
        }
        at = JournalPosition { file: at.file + 1, offset: 0 };
    }
    Ok(at)
}

/// Returns the number of the oldest existing file.
///
/// # Errors
/// The directory cannot be listed.
pub fn first(dir: &Path) -> Result<Option<u64>, JournalError> {
    Ok(file_numbers(dir)?.into_iter().next())
}

/// How far [`read_file`] got.
struct FileProgress {
    /// The offset after the last record read.
    offset: u64,
    /// Whether the file has nothing more to read, as opposed to the budget being used up.
    is_exhausted: bool,
}

/// Reads one file from `at` up to `end`, which is `u64::MAX` for a closed file, and deducts what it read
/// from `left`.
fn read_file(
    dir: &Path,
    at: JournalPosition,
    end: u64,
    left: &mut usize,
    visit: &mut dyn FnMut(&[u8]),
) -> Result<FileProgress, JournalError> {
    let path = file_path(dir, at.file);
    let mut offset = at.offset.max(MAGIC.len() as u64);
    let mut file = match File::open(&path) {
        Ok(file) => file,
        // Skip the whole file, even if it is the last: it may have been removed after a rotation that no
        // commit followed.
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Ok(FileProgress { offset: end, is_exhausted: true });
        }
        Err(error) => return Err(io_error("open", &path)(error)),
    };

    if end == u64::MAX {
        // Recovery keeps valid records that follow a torn one, so a follower has to find them too.
        let bounds = ScanBounds { read_bytes: READ_BYTES, ..ScanBounds::WIDE };
        let offset = scan_from(&file, &path, bounds, offset, &mut |_, record| {
            visit(record);
            *left = left.saturating_sub(HEADER_BYTES + record.len());
            if *left == 0 { VisitFlow::Stop } else { VisitFlow::More }
        })?;
        return Ok(FileProgress { offset, is_exhausted: 0 < *left });
    }

    // The writer may be appending to this file, and what lies past `end` is not committed yet.
    file.seek(SeekFrom::Start(offset)).map_err(io_error("read", &path))?;
    let mut reader = BufReader::with_capacity(READ_BYTES, file);
    let mut payload = Vec::new();
    while offset + (HEADER_BYTES as u64) < end {
        if *left == 0 {
            return Ok(FileProgress { offset, is_exhausted: false });
        }

        let mut head = [0; HEADER_BYTES];
        match reader.read_exact(&mut head) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => break,
            Err(error) => return Err(io_error("read", &path)(error)),
        }

        let [a, b, c, d, sum @ ..] = head;
        let length = u32::from_le_bytes([a, b, c, d]);
        if length == 0 || RECORD_BYTES_MAX < length as usize {
            break;
        }

        payload.clear();
        let read = (&mut reader).take(u64::from(length)).read_to_end(&mut payload);
        read.map_err(io_error("read", &path))?;
        if payload.len() < length as usize
            || crc(length.to_le_bytes(), &payload) != u32::from_le_bytes(sum)
        {
            break;
        }

        visit(&payload);
        offset += HEADER_BYTES as u64 + u64::from(length);
        *left = left.saturating_sub(HEADER_BYTES + payload.len());
    }
    Ok(FileProgress { offset, is_exhausted: true })
}

const READ_BYTES: usize = 1 << 18;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Journal;

    #[test]
    fn a_reader_follows_the_writer_and_sees_nothing_uncommitted() {
        let dir = std::env::temp_dir().join(format!("journal-tail-{}", std::process::id()));
        drop(std::fs::remove_dir_all(&dir));
        let mut journal = Journal::recover(&dir, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        let read = |from, through, bytes_max| {
            let mut found = Vec::new();
            let visit = &mut |record: &[u8]| found.push(record.to_vec());
            let at = read_between(&dir, from, through, bytes_max, visit).unwrap();
            (at, found)
        };
        journal.append(&[b"a"]).unwrap();
        assert_eq!(
            read(JournalPosition::default(), journal.synced(), 100).1,
            Vec::<Vec<u8>>::new()
        );
        journal.commit().unwrap();
        let (at, found) = read(JournalPosition::default(), journal.synced(), 100);
        assert_eq!((at, found), (journal.synced(), vec![b"a".to_vec()]));
        journal.append(&[b"b"]).unwrap();
        let first = journal.rotate().unwrap();
        journal.append(&[b"c"]).unwrap();
        journal.append(&[b"d"]).unwrap();
        journal.commit().unwrap();
        journal.append(&[b"not yet"]).unwrap();
        let (next, found) = read(at, journal.synced(), 10);
        assert_eq!(found, [b"b".to_vec(), b"c".to_vec()], "no more than about the bound");
        let (end, found) = read(next, journal.synced(), 100);
        assert_eq!((end, found), (journal.synced(), vec![b"d".to_vec()]));
        assert_eq!(read(end, journal.synced(), 100), (end, vec![]));
        journal.remove(first).unwrap();
        let (_, found) = read(JournalPosition::default(), journal.synced(), 100);
        assert_eq!(found, [b"c".to_vec(), b"d".to_vec()], "what was removed is passed over");
        let last = journal.rotate().unwrap();
        journal.remove(last).unwrap();
        let (at, found) = read(next, journal.synced(), 100);
        assert_eq!((at, found), (journal.synced(), vec![]), "and so is the last one");
        drop(journal);
        std::fs::remove_dir_all(dir).unwrap();
    }

    /// Recovery takes what is whole behind a torn record. A follower that skipped it would acknowledge
    /// it without having a copy.
    #[test]
    fn a_reader_finds_what_recovery_finds() {
        let dir = std::env::temp_dir().join(format!("journal-torn-{}", std::process::id()));
        drop(std::fs::remove_dir_all(&dir));
        let mut journal = Journal::recover(&dir, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        for record in [b"a", b"b", b"c"] {
            journal.append(&[record]).unwrap();
        }
        let torn = file_path(&dir, journal.rotate().unwrap());
        let mut bytes = std::fs::read(&torn).unwrap();
        let at = MAGIC.len() + HEADER_BYTES + 1 + HEADER_BYTES;
        assert_eq!(bytes[at], b'b');
        bytes[at] = 0;
        std::fs::write(&torn, bytes).unwrap();
        journal.append(&[b"d"]).unwrap();
        journal.commit().unwrap();

        let (mut found, mut recovered) = (Vec::new(), Vec::new());
        let visit = &mut |record: &[u8]| found.push(record.to_vec());
        read_between(&dir, JournalPosition::default(), journal.synced(), 100, visit).unwrap();
        drop(journal);
        Journal::recover(&dir, ScanBounds::WIDE, &mut |_, record| recovered.push(record.to_vec()))
            .unwrap();
        assert_eq!(found, [b"a", b"c", b"d"]);
        assert_eq!(found, recovered);
        std::fs::remove_dir_all(dir).unwrap();
    }
}
