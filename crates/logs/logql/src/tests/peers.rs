//! Brokers that overlap, fail or send bad messages, and deletions across them.

use super::cluster::*;
use crate::*;
use serde_json::json;
use strobe_promql::LabelScope;
use strobe_wire::logs::{LogEntry, LogRun, PositionUnit};

const APP: &str = r#"{app="a"}"#;
const COUNT: &str = r#"sum(count_over_time({app="a"}[1h]))"#;

fn deletion(query: &str) -> DeleteRequest<'_> {
    DeleteRequest { id: "d1", query, start_ns: at(2), end_ns: at(20), now_ns: NOW }
}

#[test]
fn what_a_failed_broker_was_to_keep_comes_from_the_others() {
    let mut cluster = TestCluster::new(3);
    cluster.append(1, &numbered(APP, 1, 0..6));
    cluster.append(2, &numbered(APP, 1, 2..8));
    cluster.append(3, &numbered(APP, 1, 4..10));
    assert_eq!(cluster.texts(APP), numbers(0..10));
    assert_eq!(cluster.vector(COUNT, 99), ["10"]);

    for answers in [0, 1] {
        cluster.fail_after(1, answers);
        let page = cluster.engine().page(&page(APP)).unwrap();
        assert_eq!(texts(&page.lines), numbers(2..10));
        let warning = "broker 1 (host1) is not connected: logs stored only there are missing";
        assert_eq!(Vec::from_iter(page.warnings.iter().map(ToString::to_string)), [warning]);
        assert_eq!(page.warnings[0].broker_id(), Some(1));

        cluster.fail_after(1, answers);
        assert_eq!(cluster.vector(COUNT, 99), ["8"]);
    }
}

#[test]
fn the_coverage_of_other_sources_is_not_exchanged_for_lines_without_copies() {
    let mut cluster = TestCluster::new(2);
    (1..100).for_each(|source| cluster.append(2, &numbered(APP, source, 0..1)));
    cluster.append(1, &numbered(APP, 100, 1..2));
    cluster.append(2, &numbered(APP, 100, 2..3));

    let newest = PageQuery { direction: Direction::Backward, limit: 2, ..page(APP) };
    assert_eq!(texts(&cluster.engine().page(&newest).unwrap().lines), ["2", "1"]);
    assert!(cluster.requests.borrow().iter().map(Vec::len).sum::<usize>() < 300);
}

#[test]
fn lines_that_two_brokers_grouped_differently_appear_once() {
    let bytes = |text: &str| {
        let entry = LogEntry { span: text.len() as u64 + 1, ..line(1, text) };
        LogRun { unit: PositionUnit::Bytes, ..run_of(APP, 1, 0, &[entry]) }
    };
    let mut cluster = TestCluster::new(2);
    let first = TailQuery { query: APP, cursor: None, start_ns: BASE, limit: 0 };
    let cursor = cluster.engine().tail(&first).unwrap().cursor;
    cluster.append(1, &bytes("panic"));
    cluster.append(2, &bytes("panic\n at main"));

    assert_eq!(cluster.texts(APP), ["panic", " at main"]);
    let poll = cluster.engine().tail(&TailQuery { cursor: Some(&cursor), ..first }).unwrap();
    assert_eq!(texts(&poll.lines), ["panic", " at main"]);
}

#[test]
fn damaged_requests_are_answered_without_a_panic() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(APP, 1, 0..3));
    cluster.append(2, &numbered(APP, 1, 2..5));
    cluster.texts(APP);
    cluster.vector(COUNT, 9);
    cluster.engine().label_names(&selection(APP)).unwrap();

    let requests = cluster.requests.take();
    assert!(requests.len() >= 3, "each query must ask the peer");
    for request in requests {
        assert_eq!(cluster.engine().answer_peer(&request)[..2], [1, 0]);
        for index in 0..request.len() {
            assert_eq!(cluster.engine().answer_peer(&request[..index])[..2], [1, 2]);
            for mask in [0x01, 0x7f, 0x80] {
                let mut damaged = request.clone();
                damaged[index] ^= mask;
                assert_eq!(cluster.engine().answer_peer(&damaged)[0], 1);
            }
        }
    }
    let newer = cluster.engine().answer_peer(&[2, 1]);
    assert!(String::from_utf8_lossy(&newer).contains("version 1 of log queries, not 2"));
}

