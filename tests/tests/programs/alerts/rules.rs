//! Rules in a running broker: applied and removed, over a host that dies, and when they fail.

use crate::alerts::receiver::WebhookReceiver;
use crate::alerts::support::{AlertingSetup, TestStrobe, routing_to};
use serde_json::{Value, json};
use strobe_tests::{Process, free_address, query, run, wait};
use strobe_wire::schema::Labels;

fn start(name: &str, rules: &str, receiver: &WebhookReceiver) -> TestStrobe {
    let routing = routing_to(&receiver.url());
    TestStrobe::start(name, AlertingSetup { rules, routing: &routing, args: &[] })
}

fn write(strobe: &TestStrobe, metric: &str, value: f64) {
    let pairs = [("__name__", metric), ("instance", "oven")];
    strobe.http.write(
        &[Labels::new(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec())],
        value,
    );
}

/// Waits until the rule of this name in the first group is as wanted.
fn wait_for_rule(strobe: &TestStrobe, name: &str, is_wanted: impl Fn(&Value) -> bool) {
    strobe.http.wait_for("/api/strobe/v1/rules", |list| {
        let mut rules = list["groups"][0]["rules"].as_array().into_iter().flatten();
        rules.any(|rule| rule["name"] == name && is_wanted(rule))
    });
}

#[test]
fn a_rule_from_the_form_fires_holds_through_a_restart_and_ends() {
    let receiver = WebhookReceiver::start();
    let mut strobe = start("rule-form", "", &receiver);
    let rule = json!({
        "alert": "Hot",
        "threshold": { "metric": "heat", "above": 90, "ends_at": 80 },
        "annotations": { "summary": "{{ $labels.instance }} has {{ query `heat` | first | value }}" },
    });
    let draft = json!({ "rule": rule, "interval": "100ms" });
    let compiled = strobe.http.post_json("/api/strobe/v1/rules/compile", &draft).json();
    let path = format!("{}/hot.yml", strobe.folder.text());
    std::fs::write(&path, compiled["yaml"].as_str().unwrap()).unwrap();
    assert_eq!(
        strobe.command(&["rules", "apply", "--yes", &path]).unwrap(),
        "Applied hot.yml: 1 rule in 1 group."
    );
    wait_for_rule(&strobe, "Hot", |it| {
        it["form"] == rule && it["unknown_reason"] == "there are no samples of heat"
    });

    write(&strobe, "heat", 95.0);
    let fired = receiver.wait_for("/ops", |message| message.fires("Hot"));
    assert_eq!(fired.alerts()[0]["annotations"]["summary"], "oven has 95");

    // Between the thresholds it holds only if the new broker knows that it fired.
    write(&strobe, "heat", 85.0);
    strobe.broker.kill();
    strobe.restart();
    strobe.http.wait_for("/api/v1/rules", |answer| {
        let rule = &answer["data"]["groups"][0]["rules"][0];
        rule["health"] == "ok"
            && rule["state"] == "firing"
            && rule["alerts"][0]["value"] == "8.5e+01"
    });
    let visible = compiled["expression"].as_str().unwrap();
    wait("the visible expression holds too", || query(&strobe.http.0, visible).len() == 1);

    write(&strobe, "heat", 80.0);
    let ended = receiver.wait_for("/ops", |message| message.resolves("Hot"));
    assert_eq!(ended.alerts()[0]["startsAt"], fired.alerts()[0]["startsAt"]);
    wait("ALERTS has ended", || query(&strobe.http.0, "ALERTS").is_empty());

    let save = |body| strobe.http.post_json("/api/strobe/v1/rules/save", &body).status;
    assert_eq!(save(json!({ "name": "hot.yml", "yaml": "groups: 1" })), 400);
    assert_eq!(save(json!({ "name": "hot.yml", "yaml": "", "create": true })), 422);
    assert_eq!(strobe.command(&["rules", "show", "hot.yml"]).unwrap() + "\n", compiled["yaml"]);
    strobe.command(&["rules", "remove", "hot.yml"]).unwrap();
    assert!(strobe.command(&["rules", "list"]).unwrap().starts_with("No rules"));
}

#[test]
fn a_dead_host_fires_once_and_resolves_nothing_until_it_is_retired() {
    let rules = "groups:\n- name: g\n  interval: 200ms\n  keep_unknown_for: auto\n  rules:
  - {alert: Lost, expr: up == 0}
  - {record: 'host:load', expr: node_load1}
  - {alert: Loaded, expr: 'host:load >= 0'}
  - {alert: Absent, expr: 'last_over_time(node_load1[1h]) unless node_load1', for: 10s}\n";
    let receiver = WebhookReceiver::start();
    let strobe = start("rule-lost", rules, &receiver);
    let (token, dir) =
        (strobe.command(&["token", "create"]).unwrap(), format!("{}/agent", strobe.folder.text()));
    let mut agent = Process::start(
        "strobe-agent",
        &["--broker", &strobe.quic, "--token", &token, "--dir", &dir, "--instance", "db"],
    );
    receiver.wait_for("/ops", |message| message.fires("Loaded"));

    agent.kill();
    receiver.wait_for("/ops", |message| message.fires("Lost"));
    for name in ["Loaded", "Absent"] {
        wait_for_rule(&strobe, name, |it| {
            it["state"] == "unknown" && it["unknown_reason"] == "db is down"
        });
    }
    assert!(
        !receiver
            .messages("/ops")
            .iter()
            .any(|message| message.resolves("Loaded") || message.fires("Absent"))
    );

    strobe.command(&["hosts", "retire", "db"]).unwrap();
    receiver.wait_for("/ops", |message| message.resolves("Lost"));
    let ended = receiver.wait_for("/ops", |message| message.resolves("Loaded"));
    assert!(
        ended.alerts()[0]["annotations"]["resolution"].as_str().unwrap().contains("was retired")
    );
}

