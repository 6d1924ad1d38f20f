//! The likely cause in the message of an alert on metrics, and rules over logs that cannot fire.

use super::alerts::{push, route_to, save_rule};
use crate::access::client::HttpClient;
use crate::alerts::receiver::WebhookReceiver;
use crate::logs::harness::Server;
use serde_json::{Value, json};
use strobe_tests::Folder;

#[test]
fn a_message_quotes_the_risen_errors_of_its_own_host_and_team() {
    let folder = Folder::new("causes");
    let server = Server::start(&folder, &["--default-rules=false", "--evaluation-interval=1s"]);
    let http = &HttpClient::new(&server.http);
    let receiver = WebhookReceiver::start();
    route_to(&server, &receiver, Some("0s"));

    let stream = |instance, team, service| json!({"instance": instance, "team": team, "service_name": service});
    for minute in 0..20 {
        push(http, &stream("web1", "shop", "cron"), minute * 60_000, "ERROR cannot send mail");
    }
    for number in 0..5 {
        let age_ms = 20_000 - number;
        let line = format!("FATAL: too many clients for user{number}");
        push(http, &stream("web1", "shop", "postgres"), age_ms, &line);
        push(http, &stream("web1", "bank", "vault"), age_ms, "FATAL: the vault is open");
        push(http, &stream("web2", "shop", "cache"), age_ms, "FATAL: the cache is full");
    }

    let causes_of = |name: &str, instance: &str, log_lines: u8| {
        let labels = json!({"instance": instance, "team": "shop"});
        save_rule(
            http,
            &json!({"alert": name, "expr": "vector(1)", "labels": labels, "log_lines": log_lines}),
        );
        let message = receiver.wait_for("/", |message| message.fires(name));
        assert_eq!(message.alerts()[0]["annotations"], json!({}));
        message.json["strobe"]["causes"][message.alerts()[0]["fingerprint"].as_str().unwrap()]
            .clone()
    };
    let cause = causes_of("Slow", "web1:9100", 5);
    assert_eq!(cause, Value::Null, "no agent tells that this target is that host");

    let cause = causes_of("Down", "web1", 5);
    let [finding] = &cause["findings"].as_array().unwrap()[..] else { panic!("{cause}") };
    let finding = finding.as_str().unwrap();
    assert!(finding.starts_with("postgres logged 5 times: "), "{finding}");
    assert!(finding.ends_with("too many clients for <_>"), "{finding}");
    assert!(cause["changesURL"].as_str().unwrap().ends_with("&instance=web1"), "{cause}");

    assert_eq!(causes_of("Secret", "web1", 0), Value::Null);
    assert_eq!(causes_of("Calm", "web3", 5), Value::Null);
}

#[test]
fn a_rule_that_reads_none_of_its_lines_is_not_inactive() {
    let folder = Folder::new("blind-rules");
    let server = Server::start(&folder, &["--default-rules=false", "--evaluation-interval=1s"]);
    let http = &HttpClient::new(&server.http);
    let line =
        r#"203.0.113.7 - - [07/Jan/2027:09:00:00 +0000] "GET /cart HTTP/1.1" 500 17 "-" "curl/8""#;
    push(http, &json!({"service_name": "nginx"}), 0, line);

    for (name, logs, state, reason) in [
        (
            "Json",
            r#"{service_name="nginx"} | json | status >= 500"#,
            "unknown",
            "`json` reads none",
        ),
        ("Typo", r#"{service_name="ngnix"}"#, "unknown", "no line of the last 30 days"),
        (
            "Manual",
            r#"{service_name="nginx"} | pattern `<_>" <status> <_>` | status >= 500"#,
            "firing",
            "",
        ),
    ] {
        let rule = json!({"alert": name, "rate": {"logs": logs, "above": 0, "within": "5m"}});
        let compiled = http.post_json("rules/compile", &json!({ "rule": rule })).json();
        let warning = compiled["missing_data"].as_str().unwrap_or_default();
        assert!(
            warning.starts_with(reason) && warning.is_empty() == reason.is_empty(),
            "{compiled}"
        );

        save_rule(http, &rule);
        http.wait_for("rules", |list| {
            let mut groups = list["groups"].as_array().unwrap().iter();
            let rule = &groups.find(|group| group["name"] == name).unwrap()["rules"][0];
            rule["state"] == state && rule["unknown_reason"] == compiled["missing_data"]
        });
    }
}
