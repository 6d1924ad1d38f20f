//! `strobe logs`, in a pipe and on a terminal.

use super::{Follower, SECOND_NS, logs_command, push, push_now, seconds_ago_ns, start_open};
use crate::access::client::now_ms;
use crate::access::support::TestStrobe;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use strobe_tests::binary;

struct Printed {
    is_success: bool,
    out: String,
    errors: String,
}

#[test]
fn searches_page_and_show_context() {
    let strobe = &start_open("logs-search", &[("STROBE_LOGS_QUERY_LINES_MAX", "7")]);
    assert!(run(strobe, &["x"]).errors.contains("--logs"));
    push(&strobe.http, &json!({ "service_name": "old" }), seconds_ago_ns(7200), &["compact"]);
    let nothing = run(strobe, &["x"]);
    assert!(nothing.is_success && nothing.out.is_empty());
    assert!(nothing.errors.contains(r#"|= "x" from 20"#) && nothing.errors.contains("--since"));
    assert_eq!(raw(strobe, &["--since", "3h", "--", "compact"]), "compact");

    // All have one timestamp, so only their keys tell where a page has ended.
    let at_ns = seconds_ago_ns(60);
    let lines = Vec::from_iter((0..20).map(|number| format!("n{number:02}")));
    push(&strobe.http, &json!({ "service_name": "app", "instance": "web" }), at_ns, &lines);
    assert_eq!(raw(strobe, &[]), lines.join(" "));
    assert_eq!(raw(strobe, &["--limit", "0", "--url", &strobe.http.url()]), lines.join(" "));
    assert_eq!(raw(strobe, &["--limit", "15"]), lines[5..].join(" "));
    assert!(run(strobe, &["--limit", "19"]).errors.contains("not shown (--limit 19)"));
    assert_eq!(run(strobe, &["--limit", "20"]).errors, "");
    assert_eq!(raw(strobe, &["-i", "N1", "9"]), "n19");
    assert_eq!(raw(strobe, &["--from", "3h", "--to", &(at_ns / SECOND_NS).to_string()]), "compact");

    let time = format!("{:.3}", jiff::Timestamp::from_nanosecond(at_ns.into()).unwrap());
    let grouped = run(strobe, &["|~ `00|01|04|10`", "-C", "1"]).out;
    assert_eq!(
        grouped.replace(&format!("{time} web app"), "").replace('\n', " "),
        ": n00 : n01 - n02 - n03 : n04 - n05 -- - n09 : n10 - n11 "
    );
    assert_eq!(run(strobe, &["n", "-C", "2", "-n", "0"]).out, run(strobe, &["n"]).out);

    let objects = run(strobe, &["n19", "-C", "1", "--json"]).out;
    let objects: Vec<Value> = objects.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert_eq!([&objects[0]["line"], &objects[0]["context"]], [&json!("n18"), &json!(true)]);
    assert_eq!(objects[1]["stream"]["instance"], "web");

    let count = r#"sum by (instance) (count_over_time({service_name="app"}[1h]))"#;
    assert_eq!(run(strobe, &[count]).out, "SERIES            VALUE\n{instance=\"web\"}  20\n");
    assert!(run(strobe, &[count, "--since", "10m"]).out.contains("TREND"));
    for bad in [&["{a=b}"][..], &[count, "-f"], &["--since", "soon"], &["-f", "compact"]] {
        assert!(!run(strobe, bad).is_success, "{bad:?}");
    }
}

#[test]
fn log_text_never_acts_on_a_terminal_and_a_pipe_can_have_it_exactly() {
    let strobe = &start_open("logs-terminal", &[]);
    let hostile = "hit \u{1b}]0;x\u{7}\u{9b}2J\rover\nsecond";
    push_now(&strobe.http, "a\u{1b}[5m", &[hostile]);
    let escaped = "hit \\u001b]0;x\\u0007\\u009b2J\\u000dover\n";

    let piped = run(strobe, &["hit"]).out;
    assert!(piped.ends_with(&format!(" a\\u001b[5m: {escaped}    second\n")), "{piped}");
    assert_eq!(run(strobe, &["hit", "--raw"]).out, format!("{hostile}\n"));
    let json = run(strobe, &["hit", "--json"]).out;
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap()["line"], hostile);
    assert!(!json.trim_end().contains(char::is_control));

    assert_eq!(on_terminal(strobe, "NO_COLOR=1", "hit", ""), piped);
    assert_eq!(on_terminal(strobe, "NO_COLOR=1", "hit --raw", ""), format!("{escaped}second\n"));
    let coloured = on_terminal(strobe, "NO_COLOR=", "hit", "");
    assert!(coloured.contains("\u{1b}[1;31mhit\u{1b}[0m \\u001b]0;x"), "{coloured:?}");
    assert!(!coloured.contains("\u{1b}[5m"), "{coloured:?}");

    push_invalid_utf8(strobe);
    assert_eq!(logs_command(strobe, &["bin", "--raw"]).output().unwrap().stdout, b"bin\xff\n");
    assert!(run(strobe, &["bin"]).out.ends_with(": bin\\xff\n"));

    push_now(&strobe.http, "long", &["y".repeat(300_000)]);
    assert!(run(strobe, &["yyy"]).out.ends_with("y [truncated]\n"));
    assert!(run(strobe, &["yyy", "--raw"]).errors.contains("too long"));

    // The reader leaves in the middle of the output, or while nothing more comes.
    for args in [&["--limit", "0"][..], &["-f", "bin"]] {
        let mut command = logs_command(strobe, args);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }
}

#[test]
fn following_goes_on_after_the_broker_is_killed() {
    let mut strobe = start_open("logs-follow", &[]);
    push_now(&strobe.http, "app", &["too old", "one"]);
    let follower = Follower::start(&strobe, &mut logs_command(&strobe, &["-n", "1"]));
    follower.wait_for("one");
    let time_ns = now_ms() * 1_000_000;
    for time_ns in [time_ns - 1, time_ns] {
        push(&strobe.http, &json!({ "service_name": "app" }), time_ns, &["two"]);
    }
    follower.wait_for("two\ntwo");

    // It does not get to see this line before the broker is gone.
    follower.process.signal(nix::sys::signal::Signal::SIGSTOP);
    push_now(&strobe.http, "app", &["three"]);
    strobe.broker.kill();
    follower.process.signal(nix::sys::signal::Signal::SIGCONT);
    follower.wait_for("retrying");
    strobe.restart();
    push_now(&strobe.http, "app", &["four"]);

    let printed = follower.wait_for("four");
    let lines = Vec::from_iter(printed.lines().filter(|line| !line.starts_with("strobe: ")));
    assert_eq!(lines, ["one", "two", "two", "three", "four"]);
    assert!(printed.contains("restarted"), "{printed}");
}

#[test]
fn compacting_keeps_lines_and_deleting_asks_first() {
    let strobe = &start_open("logs-delete", &[]);
    push_now(&strobe.http, "app", &["secret-1", "public", "secret-2"]);
    assert!(strobe.command(&["logs", "compact"]).unwrap().contains("3 lines"));

    let selector = r#"{service_name="app"} |= "secret""#;
    assert!(run(strobe, &["delete", selector, "--from", "1h"]).errors.contains("--yes"));
    let delete = format!("delete '{selector}' --from 1h");
    assert!(on_terminal(strobe, "", &delete, "no\n").contains("delete 2 lines"));
    assert_eq!(raw(strobe, &[]), "secret-1 public secret-2");
    assert!(on_terminal(strobe, "", &delete, "yes\n").contains("Deleted"));
    assert_eq!(raw(strobe, &[]), "public");
}

fn run(strobe: &TestStrobe, args: &[&str]) -> Printed {
    let output = logs_command(strobe, args).output().unwrap();
    Printed {
        is_success: output.status.success(),
        out: String::from_utf8(output.stdout).unwrap(),
        errors: String::from_utf8(output.stderr).unwrap(),
    }
}

/// Returns the texts, separated by spaces.
#[track_caller]
fn raw(strobe: &TestStrobe, args: &[&str]) -> String {
    let printed = run(strobe, &[&["--raw"], args].concat());
    assert!(printed.is_success, "{}", printed.errors);
    printed.out.trim_end().replace('\n', " ")
}

/// Runs the command under `script`, which gives it a pseudo-terminal.
fn on_terminal(strobe: &TestStrobe, env: &str, args: &str, typed: &str) -> String {
    let line =
        format!("{env} '{}' logs --dir '{}' {args}", binary("strobe").display(), strobe.dir());
    let mut script = Command::new("script");
    script.args(["-qc", &line, "/dev/null"]).envs([("TERM", "xterm"), ("SHELL", "/bin/sh")]);
    let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();

    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(typed.as_bytes()).unwrap();
    String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap().replace("\r\n", "\n")
}

/// JSON cannot hold such a line, so this is Loki's protobuf.
fn push_invalid_utf8(strobe: &TestStrobe) {
    let field =
        |tag: u8, bytes: &[u8]| [&[tag << 3 | 2, bytes.len().try_into().unwrap()], bytes].concat();
    let mut time = vec![1 << 3];
    strobe_wire::logs::varint::put(&mut time, (seconds_ago_ns(1) / SECOND_NS).cast_unsigned());
    let entry = [field(1, &time), field(2, b"bin\xff")].concat();
    let stream = [field(1, br#"{service_name="b"}"#), field(2, &entry)].concat();

    let body = snap::raw::Encoder::new().compress_vec(&field(1, &stream)).unwrap();
    let headers = ["Content-Type: application/x-protobuf"];
    assert_eq!(strobe.http.send("POST /loki/api/v1/push", &headers, &body).status, 204);
}
