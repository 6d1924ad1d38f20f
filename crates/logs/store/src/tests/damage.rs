//! Damaged and missing files.

use super::support::*;
use crate::config::HOUR_NS;
use crate::write::extents::EXTENTS_FILE;
use crate::*;
use std::fs;
use std::path::Path;
use strobe_test_support::TestDir;
use strobe_wire::random::SeededRandom;

fn flip(path: &Path, offset: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[offset] ^= 0x10;
    fs::write(path, bytes).unwrap();
}

/// Leaves a segment for "api" and one, an hour later, for "web".
fn two_segments(name: &str) -> TestDir {
    let dir = TestDir::in_memory(name);
    let mut test = TestStore::open(&dir);
    test.add(&run_at("api", 0..100, START_NS - HOUR_NS));
    test.seal();
    test.add(&run("web", 0..10));
    test.seal();
    dir
}

fn recent_warnings(test: &TestStore) -> Vec<String> {
    let filter = LineFilter::default();
    let request = ScanRequest { time_ns: START_NS..i64::MAX, ..ScanRequest::all(&filter) };
    scan(&test.store.snapshot(), &request, usize::MAX).summary.warnings
}

#[test]
fn a_damaged_block_costs_only_its_lines_and_warns_even_after_compaction() {
    let dir = two_segments("log-block");
    flip(&files_named(&dir, "seg")[0], 10);
    let mut test = TestStore::open(&dir);
    let survivors = test.read().texts;
    assert!((50..110).contains(&survivors.len()));

    for _ in 0..2 {
        let found = test.read();
        assert_eq!(found.texts, survivors);
        assert_eq!(found.summary.warnings.len(), 1);
        assert_eq!(recent_warnings(&test), [""; 0]);
        assert_eq!(test.store.stats().damaged, 1);
        assert_eq!(check(&dir).unwrap().damage.len(), 1);
        test.compact();
    }

    test.store.set_config(LogStoreConfig { retention_ms: 600_000, ..unlimited() });
    test.pass(0);
    assert_eq!(check(&dir).unwrap().damage, [""; 0]);
}

#[test]
fn an_unreadable_segment_warns_and_does_not_stop_compaction() {
    let damages: [fn(&Path); 3] = [
        |path| flip(path, fs::read(path).unwrap().len() - 10),
        |path| fs::write(path, b"SL").unwrap(),
        |path| fs::remove_file(path).unwrap(),
    ];
    for damage in damages {
        let dir = two_segments("log-index");
        damage(&files_named(&dir, "seg")[0]);
        let mut test = TestStore::open(&dir);
        test.compact();
        assert_eq!(test.store.stats().plain_segments, 1);

        let found = test.read();
        assert_eq!(found.texts, texts("web", 0..10));
        assert!(found.summary.warnings[0].contains("0000000000000001.seg is damaged"));
        assert_eq!(listing_warnings(&test, START_NS - HOUR_NS).len(), 1);
        assert_eq!(listing_warnings(&test, START_NS), [""; 0]);
        assert_eq!(recent_warnings(&test), [""; 0]);
        assert_eq!(check(&dir).unwrap().damage.len(), 1);
    }
}

#[test]
fn a_lost_manifest_is_rebuilt_without_the_segments_that_were_replaced() {
    let damages: [fn(&Path); 2] = [|path| flip(path, 9), |path| fs::remove_file(path).unwrap()];
    for damage in damages {
        let dir = two_segments("log-manifest");
        let replaced = files_named(&dir, "seg").remove(0);
        let bytes = fs::read(&replaced).unwrap();
        let mut test = TestStore::open(&dir);
        test.compact();
        test.add(&run("web", 10..20));
        let expected = test.texts();
        drop(test);

        fs::write(replaced, bytes).unwrap();
        damage(&dir.join("manifest"));
        assert_eq!(check(&dir).unwrap().damage.len(), 1);
        let mut test = TestStore::open(&dir);
        assert_eq!(test.add(&run("web", 0..20)).entries, 0);
        test.pass(0);
        assert_eq!(test.texts(), expected);
        assert_eq!(check(&dir).unwrap().damage, [""; 0]);
    }
}

#[test]
fn a_damaged_wal_record_warns_but_a_torn_tail_does_not() {
    let dir = TestDir::in_memory("log-wal");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..1));
    test.add(&run("api", 1..2));
    let extents = fs::read(dir.join(EXTENTS_FILE)).unwrap();
    test.add(&run("api", 2..3));
    drop(test);

    // A crash during the third commit leaves the extents of the second.
    fs::write(dir.join(EXTENTS_FILE), extents).unwrap();

    let path = files_named(&dir, "log").remove(0);
    let bytes = fs::read(&path).unwrap();
    fs::write(&path, &bytes[..bytes.len() - 3]).unwrap();
    assert_eq!(check(&dir).unwrap().damage, [""; 0]);
    assert_eq!(TestStore::open(&dir).texts(), texts("api", 0..2));

    flip(&path, 30);
    for _ in 0..2 {
        assert_eq!(check(&dir).unwrap().damage.len(), 1);
        let mut test = TestStore::open(&dir);
        test.compact();
        assert_eq!(test.read().texts, texts("api", 1..2));
        assert_eq!(recent_warnings(&test).len(), 1);
    }
}

