//! `/loki/api/v1/tail`.

use super::{ALL, TailSocket, push, push_now, seconds_ago_ns, start_open};
use serde_json::json;
use strobe_tests::wait;
use tungstenite::Message;

#[test]
fn a_tail_sends_the_latest_lines_and_then_each_new_one() {
    let strobe = start_open("log-tail", &[]);
    let http = &strobe.http.with_header("Accept-Encoding", "gzip");
    let long = format!("keep {}", "x".repeat(2000));
    push_now(http, "app", &["keep 1", &long, "drop", "keep 3"]);

    assert_eq!(TailSocket::open(http, &[("query", "{")]).err(), Some(400));
    let foreign = http.with_header("Origin", "http://other.example");
    assert_eq!(TailSocket::open(&foreign, &[("query", ALL)]).err(), Some(403));

    let query = ("query", r#"{service_name="app"} |= "keep""#);
    let mut socket = TailSocket::open(http, &[query, ("limit", "2"), ("delay_for", "0")]).unwrap();
    assert_eq!(socket.lines(2), [&long, "keep 3"]);

    // A late line appears when it arrives, and what the client says is ignored.
    socket.0.send(Message::text("hello")).unwrap();
    push_now(http, "other", &["keep out"]);
    push(http, &json!({ "service_name": "app" }), seconds_ago_ns(7200), &["keep late"]);
    assert_eq!(socket.lines(1), ["keep late"]);

    let grafana = http.with_header("X-Loki-Response-Encoding-Flags", "categorize-labels");
    let mut categorized = TailSocket::open(&grafana, &[query, ("limit", "0")]).unwrap();
    push_now(http, "app", &["ERROR keep"]);
    let labels = &categorized.message().unwrap()["streams"][0]["values"][0][2];
    assert_eq!(labels["structuredMetadata"]["detected_level"], "error");

    let mut others =
        Vec::from_iter(std::iter::from_fn(|| TailSocket::open(http, &[query]).ok()).take(40));
    assert_eq!(others.len() + 2, 32);
    others.pop();
    wait("a closed tail makes room", || TailSocket::open(http, &[query]).is_ok());
}

#[test]
fn a_client_that_does_not_read_delays_no_other_and_loses_nothing_unnoticed() {
    let strobe = start_open("log-tail-slow", &[]);
    let mut slow = TailSocket::open(&strobe.http, &[("query", ALL)]).unwrap();
    let mut other =
        TailSocket::open(&strobe.http, &[("query", r#"{service_name="end"}"#)]).unwrap();

    // More than the socket's buffers hold.
    let lines = Vec::from_iter((0..60).map(|index| format!("{index:02}{}", " ".repeat(100_000))));
    lines.chunks(20).for_each(|lines| push_now(&strobe.http, "app", lines));
    push_now(&strobe.http, "end", &["end"]);
    assert_eq!(other.lines(1), ["end"]);

    let mut received = slow.lines(61);
    received.sort();
    assert!(received == [&lines[..], &["end".to_owned()]].concat());
}
