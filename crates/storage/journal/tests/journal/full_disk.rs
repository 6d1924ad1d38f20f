//! A disk that fills up, for real: a small tmpfs in a mount namespace of its own.
//!
//! A commit that is acknowledged must be on the disk. With io_uring, a short write leaves the file's position where it
//! was. The rest of the record must not go over its own beginning, where there is room and the write would succeed.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use std::fs;
use std::path::Path;
use strobe_journal::{CommitMethod, Journal, JournalError};
use strobe_test_support::on_small_disk;

/// A record that is like no other.
fn record(number: u32, bytes: usize) -> Vec<u8> {
    let pattern = number.to_le_bytes();
    pattern.into_iter().cycle().take(bytes).collect()
}

fn read(dir: &Path) -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    let damage = Journal::recover(dir, strobe_journal::ScanBounds::WIDE, &mut |_, record| {
        records.push(record.to_vec());
    })
    .unwrap()
    .damage;
    assert_eq!(damage, []);
    records
}

#[test]
fn what_a_full_disk_acknowledged_is_there() {
    on_small_disk("full_disk::what_a_full_disk_acknowledged_is_there", 1, |dir| {
        fill(dir, CommitMethod::Plain);
    });
}

#[test]
fn what_a_full_disk_acknowledged_by_io_uring_is_there() {
    on_small_disk("full_disk::what_a_full_disk_acknowledged_by_io_uring_is_there", 1, |dir| {
        fill(dir, CommitMethod::Uring);
    });
}

fn fill(dir: &Path, engine: CommitMethod) {
    // Pages of 4 KiB are left over by records of another length, each time another part of one.
    for bytes in [9_000, 20_001, 5_000, 70_000] {
        let place = dir.join("journal");
        let mut journal =
            Journal::recover(&place, strobe_journal::ScanBounds::WIDE, &mut |_, _| ())
                .unwrap()
                .journal;
        journal.commit_by(engine).unwrap();
        let (mut acknowledged, mut refusals) = (Vec::new(), 0);
        for number in 1.. {
            let record = record(number, bytes);
            journal.append(&[&record]).unwrap();
            match journal.commit() {
                Ok(()) => acknowledged.push(record),
                Err(JournalError::Full { .. }) => {
                    journal.discard();
                    refusals += 1;
                }
                Err(why) => panic!("{why}"),
            }
            if refusals == 5 {
                break;
            }
        }
        drop(journal);
        assert!(5 < acknowledged.len());
        assert!(read(&place) == acknowledged, "{engine:?}, records of {bytes} bytes");
        fs::remove_dir_all(&place).unwrap();
    }
}
