//! Segments that move from one store to another.

use super::support::*;
use crate::*;
use std::sync::mpsc::sync_channel;
use strobe_test_support::TestDir;
use strobe_wire::random::SeededRandom;

/// Returns a store with the lines 0..300 of "api", in a compact segment, a plain one and the head.
fn sender(dir: &TestDir) -> TestStore {
    let mut test = TestStore::open(dir);
    test.add(&run("api", 0..100));
    test.compact();
    test.add(&run("api", 100..200));
    test.seal();
    test.add(&run("api", 200..300));
    test
}

fn encoded(from: &TestStore) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    let mut send = |segment: PortableSegment| {
        all.push(segment.encode());
        Ok::<_, ()>(())
    };
    assert!(from.store.snapshot().send_segments(&[], &mut send).unwrap().is_none());
    all
}

fn adopt(to: &mut TestStore, segments: &[Vec<u8>]) {
    for bytes in segments {
        let (done, is_durable) = sync_channel(1);
        to.writer.adopt(PortableSegment::decode(bytes).unwrap(), done).unwrap();
        assert!(is_durable.try_recv().is_err());
        to.pass(0);
        is_durable.try_recv().unwrap();
    }
}

fn dirs() -> [TestDir; 2] {
    ["log-sender", "log-receiver"].map(TestDir::in_memory)
}

#[test]
fn every_line_arrives_once_despite_overlaps_repeats_and_crashes() {
    let [from, to] = dirs();
    let segments = encoded(&sender(&from));
    let mut test = TestStore::open(&to);
    test.add(&run("api", 90..110));
    test.seal();
    test.add(&run("api", 290..310));

    // The first attempt ends before the maintenance has written anything.
    test.writer.adopt(PortableSegment::decode(&segments[0]).unwrap(), sync_channel(1).0).unwrap();
    for _ in 0..2 {
        drop(test);
        test = TestStore::open(&to);
        adopt(&mut test, &segments);
        assert_eq!(test.texts(), texts("api", 0..310));
    }
    drop(test);

    assert_eq!(check(&to).unwrap().damage, [""; 0]);
    assert_eq!(TestStore::open(&to).add(&run("api", 0..310)).entries, 0);
}

#[test]
fn a_deletion_takes_the_lines_from_before_it_and_no_others() {
    let [from, to] = dirs();
    let mut from = sender(&from);
    let mut to = TestStore::open(&to);
    for store in [&from.store, &to.store] {
        store.delete(deletion("before the copy", "api", containing("3"))).unwrap();
    }
    from.add(&run("api", 300..310));

    let segments = encoded(&from);
    for store in [&from.store, &to.store] {
        store.delete(deletion("during the copy", "api", containing("7"))).unwrap();
    }
    adopt(&mut to, &segments);
    assert_eq!(to.texts(), from.texts());
    assert_eq!(to.texts().len(), 3 * 8 * 8 + 9);
}

#[test]
fn history_does_not_count_against_the_limit_on_streams() {
    let [from, to] = dirs();
    let config = LogStoreConfig { streams_max: 1, ..unlimited() };
    let mut test = TestStore::try_open(&to, config, START_NS, SMALL).unwrap();
    adopt(&mut test, &encoded(&sender(&from)));
    test.writer.append_history(&run("recovered", 0..1)).unwrap();

    assert_eq!(test.add(&run("new", 0..1)).entries, 1);
    assert!(test.writer.append(&run("one too many", 0..1)).is_err());
}

#[test]
fn an_unreadable_segment_is_reported_and_the_rest_is_sent() {
    let [dir, _] = dirs();
    let test = sender(&dir);
    std::fs::remove_file(&files_named(&dir, "seg")[0]).unwrap();

    let mut entries = 0;
    let mut send = |segment: PortableSegment| {
        entries += segment.entries();
        Ok::<_, ()>(())
    };
    let unreadable = test.store.snapshot().send_segments(&[], &mut send).unwrap();
    assert!(unreadable.unwrap().to_string().contains("the file is missing"));
    assert_eq!(entries, 200);
}

#[test]
fn the_warning_of_an_earlier_loss_moves_too() {
    let [from, to] = dirs();
    TestStore::open(&from).add(&run("api", 0..10));
    std::fs::remove_file(&files_named(&from, "log")[0]).unwrap();

    adopt(&mut TestStore::open(&to), &encoded(&TestStore::open(&from)));
    assert_eq!(TestStore::open(&to).read().summary.warnings.len(), 1);
}

#[test]
fn only_the_retention_of_stored_streams_is_compared() {
    let [dir, _] = dirs();
    let snapshot = sender(&dir).store.snapshot();
    for (service, is_shorter) in [("api", true), ("web", false)] {
        let retention_rules =
            vec![RetentionRule { matchers: service_is(service), retention_ms: 1000 }];
        let config = LogStoreConfig { retention_rules, ..unlimited() };
        assert_eq!(snapshot.is_kept_shorter_by(config).unwrap(), is_shorter);
    }
}

#[test]
fn changed_bytes_neither_panic_nor_stop_the_receiver() {
    let [from, _] = dirs();
    let segments = encoded(&sender(&from));
    let mut random = SeededRandom::new(1);
    for _ in 0..500 {
        let mut bytes = segments[random.index(segments.len())].clone();
        let at = random.index(bytes.len());
        bytes[at] ^= 1 << random.index(8);
        if PortableSegment::decode(&bytes).is_some() {
            let [_, to] = dirs();
            let mut test = TestStore::open(&to);
            test.add(&run("api", 90..110));
            adopt(&mut test, &[bytes]);
            assert!(test.read().texts.len() >= 20);
        }
    }
}
