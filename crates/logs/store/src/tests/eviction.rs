//! Lines that a rule keeps for long must outlive a flood from another service.

use super::support::*;
use crate::config::MINUTE_NS;
use crate::*;
use strobe_test_support::TestDir;

const BYTES_MAX: u64 = 30_000;

fn open(dir: &TestDir, protected: &[&str]) -> TestStore {
    let keep_for_ever =
        |service: &&str| RetentionRule { matchers: service_is(service), retention_ms: 0 };
    let retention_rules = protected.iter().map(keep_for_ever).collect();
    let test = TestStore::open(dir);
    let retention_ms = 365 * 86_400_000;
    test.store.set_config(LogStoreConfig {
        bytes_max: BYTES_MAX,
        retention_ms,
        retention_rules,
        ..unlimited()
    });
    test
}

/// Has each service write its number of lines in every round, until the limit has removed `evicted` lines. Returns
/// the number of rounds.
fn write_until(test: &mut TestStore, services: &[(&str, u64)], evicted: u64) -> u64 {
    let mut rounds = 0;
    while test.store.stats().evicted < evicted {
        for &(service, lines) in services {
            test.add(&run_at(service, rounds * lines..(rounds + 1) * lines, test.now_ns));
        }
        rounds += 1;
        test.pass(10 * MINUTE_NS);
        assert!(test.store.stats().bytes <= BYTES_MAX);
    }
    rounds
}

/// Checks that what is left of a service is the end of the lines that it has written, and returns how much that is.
#[track_caller]
fn newest_lines(test: &TestStore, service: &str, written: u64) -> u64 {
    let mut left = test.texts();
    left.retain(|text| text.split(' ').next() == Some(service));
    let count = left.len() as u64;
    assert_eq!(left, texts(service, written - count..written));
    count
}

#[test]
fn a_flood_costs_only_its_own_oldest_lines() {
    for protected in [&["audit"][..], &[]] {
        let dir = TestDir::in_memory("log-flood");
        let mut test = open(&dir, protected);
        test.add(&run("audit", 0..300));
        let rounds = write_until(&mut test, &[("flood", 600), ("web", 1)], 20_000);

        assert_eq!(newest_lines(&test, "audit", 300), 300);
        assert_eq!(newest_lines(&test, "web", rounds), rounds);
        let left = newest_lines(&test, "flood", 600 * rounds);
        assert_eq!(left + test.store.stats().evicted, 600 * rounds);
        assert!(left >= 600 && test.store.stats().expired == 0, "{left}");

        let before = test.texts();
        drop(test);
        assert_eq!(TestStore::open(&dir).texts(), before);
    }
}

#[test]
fn a_protected_service_outlasts_smaller_ones() {
    let dir = TestDir::in_memory("log-protected");
    let mut test = open(&dir, &["audit"]);
    let rounds = write_until(&mut test, &[("audit", 100), ("web", 30)], 200);
    assert_eq!(newest_lines(&test, "audit", 100 * rounds), 100 * rounds);
}

#[test]
fn a_protected_flood_leaves_the_others_their_newest_lines() {
    let dir = TestDir::in_memory("log-protected-flood");
    let mut test = open(&dir, &["audit"]);
    let rounds = write_until(&mut test, &[("audit", 600), ("web", 10)], 20_000);
    assert!(newest_lines(&test, "web", 10 * rounds) >= 20);
    assert!(newest_lines(&test, "audit", 600 * rounds) >= 600);
}

#[test]
fn equal_services_lose_alike() {
    let dir = TestDir::in_memory("log-equal");
    let mut test = open(&dir, &[]);
    let services = ["a", "b", "c"];
    let rounds = write_until(&mut test, &services.map(|service| (service, 100)), 10_000);
    let [a, b, c] = services.map(|service| newest_lines(&test, service, 100 * rounds));
    assert!(a.max(b).max(c) <= 2 * a.min(b).min(c), "{a} {b} {c}");
}

#[test]
fn the_operator_and_the_queries_of_the_removed_lines_are_told() {
    let dir = TestDir::in_memory("log-cut");
    let mut test = open(&dir, &[]);
    assert!(test.store.retention_cut().is_none());
    let start_ns = test.now_ns;
    write_until(&mut test, &[("flood", 600), ("web", 1)], 20_000);
    let end_ns = test.now_ns;

    let usage = test.store.service_bytes();
    assert!(usage[0].name == "flood" && usage[0].bytes > 2 * usage[1].bytes, "{usage:?}");
    for _ in 0..2 {
        let cut = test.store.retention_cut().unwrap();
        assert!(cut.is_ongoing && cut.largest == "flood", "{cut:?}");

        let snapshot = test.store.snapshot();
        let warning = |service, time_ns, may_name| {
            snapshot.eviction_warning(&service_is(service), &time_ns, may_name)
        };
        assert!(warning("flood", start_ns..end_ns, true).unwrap().contains("flood ("));
        assert!(!warning("flood", start_ns..end_ns, false).unwrap().contains("flood"));
        assert_eq!(warning("flood", end_ns - MINUTE_NS..end_ns, true), None);
        assert_eq!(warning("web", start_ns..end_ns, true), None);

        drop((snapshot, test));
        test = open(&dir, &[]);
    }

    let config = test.store.snapshot().config().clone();
    test.store.set_config(LogStoreConfig { bytes_max: 2 * BYTES_MAX, ..config });
    assert!(!test.store.retention_cut().unwrap().is_ongoing);
}
