//! Logs that other programs push, and what a broker does with stored logs: backup, encryption, retention, a drain.

use crate::logs::harness::{HOUR_NS, Server, entries_of, lines_of, range_query, wall_ns};
use crate::support::{Broker, Cluster};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_tests::{Folder, http, pause, reserve_address, run, wait};

#[test]
fn every_protocol_is_stored_once_and_survives_a_kill() {
    let folder = Folder::new("log-push");
    let mut server = Server::start(&folder, &[]);
    let now_ns = wall_ns();
    let record = |text| {
        let record = json!({"timeUnixNano": now_ns.to_string(), "body": {"stringValue": text}});
        json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]}).to_string()
    };
    let document = json!({"@timestamp": now_ns / 1_000_000, "message": "bulk", "user": {"id": 7}});
    let requests = [
        ("/loki/api/v1/push", loki_body("web", now_ns, "loki"), 204),
        ("/otlp/v1/logs", record("otlp as loki"), 204),
        ("/v1/logs", record("otlp"), 200),
        ("/elasticsearch/shop/_bulk", format!("{{\"create\":{{\"_id\":1}}}}\n{document}\n"), 200),
    ];

    // The second round stands for clients that missed their responses.
    for _ in 0..2 {
        for (path, body, status) in &requests {
            assert_eq!(post(&server.http, path, body).0, *status, "{path}");
        }
        server.program.kill();
        server.restart();
    }

    let mut lines = server.lines(EVERYTHING);
    lines.sort();
    assert_eq!(lines, ["bulk", "loki", "otlp", "otlp as loki"]);
    assert_eq!(server.lines(r#"{index="shop"} | user_id="7""#), ["bulk"]);
}

#[test]
fn bad_requests_say_what_is_wrong() {
    let folder = Folder::new("log-push-bad");
    let server = Server::start(&folder, &["--logs-retention", "2h"]);
    let push = "/loki/api/v1/push";
    let cases = [
        (push, "{".to_owned(), 400, "line 1 column 1"),
        (push, loki_body("web", wall_ns() - 3 * HOUR_NS, "old"), 400, "broker.logs.retention"),
        (push, loki_body("web", wall_ns() + HOUR_NS, "early"), 400, "timestamp too new"),
        (push, loki_body("web", wall_ns() - HOUR_NS, "late"), 204, ""),
        ("/elasticsearch/_bulk", "{\"message\":1}\n".to_owned(), 400, "line 1: expected an action"),
        ("/elasticsearch/_bulk", "{\"delete\":{}}\n".to_owned(), 200, "\"errors\":true"),
    ];
    for (path, body, status, text) in cases {
        let (found, answer) = post(&server.http, path, &body);
        assert!(found == status && answer.contains(text), "{body}: {found} {answer}");
    }

    let bomb = "head -c 100M /dev/zero | gzip -1 | curl -s --data-binary @- \
        -H 'Content-Encoding: gzip' -H 'Content-Type: application/json' \"$0\"";
    let url = format!("http://{}{push}", server.http);
    let answer = Command::new("sh").args(["-c", bomb, &url]).output().unwrap().stdout;
    assert!(String::from_utf8_lossy(&answer).contains("more than 64 MiB"), "{answer:?}");
    assert_eq!(server.lines(EVERYTHING), ["late"]);
}

#[test]
fn a_retention_rule_and_a_demoted_label_show_in_results() {
    let folder = Folder::new("log-rules");
    let rule = r#"broker.logs.retention_rules={app="short",service_name="short"}=1h"#;
    let args = ["--set", rule, "--set", "broker.logs.label_values_max=2"];
    let server = Server::start(&folder, &args);
    let expired = loki_body("short", wall_ns() - 2 * HOUR_NS, "expired");
    assert_eq!(post(&server.http, "/loki/api/v1/push", &expired).0, 400);
    for app in ["long", "other", "third"] {
        push_line(&server.http, app, wall_ns() - 2 * HOUR_NS, app);
    }

    assert_eq!(server.lines(EVERYTHING), ["long", "other", "third"]);
    assert_eq!(server.lines(&format!(r#"{EVERYTHING} | app="third""#)), ["third"]);
    assert_eq!(server.lines(r#"{app="third"}"#), ["third"]);
}

#[test]
fn logs_are_encrypted_backed_up_checked_and_restored() {
    let folder = Folder::new("log-backup");
    let path = |name: &str| format!("{}/{name}", folder.text());
    let strobe = |args: &[&str]| {
        let (is_ok, said, why) = run("strobe", args);
        assert!(is_ok, "{args:?}: {said}{why}");
        said
    };
    let dir = path("server");
    let key = path("key");
    let backup = path("backup");

    let mut server = Server::start(&folder, &[]);
    push_line(&server.http, SECRET, wall_ns(), "compacted");
    strobe(&["logs", "compact", "--dir", &dir]);
    push_line(&server.http, SECRET, wall_ns(), "plain WAL");
    server.program.kill();
    assert!(mentions_secret(&server.dir), "the test can see plain text");

    strobe(&["encryption", "create", &key]);
    server.program.command().args(["--encryption-key-file", &key]);
    server.restart();
    wait("all is encrypted", || run("strobe", &["encryption", "status", "--dir", &dir]).0);
    push_line(&server.http, SECRET, wall_ns(), "encrypted WAL");
    strobe(&["backup", &backup, "--dir", &dir]);
    server.program.stop();
    assert!(!mentions_secret(&server.dir.join("logs")));
    assert!(!mentions_secret(Path::new(&backup)));

    let checked = strobe(&["store", "check", &dir, "--encryption-key-file", &key]);
    assert!(checked.contains("3 entries read; 0 damaged"), "{checked}");
    std::fs::remove_dir_all(&dir).unwrap();
    strobe(&["restore", &backup, "--dir", &dir, "--encryption-key-file", &key]);
    server.restart();
    assert_eq!(server.lines(EVERYTHING), ["compacted", "plain WAL", "encrypted WAL"]);
}

#[test]
fn a_drained_broker_hands_over_every_acknowledged_line() {
    let addresses = [(); 3].map(|()| reserve_address());
    let start = |at: usize| {
        let program = ["strobe", "up", "--no-agent", "--listen", &addresses[at]];
        let name = format!("log-drain-{at}");
        let mut broker = Broker::before_its_start(&name, reserve_address(), &program);
        broker.begin();
        broker
    };
    let mut cluster = Cluster::made_of((0..3).map(start).collect());
    let members = cluster.get(2, "/api/strobe/v1/cluster", "")["members"].clone();
    let me = members.as_array().unwrap().iter().find(|member| member["me"] == true).unwrap();
    let id = me["id"].as_u64().unwrap();

    // With so many streams, the leaving broker owns some.
    let sealed_ns = wall_ns();
    let push_sealed = |at: usize| {
        (0..30)
            .for_each(|app| push_line(&addresses[at], &format!("app-{app}"), sealed_ns, "sealed"));
    };
    push_sealed(2);
    assert!(run("strobe", &["logs", "compact", "--dir", &cluster.dir(2)]).0);
    let has_left = AtomicBool::new(false);
    let acknowledged = std::thread::scope(|scope| {
        let pusher = scope.spawn(|| {
            let mut acknowledged = vec!["sealed".to_owned(); 30];
            for number in (0..5000).take_while(|_| !has_left.load(Ordering::Relaxed)) {
                let body = loki_body("web", wall_ns(), &number.to_string());
                if post(&addresses[2], "/loki/api/v1/push", &body).0 == 204 {
                    acknowledged.push(number.to_string());
                }
                pause(20);
            }
            acknowledged
        });
        assert!(run("strobe", &["cluster", "drain", &id.to_string(), "--dir", &cluster.dir(0)]).0);
        wait("it has left", || cluster.status(0).members.iter().all(|member| member.id != id));
        has_left.store(true, Ordering::Relaxed);
        pusher.join().unwrap()
    });
    cluster.lose(2);
    // A resend must be recognised even if only the drained broker stored the original.
    push_sealed(0);

    for at in 0..2 {
        let search = || cluster.get(at, "/loki/api/v1/query_range", &range_query(EVERYTHING, 0));
        wait("nobody asks it any more", || search()["warnings"] == Value::Null);
        assert_eq!(lines_of(&entries_of(&search())), acknowledged);
    }
}

fn loki_body(app: &str, time_ns: i64, line: &str) -> String {
    json!({"streams": [{"stream": {"app": app}, "values": [[time_ns.to_string(), line]]}]})
        .to_string()
}

pub(super) fn post(address: &str, path: &str, body: &str) -> (u16, String) {
    let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
    let request = format!("POST {path} HTTP/1.0\r\nHost: {address}\r\n{headers}\r\n\r\n{body}");
    http(address, &request).unwrap()
}

fn push_line(address: &str, app: &str, time_ns: i64, line: &str) {
    let answer = post(address, "/loki/api/v1/push", &loki_body(app, time_ns, line));
    assert_eq!(answer, (204, String::new()));
}

fn mentions_secret(dir: &Path) -> bool {
    Command::new("grep").args(["-rqF", SECRET]).arg(dir).status().unwrap().success()
}

const EVERYTHING: &str = r#"{service_name=~".+"}"#;
const SECRET: &str = "Zq7kP2xV9mW4";
