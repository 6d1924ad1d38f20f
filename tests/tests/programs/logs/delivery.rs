//! The way from an agent to the broker's disk, when something is in it.

use crate::disks::disk::Disk;
use crate::logs::harness::{Server, numbered};
use strobe_tests::{Folder, escape, run, wait};

#[test]
fn lines_carry_the_labels_of_their_host_and_are_counted() {
    let folder = Folder::new("log-labels");
    let server = Server::start(&folder, &[]);
    let agent = server.agent(&folder, "web", &["--job", "shop", "--labels", "env=prod"]);
    agent.append("app.log", &numbered(0..5));

    let selector = r#"{instance="web", job="shop", env="prod"}"#;
    wait("the lines are stored", || server.lines(selector) == numbered(0..5));
    wait("they are counted", || {
        server.metric("strobe_log_input_entries_total{input=\"files\"}") == Some(5)
            && server.metric("strobe_log_uplink_up") == Some(1)
    });
}

#[test]
fn a_revoked_host_stores_no_more_lines() {
    let folder = Folder::new("log-revoked");
    let server = Server::start(&folder, &[]);
    let agent = server.agent(&folder, "web", &[]);
    agent.append("app.log", &numbered(0..5));
    wait("the lines are stored", || server.lines(WEB) == numbered(0..5));

    let (is_done, _, why) =
        run("strobe", &["hosts", "revoke", "web", "--dir", server.dir.to_str().unwrap()]);
    assert!(is_done, "{why}");
    let refusals = || server.program.output().matches("its certificate was revoked").count();
    wait("the log connection is closed", || {
        agent
            .program
            .output()
            .lines()
            .any(|line| line.contains("logs: ") && line.contains("revoked"))
    });

    agent.append("app.log", &numbered(5..10));
    let before = refusals();
    wait("the agent has tried again", || refusals() >= before + 3);
    assert_eq!(server.lines(WEB), numbered(0..5));
}

#[test]
fn logs_go_on_with_a_renewed_certificate() {
    let folder = Folder::new("log-renewal");
    let server = Server::start(&folder, &["--set", "broker.certificate_life=6s"]);
    let agent = server.agent(&folder, "web", &[]);
    agent.append("app.log", &numbered(0..5));

    // By the second renewal the first certificate has expired.
    wait("it is renewed twice", || {
        agent.program.output().matches("renewed the certificate").count() >= 2
    });
    agent.append("app.log", &numbered(5..10));
    wait("the lines are stored", || server.lines(WEB) == numbered(0..10));
}

#[test]
fn metrics_keep_arriving_during_a_storm() {
    let folder = Folder::new("log-storm");
    let server = Server::start(&folder, &[]);
    let agent = server.agent(&folder, "web", &["--interval", "100ms"]);
    let entries = || server.metric("strobe_log_input_entries_total").unwrap_or(0);
    let stored = || {
        let count = escape(&format!("sum(count_over_time({WEB}[1h]))"));
        let answer = server.loki("query", &format!("query={count}"));
        answer["data"]["result"][0]["value"][1].as_str().map_or(0, |count| count.parse().unwrap())
    };

    // The file stays ahead of the agent. The agent's own counter shows that, in samples that have overtaken the lines.
    let mut written = 0;
    let mut seen_behind = std::collections::BTreeSet::new();
    wait("samples arrive while lines wait", || {
        let read = entries();
        if read > 0 && read < written {
            seen_behind.insert(read);
        }
        if written < read + STORM_LINES && seen_behind.len() < 3 {
            agent.append("app.log", &numbered(written..written + STORM_LINES));
            written += STORM_LINES;
        }
        seen_behind.len() >= 3
    });

    wait("all lines are read", || entries() == written);
    wait("all lines are stored", || stored() >= written);
    assert_eq!(stored(), written);
    assert_eq!(agent.program.output().matches("has frames up to").count(), 1, "one metric session");
}

#[test]
fn a_full_disk_delays_lines_and_loses_none() {
    let folder = Folder::new("log-full");
    std::fs::create_dir(folder.path().join("server")).unwrap();
    let disk = Disk::small(&folder.path().join("server"), 64);
    let mut server = Server::start(&folder, &["--set", "broker.free_min=1MiB"]);
    let mut agent = server.agent(&folder, "web", &[]);
    agent.append("app.log", &numbered(0..100));
    wait("the first lines are stored", || server.lines(WEB) == numbered(0..100));

    disk.fill();
    agent.append("app.log", &numbered(100..3_000));
    wait("the agent says so", || agent.program.output().contains("cannot store logs now"));
    assert!(server.lines(WEB).starts_with(&numbered(0..100)), "queries are answered");

    // Neither a clean stop nor a crash may count the refused batches as delivered.
    agent.program.stop();
    server.program.kill();
    server.restart();
    agent.program.start();
    disk.clear();
    wait("all lines are stored", || server.lines(WEB).ends_with(&numbered(2_999..3_000)));
    assert_eq!(server.lines(WEB), numbered(0..3_000));
}

const WEB: &str = "{instance=\"web\"}";
const STORM_LINES: u64 = 50_000;
