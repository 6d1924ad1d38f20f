//! Limits and settings never destroy the wrong data, and what they do destroy is reported.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

mod counts;
mod settings;
mod size;

use crate::access::client::HttpClient;
use crate::logs::harness::Server;
use serde_json::{Value, json};
use strobe_tests::{escape, http_get, run};

/// Returns whether a command for this server has succeeded, and all that it has printed.
fn strobe(server: &Server, args: &[&str]) -> (bool, String) {
    let (is_done, out, error) =
        run("strobe", &[args, &["--dir", server.dir.to_str().unwrap()]].concat());
    (is_done, out + &error)
}

fn push_lines(server: &Server, service: &str, lines: impl Iterator<Item = (i64, String)>) {
    let values = Vec::from_iter(lines.map(|(ms, text)| json!([format!("{ms}000000"), text])));
    let body = json!({"streams": [{"stream": {"service_name": service}, "values": values}]});
    strobe_tests::wait("the lines are stored", || {
        HttpClient::new(&server.http).post_json("/loki/api/v1/push", &body).status == 204
    });
}

/// Returns the only value of an instant query at `path`, and its warnings.
fn ask(address: &str, path: &str, query: &str, at_ms: i64) -> (Option<f64>, String) {
    let time = format!("{}.{:03}", at_ms / 1000, at_ms % 1000);
    let (_, body) =
        http_get(address, &format!("{path}?query={}&time={time}", escape(query))).unwrap();
    let answer: Value = serde_json::from_str(&body).unwrap();
    let value = answer["data"]["result"][0]["value"][1].as_str().map(|text| text.parse().unwrap());
    (value, answer["warnings"].as_array().into_iter().flatten().map(Value::to_string).collect())
}

const PROMQL: &str = "/api/v1/query";
const LOGQL: &str = "/loki/api/v1/query";
const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Backs the server up, loses its disk, and starts it again from the backup.
fn restore_from_backup(server: &mut Server, backup: &str) {
    assert!(strobe(server, &["backup", backup]).0);
    server.program.stop();
    std::fs::remove_dir_all(&server.dir).unwrap();
    let dir = server.dir.to_str().unwrap();
    assert!(run("strobe", &["restore", backup, "--dir", dir]).0);
    server.restart();
}
