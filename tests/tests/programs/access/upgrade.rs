//! State directories that released versions wrote, opened by this one.

use crate::access::client::HttpClient;
use crate::access::support::{PASSWORD, StrobeSetup, TestStrobe, now_ms};
use crate::logs::harness::{Server, wall_ns};
use serde_json::Value;
use std::process::Command;
use strobe_tests::{Folder, Process, escape, run};

#[test]
fn a_released_broker_keeps_its_data_its_agents_and_its_open_dashboard() {
    let folder = unpack("d495816");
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

#[test]
fn an_encrypted_released_broker_keeps_its_accounts_alerts_and_audit_log() {
    let folder = unpack("a4b82a4");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap().trim().to_owned();
    let [config, answers, objects, cookie, viewer_key, revoked_key, saved_s] =
        ["strobe.toml", "answers", "objects", "cookie", "viewer.key", "revoked.key", "saved"]
            .map(read);

    // The session lasts an hour, so the clock is set to a minute after the state was saved.
    let offset = format!("{:+}", saved_s.parse::<i64>().unwrap() + 60 - now_ms() / 1000);
    let library = faketime_library();
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let key_file = format!("{}/storage.key", folder.text());
    let args = ["--encryption-key-file", &key_file];
    let setup = StrobeSetup { args: &args, config: &config, env: &env, viz_args: None };
    let mut strobe = TestStrobe::start_in(folder, &setup);

    // The rules must have run again, or lost alert states would not show yet.
    let alice = strobe.http.with_header("Cookie", &cookie);
    let now_s = alice.json(&query_path("time()"))["data"]["result"][0].clone();
    let evaluated = query_path(&format!("timestamp(released:constant) > {now_s} + 3"));
    alice.wait_for(&evaluated, |answer| answer["data"]["result"][0].is_object());

    assert_eq!(objects.lines().count(), 8);
    for line in objects.lines() {
        let (path, released) = line.split_once(' ').expect("a path and its answer");
        assert_contains(&alice.json(path), &serde_json::from_str(released).unwrap(), path);
    }

    let host_count = |client: &HttpClient| client.json("hosts").as_array().unwrap().len();
    assert_eq!(host_count(&strobe.sign_in("alice")), 1);
    assert_eq!(host_count(&strobe.sign_in("bob")), 0, "bob is limited to other labels");
    let disabled = [("name", "carol"), ("password", PASSWORD)];
    assert_eq!(strobe.http.post("sign-in", &disabled).status, 401);
    assert_eq!(strobe.http.with_key(&revoked_key).get("hosts").status, 401);
    strobe.command(&["audit", "--verify"]).unwrap();
    strobe.command(&["encryption", "status"]).unwrap();

    // A separate agent has no storage key, so it cannot use the identity of the built-in one.
    assert!(strobe.broker.terminate());
    strobe.command_line = with_agent(&strobe.command_line);
    strobe.restart();
    assert_has_all(&strobe.with_key(&viewer_key), &answers);
}

#[test]
fn a_released_broker_keeps_its_logs_read_positions_and_dashboards() {
    let folder = unpack("20e18f63");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap().trim().to_owned();
    let [config, objects, saved_s] = ["strobe.toml", "objects", "saved"].map(read);

    let offset = format!("{:+}", saved_s.parse::<i64>().unwrap() + 60 - now_ms() / 1000);
    let library = faketime_library();
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("STROBE_SIGN_IN", "auto"),
    ];
    let setup = StrobeSetup { config: &config, env: &env, ..StrobeSetup::default() };
    let mut strobe = TestStrobe::start_in(folder, &setup);

    assert_eq!(objects.lines().count(), 5);
    for line in objects.lines() {
        let (path, released) = line.split_once(' ').expect("a path and its answer");
        let found = strobe.http.json(path);
        assert_contains(&found, &serde_json::from_str(released).unwrap(), path);
        assert!(found["warnings"][0].is_null(), "{found}");
    }
    assert!(strobe.broker.terminate());
    let (is_intact, report, _) = run("strobe", &["store", "check", &strobe.dir()]);
    assert!(is_intact, "{report}");

    // Read positions name their files by path, so the agent must find them where they were.
    let file = strobe.folder.path().join("logs/app.log");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + "after the upgrade\n").unwrap();

    // The archive keeps no inodes, and a small file is recognised by its content only under a rotated name.
    std::fs::rename(file.with_extension("log.1"), file.with_extension("log.2")).unwrap();
    std::fs::rename(&file, file.with_extension("log.1")).unwrap();
    std::fs::write(&file, "").unwrap();
    let up = with_agent(&strobe.command_line);
    let mut mounted = Command::new("unshare");
    mounted.args(["-Urm", "sh", "-c", r#"mount --bind "$0/logs" /var/log && exec "$@""#]);
    mounted.arg(strobe.folder.path()).arg(up.get_program()).args(up.get_args());
    mounted.args(["--logs", "/var/log/*.log", "--default-rules", "false"]).envs(env);
    strobe.command_line = mounted;
    strobe.restart();

    let count = |filter: &str| {
        let query = format!(r#"sum(count_over_time({{filename=~".+"}} {filter} [10y]))"#);
        let path = format!("/loki/api/v1/query?query={}", escape(&query));
        let answer = strobe.http.wait_for(&path, |it| it["data"]["result"][0].is_object());
        answer["data"]["result"][0]["value"][1].clone()
    };
    assert_eq!(count(r#"|= "after the upgrade""#), "1");
    assert_eq!(count(""), "291", "300 lines, less 10 deleted ones, and the new one");
}

#[test]
fn the_rollups_of_a_released_broker_give_the_corrected_answers() {
    let folder = unpack("95470830");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap().trim().to_owned();
    let [config, answers, corrected, objects, saved_s] =
        ["strobe.toml", "answers", "corrected", "objects", "saved"].map(read);

    let offset = format!("{:+}", saved_s.parse::<i64>().unwrap() + 60 - now_ms() / 1000);
    let library = faketime_library();
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("STROBE_SIGN_IN", "auto"),
    ];
    let setup = StrobeSetup { config: &config, env: &env, ..StrobeSetup::default() };
    let strobe = TestStrobe::start_in(folder, &setup);
    let (dir, procfs) = (strobe.dir() + "/agent", format!("{FIXTURES}/proc/6.18"));
    let file = format!("{}/strobe.toml", strobe.folder.text());
    let args = ["--dir", &dir, "--procfs", &procfs, "--config", &file, "--broker", &strobe.quic];
    let _agent = Process::start_with("strobe-agent", &env, &args);

    assert_has_all(&strobe.http, &answers);
    let (path, released) = objects.split_once(' ').expect("a path and its answer");
    assert_contains(&strobe.http.json(path), &serde_json::from_str(released).unwrap(), path);
    assert!(strobe.command(&["token", "list"]).unwrap().contains("team=shop"));
    assert!(strobe.command(&["series", "deletions"]).unwrap().contains("aged_deleted"));

    assert_eq!(corrected.lines().count(), 14);
    for line in corrected.lines() {
        let mut fields = line.splitn(3, ' ');
        let [wanted, tolerance] = [(); 2].map(|()| fields.next().unwrap().parse::<f64>().unwrap());
        let answer = strobe.http.json(&query_path(fields.next().unwrap()));
        let found: f64 =
            answer["data"]["result"][0]["value"][1].as_str().expect(line).parse().unwrap();
        assert!((found - wanted).abs() <= tolerance * wanted, "{line}: {found}");
        assert!(answer["warnings"].is_null(), "{line}: {answer}");
    }

    let (_, status, _) = run("strobe", &["status", "--dir", &strobe.dir()]);
    assert!(
        status.contains("raw samples since 2026-12-23T00:00:00Z (7.5 days); rollups before"),
        "{status}"
    );
}

#[test]
fn a_released_broker_keeps_its_site_checks_and_log_filters() {
    let folder = unpack("3ed977c7");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap().trim().to_owned();
    let [config, checks, saved_s] = ["strobe.toml", "checks", "saved"].map(read);

    let offset = format!("{:+}", saved_s.parse::<i64>().unwrap() + 60 - now_ms() / 1000);
    let library = faketime_library();
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("STROBE_SIGN_IN", "auto"),
    ];
    let setup = StrobeSetup { config: &config, env: &env, ..StrobeSetup::default() };
    let strobe = TestStrobe::start_in(folder, &setup);

    let has_run = |check: &Value| check["state"] == "failing";
    let found = strobe.http.wait_for("checks", |list| has_run(&list[0]) && has_run(&list[1]));
    assert_contains(&found, &serde_json::from_str(&checks).unwrap(), "checks");

    let count = |filter: &str| {
        let query = format!(r#"sum(count_over_time({{service_name="shop"}} {filter} [1d]))"#);
        let answer = strobe.http.json(&format!("/loki/api/v1/query?query={}", escape(&query)));
        assert!(answer["warnings"][0].is_null(), "{answer}");
        answer["data"].clone()
    };
    for (filter, wanted) in [
        ("", "40000"),
        (r#"|= "Zahlungsausfall""#, "1"),
        (r#"|~ "(?i)zahlungsAUSFALL""#, "1"),
        (r#"|= "4bf92f3577b34da6a3ce929d0e0e4736""#, "1"),
        (r#"|= "10.20.1.15""#, "1"),
        (r#"|= "order=31234 ""#, "1"),
        ("| logfmt | status=503", "40"),
        ("| logfmt | order > 39990", "10"),
    ] {
        assert_eq!(count(filter)["result"][0]["value"][1], wanted, "{filter}");
    }
    let lines_read = &count(r#"|= "absent""#)["stats"]["summary"]["totalLinesProcessed"];
    assert_eq!(lines_read, 0, "the released filters rule the block out");
}

#[test]
fn a_wrong_clock_at_the_first_start_after_an_upgrade_expires_nothing() {
    let folder = Folder::new("upgrade-clock");
    let mut server = Server::start(&folder, &[]);
    let stream =
        serde_json::json!({"stream": {"app": "a"}, "values": [[wall_ns().to_string(), "kept"]]});
    let body = serde_json::json!({"streams": [stream]});
    assert_eq!(HttpClient::new(&server.http).post_json("/loki/api/v1/push", &body).status, 204);
    server.program.stop();
    std::fs::remove_file(server.dir.join("expiry-clock")).unwrap();

    server.program.command().env("LD_PRELOAD", faketime_library());
    server.program.command().envs([("FAKETIME", "+40d"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
    server.restart();
    assert!(run("strobe", &["logs", "compact", "--dir", server.dir.to_str().unwrap()]).0);
    server.program.stop();

    server.program.command().env_remove("LD_PRELOAD");
    server.restart();
    assert_eq!(server.lines(r#"{app="a"}"#), ["kept"]);
}

#[test]
fn a_released_broker_keeps_its_wide_series_log_layouts_jobs_and_adjusted_rules() {
    let folder = unpack("a99f1c8e");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap().trim().to_owned();
    let [config, answers, objects, adjusted, ping, saved_s] =
        ["strobe.toml", "answers", "objects", "adjusted", "ping", "saved"].map(read);

    let offset = format!("{:+}", saved_s.parse::<i64>().unwrap() + 60 - now_ms() / 1000);
    let library = faketime_library();
    let env = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("STROBE_SIGN_IN", "auto"),
        ("STROBE_DEFAULT_RULES", "true"),
    ];
    let setup = StrobeSetup { config: &config, env: &env, ..StrobeSetup::default() };
    let strobe = TestStrobe::start_in(folder, &setup);
    let (dir, procfs) = (strobe.dir() + "/agent", format!("{FIXTURES}/proc/6.18"));
    let file = format!("{}/strobe.toml", strobe.folder.text());
    let args = ["--dir", &dir, "--procfs", &procfs, "--config", &file, "--broker", &strobe.quic];
    let _agent = Process::start_with("strobe-agent", &env, &args);
    assert_has_all(&strobe.http, &answers);

    // The rules must have run again, or lost alert states would not show yet.
    let now_s = strobe.http.json(&query_path("time()"))["data"]["result"][0].clone();
    let evaluated = query_path(&format!("timestamp(released:constant) > {now_s} + 3"));
    strobe.http.wait_for(&evaluated, |answer| answer["data"]["result"][0].is_object());

    assert_eq!(objects.lines().count(), 15);
    for line in objects.lines() {
        let (path, released) = line.split_once(' ').expect("a path and its answer");
        let found = strobe.http.json(path);
        assert_contains(&found, &serde_json::from_str(released).unwrap(), path);

        // The two processes of this job shared a series for a moment, and the release recorded that.
        let reads_mixed_series = path.contains("cart");
        assert_eq!(found["warnings"][0].is_string(), reads_mixed_series, "{path}: {found}");
    }

    let defaults = strobe.http.json("rules/defaults");
    let rules = defaults["rules"].as_array().unwrap();
    assert_eq!(adjusted.lines().count(), 3);
    for line in adjusted.lines() {
        let released: Value = serde_json::from_str(line).unwrap();
        let found = rules.iter().find(|rule| rule["name"] == released["name"]).expect(line);
        assert_contains(found, &released, line);
    }

    assert_eq!(strobe.http.get(&ping).status, 200, "a job keeps its URL");
}

/// Returns a folder with the contents of a release's archive.
fn unpack(commit: &str) -> Folder {
    let folder = Folder::new(&format!("access-upgrade-{commit}"));
    let archive = format!("{FIXTURES}/released/{commit}.tar.gz");
    let tar = Command::new("tar").args(["-xof", &archive, "-C", folder.text()]).status();
    assert!(tar.expect("tar runs").success());
    folder
}

/// Returns the same `strobe up` command with its built-in agent turned on.
fn with_agent(up: &Command) -> Command {
    let mut command = Command::new(up.get_program());
    command.args(up.get_args().filter(|arg| *arg != "--no-agent"));
    command.args(["--set", &format!("agent.procfs={FIXTURES}/proc/6.18")]);
    command.envs(up.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command
}

/// Checks that an answer has all that the released version answered. It may have more fields, and newer audit
/// entries.
fn assert_contains(found: &Value, released: &Value, place: &str) {
    match (found, released) {
        (Value::Object(found), Value::Object(released)) => {
            for (name, value) in released {
                let place = format!("{place}.{name}");
                let found = found.get(name).unwrap_or_else(|| panic!("{place} is missing"));
                if !VOLATILE_FIELDS.contains(&name.as_str()) {
                    assert_contains(found, value, &place);
                }
            }
        }
        (Value::Array(found), Value::Array(released)) => {
            let is_audit_log = place == "audit/entries.entries";
            let newer = if is_audit_log { found.len().saturating_sub(released.len()) } else { 0 };
            assert_eq!(found.len() - newer, released.len(), "{place}: {found:?}");
            for (index, (found, released)) in found.iter().skip(newer).zip(released).enumerate() {
                assert_contains(found, released, &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(found, released, "{place}"),
    }
}

/// Checks the answers that the released version gave, and that its one host sends again.
fn assert_has_all(client: &HttpClient, answers: &str) {
    assert!(answers.lines().count() >= 4);
    for line in answers.lines() {
        let (wanted, expression) = line.split_once(' ').expect("a value and an expression");
        assert_eq!(
            client.json(&query_path(expression))["data"]["result"][0]["value"][1],
            wanted,
            "{line}"
        );
    }

    let hosts = client.wait_for("hosts", |hosts| hosts[0]["state"] == "fresh");
    assert!(hosts[1].is_null(), "{hosts}");

    // Only a sample from now on is sure to have come through this run of the broker.
    let now_s = client.json(&query_path("time()"))["data"]["result"][0].clone();
    let newer = format!("timestamp(node_load1) > {now_s}");
    client.wait_for(&query_path(&newer), |answer| answer["data"]["result"][0].is_object());
}

fn query_path(expression: &str) -> String {
    format!("/api/v1/query?query={}", escape(expression))
}

pub(crate) fn faketime_library() -> String {
    let printed = Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output();
    String::from_utf8_lossy(&printed.expect("scripts/setup installs it").stdout).trim().to_owned()
}

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");
const SAVED_S: i64 = 1_798_138_850;
/// These depend on the time of the request, or on the port.
const VOLATILE_FIELDS: [&str; 4] = ["now_ms", "generator_url", "stats", "duration_s"];
