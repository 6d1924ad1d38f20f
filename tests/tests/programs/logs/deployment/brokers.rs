//! Pipelines and log settings at the broker.

use super::{
    PUSHED, REDACT, apply, apply_now, config, login, pipeline, post, push, push_at, redactions,
    wait_until_in_force,
};
use crate::access::support::{StrobeSetup, TestStrobe};
use crate::logs::harness::{
    HOUR_NS, Server, entries_of, lines_of, program_path, range_query, wall_ns,
};
use crate::support::{Broker, Cluster};
use serde_json::json;
use std::path::Path;
use std::process::Command;
use strobe_tests::{Folder, escape, http_get, reserve_address, wait};

#[test]
fn pushed_lines_are_redacted_from_the_first_request_after_a_start() {
    let folder = Folder::new("pipelines-pushed");
    let mut server = Server::start(&folder, &[]);
    push(&server.http, &login(0));
    apply_now(&server, &pipeline(REDACT));
    push(&server.http, &login(1));

    server.program.kill();
    server.restart();
    let document = json!({"message": login(2), "user": "alice@example.org"});
    let bulk = format!("{{\"create\":{{}}}}\n{document}\n");
    assert_eq!(post(&server.http, "/elasticsearch/shop/_bulk", &bulk).0, 200);

    assert_eq!(redactions(&server, PUSHED, 2), [false, true]);
    let answer = server.loki("query_range", &range_query(r#"{index="shop"}"#, 0)).to_string();
    assert!(answer.contains("login 2") && !answer.contains("alice"), "{answer}");
}

#[test]
fn only_a_repeated_push_counts_as_one_after_redaction() {
    let folder = Folder::new("pipelines-repeated");
    let server = Server::start(&folder, &[]);
    apply_now(&server, &pipeline(REDACT));

    let time_ns = wall_ns();
    for user in ["alice", "bob", "alice"] {
        assert_eq!(push_at(&server.http, time_ns, &format!("login of {user}@example.org")), 204);
    }
    assert_eq!(redactions(&server, PUSHED, 2), [true, true]);
}

#[test]
fn a_pipeline_does_not_carry_a_writer_out_of_its_scope() {
    let strobe = TestStrobe::start_with("pipelines-scope", &StrobeSetup::default());
    let folder = Folder::new("pipelines-scope-files");
    let file = folder.path().join("fleet.toml");
    std::fs::write(&file, pipeline(REDACT)).unwrap();
    let file = file.to_str().unwrap();
    strobe.command(&["config", "apply", file, "--reason", "test", "--now"]).unwrap();

    let owner = "alice@example.org";
    let key = strobe.create_key("alice", "writer", &format!("owner=\"{owner}\""));
    wait("the push is refused", || {
        let stream = json!({"stream": {"owner": owner}, "values": [[wall_ns().to_string(), "x"]]});
        let push = json!({"streams": [stream]});
        let response = strobe.with_key(&key).post_json("/loki/api/v1/push", &push);
        response.status == 400 && response.text.contains("after the log pipelines")
    });
}

#[test]
fn invalid_pipelines_are_refused_with_their_line() {
    let folder = Folder::new("pipelines-invalid");
    let text =
        format!("[broker]\nretention = '2d'\n{}", pipeline("\n{parse = 'json'},\n{regex = '('}"));
    let file = folder.path().join("strobe.toml");
    std::fs::write(&file, &text).unwrap();
    for command in [["config", "check"], ["up", "--no-viz"]] {
        let mut strobe = Command::new(program_path("strobe"));
        strobe.args(command).arg("--config").arg(&file);
        strobe.env("STROBE_DIR", folder.path().join("unused"));
        let output = strobe.env("STROBE_BROKER_LISTEN", reserve_address()).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && printed.contains("strobe.toml, line 8"), "{printed}");
    }

    let server = Server::start(&folder, &[]);
    let printed = apply(&server.dir, &text, &[]).unwrap_err();
    assert!(printed.contains("fleet.toml: line 8"), "{printed}");
    let printed = apply(&server.dir, "[broker.logs]\nretention_rules = ['7d']", &[]).unwrap_err();
    assert!(printed.contains("SELECTOR=DURATION"), "{printed}");
}

#[test]
fn the_fleet_changes_retention_and_limits_also_across_a_restart() {
    let folder = Folder::new("pipelines-retention");
    let mut server = Server::start(&folder, &["--logs-retention", "1h"]);
    let old_ns = wall_ns() - 3 * HOUR_NS;
    assert_eq!(push_at(&server.http, old_ns, "old"), 400);

    let rules = r#"retention_rules = ['{app="other"}=1h', '{app="pushed", a!="b"}=2d']"#;
    apply_now(&server, &format!("[broker.logs]\n{rules}"));
    assert_eq!(push_at(&server.http, old_ns, "old"), 204);
    let compact = |server: &Server| {
        let mut strobe = Command::new(program_path("strobe"));
        let output = strobe.args(["logs", "compact", "--dir"]).arg(&server.dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    compact(&server);
    server.program.kill();
    server.restart();
    compact(&server);
    assert_eq!(server.lines(PUSHED), ["old"]);

    let printed = apply(&server.dir, "", &["--now"]).unwrap();
    assert!(printed.contains("a rollback cannot restore that"), "{printed}");
    wait("the line expires", || server.lines(PUSHED).is_empty());

    apply_now(&server, "[broker.logs]\nquery_lines_max = 10");
    let search = format!("/loki/api/v1/query_range?query={}&limit=11", escape(PUSHED));
    wait("the limit applies", || http_get(&server.http, &search).unwrap().0 == 400);
}

#[test]
fn a_cluster_needs_no_quorum_to_redact() {
    let addresses = [(); 2].map(|()| reserve_address());
    let start = |at: usize| {
        let program = ["strobe", "up", "--no-agent", "--listen", &addresses[at]];
        let name = format!("pipelines-cluster-{at}");
        let mut broker = Broker::before_its_start(&name, reserve_address(), &program);
        broker.begin();
        broker
    };
    let mut cluster = Cluster::made_of((0..2).map(start).collect());
    let dir = cluster.dir(0);
    wait("it is accepted", || {
        let applied = apply(Path::new(&dir), &pipeline(REDACT), &["--now"]);
        applied.is_ok() || config(Path::new(&dir), &["show"]).is_ok_and(|it| it.contains("emails"))
    });
    wait_until_in_force(Path::new(&dir));

    cluster.kill(1);
    cluster.kill(0);
    cluster.restart(0);
    wait("the broker is up", || http_get(&addresses[0], "/-/healthy").is_ok());
    let time_ns = wall_ns();
    wait("the push is stored", || push_at(&addresses[0], time_ns, &login(0)) == 204);
    let answer = cluster.get(0, "/loki/api/v1/query_range", &range_query(PUSHED, 0));
    let lines = lines_of(&entries_of(&answer));
    assert!(lines.len() == 1 && !lines[0].contains("alice"), "{lines:?}");
}
