//! The analysis of one broker, and of several that exchange their patterns.

use super::settings::AnalysisSettings;
use super::state::{LogAnalysis, MiningEffort};
use super::state_file::{PATTERNS_FILE, SavedAnalysis};
use crate::series::batch::LogSeriesBatch;
use std::sync::Arc;
use strobe_log_store::{LineCondition, LineTest, LogDeletion, LogStream};
use strobe_logql::syntax::{parse_labels, parse_selector};
use strobe_wire::logs::{LogEntry, LogLevel};

const SHOP: &str = r#"{service_name="shop", instance="a"}"#;
const START_MS: i64 = 1_700_000_000_000;
const LATER_MS: i64 = START_MS + 700_000;
const ROUTINE: &str = "served request 1 in 5 ms";
const FAILURE: &str = "cannot write the journal of alice: disk failure";

fn broker(series_max: usize) -> LogAnalysis {
    LogAnalysis::new(AnalysisSettings { series_max, learning_ms: 600_000 })
}

fn log(broker: &LogAnalysis, labels: &str, level: LogLevel, text: &str, now_ms: i64) {
    let stream = Arc::new(LogStream::new(parse_labels(labels).unwrap()));
    let entry = LogEntry { level, ..LogEntry::new(0, text.as_bytes()) };
    broker.lock().observe(&stream, &entry, MiningEffort::AllLines, now_ms);
}

fn share(from: &LogAnalysis, to: &[&LogAnalysis], now_ms: i64) {
    let outbox = from.lock().take_outbox();
    let replies =
        Vec::from_iter(to.iter().map(|it| it.lock().learn(outbox.message.clone(), now_ms)));
    from.lock().settle(outbox.candidates, &replies);
}

fn catch_up(from: &LogAnalysis, to: &LogAnalysis) {
    let from = from.lock();
    to.lock().learn(from.message_of(from.patterns_of("shop")), LATER_MS);
}

fn delete(broker: &LogAnalysis, selector: &str) {
    broker.lock().apply_deletions(vec![LogDeletion {
        id: selector.to_owned(),
        query: String::new(),
        matchers: parse_selector(selector).unwrap(),
        conditions: Vec::new(),
        time_ns: 0..1,
        created_ns: 1,
    }]);
}

fn series(broker: &LogAnalysis, name: &str) -> Vec<String> {
    let mut batch = LogSeriesBatch::default();
    broker.lock().collect_counters(&mut batch);
    broker.lock().collect_news(&mut batch);
    batch.lines(&format!("strobe_log_{name}"))
}

