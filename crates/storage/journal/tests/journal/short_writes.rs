//! A disk that fills up in the middle of a write, at every write there is, with both ways to commit.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use std::cell::RefCell;
use std::fs;
use std::path::Path;
use std::rc::Rc;
use strobe_journal::disk::{CallOutcome, DiskCall, watch, watch_commits};
use strobe_journal::{CommitMethod, Journal, JournalError, JournalPosition, VisitFlow};

/// Takes a part of one write, and nothing more until there is room again.
struct FillingDisk {
    writes: u32,
    /// The write that fills it.
    full_at: u32,
    /// It takes one byte of so many.
    part: usize,
    is_full: bool,
}

impl FillingDisk {
    fn fate(&mut self, call: DiskCall<'_>) -> CallOutcome {
        let no_room = CallOutcome::Fail(std::io::ErrorKind::StorageFull);
        match call {
            DiskCall::Write(..) | DiskCall::Create(_) if self.is_full => no_room,
            DiskCall::Write(_, bytes) => {
                self.writes += 1;
                self.is_full = self.writes == self.full_at;
                if self.is_full {
                    CallOutcome::Short(bytes.div_ceil(self.part) as u64)
                } else {
                    CallOutcome::Pass
                }
            }
            _ => CallOutcome::Pass,
        }
    }
}

/// A journal's life on such a disk. What is refused is tried again when there is room.
struct Life<'a> {
    dir: &'a Path,
    disk: &'a RefCell<FillingDisk>,
}

impl Life<'_> {
    fn insist<T>(&self, mut act: impl FnMut() -> Result<T, JournalError>) -> T {
        match act() {
            Ok(done) => done,
            Err(why) => {
                assert!(matches!(why, JournalError::Full { .. }), "{why}");
                assert!(self.disk.borrow().is_full, "{why}");
                self.disk.borrow_mut().is_full = false;
                act().unwrap()
            }
        }
    }

    fn run(&self) {
        let mut journal = self
            .insist(|| Journal::recover(self.dir, strobe_journal::ScanBounds::WIDE, &mut |_, _| ()))
            .journal;
        let mut next = 0;
        for _ in 0..3 {
            for _ in 0..2 {
                journal.append(&[&record(next)]).unwrap();
                self.insist(|| journal.commit());
                next += 1;
                assert_eq!(read(&journal), records(next));
            }
            journal.append(&[&record(next)]).unwrap();
            next += 1;
            let closed = self.insist(|| journal.rotate());
            self.insist(|| {
                journal.rewrite(closed, &mut |record, anew| {
                    record.into_iter().for_each(|record| anew.put(&[record]));
                })
            });
            assert_eq!(read(&journal), records(next));
        }
    }
}

fn record(number: u8) -> Vec<u8> {
    vec![b'a' + number; 40]
}

fn records(count: u8) -> Vec<Vec<u8>> {
    (0..count).map(record).collect()
}

fn read(journal: &Journal) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    let visit = &mut |_, record: &[u8]| {
        found.push(record.to_vec());
        VisitFlow::More
    };
    journal.read(JournalPosition::default(), visit).unwrap();
    found
}

/// Runs a life whose disk fills up at that write; whether there was one.
fn fill_at(engine: CommitMethod, full_at: u32, part: usize) -> bool {
    let dir = std::env::temp_dir().join(format!("journal-short-{}", std::process::id()));
    drop(fs::remove_dir_all(&dir));
    let disk = FillingDisk { writes: 0, full_at, part, is_full: false };
    let disk = Rc::new(RefCell::new(disk));
    let door = Rc::clone(&disk);
    watch_commits(move |_| engine, move |call| door.borrow_mut().fate(call));
    Life { dir: &dir, disk: &disk }.run();
    watch(|_| CallOutcome::Pass);

    let mut found = Vec::new();
    let damage = Journal::recover(&dir, strobe_journal::ScanBounds::WIDE, &mut |_, record| {
        found.push(record.to_vec());
    })
    .unwrap()
    .damage;
    let context = format!("{engine:?}, one byte in {part} of write {full_at}");
    assert_eq!((found, damage), (records(9), vec![]), "{context}");
    fs::remove_dir_all(&dir).unwrap();
    full_at <= disk.borrow().writes
}

#[test]
fn any_write_may_be_cut_short_and_its_rest_refused() {
    for engine in [CommitMethod::Plain, CommitMethod::Uring] {
        for part in [1, 2, 20] {
            let writes = (1..).take_while(|&full_at| fill_at(engine, full_at, part)).count();
            assert!(15 < writes, "{engine:?}: {writes}");
        }
    }
}