/// A power failure can keep the later records of an unfinished commit and not its first.
#[test]
fn a_hole_in_an_unfinished_commit_is_no_damage() {
    for committed in [0, 1] {
        let dir = TestDir::in_memory("log-wal-hole");
        let mut test = TestStore::open(&dir);
        state::lock(&test.store.shared.wal).create_store().unwrap();
        (0..committed).for_each(|_| _ = test.add(&run("api", 0..1)));
        let extents = fs::read(dir.join(EXTENTS_FILE)).unwrap();
        let hole_at = usize::try_from(test.store.wal_end().offset).unwrap() + 30;

        test.add(&run("web", 0..1));
        test.add(&run("web", 1..2));
        drop(test);
        fs::write(dir.join(EXTENTS_FILE), extents).unwrap();
        flip(&files_named(&dir, "log")[0], hole_at);

        assert_eq!(check(&dir).unwrap().damage, [""; 0]);
        assert_eq!(recent_warnings(&TestStore::open(&dir)), [""; 0]);
    }
}

fn listing_warnings(test: &TestStore, at_ns: i64) -> Vec<String> {
    let snapshot = test.store.snapshot();
    snapshot.streams(&[], at_ns..at_ns + 1).unwrap();
    snapshot.listing_warnings(&[], at_ns..at_ns + 1).unwrap()
}

/// A missing file or a damaged last record must not pass for a crash. A damaged first record must warn of its own time too.
#[test]
fn every_loss_of_committed_wal_records_warns_for_their_time() {
    let damages: [fn(&Path); 6] = [
        |path| fs::remove_file(path).unwrap(),
        |path| fs::remove_dir_all(path.parent().unwrap()).unwrap(),
        |path| fs::write(path, b"").unwrap(),
        |path| fs::write(path, &fs::read(path).unwrap()[..50]).unwrap(),
        |path| flip(path, 30),
        |path| flip(path, fs::read(path).unwrap().len() - 1),
    ];
    for damage in damages {
        let dir = TestDir::in_memory("log-wal-loss");
        let mut test = TestStore::open(&dir);
        test.add(&run_at("api", 0..10, START_NS - HOUR_NS));
        test.add(&run("web", 0..10));
        drop(test);

        damage(&files_named(&dir, "log")[0]);
        for round in 0..2 {
            assert_eq!(check(&dir).unwrap().damage.len(), 1);
            let mut test = TestStore::open(&dir);
            test.add(&run("new", round..round + 1));
            test.compact();
            assert_eq!(test.read().summary.warnings.len(), 1);
            assert_eq!(listing_warnings(&test, START_NS - HOUR_NS).len(), 1);
            assert_eq!(listing_warnings(&test, START_NS - 2 * HOUR_NS), [""; 0]);
        }
    }
}

#[test]
fn a_damaged_list_of_deletions_warns_and_new_deletions_work() {
    let dir = two_segments("log-deletions");
    let mut test = TestStore::open(&dir);
    test.store.delete(deletion("first", "api", Vec::new())).unwrap();
    test.pass(0);
    drop(test);

    flip(&dir.join("deletions"), 9);
    assert_eq!(check(&dir).unwrap().damage.len(), 1);
    let test = TestStore::open(&dir);
    test.store.delete(deletion("second", "web", Vec::new())).unwrap();
    let found = test.read();
    assert_eq!(found.texts, [""; 0]);
    assert!(found.summary.warnings[0].starts_with("deleted log lines may be in this result"));
}

#[test]
fn no_changed_byte_of_a_segment_gives_a_wrong_answer() {
    let dir = two_segments("log-flips");
    let expected = TestStore::open(&dir).texts();
    let path = files_named(&dir, "seg").remove(1);
    for offset in 0..fs::read(&path).unwrap().len() {
        flip(&path, offset);
        let found = TestStore::open(&dir).read();
        assert!(found.texts.iter().all(|text| expected.contains(text)));
        assert_eq!(found.texts == expected, found.summary.warnings.is_empty());
        flip(&path, offset);
    }
}

#[test]
fn a_newer_format_is_refused_and_left_alone() {
    let dir = two_segments("log-version");
    fs::write(dir.join("version"), "strobe logs 2\n").unwrap();
    let before = files(&dir);
    let error = open(&dir, unlimited(), START_NS).unwrap_err().to_string();
    assert!(error.contains("\"strobe logs 2\"") && error.contains("upgrade"), "{error}");
    assert!(matches!(check(&dir), Err(LogStoreError::Version { .. })));
    assert_eq!(files(&dir), before);
}

/// `STROBE_FUZZ_INPUTS=N` tries N changes.
#[test]
fn changes_below_the_checksums_cause_no_panic() {
    let dir = TestDir::in_memory("log-fuzz").absent();
    let mut random = SeededRandom::new(1);
    for _ in 0..std::env::var("STROBE_FUZZ_INPUTS").map_or(100, |count| count.parse().unwrap()) {
        let length = 4 + 3 * random.index(2);
        let input: Vec<_> = (0..length).map(|_| u8::try_from(random.index(256)).unwrap()).collect();
        println!("{input:?}");
        fuzz_files(&dir, &input);
    }
}
