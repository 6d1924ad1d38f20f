//! A changed retention, and the files that settings name.

use super::{DAY_MS, HOUR_MS, LOGQL, ask, push_lines, strobe};
use crate::logs::harness::Server;
use crate::support::redis::now_ms;
use strobe_tests::{Folder, pause, run, wait};

const RULES: &str = "broker.logs.retention_rules";

fn line_count(server: &Server) -> Option<f64> {
    ask(&server.http, LOGQL, r#"sum(count_over_time({service_name="audit"}[7d]))"#, now_ms()).0
}

#[track_caller]
fn config(server: &Server, args: &[&str]) -> String {
    let (is_done, printed) = strobe(server, &[&["config"], args].concat());
    assert!(is_done, "{printed}");
    printed
}

fn is_waiting(server: &Server) -> bool {
    strobe(server, &["status"]).1.contains("a retention was shortened")
}

/// A second `config apply` may drop the rule by accident. The preview must count the lines that would be deleted.
#[test]
fn a_dropped_rule_deletes_nothing_until_a_rollback_is_too_late() {
    let folder = Folder::new("limits-rollback");
    let mut server = Server::start(&folder, &["--logs-retention", "1d"]);
    config(&server, &["set", RULES, r#"{service_name="audit"}=365d"#, "--now"]);
    push_lines(
        &server,
        "audit",
        (0..300).map(|number| (now_ms() - 3 * DAY_MS, format!("login {number}"))),
    );
    strobe(&server, &["logs", "compact"]);

    let file = folder.path().join("fleet.toml");
    std::fs::write(&file, "[broker]\nquery_series = 5000\n").unwrap();
    let printed = config(&server, &["apply", file.to_str().unwrap(), "--reason", "test"]);
    assert!(printed.contains("audit: 300") && printed.contains("deletes from"), "{printed}");
    wait("the wait is shown", || is_waiting(&server));

    server.program.kill();
    server.restart();
    wait("the wait goes on", || is_waiting(&server));
    super::restore_from_backup(&mut server, &format!("{}/backup", folder.text()));
    wait("the wait is restored", || is_waiting(&server));
    strobe(&server, &["logs", "compact"]);
    assert_eq!(line_count(&server), Some(300.0));
    config(&server, &["rollback"]);
    wait("nothing waits", || !is_waiting(&server));
    assert_eq!(line_count(&server), Some(300.0));

    // The same text with --now ends the wait.
    config(&server, &["unset", RULES]);
    wait("the wait is shown", || is_waiting(&server));
    std::fs::write(&file, config(&server, &["show"])).unwrap();
    let printed = config(&server, &["apply", file.to_str().unwrap(), "--reason", "test", "--now"]);
    assert!(printed.contains("ends the waits"), "{printed}");
    wait("the lines expire", || line_count(&server).is_none());
}

#[test]
fn a_retention_that_a_restart_shortens_waits_too() {
    let folder = Folder::new("limits-restart");
    let mut server = Server::start(&folder, &[]);
    push_lines(&server, "audit", [(now_ms() - 3 * DAY_MS, "login".to_owned())].into_iter());
    wait("the retention is saved", || server.dir.join("retention-wait").exists());
    server.program.stop();

    server.program.command().args(["--logs-retention", "1d"]);
    server.restart();
    wait("the wait is shown", || is_waiting(&server));
    assert_eq!(line_count(&server), Some(1.0));
    assert!(strobe(&server, &["store", "resume-expiry"]).0);
    wait("the line expires", || line_count(&server).is_none());
}

#[test]
fn a_rule_for_a_level_is_suggested_and_takes_only_that_level() {
    let folder = Folder::new("limits-levels");
    let server = Server::start(&folder, &[]);
    let lines = ["debug", "info", "error"]
        .map(|level| (now_ms() - 5 * HOUR_MS, format!("level={level} msg=x")));
    push_lines(&server, "audit", lines.into_iter());

    let printed = config(&server, &["set", RULES, r#"{level="debug"}=1h"#, "--now"]);
    assert!(printed.contains(r#"write {detected_level="debug"}"#), "{printed}");
    wait("the status has the advice", || {
        strobe(&server, &["status"]).1.contains("matches no stream")
    });
    pause(1000);
    assert_eq!(line_count(&server), Some(3.0));

    config(&server, &["set", RULES, r#"{detected_level="debug"}=1h"#, "--now"]);
    wait("the debug line expires", || line_count(&server) == Some(2.0));
}

#[test]
fn a_check_fails_on_each_file_that_cannot_be_used() {
    let folder = Folder::new("limits-files");
    let file = folder.path().join("strobe.toml");
    let check = |text: &str| {
        std::fs::write(&file, text).unwrap();
        let (is_valid, out, error) = run("strobe", &["config", "check", file.to_str().unwrap()]);
        (is_valid, out + &error)
    };
    for text in [
        "broker.check_credentials = '/absent'",
        "broker.encryption_key_file = '/absent'",
        "broker.alerts.rules = '/absent'",
        "broker.store = 'rediss://localhost:1'\nbroker.redis_ca = '/absent'",
        "broker.archive = 's3://b/p'\nbroker.archive_unencrypted = true\nbroker.archive_credentials_file = '/absent'",
        "broker.name = 'a:1'\nbroker.seeds = 'a:1'\nbroker.cluster_secret = '/absent'",
        "broker.logs.kubeconfig = '/absent'",
        "broker.mysql.url = 'mysql://u@localhost/d'\nbroker.mysql.password_file = '/absent'",
        "viz.tls_cert = '/absent'\nviz.tls_key = '/absent'",
        "agent.logs.syslog = 'tls://127.0.0.1:1'\nagent.logs.syslog_tls_certificate = '/absent'\nagent.logs.syslog_tls_key = '/absent'",
    ] {
        let (is_valid, printed) = check(text);
        assert!(!is_valid && printed.contains("/absent"), "{text}: {printed}");
    }

    // A broker runs without these.
    for text in ["broker.dashboards = '/absent'", "agent.token_file = '/absent'"] {
        let (is_valid, printed) = check(text);
        assert!(is_valid && printed.contains("/absent"), "{text}: {printed}");
    }
    assert!(check("[broker]\nsize_max = '1.5TB'\nfree_min = '10Gi'\nretention = '1.5d'").0);
}
