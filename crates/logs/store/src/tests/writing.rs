//! Appends, limits, coverage, compaction and backups.

use super::support::*;
use crate::config::{HOUR_NS, MINUTE_NS, StoreSizes};
use crate::*;
use strobe_test_support::TestDir;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogRun};

#[test]
fn coverage_outlives_its_entries_and_a_restart() {
    let dir = TestDir::in_memory("log-coverage");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..10));
    test.store.delete(deletion("all", "api", Vec::new())).unwrap();
    test.compact();
    assert_eq!(test.store.stats().segments, 0);
    drop(test);

    let mut test = TestStore::open(&dir);
    assert_eq!(test.add(&run("api", 5..12)), AppendedRun { entries: 2, duplicates: 5 });
    assert_eq!(test.texts(), texts("api", 10..12));
    assert_eq!(test.store.stats().duplicates, 5);
}

#[test]
fn a_source_is_forgotten_only_after_90_idle_days() {
    let dir = TestDir::in_memory("log-idle");
    let mut test = TestStore::open(&dir);
    test.add(&run("idle", 0..1));
    for month in 0..4 {
        assert_eq!(test.store.stats().sources, if month == 0 { 1 } else { 2 });
        test.add(&run("busy", month..month + 1));
        test.pass(29 * 24 * HOUR_NS);
    }
    assert_eq!(test.add(&run("busy", 0..4)).entries, 0);
    assert_eq!(test.add(&run("idle", 0..1)).entries, 1);
}

#[test]
fn a_key_is_stored_once_for_an_hour_however_it_is_batched() {
    let dir = TestDir::in_memory("log-push");
    let push = |test: &mut TestStore, keys: &[u64]| {
        let mut entries = EntryBuffer::default();
        keys.iter().for_each(|_| entries.push(&LogEntry::new(START_NS, b"again")));
        let appended = test.writer.append_pushed(&labels("api"), &entries, keys).unwrap();
        test.writer.commit().unwrap();
        appended.entries
    };

    let mut test = TestStore::open(&dir);
    assert_eq!(push(&mut test, &[1, 2, 3]), 3);
    test.compact();
    assert_eq!(push(&mut test, &[4, 2, 0, 0, 3, 5]), 4);
    drop(test);

    let mut test = TestStore::open(&dir);
    test.pass(59 * MINUTE_NS);
    assert_eq!(push(&mut test, &[5, 4, 3, 2, 1, 0]), 1);
    test.pass(2 * MINUTE_NS);
    let files = std::fs::read_dir(&*dir).unwrap().map(|it| it.unwrap().path());
    assert_eq!(files.filter(|it| it.extension().is_some_and(|it| it == "pushed")).count(), 0);
    assert_eq!(push(&mut test, &[1, 5]), 2);
    assert_eq!(test.texts().len(), 10);
}

#[test]
fn a_push_larger_than_a_wal_record_is_stored_and_exported_in_parts() {
    let dir = TestDir::in_memory("log-large");
    let open = || TestStore::try_open(&dir, unlimited(), START_NS, StoreSizes::DEFAULT).unwrap();
    let text = vec![0xff; strobe_wire::logs::ENTRY_TEXT_BYTES_MAX];
    let mut entries = EntryBuffer::default();
    let keys = Vec::from_iter(1..=70);
    (0..70).for_each(|_| entries.push(&LogEntry::new(START_NS, &text)));
    let mut test = open();
    assert_eq!(test.writer.append_pushed(&labels("api"), &entries, &keys).unwrap().entries, 70);
    test.writer.commit().unwrap();
    drop(test);

    let mut test = open();
    assert_eq!(test.writer.append_pushed(&labels("api"), &entries, &keys).unwrap().duplicates, 70);
    let mut exported = 0;
    let mut count = |run: LogRun| {
        assert!(run.entries.as_bytes().len() <= 1 << 20);
        exported += run.entries.iter().filter(|entry| entry.text == text).count();
        std::ops::ControlFlow::Continue(())
    };
    test.store.snapshot().export(&mut count).unwrap();
    assert_eq!(exported, 70);
}

