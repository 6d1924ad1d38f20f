//! What other programs find in Redis.

use super::{ask, delete, documented_user, figure, lines_body, push};
use crate::logs::harness::{Server, numbered};
use crate::support::redis::Server as Redis;
use nix::sys::signal::Signal;
use serde_json::json;
use strobe_tests::{Folder, wait};

#[test]
fn lines_counters_and_leaderboards_have_the_documented_layout() {
    let folder = Folder::new("log-hot");
    let redis = Redis::start();
    let args = ["--store", &documented_user(&redis), "--set", "broker.logs.redis_lines=50"];
    let server = Server::start(&folder, &args);

    let mut body = lines_body("db", &["ERROR no mail for ann@example.org", "kept out", "stays"]);
    let values = &mut body["streams"][0]["values"];
    values[0].as_array_mut().unwrap().push(json!({"user": "7"}));
    values[1].as_array_mut().unwrap().push(json!({"strobe_outputs": "mysql"}));
    let time_ns = values[0][0].as_str().unwrap().to_owned();
    push(&server.http, &body);
    push(&server.http, &body);
    push(&server.http, &lines_body("web", &numbered(0..400)));
    wait("the lines are in Redis", || figure(&server, "hot_lines_total") == 402);

    let first = ask(&redis, &["xrange", "monitor:lines:recent:db", "-", "+", "count", "1"]);
    let line = "ERROR no mail for ann@example.org";
    let labels = r#"{"service_name":"db"}"#;
    let expected = ["t", &time_ns, "level", "error", "line", line, "labels", labels, "metadata"];
    assert_eq!(first[3..], [&expected[..], &[r#"{"user":"7"}"#]].concat());
    let length: u64 = ask(&redis, &["xlen", "monitor:lines:recent:web"])[0].parse().unwrap();
    assert!((50..=150).contains(&length), "{length}");

    assert_eq!(top(&redis, "services"), ["db", "2", "web", "400"]);
    assert_eq!(top(&redis, "levels"), ["error", "1", "unknown", "401"]);
    let patterns = top(&redis, "patterns");
    assert!(
        patterns[4].ends_with(" request <_> was served") && patterns[5] == "400",
        "{patterns:?}"
    );
    let minute_ms = time_ns.parse::<i64>().unwrap() / 60_000_000_000 * 60_000;
    let counts = format!("monitor:lines:{{top}}:counts:{minute_ms}");
    assert_eq!(ask(&redis, &["hget", &counts, "error:db"]), ["1"]);
    for key in ask(&redis, &["keys", "monitor:lines:*"]) {
        assert!(ask(&redis, &["ttl", &key])[0].parse::<i64>().unwrap() > 3000, "{key}");
    }

    delete(&server, r#"{service_name="db"} |= "ann@""#);
    wait("the patterns are gone", || top(&redis, "patterns").is_empty());
    let left = ask(&redis, &["xrange", "monitor:lines:recent:db", "-", "+"]).join(" ");
    assert!(left.contains("stays") && !left.contains("ann@"), "{left}");
    assert_eq!(ask(&redis, &["acl", "log"]), [""; 0]);
}

#[test]
fn a_redis_that_hangs_or_fills_up_does_not_stop_ingest() {
    let folder = Folder::new("log-hot-trouble");
    let redis = Redis::start();
    let server = Server::start(&folder, &["--store", &redis.url()]);
    push(&server.http, &lines_body("web", &numbered(0..10)));
    wait("the lines are in Redis", || figure(&server, "hot_lines_total") == 10);

    redis.signal(Signal::SIGSTOP);
    push(&server.http, &lines_body("web", &numbered(10..20)));
    wait("the failure is counted", || figure(&server, "failures_total") > 0);
    assert!(figure(&server, "lag_milliseconds") > 0);
    redis.signal(Signal::SIGCONT);
    wait("Redis catches up", || figure(&server, "lag_milliseconds") == 0);
    assert_eq!(top(&redis, "services"), ["web", "20"]);

    // A sender cannot make keys without limit.
    let streams = (0..300).map(|at| lines_body(&format!("s{at}"), &["a"])["streams"][0].clone());
    push(&server.http, &json!({"streams": streams.collect::<Vec<_>>()}));
    wait("the lines are in Redis", || figure(&server, "hot_lines_total") == 320);
    assert_eq!(ask(&redis, &["keys", "monitor:lines:recent:*"]).len(), 257);
    assert_eq!(ask(&redis, &["xlen", "monitor:lines:recent:_other"]), ["45"]);

    // The streams give way while there is still room for metrics.
    ask(&redis, &["setrange", "other", "30000000", "x"]);
    ask(&redis, &["config", "set", "maxmemory", "42000000"]);
    push(&server.http, &lines_body("web", &numbered(20..30)));
    wait("the streams are gone", || ask(&redis, &["keys", "*:recent:*"]).is_empty());
    assert_eq!(figure(&server, "hot_dropped_total"), 10);
    assert_eq!(server.lines(r#"{service_name="web"}"#), numbered(0..30));
}

/// Returns a leaderboard over all minutes: members and scores, the lowest first.
fn top(redis: &Redis, kind: &str) -> Vec<String> {
    let keys = ask(redis, &["keys", &format!("monitor:lines:{{top}}:{kind}:*")]);
    let count = (keys.len() + 1).to_string();
    let keys = keys.iter().map(String::as_str);
    let command = ["zunion", &count, "none"].into_iter().chain(keys).chain(["withscores"]);
    ask(redis, &command.collect::<Vec<_>>())
}
