//! Tails through failovers, drains, restarts and backlogs.

use super::cluster::*;
use crate::*;
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_promql::{ClockReading, Deadline, LabelScope};

const APP: &str = r#"{app="a"}"#;
const NOTHING: [&str; 0] = [];

/// A client of a tail.
struct TailClient {
    query: &'static str,
    cursor: Option<String>,
    warnings: Vec<String>,
    dropped: u64,
}

impl TailClient {
    fn new(query: &'static str) -> Self {
        Self { query, cursor: None, warnings: Vec::new(), dropped: 0 }
    }

    /// Calls until nothing more is due. The history has two lines.
    fn poll(&mut self, cluster: &TestCluster) -> Vec<String> {
        let mut lines = Vec::new();
        loop {
            let cursor = self.cursor.as_deref();
            let request = TailQuery { query: self.query, cursor, start_ns: BASE, limit: 2 };
            let page = cluster.engine().tail(&request).unwrap();
            lines.extend(texts(&page.lines));
            self.cursor = Some(page.cursor);
            self.warnings.extend(page.warnings);
            self.dropped += page.dropped;
            if !page.has_more {
                return lines;
            }
        }
    }
}

#[test]
fn the_history_is_followed_by_each_arrival_even_if_it_is_late() {
    let mut cluster = TestCluster::new(1);
    cluster.limits.lines_max = 3;
    cluster.append(1, &numbered(APP, 1, 50..55));
    let mut tail = TailClient::new(r#"{app="a"} != "7""#);
    assert_eq!(tail.poll(&cluster), ["53", "54"]);
    assert_eq!(tail.poll(&cluster), NOTHING);

    cluster.append(1, &numbered(APP, 2, 0..9));
    assert_eq!(tail.poll(&cluster), ["0", "1", "2", "3", "4", "5", "6", "8"]);
    assert_eq!(tail.poll(&cluster), NOTHING);
    assert!(tail.cursor.unwrap().len() < 200);
}

#[test]
fn a_batch_that_is_sent_again_after_a_failover_appears_once() {
    let mut cluster = TestCluster::new(2);
    let mut tail = TailClient::new(APP);
    tail.poll(&cluster);
    cluster.append(1, &numbered(APP, 1, 0..3));
    assert_eq!(tail.poll(&cluster), numbers(0..3));

    // Broker 1 stores one more batch, and fails before it acknowledges either.
    cluster.append(1, &numbered(APP, 1, 3..5));
    cluster.fail_after(1, 0);
    cluster.append(2, &numbered(APP, 1, 0..6));
    assert_eq!(tail.poll(&cluster), numbers(3..6));
    assert_eq!(tail.poll(&cluster), NOTHING);
    assert_eq!(tail.warnings.len(), 1);
    assert!(tail.warnings[0].starts_with("broker 1 (host1) is not connected"));

    cluster.start(1);
    assert_eq!(tail.poll(&cluster), NOTHING);
}

#[test]
fn a_drain_to_a_new_broker_repeats_nothing() {
    let mut cluster = TestCluster::new(1);
    cluster.append(1, &numbered(APP, 1, 0..10));
    let mut tail = TailClient::new(APP);
    assert_eq!(tail.poll(&cluster), ["8", "9"]);

    cluster.start(2);
    cluster.append(1, &numbered(APP, 1, 10..12));
    cluster.append(2, &numbered(APP, 1, 0..14));
    assert_eq!(tail.poll(&cluster), numbers(10..14));
    assert_eq!(tail.warnings, NOTHING);
}

#[test]
fn a_restart_loses_no_line_that_was_in_order() {
    let mut cluster = TestCluster::new(1);
    cluster.limits.lines_max = 2;
    cluster.append(1, &numbered(APP, 1, 10..15));
    let mut tail = TailClient::new(APP);
    tail.poll(&cluster);

    cluster.append(1, &numbered(APP, 1, 15..20));
    cluster.start(1);
    cluster.append(1, &numbered(APP, 2, 0..2));
    cluster.append(1, &numbered(APP, 1, 20..22));
    assert_eq!(tail.poll(&cluster), [numbers(15..20), numbers(0..2), numbers(20..22)].concat());
    assert_eq!(tail.warnings.len(), 1);
    assert!(tail.warnings[0].starts_with("the broker restarted"));
}

#[test]
fn a_tail_that_cannot_catch_up_in_time_goes_on_with_a_warning() {
    let mut cluster = TestCluster::new(1);
    let mut tail = TailClient::new(APP);
    cluster.append(1, &numbered(APP, 1, 0..1));
    tail.poll(&cluster);
    cluster.append(1, &numbered(APP, 1, 1..3));
    cluster.start(1);

    let deadline = Deadline::new(&|| ClockReading::Elapsed(60), 100);
    let request =
        TailQuery { query: APP, cursor: tail.cursor.as_deref(), start_ns: BASE, limit: 2 };
    let page = LogEngine { deadline, ..cluster.engine() }.tail(&request).unwrap();
    assert!(page.warnings.iter().any(|warning| warning.contains("could not catch up")));

    tail.cursor = Some(page.cursor);
    cluster.append(1, &numbered(APP, 1, 3..4));
    assert_eq!(tail.poll(&cluster), ["3"]);
}

#[test]
fn a_broker_that_missed_the_first_call_adds_only_newer_lines() {
    let mut cluster = TestCluster::new(2);
    cluster.append(1, &numbered(APP, 1, 0..5));
    cluster.append(2, &numbered(APP, 2, 5..9));
    cluster.fail_after(1, 0);
    let mut tail = TailClient::new(APP);
    assert_eq!(tail.poll(&cluster), ["7", "8"]);

    cluster.append(1, &numbered(APP, 3, 9..11));
    cluster.reconnect(1);
    assert_eq!(tail.poll(&cluster), ["9", "10"]);
    cluster.append(1, &numbered(APP, 4, 1..2));
    assert_eq!(tail.poll(&cluster), ["1"]);
    assert_eq!(tail.warnings.len(), 1);
}

#[test]
fn a_tail_that_falls_behind_counts_what_it_skips() {
    let mut cluster = TestCluster::new(1);
    let mut tail = TailClient::new(APP);
    tail.poll(&cluster);

    let long = "x".repeat(250_000);
    for batch in 0..20 {
        cluster.append(1, &run_of(APP, 1, batch * 4, &[line(1, &long); 4]));
    }
    let shown = tail.poll(&cluster).len() as u64;
    assert!(tail.dropped > 0);
    assert_eq!(shown + tail.dropped, 80);
}

#[test]
fn a_tail_shows_only_its_scope_in_the_form_of_loki() {
    let mut cluster = TestCluster::new(2);
    cluster.scope = LabelScope::parse(r#"team="a""#).unwrap();
    let first = TailQuery { query: APP, cursor: None, start_ns: BASE, limit: 9 };
    let history = cluster.engine().tail(&first).unwrap();
    assert_eq!(history.to_loki_json(LabelEncoding::Flat, NOW), None);

    cluster.append(1, &numbered(r#"{app="a", team="a"}"#, 1, 1..2));
    cluster.append(1, &numbered(r#"{app="a", team="b"}"#, 2, 2..3));
    let page =
        cluster.engine().tail(&TailQuery { cursor: Some(&history.cursor), ..first }).unwrap();
    let message = TailPage { dropped: 3, ..page }.to_loki_json(LabelEncoding::Flat, NOW).unwrap();
    let expected = json!({
        "streams": [{"stream": {"app": "a", "detected_level": "unknown", "team": "a"},
                     "values": [["1700000001000000000", "1"]]}],
        "dropped_entries": [{"labels": {"strobe_dropped": "3"}, "timestamp": "1700001000000000000"}],
    });
    assert_eq!(parsed(&message), expected);

    let error = cluster.engine().tail(&TailQuery { cursor: Some("AQ"), ..first }).unwrap_err();
    assert_eq!(error.status(), 400);
}

/// Otherwise a slow pipeline would hold a thread of the tails' pool past the timeout, and after its client has gone.
#[test]
fn a_poll_ends_at_its_deadline_while_it_runs_the_pipeline() {
    let mut cluster = TestCluster::new(1);
    let start = TailQuery { query: r#"{app="a"} | json"#, cursor: None, start_ns: BASE, limit: 0 };
    let cursor = cluster.engine().tail(&start).unwrap().cursor;
    cluster.append(1, &numbered(r#"{app="a"}"#, 1, 0..200));

    let readings = AtomicU64::new(0);
    let clock = || ClockReading::Elapsed(readings.fetch_add(1, Ordering::Relaxed));
    let engine = LogEngine { deadline: Deadline::new(&clock, 100), ..cluster.engine() };
    let error = engine.tail(&TailQuery { cursor: Some(&cursor), ..start }).unwrap_err();
    assert_eq!(error.status(), 504);
}