#[test]
fn the_stream_limit_refuses_only_new_streams_until_others_are_idle() {
    let dir = TestDir::in_memory("log-streams");
    let mut test = TestStore::open(&dir);
    test.store.set_config(LogStoreConfig { streams_max: 1, ..unlimited() });
    test.add(&run("api", 0..1));
    let error = test.writer.append(&run("web", 0..1)).unwrap_err();
    assert!(matches!(error, LogStoreError::TooManyStreams(1)));
    assert!(!error.is_temporary());
    assert_eq!(test.add(&run("api", 1..2)).entries, 1);

    test.pass(2 * HOUR_NS);
    assert_eq!(test.add(&run("web", 0..1)).entries, 1);
}

#[test]
fn a_run_that_could_not_be_replayed_is_refused() {
    let dir = TestDir::in_memory("log-invalid");
    let mut test = TestStore::open(&dir);
    let labels = (100..200).map(|number| LogLabel::new(format!("l{number}"), "x")).collect();
    for run in
        [LogRun { labels, ..run("api", 0..1) }, LogRun { start: u64::MAX, ..run("api", 0..1) }]
    {
        assert!(matches!(test.writer.append(&run), Err(LogStoreError::InvalidRun(_))));
    }
}

#[test]
fn the_writer_is_backlogged_until_heads_are_sealed() {
    let dir = TestDir::in_memory("log-backlog");
    let mut test = TestStore::open(&dir);
    for start in [0, 500, 1000] {
        assert!(!test.writer.is_backlogged());
        test.add(&run("api", start..start + 500));
        test.writer.on_tick(START_NS).unwrap();
    }
    assert!(test.writer.is_backlogged());
    test.pass(0);
    assert!(!test.writer.is_backlogged());
    assert_eq!(test.store.stats().head_bytes, 0);
}

#[test]
fn a_trickle_makes_few_files() {
    let dir = TestDir::in_memory("log-trickle");
    let mut test = TestStore::try_open(&dir, unlimited(), START_NS, StoreSizes::DEFAULT).unwrap();
    for number in 0..300 {
        test.add(&run_at("api", number..number + 1, test.now_ns));
        test.pass(20 * MINUTE_NS);
        assert!(files(&dir).len() < 20);
    }
    assert_eq!(test.texts(), texts("api", 0..300));
}

#[test]
fn a_storm_makes_few_files() {
    let dir = TestDir::in_memory("log-storm");
    let mut test = TestStore::open(&dir);
    for start in (0..20_000).step_by(500) {
        test.add(&run("api", start..start + 500));
        test.pass(0);
    }
    assert!(test.store.stats().segments <= 9, "{:?}", test.store.stats());
    assert_eq!(test.texts(), texts("api", 0..20_000));
}

#[test]
fn a_backlog_of_years_becomes_one_block() {
    let dir = TestDir::in_memory("log-years");
    let mut test = TestStore::try_open(&dir, unlimited(), START_NS, StoreSizes::DEFAULT).unwrap();
    for day in 0..1000_u64 {
        let base_ns = START_NS - day.cast_signed() * 24 * HOUR_NS;
        test.writer
            .append(&run_at(["api", "web"][usize::from(day % 2 == 0)], day..day + 1, base_ns))
            .unwrap();
    }
    test.writer.commit().unwrap();
    test.compact();
    assert_eq!(check(&dir).unwrap().blocks, 1);
}

#[test]
fn compaction_leaves_little_but_the_segment() {
    let dir = TestDir::in_memory("log-compact");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..100));
    test.seal();
    test.add(&run("api", 100..200));
    drop(test);

    let mut test = TestStore::open(&dir);
    let cancelled = test.maintenance.compact_all_until(START_NS, &|| true);
    assert!(matches!(cancelled, Err(LogStoreError::Cancelled)));
    assert_eq!(test.store.stats().plain_segments, 2);
    test.compact();
    let segments = files_named(&dir, "seg");
    assert_eq!(segments.len(), 1);
    assert!(disk_bytes(&dir) < segments[0].metadata().unwrap().len() + 200);
}

