//! Logs in a real Redis: the hot tier, and what `wal+redis` saves from a lost disk.

mod durability;
mod hot_tier;
mod lifecycle;

use crate::logs::harness::{Server, wall_ns};
use crate::support::redis::Server as Redis;
use serde_json::{Value, json};
use std::process::Command;
use strobe_tests::{http, http_get, wait};

/// Returns the lines of Redis's reply.
fn ask(redis: &Redis, command: &[&str]) -> Vec<String> {
    let port = redis.port().to_string();
    let output = Command::new("redis-cli").args(["-p", &port]).args(command).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
}

/// Starts a Redis Cluster of one node, which refuses scripts whose keys are in several slots.
fn start_redis_cluster() -> Redis {
    let bus = strobe_tests::reserve_address();
    let bus_port = bus.rsplit(':').next().unwrap();
    let redis = Redis::start_with(&["--cluster-enabled", "yes", "--cluster-port", bus_port]);
    ask(&redis, &["cluster", "addslotsrange", "0", "16383"]);
    wait("the Redis Cluster is up", || {
        ask(&redis, &["cluster", "info"]).iter().any(|line| line.contains("cluster_state:ok"))
    });
    redis
}

/// Creates the user that docs/operate/redis.md describes, and returns the URL with which it signs in.
fn documented_user(redis: &Redis) -> String {
    let page = include_str!("../../../../../docs/operate/redis.md");
    let command = page.lines().find(|line| line.starts_with("ACL SETUSER strobe ")).unwrap();
    assert_eq!(ask(redis, &command.split(' ').collect::<Vec<_>>()), ["OK"]);
    redis.url().replace("//", "//strobe:PASSWORD@")
}

/// Returns a push of lines whose timestamps are consecutive from now on.
fn lines_body(service: &str, lines: &[impl AsRef<str>]) -> Value {
    let values = (wall_ns()..).zip(lines).map(|(ns, line)| json!([ns.to_string(), line.as_ref()]));
    json!({"streams": [{"stream": {"service_name": service}, "values": values.collect::<Value>()}]})
}

/// Returns the text of a response that is not a success.
fn try_push(address: &str, body: &Value) -> Result<(), String> {
    let body = body.to_string();
    let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
    let head = format!("POST /loki/api/v1/push HTTP/1.0\r\nHost: {address}\r\n{headers}");
    match http(address, &format!("{head}\r\n\r\n{body}")) {
        Ok((204, _)) => Ok(()),
        Ok((503, why)) => Err(why),
        Ok(other) => panic!("{other:?}"),
        Err(why) => Err(why.to_string()),
    }
}

/// Repeats a push until it is acknowledged, as a sender would.
fn push(address: &str, body: &Value) {
    wait("the push is acknowledged", || try_push(address, body).is_ok());
}

fn delete(server: &Server, query: &str) {
    let dir = server.dir.to_str().unwrap();
    let (is_ok, said, why) = strobe_tests::run(
        "strobe",
        &["logs", "delete", query, "--from", "1h", "--yes", "--dir", dir],
    );
    assert!(is_ok, "{said}{why}");
}

/// Returns `strobe_broker_redis_log_NAME`.
fn figure(server: &Server, name: &str) -> u64 {
    let (_, text) = http_get(&server.http, "/metrics").unwrap();
    let prefix = format!("strobe_broker_redis_log_{name} ");
    text.lines().find_map(|line| line.strip_prefix(&prefix)).expect(name).parse().unwrap()
}
