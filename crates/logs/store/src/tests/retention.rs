//! Retention and deletions.

use super::support::*;
use crate::config::{HOUR_NS, MINUTE_NS, SECOND_NS};
use crate::*;
use strobe_test_support::TestDir;

#[test]
fn expired_entries_are_hidden_at_once_and_then_removed() {
    let dir = TestDir::in_memory("log-expiry");
    let mut test = TestStore::open(&dir);
    test.store.set_config(LogStoreConfig { retention_ms: 36_000_000, ..unlimited() });
    test.add(&run_at("api", 0..50, START_NS - 5 * HOUR_NS));
    test.add(&run("api", 50..100));
    test.compact();

    test.pass(5 * HOUR_NS + SECOND_NS);
    assert_eq!(test.texts(), texts("api", 50..100));
    assert_eq!(check(&dir).unwrap().entries, 100);

    test.pass(HOUR_NS);
    assert_eq!(check(&dir).unwrap().entries, 50);

    test.pass(4 * HOUR_NS);
    assert_eq!(files_named(&dir, "seg").len(), 0);
    assert_eq!(test.store.stats().expired, 100);
}

#[test]
fn the_first_matching_rule_applies_and_may_be_longer_than_the_default() {
    let dir = TestDir::in_memory("log-rules");
    let mut test = TestStore::open(&dir);
    let rule = |service, hours: i64| RetentionRule {
        matchers: service_is(service),
        retention_ms: hours * 3_600_000,
    };
    let retention_rules = vec![rule("debug", 1), rule("audit", 100), rule("audit", 1)];
    test.store.set_config(LogStoreConfig {
        retention_ms: 36_000_000,
        retention_rules,
        ..unlimited()
    });
    for service in ["audit", "debug", "web"] {
        test.add(&run(service, 0..10));
    }
    test.compact();

    test.pass(2 * HOUR_NS);
    assert_eq!(check(&dir).unwrap().entries, 20);
    test.pass(10 * HOUR_NS);
    assert_eq!(check(&dir).unwrap().entries, 10);
    assert_eq!(test.texts(), texts("audit", 0..10));
    test.pass(89 * HOUR_NS);
    assert_eq!(test.store.stats().segments, 0);
}

#[test]
fn invalid_rules_change_nothing() {
    let dir = TestDir::in_memory("log-bad-rule");
    let mut test = TestStore::open(&dir);
    test.add(&run("api", 0..1));
    let mut matchers = service_is("(");
    matchers[0].op = strobe_store::MatchOp::Regex;
    let retention_rules = vec![RetentionRule { matchers, retention_ms: 0 }];
    let config = LogStoreConfig { retention_ms: 1, retention_rules, ..unlimited() };
    assert!(config.validate().is_err());
    test.store.set_config(config);
    test.pass(HOUR_NS);
    assert_eq!(test.texts().len(), 1);
}

#[test]
fn the_size_limit_removes_the_oldest_entries() {
    let dir = TestDir::in_memory("log-size");
    let mut test = TestStore::open(&dir);
    test.store.set_config(LogStoreConfig { bytes_max: 10_000, ..unlimited() });
    let mut end = 0;
    while test.store.stats().evicted < 2000 {
        test.add(&run("api", end..end + 60));
        end += 60;
        test.pass(10 * MINUTE_NS);
        assert!(test.store.stats().bytes <= 10_000);
        assert!(disk_bytes(&dir) <= 11_000);
    }
    let stats = test.store.stats();
    assert!(stats.bytes > 7000);
    assert_eq!(test.texts(), texts("api", stats.evicted..end));
}

#[test]
fn a_deletion_is_processed_when_its_lines_have_left_the_disk() {
    let dir = TestDir::in_memory("log-delete");
    let mut test = TestStore::open(&dir);
    test.add(&run("web", 0..10));
    test.compact();
    test.add(&run("api", 0..10));
    test.seal();
    test.add(&run("api", 10..20));
    let untouched = files_named(&dir, "seg").remove(0);
    assert!(is_on_disk(&dir, "api line 17"));

    let request = deletion("sevens", "api", containing("7"));
    test.store.delete(request.clone()).unwrap();
    test.add(&run("api", 27..28));
    test.store.delete(request.clone()).unwrap();
    let expected = test.texts();
    assert_eq!(expected.len(), 29);
    assert!(expected.contains(&"api line 27".to_owned()));

    // The WAL has some until the writer gives up its head.
    while test.maintenance.work(START_NS).unwrap() {}
    let status = |is_processed| [DeletionStatus { deletion: request.clone(), is_processed }];
    assert_eq!(test.store.deletions(), status(false));
    test.pass(0);
    assert_eq!(test.store.deletions(), status(true));
    assert!(!is_on_disk(&dir, "api line 17"));
    assert_eq!(check(&dir).unwrap().entries, 29);
    assert!(untouched.exists());
    drop(test);

    let test = TestStore::open(&dir);
    assert_eq!(test.store.deletions(), status(true));
    assert_eq!(test.texts(), expected);
}

#[test]
fn an_invalid_deletion_is_refused() {
    let dir = TestDir::in_memory("log-bad-delete");
    let test = TestStore::open(&dir);
    let condition = LineCondition { any_of: vec![LineTest::Regex("(".into())], is_negated: false };
    let result = test.store.delete(deletion("bad", "api", vec![condition]));
    assert!(matches!(result, Err(LogStoreError::Filter(_))));
    assert_eq!(test.store.deletions(), []);
}

fn level_rule(level: &str, hours: i64) -> RetentionRule {
    let mut matchers = service_is(level);
    matchers[0].name = LEVEL_LABEL.to_owned();
    RetentionRule { matchers, retention_ms: hours * 3_600_000 }
}

