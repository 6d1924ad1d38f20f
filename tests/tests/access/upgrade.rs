//! The state that the first release left, opened by this one: first as it was configured, then with sign-in.

use crate::client::HttpClient;
use crate::support::{StrobeSetup, TestStrobe, now_ms};
use std::process::Command;
use strobe_tests::{Folder, Process, escape};

#[test]
fn a_released_broker_keeps_its_data_its_agents_and_its_open_dashboard() {
    let folder = Folder::new("access-upgrade");
    let archive = format!("{FIXTURES}/released/d495816.tar.gz");
    let tar = Command::new("tar").args(["-xof", &archive, "-C", folder.text()]).status();
    assert!(tar.unwrap().success());
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
    let (config, answers) = (read("strobe.toml"), read("answers"));

    // The agent's certificate lasts a month, so the programs run on the day that the state was saved.
    let (library, offset) = (faketime_library(), format!("{:+}", SAVED_S + 3600 - now_ms() / 1000));
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("STROBE_SIGN_IN", "auto"),
    ];
    let setup = StrobeSetup { config: &config, env: &env, ..StrobeSetup::default() };
    let mut strobe = TestStrobe::start_in(folder, &setup);

    // It has no token: only the certificate of the released version lets it in.
    let (dir, procfs) = (strobe.dir() + "/agent", format!("{FIXTURES}/proc/6.18"));
    let file = format!("{}/strobe.toml", strobe.folder.text());
    let args = ["--dir", &dir, "--procfs", &procfs, "--config", &file, "--broker", &strobe.quic];
    let _agent = Process::start_with("strobe-agent", &env, &args);

    assert!(strobe.http.tls.is_none() && !strobe.output().contains("first administrator"));
    assert_eq!(strobe.http.get("/").status, 200);
    assert_has_all(&strobe.http, &answers);

    strobe.add_user("first", "administrator", "");
    assert_eq!(strobe.http.get("hosts").status, 200, "a user does not close an open dashboard");
    assert!(strobe.broker.terminate());
    strobe.command_line.args(["--sign-in", "always"]);
    strobe.restart();

    assert_eq!(strobe.http.get("hosts").status, 401);
    assert_has_all(&strobe.sign_in("first"), &answers);
    strobe.command(&["audit", "--verify"]).unwrap();
}

/// Checks the answers that the released version gave, and that its one host sends again.
fn assert_has_all(client: &HttpClient, answers: &str) {
    let path = |expression: &str| format!("/api/v1/query?query={}", escape(expression));
    assert_eq!(answers.lines().count(), 4);
    for line in answers.lines() {
        let (wanted, expression) = line.split_once(' ').expect("a value and an expression");
        assert_eq!(
            client.json(&path(expression))["data"]["result"][0]["value"][1],
            wanted,
            "{line}"
        );
    }

    let hosts = client.wait_for("hosts", |hosts| hosts[0]["state"] == "fresh");
    assert!(hosts[1].is_null(), "{hosts}");

    // Only a sample from now on is sure to have come through this run of the broker.
    let now_s = client.json(&path("time()"))["data"]["result"][0].clone();
    let newer = format!("timestamp(node_load1) > {now_s}");
    client.wait_for(&path(&newer), |answer| answer["data"]["result"][0].is_object());
}

fn faketime_library() -> String {
    let printed = Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output();
    String::from_utf8_lossy(&printed.expect("scripts/setup installs it").stdout).trim().to_owned()
}

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");
const SAVED_S: i64 = 1_798_138_850;
