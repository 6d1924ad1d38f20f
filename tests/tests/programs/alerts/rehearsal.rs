//! Rehearsals, unit tests and the default rules, through the real programs.

use crate::alerts::receiver::WebhookReceiver;
use crate::alerts::support::{AlertingSetup, TestStrobe, now_ms, routing_to, until_available};
use serde_json::json;
use strobe_store::RemoteSeries;
use strobe_tests::{Folder, run};
use strobe_wire::schema::Labels;

const RULES: &str = "groups:\n- name: g\n  rules:\n  - {record: doubled, expr: 2 * heat}\n  - {alert: Hot, expr: doubled > 180}\n";

fn write_file(folder: &Folder, name: &str, text: &str) -> String {
    let path = format!("{}/{name}", folder.text());
    std::fs::write(&path, text).expect("the folder is writable");
    path
}

#[test]
fn a_noisy_rule_is_rehearsed_and_applied_only_when_confirmed() {
    let receiver = WebhookReceiver::start();
    let routing = routing_to(&receiver.url());
    let strobe = TestStrobe::start_apart(
        "rehearse",
        AlertingSetup { routing: &routing, ..AlertingSetup::default() },
    );
    strobe.http.wait_for("/api/strobe/v1/channels", |found| found["has_routing"] == true);

    // Ten minutes of heat in each of the last eight hours.
    let start_ms = now_ms() - 480 * 60_000;
    let sample =
        |minute: i64| (start_ms + minute * 60_000, if minute % 60 / 10 == 2 { 95.0 } else { 20.0 });
    let labels = Labels::of(&[("__name__", "heat"), ("room", "a\u{1b}[2J")]);
    let body = strobe_broker::remote_write::encode(&[RemoteSeries {
        labels,
        samples: (0..480).map(sample).collect(),
    }]);
    let headers = ["Content-Type: application/x-protobuf", "Content-Encoding: snappy"];
    until_available(|| strobe.http.send("POST /api/v1/write", &headers, &body));

    let path = write_file(&strobe.folder, "new.yml", RULES);
    let printed = strobe.command(&["rules", "rehearse", &path]).unwrap();
    for wanted in ["Hot would have fired 8 times", "for up to 10m", "█", "40 to 190", "16 messages"]
    {
        assert!(printed.contains(wanted) && !printed.contains('\u{1b}'), "{wanted}: {printed}");
    }
    assert!(receiver.messages("/ops").is_empty(), "a rehearsal sends nothing");
    assert_eq!(strobe.command(&["query", "doubled[1d]"]).unwrap(), "No series match.");

    let refused = strobe
        .http
        .post_json("/api/strobe/v1/rules/rehearse", &json!({ "yaml": RULES, "over": "0s" }));
    assert!(refused.status == 400 && refused.text.contains("over must be from 1s"), "{refused:?}");

    // Once it is in force, it does not stand in the way of other changes to its file.
    let refused = strobe.command(&["rules", "apply", &path]).unwrap_err();
    assert!(refused.contains("8 times") && refused.contains("--yes"), "{refused}");
    strobe.command(&["rules", "apply", &path, "--yes"]).unwrap();
    strobe.command(&["rules", "apply", &path]).unwrap();
}

#[test]
fn unit_tests_find_their_rules_and_fail_the_command() {
    let folder = Folder::new("rules-test");
    write_file(&folder, "a.rules", RULES);
    let test = "rule_files: ['*.rules']\ntests:\n\
                - {name: cold, alert_rule_test: [{alertname: Hot}]}\n\
                - {name: warm, input_series: [{series: heat, values: 99}], alert_rule_test: [{alertname: Hot}]}\n";
    let path = write_file(&folder, "test.yml", test);

    let (passed, printed, _) = run("strobe", &["rules", "test", &path, "--run", "cold"]);
    assert!(passed && printed.contains("1 passed, 0 failed"), "{printed}");
    let (passed, printed, error) = run("strobe", &["rules", "test", &path]);
    assert!(!passed && printed.contains("test.yml:4:"), "{printed}{error}");
}