#[test]
fn a_broker_that_missed_a_deletion_catches_up() {
    let mut cluster = TestCluster::new(3);
    cluster.append(1, &numbered(APP, 1, 0..12));
    cluster.append(2, &numbered(APP, 1, 12..14));
    cluster.append(3, &numbered(APP, 1, 19..22));

    cluster.fail_after(1, 0);
    let outcome = cluster.engine().delete(&deletion(r#"{app="a"} |~ "1|2""#)).unwrap();
    assert_eq!(outcome.warnings.len(), 1);
    assert!(outcome.warnings[0].starts_with("broker 1 (host1) is not connected"));
    assert_eq!(cluster.texts(APP), ["20", "21"]);

    cluster.reconnect(1);
    cluster.asker.set(1);
    assert_eq!(cluster.engine().sync_deletions().unwrap(), 1);
    assert_eq!(cluster.engine().sync_deletions().unwrap(), 0);
    assert_eq!(cluster.texts(APP), ["0", "1", "3", "4", "5", "6", "7", "8", "9", "20", "21"]);

    let list = |cluster: &TestCluster| parsed(&cluster.engine().deletions().unwrap().to_json());
    let expected = json!([{
        "request_id": "d1", "query": r#"{app="a"} |~ "1|2""#, "status": "received",
        "start_time": 1_700_000_002, "end_time": 1_700_000_020, "created_at": 1_700_001_000,
    }]);
    assert_eq!(list(&cluster), expected);
    (1..=3).for_each(|broker| cluster.compact(broker));
    assert_eq!(list(&cluster)[0]["status"], "processed");
}

#[test]
fn a_deletion_stays_within_its_scope() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(r#"{app="a", team="a"}"#, 1, 2..4));
    cluster.append(1, &numbered(r#"{app="a", team="b"}"#, 2, 4..6));
    cluster.scope = LabelScope::parse(r#"team="a""#).unwrap();
    cluster.engine().delete(&deletion(APP)).unwrap();
    assert_eq!(cluster.engine().deletions().unwrap().requests.len(), 1);

    cluster.scope = LabelScope::parse(r#"team="b""#).unwrap();
    assert_eq!(cluster.engine().deletions().unwrap().requests.len(), 0);
    cluster.scope = LabelScope::default();
    assert_eq!(cluster.texts(APP), ["4", "5"]);
}

#[test]
fn a_deletion_sees_a_demoted_label() {
    for query in [r#"{app="a", user!="keep"}"#, r#"{app="a", user="gone"}"#] {
        let mut cluster = TestCluster::new(2);
        let user_of = |second| if second == 5 { "keep" } else { "gone" };
        cluster.append(1, &numbered(r#"{app="a", user="gone"}"#, 1, 2..4));
        cluster.append(1, &demoted(r#"{app="a", strobe_demoted="user"}"#, 2, 4..7, user_of));

        cluster.engine().delete(&deletion(query)).unwrap();
        assert_eq!(cluster.texts(APP), ["5"], "{query}");
        assert_eq!(cluster.engine().deletions().unwrap().requests[0].deletion.query, query);
    }
}

#[test]
fn a_deletion_that_cannot_be_exact_is_refused() {
    let cluster = TestCluster::new(1);
    let future = DeleteRequest { end_ns: NOW + 3600 * SECOND, ..deletion(APP) };
    for request in [deletion(r#"{app="a"} | json | b="c""#), deletion(COUNT), future] {
        assert_eq!(cluster.engine().delete(&request).unwrap_err().status(), 400);
    }
    assert_eq!(cluster.engine().deletions().unwrap().requests.len(), 0);
}
