//! Pipelines at the agent.

use super::{REDACT, apply, apply_now, config, login, pipeline, redactions};
use crate::logs::harness::{LogAgent, Server, numbered};
use std::io::Write;
use strobe_tests::{Folder, wait};

#[test]
fn a_host_redacts_from_its_first_line_and_follows_every_version() {
    let folder = Folder::new("pipelines-host");
    // The broker runs none of the fleet's pipelines, so all that is redacted was redacted on the host.
    let server = Server::start(&folder, &["--set", "broker.locked=pipeline"]);
    let by_host_label = "[[pipeline]]\nname = 'prod'\nmatch = '{instance=\"web\", env=\"prod\"}'";
    apply_now(&server, &format!("{by_host_label}\nsteps = [{REDACT}]"));

    let mut agent = new_agent(&folder, &server, "web", &["--labels", "env=prod"]);
    agent.append("app.log", &[login(0)]);
    agent.program.start();
    assert_eq!(redactions(&server, WEB, 1), [true]);

    // A host that collects logs is the canary.
    wait("it is known to collect logs", || server.metric("strobe_log_uplink_up").is_some());
    let printed = apply(&server.dir, "", &[]).unwrap();
    assert!(printed.contains("1 of 1 hosts that collect logs"), "{printed}");
    assert!(printed.contains("the trial on web"), "{printed}");
    agent.append("app.log", &[login(1)]);
    assert_eq!(redactions(&server, WEB, 2), [true, false]);

    // What the host has saved is outdated when it comes back.
    agent.program.stop();
    config(&server.dir, &["rollback"]).unwrap();
    agent.append("app.log", &[login(2)]);
    agent.program.start();
    assert_eq!(redactions(&server, WEB, 3), [true, false, true]);
}

#[test]
fn each_line_is_processed_once_by_its_agent_or_else_by_the_broker() {
    let folder = Folder::new("pipelines-once");
    let server = Server::start(&folder, &[]);
    apply_now(&server, &pipeline(&format!("{REDACT}, {{counter = 'logins_total'}}")));

    // An agent that locks the pipelines sends its batches as an older one does.
    let web = server.agent(&folder, "web", &[]);
    let locked = server.agent(&folder, "locked", &["--locked", "pipeline"]);
    let mut metrics_only =
        LogAgent::without_logs(&folder.path().join("plain"), &server.quic, &server.dir);
    metrics_only.program.start();

    for (name, agent) in [("web", &web), ("locked", &locked)] {
        agent.append("app.log", &[login(0), login(1), login(2)]);
        let selector = format!("{{instance=\"{name}\", job=\"node\", service_name=\"app\"}}");
        assert_eq!(redactions(&server, &selector, 3), [true; 3]);
    }
    wait("both are counted", || {
        server.metric("sum(logins_total{instance=\"locked\"})") == Some(3)
            && server.metric("sum(logins_total{instance=\"web\"})") == Some(3)
    });
    assert_eq!(server.metric("strobe_log_pipeline_lines_total{instance=\"\"}"), Some(3));
    assert_eq!(server.metric("min_over_time(logins_total{instance=\"web\"}[1h])"), Some(0));

    wait("all hosts run the version", || {
        let status = config(&server.dir, &["status", "--json"]).unwrap();
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        let hosts = status["hosts"].as_array().unwrap();
        hosts.iter().filter(|host| host["configuration"]["version"] == 1).count() == 3
    });

    apply_now(&server, "");
    wait("the series ends", || server.metric("logins_total{instance=\"web\"}").is_none());
}

#[test]
fn a_new_host_is_selected_by_the_labels_that_the_same_version_gives_it() {
    let folder = Folder::new("pipelines-labels");
    let server = Server::start(&folder, &["--set", "broker.locked=pipeline"]);
    let text =
        "[agent]\nlabels = {env = 'prod'}\n[[pipeline]]\nname = 'a'\nmatch = '{env=\"prod\"}'";
    apply_now(&server, &format!("{text}\nsteps = [{REDACT}]"));

    let mut agent = new_agent(&folder, &server, "web", &[]);
    agent.append("app.log", &[login(0)]);
    agent.program.start();
    assert_eq!(redactions(&server, WEB, 1), [true]);
}