/// A rule such as "debug for an hour, errors for 100" depends on it.
#[test]
fn a_rule_tests_the_level_that_queries_show() {
    use strobe_store::{LabelMatcher, MatchOp};
    use strobe_wire::logs::{EntryBuffer, LogEntry, LogLevel, LogMetadata, LogRun, MetadataField};

    let lines = [
        ("ERROR", LogLevel::Error),
        ("", LogLevel::Error),
        ("audit", LogLevel::Debug),
        ("", LogLevel::Debug),
    ];
    for (name, op, value, kept) in [
        (LEVEL_LABEL, MatchOp::NotEqual, "ERROR", &["ERROR/error"][..]),
        (LEVEL_LABEL, MatchOp::NotEqual, "error", &["ERROR/error", "/error"]),
        (LEVEL_LABEL, MatchOp::Regex, "ERR.*|audit", &["/error", "/debug"]),
        (LEVEL_LABEL, MatchOp::Equal, "debug", &["ERROR/error", "/error", "audit/debug"]),
        (PARSED_LEVEL_LABEL, MatchOp::Equal, "debug", &["ERROR/error", "/error"]),
    ] {
        let dir = TestDir::in_memory("log-given-levels");
        let mut test = TestStore::open(&dir);
        let matchers = vec![LabelMatcher { name: name.into(), op, value: value.into() }];
        let rule = RetentionRule { matchers, retention_ms: 3_600_000 };
        test.store
            .set_config(LogStoreConfig { retention_rules: vec![rule.clone()], ..unlimited() });

        let mut entries = EntryBuffer::default();
        for (given, level) in lines {
            let mut metadata = Vec::new();
            MetadataField { name: LEVEL_LABEL, value: given }.append_to(&mut metadata);
            let text = format!("{given}/{}", level.name());
            let entry = LogEntry::new(START_NS, text.as_bytes());
            entries.push(&LogEntry { level, metadata: LogMetadata(&metadata), ..entry });
        }
        test.add(&LogRun { entries, ..run("api", 0..0) });
        test.compact();
        assert!(name != LEVEL_LABEL || test.store.snapshot().is_matched_by(&rule).unwrap());

        test.pass(2 * HOUR_NS);
        assert_eq!(test.texts(), kept, "{rule:?}");
        test.store.set_config(unlimited());
        assert_eq!(test.texts(), kept, "on disk: {rule:?}");
    }
}

#[test]
fn levels_expire_by_their_own_rules_and_leave_the_disk_once() {
    use strobe_wire::logs::{EntryBuffer, LogEntry, LogLevel};

    let dir = TestDir::in_memory("log-levels");
    let retention_rules = vec![level_rule("debug", 1), level_rule("error", 100)];
    let config = LogStoreConfig { retention_ms: 36_000_000, retention_rules, ..unlimited() };
    let mut test = TestStore::open(&dir);
    test.store.set_config(config.clone());

    let mut mixed = run("api", 0..30);
    let levels = [LogLevel::Debug, LogLevel::Info, LogLevel::Error].into_iter().cycle();
    let mut entries = EntryBuffer::default();
    mixed
        .entries
        .iter()
        .zip(levels)
        .for_each(|(it, level)| entries.push(&LogEntry { level, ..it }));
    mixed.entries = entries;
    test.add(&mixed);
    test.compact();
    let covered = |test: &TestStore| -> u64 {
        let coverage = test.store.snapshot().coverage(&[], i64::MIN..i64::MAX).unwrap();
        coverage.iter().flat_map(|it| it.positions.ranges()).map(|it| it.end - it.start).sum()
    };

    // They are hidden before they leave the disk.
    test.pass(HOUR_NS + HOUR_NS / 20);
    assert_eq!((test.texts().len(), covered(&test), check(&dir).unwrap().entries), (20, 20, 30));
    test.pass(HOUR_NS);
    assert_eq!(check(&dir).unwrap().entries, 20);

    let now_ns = test.now_ns;
    drop(test);
    let mut test = TestStore::open(&dir);
    test.store.set_config(config);
    test.pass(now_ns - test.now_ns + HOUR_NS);
    assert_eq!(test.store.stats().compactions, 0);

    test.pass(10 * HOUR_NS);
    let errors = Vec::from_iter(texts("api", 0..30).into_iter().skip(2).step_by(3));
    assert_eq!((test.texts(), check(&dir).unwrap().entries), (errors, 10));
    test.pass(89 * HOUR_NS);
    assert_eq!(test.store.stats().segments, 0);
}

#[test]
fn a_held_retention_keeps_what_a_shorter_one_would_remove() {
    let dir = TestDir::in_memory("log-held");
    let mut test = TestStore::open(&dir);
    let short = LogStoreConfig { retention_ms: 3_600_000, ..unlimited() };
    let retention_rules = vec![RetentionRule { matchers: service_is("audit"), retention_ms: 0 }];
    let long = LogStoreConfig { retention_rules, ..short };
    test.store.set_config(long.clone());
    test.store.hold_retention(vec![long]);
    for service in ["audit", "web"] {
        test.add(&run(service, 0..10));
    }
    test.compact();
    test.pass(2 * HOUR_NS);

    let expiring = test.store.snapshot().expiring_under(short.clone(), test.now_ns).unwrap();
    assert_eq!(Vec::from_iter(expiring.iter().map(|it| it.entries)), [10]);
    test.store.set_config(short);
    test.pass(HOUR_NS);
    assert_eq!(test.texts(), texts("audit", 0..10));

    test.store.hold_retention(Vec::new());
    test.pass(HOUR_NS);
    assert_eq!(test.store.stats().segments, 0);
}
