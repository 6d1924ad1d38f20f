//! The open journal: recovery, commits to the active file, and the list of closed files.
//!
//! Start with [`Journal::recover`]. Then [`Journal::append`] records and [`Journal::commit`] them.
//! [`Journal::rotate`] closes the active file; only closed files can be rewritten or removed.

use crate::directory::{
    UNFINISHED, create_file, ensure_version, file_numbers, file_path, lock, remove_unfinished,
    sync_dir,
};
use crate::disk::{self, OutputFile};
use crate::error::{JournalDamage, JournalError, io_error};
use crate::record::{MAGIC, RECORD_BYTES_MAX, put_record};
use crate::rewrite::{FileRewrite, write_replacement};
use crate::scan::{ScanBounds, VisitFlow, scan, scan_from};
use crate::tail::JournalPosition;
use crate::uring::{CommitEngine, CommitFault, CommitMethod, choose};
use nix::fcntl::Flock;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// A directory of record files, open for appending.
#[derive(Debug)]
pub struct Journal {
    dir: PathBuf,
    /// Held for as long as the journal is open.
    _lock: Flock<File>,
    bounds: ScanBounds,
    /// The number and size of each closed file, oldest first.
    closed: Vec<(u64, u64)>,
    /// The number of the file that commits go to.
    active: u64,
    /// The active file. The first commit creates it, so that starting needs no free space.
    file: Option<OutputFile>,
    engine: CommitEngine,
    /// Synced bytes of the active file.
    synced: u64,
    /// Appended and not yet written.
    pending: Vec<u8>,
}

/// A journal that has just been opened, and the damage that recovery found in it.
#[derive(Debug)]
pub struct RecoveredJournal {
    /// The journal, ready for appending.
    pub journal: Journal,
    /// The places that could not be read.
    pub damage: Vec<JournalDamage>,
}

/// What [`Journal::verify`] found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JournalReport {
    /// The number of valid records.
    pub records: u64,
    /// The places that could not be read.
    pub damage: Vec<JournalDamage>,
}

impl Journal {
    /// Opens or creates the journal in `dir`. Calls `visit` with the file number and payload of every valid
    /// record, oldest first. Later commits go into a new file.
    ///
    /// # Errors
    /// The directory is locked or of another version, or an I/O operation failed.
    pub fn recover(
        dir: &Path,
        bounds: ScanBounds,
        visit: &mut dyn FnMut(u64, &[u8]),
    ) -> Result<RecoveredJournal, JournalError> {
        // Lock before touching any file: the unfinished ones may belong to a running process.
        fs::create_dir_all(dir).map_err(io_error("create the directory", dir))?;
        let lock = lock(dir)?;
        ensure_version(dir)?;
        remove_unfinished(dir);

        let mut closed = Vec::new();
        let mut damage = Vec::new();
        for number in file_numbers(dir)? {
            let path = file_path(dir, number);
            let file = File::open(&path).map_err(io_error("open", &path))?;
            let bytes = file.metadata().map_err(io_error("read the size of", &path))?.len();
            scan(&file, &path, bounds, &mut damage, &mut |record| visit(number, record))?;
            closed.push((number, bytes));
        }

        // The last file may have a torn tail, so it is never appended to.
        let active = closed.last().map_or(1, |(last, _)| last.saturating_add(1));
        let file = None;
        let synced = MAGIC.len() as u64;
        let dir = dir.to_owned();
        let pending = Vec::new();
        let engine = choose(&dir);
        let journal =
            Self { dir, _lock: lock, bounds, closed, active, file, engine, synced, pending };
        Ok(RecoveredJournal { journal, damage })
    }