/// A pipeline that changes the line must not make it be stored whole, beside its beginning.
#[test]
fn the_beginning_of_a_line_is_not_stored_again_after_a_restart() {
    let folder = Folder::new("pipelines-halves");
    let server = Server::start(&folder, &[]);
    apply_now(&server, &pipeline("{line = '> ${__line__}'}"));
    let mut agent = new_agent(&folder, &server, "web", &[]);
    let mut file = std::fs::File::create(agent.logs.join("app.log")).unwrap();
    file.write_all(b"loading").unwrap();
    agent.program.start();
    wait("the beginning is stored", || server.lines(WEB) == ["> loading"]);

    agent.program.stop();
    file.write_all(b" done\nnext\n").unwrap();
    agent.program.start();
    wait("the rest is stored", || server.lines(WEB).len() >= 3);
    let mut lines = server.lines(WEB);
    lines.sort();
    assert_eq!(lines, [" done", "> loading", "> next"]);
}

#[test]
fn a_version_that_a_host_rejects_still_redacts() {
    let folder = Folder::new("pipelines-rejected");
    let server = Server::start(&folder, &["--set", "broker.locked=pipeline"]);
    let text = format!("[agent]\ncollectors.disable = ['xfs']\n{}", pipeline(REDACT));
    apply_now(&server, &text);

    let mut agent = new_agent(&folder, &server, "web", &["--collector.xfs"]);
    agent.append("app.log", &[login(0)]);
    agent.program.start();
    assert_eq!(redactions(&server, WEB, 1), [true]);
    assert!(agent.program.output().contains("rejected fleet configuration version 1"));
}

#[test]
fn batches_may_vanish_or_outgrow_their_limit() {
    let folder = Folder::new("pipelines-sizes");
    let server = Server::start(&folder, &[]);
    let fields: Vec<_> = (0..4).map(|at| format!("field{at} = '{}'", "x".repeat(900))).collect();
    let drop = "[[pipeline]]\nname = 'drop'\nmatch = '{service_name=\"noise\"}'";
    let grow = pipeline(&format!("{{set = {{{}}}}}", fields.join(", ")));
    apply_now(&server, &format!("{drop}\nsteps = [{{drop = '|= \"request\"'}}]\n{grow}"));

    // 1,500 lines are one batch, and over 5 MB with their fields.
    let mut agent = new_agent(&folder, &server, "web", &[]);
    agent.append("noise.log", &numbered(0..20_000));
    agent.append("noise.log", &["the end".to_owned()]);
    agent.append("app.log", &numbered(0..1_500));
    agent.program.start();

    let app = r#"{service_name="app"} | drop field0, field1, field2, field3"#;
    wait("the large lines are stored", || server.lines(app) == numbered(0..1_500));
    let noise = r#"{service_name="noise"}"#;
    wait("the last line is stored", || server.lines(noise) == ["the end"]);
}

#[test]
fn a_local_file_is_reloaded_and_survives_a_mistake() {
    let folder = Folder::new("pipelines-local");
    let server = Server::start(&folder, &[]);
    let path = folder.path().join("agent.toml");
    let write = |steps: &str| {
        std::fs::write(&path, format!("[agent]\njob = 'shop'\n{}", pipeline(steps))).unwrap();
    };
    write(REDACT);
    let agent = server.agent(&folder, "web", &["--config", path.to_str().unwrap()]);
    agent.append("app.log", &[login(0)]);
    assert_eq!(redactions(&server, WEB, 1), [true]);

    write("{redakt = ['emails']}");
    wait("it is reported", || server.metric("strobe_log_pipeline_file_valid") == Some(0));
    assert!(agent.program.output().contains("agent.toml, line 6"));
    agent.append("app.log", &[login(1)]);
    assert_eq!(redactions(&server, WEB, 2), [true, true]);

    write("{redact = ['cards']}");
    wait("it is reloaded", || server.metric("strobe_log_pipeline_file_valid") == Some(1));
    agent.append("app.log", &[login(2)]);
    assert_eq!(redactions(&server, WEB, 3), [true, true, false]);
}

/// Returns an agent that has not been started, so that lines can be there before it.
fn new_agent(folder: &Folder, server: &Server, name: &str, more: &[&str]) -> LogAgent {
    let mut agent = LogAgent::without_logs(&folder.path().join(name), &server.quic, &server.dir);
    agent.program.command().arg("--logs").arg(agent.logs.join("*.log")).args(more);
    agent
}

const WEB: &str = r#"{instance="web"}"#;
