//! Scans, listings, tails and exports.

use super::support::*;
use crate::chunk::ALL_TIME;
use crate::config::StoreSizes;
use crate::*;
use std::ops::ControlFlow;
use strobe_test_support::TestDir;
use strobe_wire::logs::{
    EntryBuffer, EntryMarks, LogEntry, LogLevel, LogMetadata, LogRun, MetadataField, PositionSet,
    PositionUnit,
};

#[test]
fn the_newest_lines_cost_the_same_in_ten_times_the_data() {
    let blocks_read = |lines: u64| {
        let dir = TestDir::in_memory("log-newest");
        let mut test = TestStore::open(&dir);
        for start in (0..lines).step_by(50) {
            for service in ["a", "b", "c", "d", "e", "f"] {
                test.add(&run(service, start..start + 50));
            }
            test.seal();
        }
        test.compact();

        let filter = LineFilter::default();
        let request = ScanRequest { order: ScanOrder::Backward, ..ScanRequest::all(&filter) };
        let found = scan(&test.store.snapshot(), &request, 4);
        assert!(found.texts.iter().all(|text| text.ends_with(&format!(" {}", lines - 1))));
        found.summary.blocks
    };
    assert_eq!([blocks_read(200), blocks_read(2000)], [1, 1]);
}

#[test]
fn overlapping_blocks_are_merged_in_passes_when_memory_is_short() {
    let blocks_read = |merge_bytes| {
        let dir = TestDir::in_memory("log-passes");
        let sizes = StoreSizes { merge_bytes, ..SMALL };
        let mut test = TestStore::try_open(&dir, unlimited(), START_NS, sizes).unwrap();
        for service in 0..20 {
            test.add(&run(&format!("s{service}"), 0..30));
        }
        test.compact();

        let found = test.read();
        let numbers =
            found.texts.iter().map(|text| text.rsplit(' ').next().unwrap().parse::<u32>().unwrap());
        assert!(numbers.eq((0..600).map(|place| place / 20)));
        found.summary.blocks
    };
    assert!(blocks_read(8 << 10) > 2 * blocks_read(1 << 20));
}

#[test]
fn a_scan_on_several_threads_delivers_everything_in_order() {
    let dir = TestDir::in_memory("log-parallel");
    let sizes = StoreSizes { plain_block_bytes: 256 << 10, ..StoreSizes::DEFAULT };
    let mut test = TestStore::try_open(&dir, unlimited(), START_NS, sizes).unwrap();
    let service = "x".repeat(2000);
    test.add(&run(&service, 0..3000));
    test.seal();
    assert!(test.texts() == texts(&service, 0..3000));
}

#[test]
fn entries_come_back_exactly_and_gap_markers_pass_any_filter() {
    let mut metadata = Vec::new();
    MetadataField { name: "trace", value: "abc" }.append_to(&mut metadata);
    let marks = EntryMarks { is_gap: true, is_truncated: true, is_restamped: true };
    let gap = LogEntry {
        span: 7,
        level: LogLevel::Warn,
        marks,
        metadata: LogMetadata(&metadata),
        ..LogEntry::new(-5, b"\xff\0lost\n")
    };
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry::new(START_NS, b"a line"));
    entries.push(&gap);

    let dir = TestDir::in_memory("log-exact");
    let mut test = TestStore::open(&dir);
    test.add(&LogRun { entries, ..run("api", 0..1) });
    let filter = LineFilter::new(&containing("absent")).unwrap();
    for next in [TestStore::seal, TestStore::compact, |_: &mut TestStore| ()] {
        let mut count = 0;
        let mut visit = |found: &ScannedEntry<'_>| {
            assert_eq!(found.placed.entry, gap);
            count += 1;
            ControlFlow::Continue(())
        };
        test.store.snapshot().scan(&ScanRequest::all(&filter), &mut visit).unwrap();
        assert_eq!(count, 1);
        next(&mut test);
    }
}