/// An alert on a recording of `up` must fire for the lost host itself, and one on a recorded count must
/// resolve with the recovery.
#[test]
fn alerts_on_recorded_series_fire_and_resolve_as_in_prometheus() {
    let rules = "groups:\n- name: g\n  interval: 200ms\n  rules:
  - {alert: Lost, expr: up == 0}
  - {record: 'service:up', expr: 'min by (job, instance) (up)'}
  - {record: 'workers:dead', expr: 'count(worker_ok == 0)'}
  - {alert: ServiceDown, expr: 'service:up == 0'}
  - {alert: WorkersDead, expr: 'workers:dead > 0'}
- name: form\n  interval: 200ms\n  rules:
  - {alert: FormDown, threshold: {metric: 'service:up', below: 1}}
  - {alert: FormDead, threshold: {metric: 'workers:dead', above: 0}}\n";
    let receiver = WebhookReceiver::start();
    let strobe = start("rule-recorded", rules, &receiver);
    let names = ["ServiceDown", "WorkersDead", "FormDown", "FormDead"];

    write(&strobe, "up", 0.0);
    write(&strobe, "worker_ok", 0.0);
    for name in names {
        receiver.wait_for("/ops", |message| message.fires(name));
    }
    write(&strobe, "up", 1.0);
    write(&strobe, "worker_ok", 1.0);
    for name in names {
        let ended = receiver.wait_for("/ops", |message| message.resolves(name));
        assert_eq!(ended.alerts()[0]["annotations"]["resolution"], Value::Null, "{name}");
    }
}

/// A rule with an unsupported function would fail in every round.
#[test]
fn a_rule_that_cannot_be_evaluated_is_refused_at_every_entry_point() {
    let yaml = "groups:\n- name: g\n  rules:\n  - alert: A\n    expr: start_timestamp(up)\n";
    let wanted = ":5:11: in the expression, the function start_timestamp() is not supported";
    let receiver = WebhookReceiver::start();
    let strobe = start("rule-unsupported", "groups: []", &receiver);
    let (path, dir) = (format!("{}/rules.yml", strobe.folder.text()), strobe.folder.text());
    std::fs::write(&path, yaml).unwrap();

    let post = |route: &str, body| {
        strobe.http.post_json(&format!("/api/strobe/v1/rules/{route}"), &body).text
    };
    let [http, quic] = [(); 2].map(|()| free_address());
    let up = ["up", "--no-agent", "--listen", &http, "--broker-listen", &quic];
    for refusal in [
        run("strobe", &["rules", "check", &path]).2,
        strobe.command(&["rules", "apply", "--yes", &path]).unwrap_err(),
        strobe.command(&["alerts", "reload"]).unwrap_err(),
        post("save", json!({ "name": "a.yml", "yaml": yaml })),
        post("compile", json!({ "yaml": yaml })),
        post("rehearse", json!({ "yaml": yaml })),
        run("strobe", &[&up[..], &["--dir", &format!("{dir}/second"), "--rules", &path]].concat())
            .2,
    ] {
        assert!(refusal.contains(wanted), "{refusal}");
    }
}

#[test]
fn failing_rules_templates_and_cycles_are_told() {
    let rules = "groups:\n- name: g\n  interval: 500ms\n  limit: 1\n  rules:
  - {alert: Many, expr: '{__name__=~\"heat|smoke\"}'}
  - {record: a, expr: b}
  - {record: b, expr: a}
  - {alert: Typo, expr: vector(1), annotations: {summary: '{{ humanize `x` }}'}}\n";
    let receiver = WebhookReceiver::start();
    let strobe = start("rule-trouble", rules, &receiver);
    write(&strobe, "heat", 1.0);
    write(&strobe, "smoke", 1.0);

    for (name, wanted) in [
        ("Typo", "error expanding template"),
        ("StrobeRuleCycle", "a reads b reads a"),
        ("StrobeRuleFailing", "Many is failing: 2 series exceed the group's limit of 1"),
    ] {
        let annotations =
            receiver.wait_for("/ops", |message| message.fires(name)).alerts()[0]["annotations"]
                .to_string();
        assert!(annotations.contains(wanted), "{annotations}");
    }

    std::fs::write(strobe.folder.path().join("rules.yml"), "groups: []").unwrap();
    strobe.command(&["alerts", "reload"]).unwrap();
    for name in ["Typo", "StrobeRuleCycle", "StrobeRuleFailing"] {
        receiver.wait_for("/ops", |message| message.resolves(name));
    }
}
