//! Pipelines and log settings on their way from the fleet's configuration, or a local file, to agents and brokers.

mod agents;
mod brokers;
mod library;

use crate::logs::harness::{Server, program_path, wall_ns};
use serde_json::json;
use std::path::Path;
use std::process::Command;
use strobe_tests::http;

/// Runs `strobe config …` against the broker in `dir`. Returns what it printed, as an error if it failed.
fn config(dir: &Path, args: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program_path("strobe"));
    let output = command.arg("config").args(args).arg("--dir").arg(dir).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() { Ok(printed) } else { Err(printed) }
}

fn apply(dir: &Path, text: &str, more: &[&str]) -> Result<String, String> {
    let file = dir.join("fleet.toml");
    std::fs::write(&file, text).unwrap();
    config(dir, &[&["apply", file.to_str().unwrap(), "--reason", "test"], more].concat())
}

/// Applies a version without a trial, and waits until the broker runs it.
fn apply_now(server: &Server, text: &str) {
    apply(&server.dir, text, &["--now"]).unwrap();
    wait_until_in_force(&server.dir);
}

fn wait_until_in_force(dir: &Path) {
    strobe_tests::wait("the broker runs the version", || {
        let status = config(dir, &["status", "--json"]).unwrap();
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        let brokers = status["brokers"].as_array().unwrap();
        brokers.iter().all(|broker| broker["version"] == status["in_force"])
    });
}

/// Returns a pipeline for all streams.
fn pipeline(steps: &str) -> String {
    format!("[[pipeline]]\nname = 'all'\nmatch = '{ALL}'\nsteps = [{steps}]\n")
}

fn push_at(address: &str, time_ns: i64, line: &str) -> u16 {
    let stream = json!({"stream": {"app": "pushed"}, "values": [[time_ns.to_string(), line]]});
    post(address, "/loki/api/v1/push", &json!({"streams": [stream]}).to_string()).0
}

fn push(address: &str, line: &str) {
    assert_eq!(push_at(address, wall_ns(), line), 204);
}

fn post(address: &str, path: &str, body: &str) -> (u16, String) {
    let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
    let request = format!("POST {path} HTTP/1.0\r\nHost: {address}\r\n{headers}\r\n\r\n{body}");
    http(address, &request).unwrap()
}

/// Returns a line with a mail address.
fn login(number: usize) -> String {
    format!("login {number} of alice@example.org")
}

/// Waits for `count` lines of a selector, and returns for each whether its address was redacted.
fn redactions(server: &Server, selector: &str, count: usize) -> Vec<bool> {
    strobe_tests::wait(selector, || server.lines(selector).len() >= count);
    server.lines(selector).iter().map(|line| !line.contains("alice")).collect()
}

const ALL: &str = r#"{service_name=~".+"}"#;
const PUSHED: &str = r#"{app="pushed"}"#;
const REDACT: &str = "{redact = ['emails']}";