#[test]
fn the_filter_applies_to_what_an_exclusion_leaves_of_an_entry() {
    let dir = TestDir::in_memory("log-cut");
    let mut test = TestStore::open(&dir);
    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry { span: 8, ..LogEntry::new(START_NS, b"one\ntwo") });
    let run = LogRun { entries, unit: PositionUnit::Bytes, ..run("api", 0..1) };
    test.add(&run);
    test.compact();

    let mut positions = PositionSet::default();
    positions.insert(0..4);
    let excluded = &[SourceCoverage { source: run.source, positions }];
    for (is_negated, expected) in [(false, &[][..]), (true, &["two"])] {
        let condition = LineCondition { is_negated, ..containing("one").remove(0) };
        let filter = LineFilter::new(&[condition]).unwrap();
        let request = ScanRequest { excluded, ..ScanRequest::all(&filter) };
        assert_eq!(scan(&test.store.snapshot(), &request, 9).texts, expected);
    }
}

#[test]
fn a_cancelled_scan_fails() {
    let dir = TestDir::in_memory("log-cancel");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..1));
    let filter = LineFilter::default();
    let request = ScanRequest { is_cancelled: &|| true, ..ScanRequest::all(&filter) };
    let result = test.store.snapshot().scan(&request, &mut |_| ControlFlow::Continue(()));
    assert!(matches!(result, Err(LogStoreError::Cancelled)));
}

#[test]
fn the_volumes_of_adjacent_ranges_add_up() {
    let dir = TestDir::in_memory("log-volume");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..100));
    test.add(&run("web", 0..7));
    for next in [TestStore::compact, |_: &mut TestStore| ()] {
        let snapshot = test.store.snapshot();
        let volume = |time_ns| snapshot.streams(&service_is("api"), time_ns).unwrap().remove(0);
        let middle_ns = START_NS + 40_500_000;
        let parts = [volume(0..middle_ns), volume(middle_ns..i64::MAX)];
        assert!(parts[0].entries.abs_diff(41) <= 1);
        assert_eq!(parts[0].entries + parts[1].entries, 100);
        assert_eq!(parts[0].bytes + parts[1].bytes, texts("api", 0..100).concat().len() as u64);
        assert_eq!(snapshot.streams(&[], ALL_TIME).unwrap().len(), 2);
        assert_eq!(snapshot.streams(&[], middle_ns..i64::MAX).unwrap().len(), 1);
        next(&mut test);
    }
}

#[test]
fn a_tail_that_lags_counts_what_it_missed() {
    let dir = TestDir::in_memory("log-tail");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..1));
    let cursor = test.store.snapshot().cursor();
    for start in (1..6001).step_by(100) {
        test.add(&run("api", start..start + 100));
    }

    let filter = LineFilter::default();
    let mut found = 0;
    let mut count = |_: &ScannedEntry<'_>| {
        found += 1;
        ControlFlow::Continue(())
    };
    let summary = test.store.tail(cursor, &ScanRequest::all(&filter), &mut count).unwrap();
    assert!(summary.dropped > 0);
    assert_eq!(found + summary.dropped, 6000);
    drop(test);

    // After a restart it continues with the first new entry.
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 7000..7002));
    let first = test
        .store
        .tail(summary.cursor, &ScanRequest::all(&filter), &mut |_| ControlFlow::Break(()));
    assert_eq!(first.unwrap().cursor.sequence, 1);
}

#[test]
fn an_export_can_be_ingested_twice() {
    let dirs = [TestDir::in_memory("log-drained"), TestDir::in_memory("log-target")];
    let mut from = TestStore::open(&dirs[0]);
    from.add(&run("api", 0..200));
    from.compact();
    from.add(&run("web", 0..20));
    from.writer.append_pushed(&labels("db"), &run("db", 0..20).entries, &[]).unwrap();
    from.writer.commit().unwrap();
    from.store.delete(deletion("sevens", "api", containing("7"))).unwrap();

    let mut to = TestStore::open(&dirs[1]);
    for _ in 0..2 {
        let mut ingest = |run: LogRun| {
            to.add(&run);
            ControlFlow::Continue(())
        };
        from.store.snapshot().export(&mut ingest).unwrap();
        assert_eq!(to.texts(), from.texts());
    }
}