#[test]
fn a_backup_has_all_that_was_committed_and_nothing_later() {
    let dir = TestDir::in_memory("log-backup");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..100));
    test.compact();
    test.add(&run("api", 100..110));
    test.writer.seal_now().unwrap();
    test.store.delete(deletion("nines", "api", containing("9"))).unwrap();
    test.add(&run("api", 110..120));
    let expected = test.texts();

    // The second is on another file system.
    let copies = [TestDir::in_memory("log-linked").absent(), TestDir::new("log-copied")];
    let summaries = copies.each_ref().map(|copy| test.store.back_up(copy).unwrap());
    assert!(summaries[0].linked_bytes > 0);
    assert_eq!(summaries[0].bytes, disk_bytes(&copies[0]));
    assert!(test.store.back_up(&copies[0]).is_err());
    test.add(&run("api", 120..130));
    test.compact();

    for copy in &copies {
        assert_eq!(check(copy).unwrap().damage, [""; 0]);
        let mut restored = TestStore::open(copy);
        assert_eq!(restored.texts(), expected);
        assert_eq!(restored.add(&run("api", 0..130)).entries, 10);
    }
}

#[test]
fn a_directory_is_opened_only_once() {
    let dir = TestDir::in_memory("log-lock");
    let mut early = TestStore::open(&dir);
    let mut first = TestStore::open(&dir);
    first.add(&run("api", 0..1));
    let error = open(&dir, unlimited(), START_NS).unwrap_err();
    assert!(error.to_string().contains("in use by another process"));
    drop(first);

    early.writer.append(&run("web", 0..1)).unwrap();
    assert!(early.writer.commit().unwrap_err().to_string().contains("in use by another process"));
}

#[test]
fn a_store_without_logs_does_not_touch_the_disk() {
    let dir = TestDir::in_memory("log-unused").absent();
    strobe_journal::disk::watch(|call| panic!("{call:?}"));
    let mut test = TestStore::open(&dir);
    test.writer.commit().unwrap();
    test.pass(2 * HOUR_NS);
    test.compact();
    assert_eq!(test.texts().len(), 0);
    assert_eq!(check(&dir).unwrap(), LogCheckReport::default());
    test.store.back_up(&dir.join("copy")).unwrap();
    assert!(!dir.exists());
}

#[test]
fn readers_see_every_line_once_while_other_threads_write_and_compact() {
    let dir = TestDir::in_memory("log-threads");
    let TestStore { store, mut writer, mut maintenance, .. } = TestStore::open(&dir);
    let filter = LineFilter::default();
    let request = ScanRequest { order: ScanOrder::Forward, ..ScanRequest::all(&filter) };
    let (commits, committed) = std::sync::mpsc::sync_channel(2);
    let (freezes, frozen) = std::sync::mpsc::sync_channel(2);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            for start in (0..1200).step_by(20) {
                writer.append(&run("api", start..start + 20)).unwrap();
                writer.commit().unwrap();
                writer.seal_now().unwrap();
                freezes.send(()).unwrap();
                commits.send(start + 20).unwrap();
            }
        });
        scope.spawn(move || {
            frozen.iter().for_each(|()| while maintenance.work(START_NS).unwrap() {});
        });
        for count in committed {
            let snapshot = store.snapshot();
            let sequence = snapshot.cursor().sequence;
            assert!(sequence >= count);
            assert_eq!(scan(&snapshot, &request, usize::MAX).texts, texts("api", 0..sequence));
        }
    });
    assert!(store.stats().compactions > 0);
}

#[test]
fn inherited_keys_survive_a_restart_until_they_expire() {
    let dir = TestDir::in_memory("log-inherit");
    TestStore::open(&dir).writer.inherit_push_keys(&[7]).unwrap();

    let mut test = TestStore::open(&dir);
    assert!(test.writer.has_pushed(7));
    test.pass(61 * MINUTE_NS);
    assert!(!test.writer.has_pushed(7));
    assert!(!dir.join("inherited-keys").exists());
}
