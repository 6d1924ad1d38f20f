//! Levels.

use super::*;
use LogLevel::{Critical, Debug, Error, Fatal, Info, Trace, Unknown, Warn};

#[test]
fn levels_are_found_where_loggers_put_them() {
    for (line, level) in [
        (r#"{"msg":"level=error \"level\":\"error\"","a":{"level":"fatal"},"level":"info"}"#, Info),
        (r#"{ "severity": "WARNING" }"#, Warn),
        (r#"{"level":50,"time":1767323045678}"#, Error),
        (r#"{"level":20,"ts":1767323045,"levelname":"INFO"}"#, Info),
        (r#"{"level":20,"msg":"no levelname","severity":"error"}"#, Debug),
        ("Jan  2 03:04:05 web app[7]: level=30 level_name=WARNING", Warn),
        (r#"{"text":"x","record":{"level":{"name":"WARNING","no":30}}}"#, Warn),
        (r#"{"log":{"level":"debug"}}"#, Debug),
        (r#"{"t":{"$date":"2026-01-02T03:04:05.678+00:00"},"s":"W"}"#, Warn),
        (r#"ts=2026-01-02T03:04:05Z msg="an ERROR level=error" level=debug"#, Debug),
        (
            r#"Jan  2 03:04:05 web dockerd[7]: time="2026-01-02T03:04:05Z" level=warning msg=x"#,
            Warn,
        ),
        (r#"Jan  2 03:04:05 web app[7]: {"level":"error"}"#, Error),
        ("Jan  2 03:04:05 web kubelet[7]: E0102 03:04:05.678901 7 a.go:1] x", Error),
        ("Jan  2 03:04:05 web sshd[7]: error: kex failed", Error),
        ("W0102 03:04:05.678901       7 a.go:1] x", Warn),
        ("2026/01/02 03:04:05 [crit] 7#7: x", Critical),
        ("[Fri Jan 02 03:04:05.678901 2026] [core:notice] [pid 7] x", Info),
        ("2026-01-02 03:04:05,678 - util.py[DEBUG]: an ERROR", Debug),
        ("2026-01-02 03:04:05,678 myapp ERROR x", Error),
        ("2026-01-02 03:04:05.678  INFO 7 --- [main] x", Info),
        ("2026-01-02T03:04:05Z|00001|vlog|WARN|x", Warn),
        ("2026-01-02T03:04:05Z\twarn\ta.go:1\tx", Warn),
        ("[2026-01-02 03:04:05] app.CRITICAL: x", Critical),
        ("\x1b[2m2026-01-02T03:04:05Z\x1b[0m \x1b[35mTRACE\x1b[0m x", Trace),
        ("2026-01-02 03:04:05 UTC [7] FATAL:  x", Fatal),
        ("2026-01-02 03:04:05 CET [7] app@shop LOG:  x", Info),
        ("7:M 02 Jan 2026 03:04:05.678 # x", Warn),
        ("7:C 02 Jan 2026 03:04:05.678 * x", Info),
        ("[2026-01-02 03:04:05,678: ERROR/ForkPoolWorker-1] x", Error),
        ("2026-01-02 03:04:05 [warning  ] x", Warn),
        ("WARNING:root:x", Warn),
        ("INFO[0001] x", Info),
        ("[ERROR] 2026-01-02 03:04:05 x", Error),
        ("Error: x\nINFO y", Error),
    ] {
        assert_eq!(detect_level(line.as_bytes()), level, "{line}");
    }
}

#[test]
fn words_in_a_message_are_no_level() {
    for line in [
        "0 errors, 2 warnings",
        "finished without error",
        "error rate is low",
        "Found ERROR in the input",
        "2026-01-02 03:04:05 no ERROR found",
        "2026-01-02 03:04:05 the server said ERROR",
        "2026-01-02 03:04:05 install libgpg-error:amd64 1.0",
        "2026-01-02 03:04:05 last error: none",
        "opened /var/log/ERROR.log",
        "ERROR_COUNT 0",
        "ERROR/WARN ratio: 2",
        "2026-01-02 03:04:05 # x",
        "error=none warn=0",
        r#"10.0.0.1 - - [02/Jan/2026:03:04:05 +0000] "GET /[error] HTTP/1.1" 200 1 "-" "ERROR""#,
        r#"{"msg":"ERROR"}"#,
        "E1234 is a part number",
    ] {
        assert_eq!(detect_level(line.as_bytes()), Unknown, "{line}");
    }
}

#[test]
fn a_pattern_overrides_the_detection() {
    let options =
        PipelineOptions { level_pattern: Some(r"sev:(\w+)".into()), ..Default::default() };
    let levels: Vec<_> =
        read_with(&options, "INFO sev:w\nINFO\n").entries.iter().map(|entry| entry.level).collect();
    assert_eq!(levels, [Warn, Unknown]);
}