    /// Reads and checks every record in `dir`, without locking or changing anything.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn verify(dir: &Path) -> Result<JournalReport, JournalError> {
        let (mut records, mut damage) = (0, Vec::new());
        for number in file_numbers(dir)? {
            let path = file_path(dir, number);
            let file = File::open(&path).map_err(io_error("open", &path))?;
            records += scan(&file, &path, ScanBounds::WIDE, &mut damage, &mut |_| ())?;
        }
        Ok(JournalReport { records, damage })
    }

    /// Calls `visit` with each committed record after `from`, and the position after that record, until it
    /// asks to stop. Skips damaged parts. Returns the position to continue from.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn read(
        &self,
        from: JournalPosition,
        visit: &mut dyn FnMut(JournalPosition, &[u8]) -> VisitFlow,
    ) -> Result<JournalPosition, JournalError> {
        let mut at = from;

        // The active file does not exist before the first commit.
        let active = self.file.is_some().then_some(self.active);
        let numbers = self.closed.iter().map(|(number, _)| *number).chain(active);
        for number in numbers.filter(|number| from.file <= *number) {
            let path = file_path(&self.dir, number);
            let file = File::open(&path).map_err(io_error("open", &path))?;
            let offset = if number == from.file { from.offset } else { 0 };

            let mut flow = VisitFlow::More;
            let offset = scan_from(&file, &path, self.bounds, offset, &mut |offset, record| {
                flow = visit(JournalPosition { file: number, offset }, record);
                flow
            })?;
            at = JournalPosition { file: number, offset };
            if flow == VisitFlow::Stop {
                break;
            }
        }
        Ok(at)
    }

    /// Adds one record, the concatenation of `parts`, to the next commit.
    ///
    /// # Errors
    /// [`JournalError::Record`] if it is empty or too large.
    pub fn append(&mut self, parts: &[&[u8]]) -> Result<(), JournalError> {
        let bytes = parts.iter().map(|part| part.len()).sum();
        let length = u32::try_from(bytes).unwrap_or(u32::MAX);

        // Recovery would take such a length for damage and drop the record.
        if bytes == 0 || RECORD_BYTES_MAX < bytes {
            return Err(JournalError::Record { bytes });
        }
        put_record(&mut self.pending, length, parts);
        Ok(())
    }

    /// Replaces a closed file atomically. `visit` is called with each valid record and finally with `None`,
    /// and puts what should be kept into the new file.
    ///
    /// # Errors
    /// An I/O operation failed. The file is the complete old one or the complete new one.
    pub fn rewrite(
        &mut self,
        number: u64,
        visit: &mut dyn FnMut(Option<&[u8]>, &mut FileRewrite),
    ) -> Result<(), JournalError> {
        let Some(at) = self.closed.iter().position(|(closed, _)| *closed == number) else {
            return Ok(());
        };

        let path = file_path(&self.dir, number);

        // The replacement is written under a temporary name, which the next start removes after a crash.
        let new = path.with_extension(UNFINISHED);
        let written = write_replacement(&path, &new, self.bounds, visit).and_then(|bytes| {
            disk::rename(&new, &path).map_err(io_error("rename", &new))?;
            Ok(bytes)
        });

        match written {
            Ok(bytes) => self.closed[at].1 = bytes,
            Err(why) => {
                // If it cannot be removed, the next attempt overwrites it.
                let _ = disk::remove(&new);
                return Err(why);
            }
        }

        // Until the directory is synced, a crash could bring the old file back.
        sync_dir(&self.dir)
    }

    /// Makes everything appended durable, with one write and one fdatasync.
    ///
    /// # Errors
    /// An I/O operation failed. Everything appended is kept for the next commit.
    pub fn commit(&mut self) -> Result<(), JournalError> {
        // An empty commit costs no sync, and does not create the active file.
        if self.pending.is_empty() {
            return Ok(());
        }

        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(create_file(&self.dir, self.active)?),
        };
        if let Err(fault) = self.engine.write_sync(file, &self.pending, self.synced) {
            let path = file_path(&self.dir, self.active);
            // A half-written tail is cut off; if even that fails, recovery reads past it.
            let cut = file.cut(self.synced);
            if let Err(error) = &cut {
                log::warn!("{}: cannot truncate the torn tail: {error}", path.display());
            }

            // After a failed sync the kernel treats the pages as clean, so another sync would prove
            // nothing.
            if cut.is_err() || matches!(fault, CommitFault::Sync(_)) {
                self.abandon_active(&path);
            }
            return Err(io_error("write", &path)(fault.into_error()));
        }

        self.synced += self.pending.len() as u64;
        self.pending.clear();

        // One large commit must not pin its buffer for good.
        self.pending.shrink_to(4 * self.bounds.read_bytes);
        Ok(())
    }

    /// Stops writing to the active file, so that a failed sync is never retried. What was synced stays, and
    /// the next commit begins a new file.
    fn abandon_active(&mut self, path: &Path) {
        self.file = None;
        if self.synced == MAGIC.len() as u64 {
            // Nothing was committed to it, so its number is reused, and a disk that fails for hours does
            // not fill up with empty files. If it is the only file, it stays until another replaces it:
            // after a restart, numbering continues from it.
            if self.closed.is_empty() || disk::remove(path).is_ok() {
                return;
            }
        }

        log::warn!(
            "{}: abandoned after {} bytes; starting a new file",
            path.display(),
            self.synced
        );
        self.closed.push((self.active, self.synced));
        self.active = self.active.saturating_add(1);
        self.synced = MAGIC.len() as u64;
    }

    /// Overrides the commit method chosen at opening. For benchmarks that compare the two.
    ///
    /// # Errors
    /// io_uring is unavailable.
    pub fn commit_by(&mut self, how: CommitMethod) -> Result<(), JournalError> {
        self.engine = CommitEngine::of(how).map_err(io_error("use io_uring in", &self.dir))?;
        Ok(())
    }

    /// Forgets what was appended since the last commit.
    pub fn discard(&mut self) {
        self.pending.clear();
    }

    /// Commits and begins a new file; returns the number of the last one that is closed.
    ///
    /// # Errors
    /// As [`Journal::commit`], or the new file could not be made.
    pub fn rotate(&mut self) -> Result<u64, JournalError> {
        self.commit()?;
        if self.synced == MAGIC.len() as u64 {
            // The file is still empty and as good as new. Do not add more of them to a full disk.
            return Ok(self.active.saturating_sub(1));
        }

        // The new file is created before any state changes, so a failure leaves the old one active.
        let next = self.active.saturating_add(1);
        self.file = Some(create_file(&self.dir, next)?);
        let old = std::mem::replace(&mut self.active, next);
        self.closed.push((old, self.synced));
        self.synced = MAGIC.len() as u64;
        Ok(old)
    }

    /// Makes the next file's number greater than `used`. Call it right after recovery, if files may be gone whose
    /// numbers are recorded elsewhere.
    ///
    /// # Panics
    /// Something has been committed since the recovery.
    pub fn skip_numbers_through(&mut self, used: u64) {
        assert!(self.file.is_none(), "no file has been started yet");
        self.active = self.active.max(used.saturating_add(1));
    }

    /// Removes a closed file. The newest one stays until the active file exists, because numbering after a
    /// restart continues from the files found, and no number may be used twice.
    ///
    /// # Errors
    /// An I/O operation failed.
    pub fn remove(&mut self, number: u64) -> Result<(), JournalError> {
        let is_last = self.closed.last().is_some_and(|(last, _)| *last == number);
        let is_closed = self.closed.iter().any(|(closed, _)| *closed == number);
        if !is_closed || is_last && self.file.is_none() {
            return Ok(());
        }

        let path = file_path(&self.dir, number);
        disk::remove(&path).map_err(io_error("remove", &path))?;
        self.closed.retain(|(closed, _)| *closed != number);
        Ok(())
    }

    /// Returns the number and size of each closed file, oldest first.
    #[must_use]
    pub fn closed(&self) -> &[(u64, u64)] {
        &self.closed
    }

    /// Returns the size of all files, including uncommitted records.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.closed.iter().map(|(_, bytes)| bytes).sum::<u64>() + self.active_bytes()
    }

    /// Returns the number of the active file.
    #[must_use]
    pub fn active(&self) -> u64 {
        self.active
    }

    /// Returns the position after the last committed record.
    #[must_use]
    pub fn synced(&self) -> JournalPosition {
        JournalPosition { file: self.active, offset: self.synced }
    }

    /// Returns the size of the active file, including uncommitted records.
    #[must_use]
    pub fn active_bytes(&self) -> u64 {
        let written = if self.file.is_some() { self.synced } else { 0 };
        written + self.pending.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::HEADER_BYTES;
    use proptest::prelude::*;
    use std::io::ErrorKind;
    use strobe_test_support::TestDir;

    /// A directory of its own, removed at the end.
    struct Place(TestDir);

    impl Place {
        fn new(name: &str) -> Self {
            Self(TestDir::new(name).absent())
        }
    }

    fn read(dir: &Path) -> (Vec<Vec<u8>>, Vec<JournalDamage>) {
        let mut records = Vec::new();
        let damage =
            Journal::recover(dir, ScanBounds::WIDE, &mut |_, record| records.push(record.to_vec()))
                .unwrap()
                .damage;
        (records, damage)
    }

    fn write(dir: &Path, records: &[Vec<u8>]) {
        let mut journal = Journal::recover(dir, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        for record in records {
            journal.append(&[record]).unwrap();
        }
        journal.commit().unwrap();
    }

    #[test]
    fn what_is_committed_is_read_back_in_order_across_files() {
        let place = Place::new("order");
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        journal.append(&[b"a", b"b"]).unwrap();
        let first = journal.rotate().unwrap();
        journal.append(&[b"c"]).unwrap();
        journal.commit().unwrap();
        journal.append(&[b"lost"]).unwrap();
        drop(journal);
        let (records, damage) = read(&place.0);
        assert_eq!((records, damage), (vec![b"ab".to_vec(), b"c".to_vec()], vec![]));
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        journal.remove(first).unwrap();
        drop(journal);
        assert_eq!(read(&place.0).0, [b"c".to_vec()]);
    }

    /// On a disk that is full to the last byte, a start cannot make a file.
    #[test]
    fn a_start_needs_no_room_and_numbers_go_on() {
        let place = Place::new("lazy");
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        journal.append(&[b"a"]).unwrap();
        let first = journal.rotate().unwrap();
        drop(journal);
        disk::watch(|call| match call {
            disk::DiskCall::Create(_) | disk::DiskCall::Write(..) => {
                disk::CallOutcome::Fail(ErrorKind::StorageFull)
            }
            _ => disk::CallOutcome::Pass,
        });
        let RecoveredJournal { mut journal, damage } =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap();
        assert_eq!(damage, []);
        let last = journal.rotate().unwrap();
        journal.append(&[b"b"]).unwrap();
        assert!(matches!(journal.commit(), Err(JournalError::Full { .. })));
        for number in first..=last {
            journal.remove(number).unwrap();
        }
        disk::watch(|_| disk::CallOutcome::Pass);
        drop(journal);
        // All is removed that may be, and still what is new comes behind it.
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        assert!(last < journal.active(), "{last} {}", journal.active());
        journal.append(&[b"c"]).unwrap();
        journal.commit().unwrap();
        journal.remove(last).unwrap();
        drop(journal);
        assert_eq!(read(&place.0).0, [b"c".to_vec()]);
    }

    /// The count must outlive the journal's only file. Records with numbers that are sealed already would be discarded
    /// at the next restart.
    #[test]
    fn numbers_go_on_behind_a_first_commit_that_failed() {
        let place = Place::new("count");
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        journal.append(&[b"a"]).unwrap();
        let sealed = journal.rotate().unwrap();
        journal.remove(sealed).unwrap();
        for failing in [false, true] {
            disk::watch(move |call| match call {
                disk::DiskCall::Sync(_) => disk::CallOutcome::Fail(ErrorKind::Other),
                disk::DiskCall::SyncDir(_) if failing => disk::CallOutcome::Fail(ErrorKind::Other),
                _ => disk::CallOutcome::Pass,
            });
            journal.append(&[b"b"]).unwrap();
            assert!(journal.commit().is_err());
        }
        disk::watch(|_| disk::CallOutcome::Pass);
        drop(journal);
        let journal = Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        assert!(sealed < journal.active(), "{sealed} {}", journal.active());
    }

    /// The kernel reports a failed sync only once. The next sync of the same file succeeds, whatever the
    /// disk has, and so proves nothing.
    #[test]
    fn a_sync_that_failed_is_not_asked_for_again() {
        let place = Place::new("sync");
        let mut journal =
            Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        journal.append(&[b"a"]).unwrap();
        journal.commit().unwrap();
        let first = file_path(&place.0, journal.active());
        let fail = |call: disk::DiskCall<'_>| match call {
            disk::DiskCall::Sync(_) => disk::CallOutcome::Fail(ErrorKind::Other),
            _ => disk::CallOutcome::Pass,
        };
        disk::watch(fail);
        journal.append(&[b"b"]).unwrap();
        // It fails for long: not one file a try is left behind.
        for _ in 0..5 {
            assert!(matches!(journal.commit(), Err(JournalError::Io { .. })));
        }
        let failed = first.clone();
        disk::watch(move |call| match call {
            disk::DiskCall::Sync(path) | disk::DiskCall::Write(path, _) => {
                assert_ne!(path, failed, "it is given up");
                disk::CallOutcome::Pass
            }
            _ => disk::CallOutcome::Pass,
        });
        journal.commit().unwrap();
        disk::watch(|_| disk::CallOutcome::Pass);
        assert_eq!(file_numbers(&place.0).unwrap(), [1, 2]);
        assert_eq!(fs::read(first).unwrap().len() as u64, journal.closed()[0].1);
        drop(journal);
        assert_eq!(read(&place.0), (vec![b"a".to_vec(), b"b".to_vec()], vec![]));
    }

    #[test]
    fn a_second_process_and_another_version_are_refused() {
        let place = Place::new("lock");
        let journal = Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap().journal;
        let second = Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ());
        assert!(matches!(second, Err(JournalError::Locked { .. })));
        drop(journal);
        fs::write(place.0.join("version"), "strobe journal 9\n").unwrap();
        let other = Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap_err();
        assert!(other.to_string().contains("strobe journal 9"), "{other}");
    }

    /// A crash during the first start can leave a zero in the version.
    #[test]
    fn a_version_file_that_a_crash_has_torn_is_written_again() {
        for torn in ["strobe journa\0 1", "\0\0\0", "strobe jourNal 1\n"] {
            let place = Place::new("torn-version");
            fs::create_dir_all(&place.0).unwrap();
            fs::write(place.0.join("version"), torn).unwrap();
            drop(Journal::recover(&place.0, ScanBounds::WIDE, &mut |_, _| ()).unwrap());
            assert_eq!(fs::read_to_string(place.0.join("version")).unwrap(), "strobe journal 1\n");
        }
    }

    /// A crash leaves the file cut at any byte: every whole record before the cut is kept.
    #[test]
    fn cut_at_every_byte_all_whole_records_are_kept() {
        let place = Place::new("cut");
        let records: Vec<Vec<u8>> = (1..6_u8).map(|n| vec![n; usize::from(n) * 7]).collect();
        write(&place.0, &records);
        let path = file_path(&place.0, 1);
        let whole = fs::read(&path).unwrap();
        for cut in 0..whole.len() {
            let other = Place::new("cut-at");
            fs::create_dir_all(&other.0).unwrap();
            fs::write(file_path(&other.0, 1), &whole[..cut]).unwrap();
            let (found, damage) = read(&other.0);
            let mut end = MAGIC.len();
            let expected: Vec<_> = records
                .iter()
                .take_while(|record| {
                    end += HEADER_BYTES + record.len();
                    end <= cut
                })
                .cloned()
                .collect();
            assert_eq!(found, expected, "cut at {cut}");
            let clean: usize =
                MAGIC.len() + expected.iter().map(|r| r.len() + HEADER_BYTES).sum::<usize>();
            assert_eq!(damage.is_empty(), cut == clean, "cut at {cut}: {damage:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        /// One flipped bit costs at most the record it is in; the others are all found.
        #[test]
        fn a_flipped_bit_costs_one_record(
            records in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..60), 1..12),
            at in any::<prop::sample::Index>(), bit in 0..8_u8,
        ) {
            let place = Place::new("flip");
            write(&place.0, &records);
            let path = file_path(&place.0, 1);
            let mut bytes = fs::read(&path).unwrap();
            let at = at.index(bytes.len() - MAGIC.len()) + MAGIC.len();
            bytes[at] ^= 1 << bit;
            fs::write(&path, &bytes).unwrap();
            let mut end = MAGIC.len();
            let hit = records.iter().position(|r| { end += HEADER_BYTES + r.len(); at < end }).unwrap();
            let mut expected = records;
            expected.remove(hit);
            let (found, damage) = read(&place.0);
            prop_assert_eq!(found, expected);
            prop_assert_eq!(damage.len(), 1);
        }
    }
}