fn sum(lines: &[String]) -> u64 {
    lines.iter().map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// Returns a broker that has learned the shop's routine line, and has then announced a failure.
fn broker_with_news() -> LogAnalysis {
    let one = broker(100);
    log(&one, SHOP, LogLevel::Info, ROUTINE, START_MS);
    log(&one, SHOP, LogLevel::Error, FAILURE, LATER_MS);
    share(&one, &[], LATER_MS);
    one
}

#[test]
fn hosts_share_the_counter_of_a_pattern_but_not_that_of_a_stream() {
    let one = broker(100);
    for instance in ["a", "b", "b"] {
        let labels = format!(r#"{{service_name="shop", instance="{instance}", level="I"}}"#);
        log(&one, &labels, LogLevel::Info, ROUTINE, START_MS);
    }

    assert_eq!(
        series(&one, "stream_lines_total")[1],
        "exported_level=I instance=b level=info service_name=shop 2"
    );
    let [pattern] = &series(&one, "pattern_lines_total")[..] else { panic!() };
    assert!(pattern.ends_with("service_name=shop 3"), "{pattern}");

    one.lock().expire(START_MS + 3_600_000);
    assert_eq!(series(&one, "pattern_info"), [""; 0]);
}

#[test]
fn series_stay_within_their_limit_and_still_add_up() {
    let one = broker(50);
    for number in 0..3000_u64 {
        let word =
            String::from_iter(number.to_string().bytes().map(|digit| char::from(digit + 55)));
        let labels = format!(r#"{{service_name="s{}", instance="{number}"}}"#, number % 100);
        log(&one, &labels, LogLevel::Info, &word, START_MS);
    }

    for name in ["stream_lines_total", "pattern_lines_total"] {
        assert_eq!(series(&one, name).len(), 51, "{name}");
        assert_eq!(sum(&series(&one, name)), 3000, "{name}");
    }
    assert!(one.counts().overflowed_lines >= 2950);
}

#[test]
fn a_pattern_is_new_for_15_minutes_unless_it_came_while_learning() {
    let one = broker_with_news();
    let [news] = &series(&one, "new_pattern")[..] else { panic!() };
    assert!(news.starts_with("instance=a kind=problem level=error pattern=cannot write"), "{news}");

    one.lock().expire(LATER_MS + 899_000);
    assert_eq!(series(&one, "new_pattern").len(), 1);
    one.lock().expire(LATER_MS + 900_000);
    log(&one, SHOP, LogLevel::Error, FAILURE, LATER_MS + 900_000);
    share(&one, &[], LATER_MS + 900_000);
    assert_eq!(series(&one, "new_pattern"), [""; 0]);
}

#[test]
fn a_pattern_that_another_broker_knows_is_not_new() {
    let [one, two] = [100, 100].map(broker);
    log(&one, SHOP, LogLevel::Error, FAILURE, START_MS);
    log(&two, SHOP, LogLevel::Info, ROUTINE, START_MS);
    one.lock().expire(LATER_MS);

    log(&two, SHOP, LogLevel::Error, FAILURE, LATER_MS);
    share(&two, &[&one], LATER_MS);
    assert_eq!(series(&two, "new_pattern"), [""; 0]);
}

#[test]
fn a_successor_knows_the_old_patterns_and_reports_new_ones_at_once() {
    let [old, successor] = [100, 100].map(broker);
    log(&old, SHOP, LogLevel::Info, ROUTINE, START_MS);
    catch_up(&old, &successor);

    log(&successor, SHOP, LogLevel::Info, ROUTINE, LATER_MS);
    log(&successor, SHOP, LogLevel::Error, FAILURE, LATER_MS);
    share(&successor, &[], LATER_MS);
    let [news] = &series(&successor, "new_pattern")[..] else { panic!() };
    assert!(news.contains("disk failure"), "{news}");
}

#[test]
fn brokers_that_see_an_error_at_once_do_not_leave_it_to_each_other() {
    let [one, two] = [100, 100].map(broker);
    for (each, user) in [(&one, "alice"), (&two, "bob")] {
        log(each, SHOP, LogLevel::Info, ROUTINE, START_MS);
        log(each, SHOP, LogLevel::Error, &FAILURE.replace("alice", user), LATER_MS);
    }
    share(&one, &[&two], LATER_MS);
    share(&two, &[&one], LATER_MS);
    assert_eq!([&one, &two].map(|each| series(each, "new_pattern").len()), [1, 1]);
}

#[test]
fn what_is_known_survives_a_restart_and_damage_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let before = broker_with_news();
    SavedAnalysis::of(&before.lock()).write(dir.path()).unwrap();

    let after = broker(100);
    assert_eq!(SavedAnalysis::read(dir.path()).unwrap().unwrap().restore(&mut after.lock()), 0);
    log(&after, SHOP, LogLevel::Info, ROUTINE, LATER_MS);
    share(&after, &[], LATER_MS);
    assert_eq!(series(&after, "new_pattern"), series(&before, "new_pattern"));

    let path = dir.path().join(PATTERNS_FILE);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    assert!(SavedAnalysis::read(dir.path()).is_err());
}

#[test]
fn a_deletion_removes_its_text_and_keeps_the_other_patterns() {
    let one = broker_with_news();
    let deletion = LogDeletion {
        id: "1".to_owned(),
        query: String::new(),
        matchers: parse_selector(SHOP).unwrap(),
        conditions: vec![LineCondition {
            any_of: vec![LineTest::Contains(b"alice".to_vec())],
            is_negated: false,
        }],
        time_ns: 0..1,
        created_ns: 1,
    };
    assert!(series(&one, "pattern_info").concat().contains("alice"));
    one.lock().apply_deletions(vec![deletion]);

    assert!(!series(&one, "pattern_info").concat().contains("alice"));
    assert_eq!(series(&one, "new_pattern"), [""; 0]);
    let known = one.lock().patterns_of("shop");
    assert_eq!(Vec::from_iter(known.iter().map(|it| it.text.starts_with("served"))), [true]);
}

#[test]
fn a_deletion_spares_the_services_without_a_selected_stream() {
    let [one, peer, restarted] = [100, 100, 100].map(broker);
    for number in 0..1000 {
        let labels = format!(r#"{{service_name="shop", team="sales", instance="{number}"}}"#);
        log(&one, &labels, LogLevel::Info, ROUTINE, START_MS);
    }
    log(&one, r#"{service_name="db", instance="db1"}"#, LogLevel::Info, ROUTINE, START_MS);
    share(&one, &[&peer], START_MS);
    SavedAnalysis::of(&one.lock()).restore(&mut restarted.lock());

    for each in [&one, &peer, &restarted] {
        delete(each, r#"{team="other"}"#);
        assert_eq!(each.lock().services().len(), 2);
        delete(each, r#"{instance="999"}"#);
        assert_eq!(each.lock().services(), ["db"]);
        delete(each, r#"{instance="db1", team=""}"#);
        assert_eq!(each.lock().services(), [""; 0]);
    }
}

#[test]
fn a_broker_that_missed_a_deletion_does_not_bring_its_text_back() {
    let [late, peer] = [broker_with_news(), broker(100)];
    delete(&peer, SHOP);
    catch_up(&late, &peer);
    assert_eq!(peer.lock().services(), [""; 0]);

    delete(&late, SHOP);
    log(&late, SHOP, LogLevel::Info, ROUTINE, LATER_MS);
    catch_up(&late, &peer);
    assert_eq!(peer.lock().patterns_of("shop").len(), 1);
}

#[test]
fn a_line_before_the_catch_up_starts_no_learning_period() {
    let [old, joined] = [100, 100].map(broker);
    log(&old, SHOP, LogLevel::Info, ROUTINE, START_MS);
    log(&joined, SHOP, LogLevel::Info, ROUTINE, LATER_MS);
    catch_up(&old, &joined);

    log(&joined, SHOP, LogLevel::Error, FAILURE, LATER_MS);
    share(&joined, &[&old], LATER_MS);
    assert_eq!(series(&joined, "new_pattern").len(), 1);
}

#[test]
fn a_flood_of_harmless_patterns_does_not_hide_an_error_known_only_by_its_level() {
    let one = broker(100);
    log(&one, SHOP, LogLevel::Info, ROUTINE, START_MS);
    for number in 100..200 {
        let word =
            String::from_iter(number.to_string().bytes().map(|digit| char::from(digit + 55)));
        log(&one, SHOP, LogLevel::Info, &format!("re{word} un{word} de{word}"), LATER_MS);
    }
    assert!(one.counts().dropped_news > 0);

    log(&one, SHOP, LogLevel::Error, "the journal is on a read-only volume", LATER_MS);
    share(&one, &[], LATER_MS);
    assert!(series(&one, "new_pattern").concat().contains("kind=problem level=error"));
}
