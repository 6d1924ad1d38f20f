//! Where a Redis' password is, and where it is not.

use crate::redis::brokers::{metric, operate};
use crate::redis::rehearsal::try_to;
use crate::redis::support::{Server, dir, free_port, start};
use std::path::Path;
use strobe_test_support::wait;

/// A mistyped URL for `strobe cluster share` must not put its password in the audit log. What stands before an
/// unescaped '/' must not be looked up as a host.
#[test]
fn a_password_is_in_no_answer_and_no_file_but_its_own() {
    let (server, dir) = (Server::start(free_port(), &["--requirepass", "hunter2"]), dir("secret"));
    let broker = start(&dir, "local");
    // Each place that could be taken for the host is this one.
    let place = format!("127.0.0.1:{}", server.port);
    let share = |url: &str| format!("store={}", escaped(url));
    for (url, wanted) in [
        (format!("http://u:hunter2@{place}"), "***@"),
        (format!("redis://{place}/hunter2@{place}"), "'@' as %40"),
        (format!("redis://:hunter3@{place}"), "rejected the credentials"),
    ] {
        let said = try_to(&dir, "share", &share(&url)).unwrap_err();
        assert!(said.contains(wanted) && !said.contains("hunter"), "{said}");
    }
    let said = operate(&dir, "share", &share(&format!("redis://:hunter2@{place}")));
    assert!(!said.contains("hunter"), "{said}");
    wait("Redis is connected", || metric(&broker, "redis_connected") == 1);

    let audit = std::fs::read_to_string(dir.join("audit.log")).unwrap();
    assert_eq!(audit.matches("cluster/share").count(), 4, "{audit}");
    assert_eq!(files_with(&dir, b"hunter"), ["shared-store"]);
    broker.stop();
}

/// The names of all files below `dir` that have these bytes.
fn files_with(dir: &Path, bytes: &[u8]) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap().flatten() {
        let (path, kind) = (entry.path(), entry.file_type().unwrap());
        if kind.is_dir() {
            found.extend(files_with(&path, bytes));
        } else if kind.is_file()
            && std::fs::read(&path).unwrap().windows(bytes.len()).any(|part| part == bytes)
        {
            found.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    found
}

fn escaped(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}