#[test]
fn a_failing_check_raises_an_alert_with_its_runbook() {
    let args = [
        "--default-rules",
        "true",
        "--set",
        "broker.check_interval=1s",
        "--set",
        "broker.check_timeout=500ms",
    ];
    let strobe =
        TestStrobe::start("check-fails", AlertingSetup { args: &args, ..AlertingSetup::default() });

    // This name server takes queries and answers none.
    let server = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let check = format!("dns:{}/example.com", server.local_addr().unwrap().port());
    strobe.command(&["hosts", "add", "ns1", "--address", "127.0.0.1", "--check", &check]).unwrap();

    // It is pending for a minute, and nothing else is wrong with a new broker.
    let found =
        strobe.http.wait_for("/api/v1/alerts", |found| found["data"]["alerts"][0].is_object());
    let annotations = &found["data"]["alerts"][0]["annotations"];
    assert_eq!(
        annotations["summary"],
        format!("Check {check} on ns1 is failing: no response within 500 ms")
    );
    let link = annotations["runbook_url"].as_str().unwrap();
    assert!(
        link.starts_with("http://") && link.ends_with("/#/alerts/runbook?name=CheckFailing"),
        "{link}"
    );
}

#[test]
fn each_kind_of_rule_fires_for_its_fault_alone() {
    let folder = Folder::new("rule-kinds");
    write_file(&folder, "kinds.yml", KIND_RULES);
    let path = write_file(&folder, "test.yml", KIND_TESTS);

    let (passed, printed, why) = run("strobe", &["rules", "test", &path]);
    assert!(passed, "{printed}{why}");
}

const KIND_RULES: &str = "
groups:
- name: kinds
  rules:
  - {alert: Hot, threshold: {metric: heat, above: 90, ends_at: 80}}
  - {alert: Filling, trend: {metric: free, falls_to: 0, within: 1h, based_on: 5m}}
  - {alert: OddHost, anomaly: {series: 2, held_for: 5m}}
  - {alert: OddSite, anomaly: {series: 2, held_for: 5m, by: site, share: 0.5}}
  - {alert: HotAndOdd, combination: {all: [firing: Hot, firing: OddHost]}}
";

/// Host `a` has every fault in the tenth minute. Host `b` comes close to each.
const KIND_TESTS: &str = r#"
rule_files: [kinds.yml]
evaluation_interval: 15s
tests:
- interval: 15s
  input_series:
  - {series: 'heat{instance="a"}', values: 20x39 95 85x20 70x30}
  - {series: 'heat{instance="b"}', values: 85x90}
  - {series: 'free{instance="a"}', values: 200-1x90}
  - {series: 'free{instance="b"}', values: 900-1x90}
  - {series: 'strobe_anomaly_score{instance="a",site="east",metric="x"}', values: 0x39 0.5 0x50}
  - {series: 'strobe_anomaly_score{instance="a",site="east",metric="y"}', values: 0x39 0.5 0x50}
  - {series: 'strobe_anomaly_score{instance="b",site="west",metric="x"}', values: 0x39 0.9 0x50}
  - {series: 'strobe_anomaly_score{instance="b",site="west",metric="y"}', values: 0x39 0.4 0x50}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing",site!="west"})
    eval_time: 13m
    exp_samples:
    - {labels: '{alertname="Hot",instance="a"}', value: 1}
    - {labels: '{alertname="Filling",instance="a"}', value: 1}
    - {labels: '{alertname="OddHost",instance="a"}', value: 1}
    - {labels: '{alertname="OddSite"}', value: 1}
    - {labels: '{alertname="HotAndOdd",instance="a"}', value: 1}
  - {expr: 'ALERTS{site="west"}', eval_time: 13m, exp_samples: []}
  - {expr: 'ALERTS{alertname!="Filling"}', eval_time: 20m, exp_samples: []}
"#;
