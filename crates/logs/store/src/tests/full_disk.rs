//! A real file system that runs full.

use super::support::*;
use crate::config::HOUR_NS;
use crate::*;
use std::io::Write;
use std::path::Path;
use strobe_test_support::on_small_disk;

/// Fills the disk, but for `free_bytes`.
fn fill(disk: &Path, free_bytes: u64) {
    let mut file =
        std::fs::File::options().create(true).append(true).open(disk.join("filler")).unwrap();
    while file.write_all(&[0; 4096]).is_ok() {}
    file.set_len(file.metadata().unwrap().len() - free_bytes).unwrap();
}

fn assert_refused(test: &mut TestStore, numbers: std::ops::Range<u64>) {
    test.writer.append(&run("api", numbers)).unwrap();
    let error = test.writer.commit().unwrap_err();
    assert!(matches!(error, LogStoreError::Full { .. }), "{error}");
    assert!(error.is_temporary());
    assert!(test.store.stats().is_full);
}

#[test]
fn logs_stop_at_the_reserve_and_deletions_go_on() {
    on_small_disk("tests::full_disk::logs_stop_at_the_reserve_and_deletions_go_on", 1, |disk| {
        let mut test = TestStore::open(&disk.join("logs"));
        test.store.set_config(LogStoreConfig { free_bytes_min: 200 << 10, ..unlimited() });
        test.add(&run("api", 0..10));
        test.add(&run("web", 0..10));
        fill(disk, 100 << 10);
        assert_refused(&mut test, 10..20);

        test.store.delete(deletion("web", "web", Vec::new())).unwrap();
        test.pass(0);
        assert!(test.store.deletions()[0].is_processed);
        assert!(test.store.stats().is_full);
        assert_eq!(test.texts(), texts("api", 0..10));

        std::fs::remove_file(disk.join("filler")).unwrap();
        test.pass(0);
        assert!(!test.store.stats().is_full);
        assert_eq!(test.add(&run("api", 10..20)).entries, 10);
    });
}

#[test]
fn a_disk_without_a_free_byte_can_be_opened_read_and_freed() {
    let name = "tests::full_disk::a_disk_without_a_free_byte_can_be_opened_read_and_freed";
    on_small_disk(name, 1, |disk| {
        let dir = disk.join("logs");
        let mut test = TestStore::open(&dir);
        for number in 0..5 {
            test.add(&run_at("old", number..number + 1, START_NS - 2 * HOUR_NS));
            test.seal();
        }
        test.add(&run("api", 0..10));
        fill(disk, 0);
        assert_refused(&mut test, 10..20);
        drop(test);
        assert_refused(&mut TestStore::open(&disk.join("new")), 0..1);

        let mut test = TestStore::open(&dir);
        assert!(matches!(test.maintenance.work(START_NS), Err(LogStoreError::Full { .. })));
        assert_eq!(test.texts().len(), 15);

        test.store.set_config(LogStoreConfig { retention_ms: 3_600_000, ..unlimited() });
        test.pass(0);
        assert_eq!(test.add(&run("api", 0..20)).entries, 10);
        drop(test);
        assert_eq!(check(&dir).unwrap().damage, [""; 0]);
        assert_eq!(TestStore::open(&dir).texts(), texts("api", 0..20));
    });
}
