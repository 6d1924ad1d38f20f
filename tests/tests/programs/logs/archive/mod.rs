//! The MySQL archive and the reporting tables, in a real MariaDB.

mod clocks;
mod database;
mod kills;
mod queries;
mod reports;

use crate::access::client::{HttpClient, encode_form, until_available};
use crate::logs::harness::{HOUR_NS, entries_of, wall_ns};
use serde_json::{Value, json};
use strobe_tests::wait;

/// A line to push.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct TimedLine {
    time_ns: i64,
    text: String,
}

/// Returns lines that are `step_ns` apart.
fn timed_lines(name: &str, count: i64, first_ns: i64, step_ns: i64) -> Vec<TimedLine> {
    let line = |number| TimedLine {
        time_ns: first_ns + number * step_ns,
        text: format!("{name} {number}"),
    };
    (0..count).map(line).collect()
}

fn push(http: &HttpClient, service: &str, lines: &[TimedLine]) {
    push_with(http, service, lines, &json!({}));
}

fn push_with(http: &HttpClient, service: &str, lines: &[TimedLine], metadata: &Value) {
    let values = lines.iter().map(|line| json!([line.time_ns.to_string(), line.text, metadata]));
    let stream =
        json!({ "stream": { "service_name": service }, "values": Value::from_iter(values) });
    let body = json!({ "streams": [stream] });
    until_available(|| http.post_json("/loki/api/v1/push", &body));
}

/// Sends a request about the last 20 days.
fn loki(http: &HttpClient, route: &str, params: &[(&str, &str)]) -> Value {
    let range = format!("start={}&end={}", wall_ns() - 20 * DAY_NS, wall_ns() + HOUR_NS);
    http.json(&format!("/loki/api/v1/{route}?{range}&{}", encode_form(params)))
}

/// Returns the texts that a query finds, oldest first. It must have no warning.
fn search(http: &HttpClient, query: &str, direction: &str, limit: usize) -> Vec<String> {
    let params = [("query", query), ("direction", direction), ("limit", &limit.to_string())];
    let answer = loki(http, "query_range", &params);
    assert_eq!(answer["warnings"], Value::Null, "{query}");
    entries_of(&answer).into_iter().map(|entry| entry.text).collect()
}

/// Counts the lines of the last 20 days with a metric query.
fn count(http: &HttpClient, query: &str) -> usize {
    let query = format!("sum(count_over_time({query} [20d]))");
    let answer = http.json(&format!("/loki/api/v1/query?{}", encode_form(&[("query", &query)])));
    assert_eq!(answer["warnings"], Value::Null, "{query}");
    answer["data"]["result"][0]["value"][1].as_str().map_or(0, |text| text.parse().unwrap())
}

fn texts(lines: &[TimedLine]) -> Vec<String> {
    lines.iter().map(|line| line.text.clone()).collect()
}

/// Returns the value of `strobe_broker_mysql_NAME`.
fn archive_metric(http: &HttpClient, name: &str) -> u64 {
    let text = until_available(|| http.get("/metrics")).text;
    let prefix = format!("strobe_broker_mysql_{name} ");
    text.lines().find_map(|line| line.strip_prefix(&prefix)).expect(name).parse().unwrap()
}

fn wait_until_up(http: &HttpClient) {
    wait("the broker writes to the database", || archive_metric(http, "up") == 1);
}

const DAY_NS: i64 = 24 * HOUR_NS;
const MINUTE_NS: i64 = HOUR_NS / 60;
const SECOND_NS: i64 = 1_000_000_000;
const ALL: &str = r#"{service_name=~".+"}"#;
