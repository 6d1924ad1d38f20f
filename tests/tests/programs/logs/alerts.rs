//! Alerts on logs: from a line to a webhook, Loki's rule files and ruler API, label rights, and a failover.

use crate::access::client::{HttpClient, now_ms, until_available};
use crate::access::support::{StrobeSetup, TestStrobe};
use crate::alerts::receiver::WebhookReceiver;
use crate::logs::harness::{Server, numbered};
use serde_json::{Value, json};
use strobe_tests::{Folder, wait};

#[test]
fn a_line_in_a_file_reaches_a_webhook_with_its_text_and_a_link() {
    let folder = Folder::new("log-alerts-file");
    let server = Server::start(&folder, &["--default-rules=false"]);
    let http = &HttpClient::new(&server.http);
    let receiver = WebhookReceiver::start();
    route_to(&server, &receiver, None);
    save_rule(http, &json!({ "alert": "Panic", "keyword": { "contains": "panic" } }));
    save_rule(
        http,
        &json!({ "alert": "Secret", "keyword": { "contains": "password=" }, "log_lines": 0 }),
    );

    let agent = server.agent(&folder, "web1", &[]);
    agent.append(
        "shop.log",
        &["fine".to_owned(), "panic: <b>boom</b>".to_owned(), "password=1".to_owned()],
    );
    let message = receiver.wait_for("/", |message| message.fires("Panic"));
    let alert = &message.alerts()[0];
    assert_eq!(
        alert["labels"],
        json!({ "alertname": "Panic", "instance": "web1", "service_name": "shop" })
    );
    assert!(annotation(alert, "log_lines").ends_with("Z panic: <b>boom</b>"), "{alert}");

    // The link's own query and range find the line.
    let link = annotation(alert, "logs_url").split_once("/#/logs?q=").unwrap().1;
    let range = link.replace("&from=", "&start=").replace("&to=", "000000&end=");
    let found = server.loki("query_range", &format!("query={range}000000"));
    assert_eq!(found["data"]["result"][0]["values"][0][1], "panic: <b>boom</b>");

    let secret = receiver.wait_for("/", |message| message.fires("Secret"));
    assert!(!secret.json.to_string().contains("password=1"), "{secret:?}");

    // This line is long out of the rule's window when it arrives.
    push(http, &json!({ "service_name": "late" }), 20 * 60_000, "panic long ago");
    let late = receiver.wait_for("/", |it| it.json["commonLabels"]["service_name"] == "late");
    assert!(annotation(&late.alerts()[0], "log_lines").ends_with("panic long ago"), "{late:?}");
}

#[test]
fn a_new_pattern_and_a_surge_reach_a_webhook_with_their_lines() {
    let folder = Folder::new("log-alerts-patterns");
    let flags = [
        "--default-rules=false",
        "--evaluation-interval=1s",
        "--set=broker.logs.pattern_learning=1ms",
    ];
    let server = Server::start(&folder, &flags);
    let http = &HttpClient::new(&server.http);
    let receiver = WebhookReceiver::start();
    route_to(&server, &receiver, Some("0s"));
    save_rule(http, &json!({ "alert": "New", "new_pattern": {} }));
    let anomaly = json!({ "where": { "team": "web" }, "within": "30s", "based_on": "30s" });
    save_rule(http, &json!({ "alert": "Surge", "pattern_anomaly": anomaly }));

    let agent = server.agent(&folder, "web1", &["--labels", "team=web"]);
    agent.append("shop.log", &numbered(0..3));
    let counted = "sum(strobe_log_pattern_lines_total)";
    wait("the service is known", || server.metric(counted) == Some(3));
    let error = "ERROR cannot open the cart 4711: connection refused";
    agent.append("shop.log", &[error.to_owned(), "request 9 was served".to_owned()]);

    let message = receiver.wait_for("/", |message| message.fires("New"));
    let alert = &message.alerts()[0];
    for (name, value) in
        [("service_name", "shop"), ("instance", "web1"), ("team", "web"), ("level", "error")]
    {
        assert_eq!(alert["labels"][name], value, "{alert}");
    }
    assert!(
        alert["labels"]["pattern"].as_str().unwrap().contains("cannot open the cart <_>"),
        "{alert}"
    );
    assert_eq!(
        annotation(alert, "log_lines").split_once(' ').map(|it| it.1),
        Some(error),
        "{alert}"
    );

    // A service without `based_on` of history cannot surge.
    let past = "count(strobe_log_pattern_lines_total offset 30s)";
    wait("the service has a history", || server.metric(past).is_some());
    agent.append("shop.log", &numbered(100..600));
    let message = receiver.wait_for("/", |message| message.fires("Surge"));
    let alert = &message.alerts()[0];
    assert_eq!(alert["labels"]["pattern"], "request <_> was served", "{alert}");
    assert_eq!(alert["labels"]["team"], "web", "{alert}");
    assert!(annotation(alert, "log_lines").ends_with("request 599 was served"), "{alert}");
}

#[test]
fn a_directory_of_lokis_ruler_is_loaded_and_its_api_edits_groups() {
    let folder = Folder::new("log-alerts-ruler");
    let tenant = folder.path().join("rules/fake");
    std::fs::create_dir_all(&tenant).unwrap();
    std::fs::write(tenant.join("shop.yaml"), LOKI_RULES).unwrap();
    let server =
        Server::start(&folder, &["--rules", folder.path().join("rules").to_str().unwrap()]);
    let http = &HttpClient::new(&server.http);
    push(http, &json!({ "app": "shop" }), 0, "status=500");
    push(http, &json!({ "app": "shop" }), 0, "status=200");

    wait("the recorded series", || server.metric("app:lines:count5m") == Some(2));
    let alerts =
        http.wait_for("/prometheus/api/v1/alerts", |it| it["data"]["alerts"][0].is_object());
    assert_eq!(alerts["data"]["alerts"][0]["annotations"]["summary"], "shop: 50%");
    let groups = http.json("/prometheus/api/v1/rules")["data"]["groups"].clone();
    assert_eq!(
        Vec::from_iter(groups.as_array().unwrap().iter().map(|it| &it["file"])),
        ["shop.yaml"]
    );

    let send = |request: &str, body: &str| {
        http.send(request, &["Content-Type: application/yaml"], body.as_bytes())
    };
    let group =
        "name: my group\nrules: [{alert: Silent, expr: 'absent_over_time({app=\"cron\"}[1h])'}]";
    assert_eq!(send("POST /loki/api/v1/rules/team%20a", group).status, 202);
    assert_eq!(send("POST /loki/api/v1/rules/team%20a", &group.replace("1h", "")).status, 400);
    assert_eq!(send("POST /loki/api/v1/rules/shop.yaml", group).status, 422);
    let one = http.get("/api/prom/rules/team%20a/my%20group").text;
    assert!(one.starts_with("name: 'my group'\nrules:\n  - alert: Silent\n"), "{one}");
    let all = http.get("/loki/api/v1/rules").text;
    assert!(all.contains("'shop.yaml':\n") && all.contains("'team a':\n"), "{all}");
    http.wait_for("/api/v2/alerts", |alerts| alerts.to_string().contains("Silent"));

    assert_eq!(send("DELETE /loki/api/v1/rules/team%20a/my%20group", "").status, 202);
    assert_eq!(send("DELETE /loki/api/v1/rules/team%20a", "").status, 404);
    http.wait_for("/api/v2/alerts", |alerts| !alerts.to_string().contains("Silent"));
}

#[test]
fn an_expression_of_both_languages_is_logql_only_in_a_file_that_is_declared_lokis() {
    let folder = Folder::new("log-alerts-language");
    let rules =
        r#"groups: [{name: g, rules: [{alert: A, expr: 'absent_over_time({job="a"}[5m])'}]}]"#;
    let [old, new] =
        ["old.yml", "new.yml"].map(|name| folder.path().join(name).display().to_string());
    std::fs::write(&old, rules).unwrap();
    std::fs::write(&new, rules).unwrap();
    let server = Server::start(&folder, &["--rules", &old, "--loki-rules", &new]);

    let mut apply = std::process::Command::new(crate::logs::harness::program_path("strobe"));
    apply.args(["rules", "apply", "--loki", "--name", "applied", &old, "--dir"]).arg(&server.dir);
    assert!(apply.output().unwrap().status.success());

    let http = &HttpClient::new(&server.http);
    http.wait_for("/api/v1/rules", |all| all.to_string().contains("old.yml"));
    let lokis = http.get("/loki/api/v1/rules").text;
    assert!(
        lokis.contains("new.yml") && lokis.contains("applied") && !lokis.contains("old.yml"),
        "{lokis}"
    );
    assert!(server.program.output().contains("is evaluated as PromQL"));
}

#[test]
fn a_scope_hides_the_lines_of_an_alert_a_rehearsal_and_a_notification() {
    let strobe = TestStrobe::start_with("log-alerts-rights", &StrobeSetup::default());
    let admin = &strobe.with_key(&strobe.create_key("admin", "administrator", ""));
    let shop = &strobe.with_key(&strobe.create_key("shop", "operator", r#"{team="shop"}"#));
    let receiver = WebhookReceiver::start();
    let settings = json!({ "url": receiver.url() + "/" });
    let channel = json!({ "name": "hook", "kind": "webhook", "settings": settings });
    until_available(|| admin.post_json("channels/add", &channel));
    let keyword = json!({ "contains": "panic", "by": [] });
    let yaml = save_rule(
        admin,
        &json!({ "alert": "Panic", "keyword": keyword, "labels": { "team": "shop" } }),
    );
    push(admin, &json!({ "team": "bank" }), 0, "panic at the bank");

    let alerts = shop.wait_for("/api/v2/alerts", |alerts| alerts.to_string().contains("Panic"));
    let mut alerts = alerts.as_array().unwrap().iter();
    let alert = alerts.find(|alert| alert["labels"]["alertname"] == "Panic").unwrap();
    let lines = format!("alerts/lines?fingerprint={}", alert["fingerprint"].as_str().unwrap());
    assert_eq!(admin.json(&lines)["excerpt"]["lines"][0]["text"], "panic at the bank");
    assert_eq!(shop.json(&lines)["excerpt"]["lines"], json!([]));

    let firings = |http: &HttpClient| {
        let report = http.post_json("rules/rehearse", &json!({ "yaml": yaml, "over": "5m" }));
        report.json()["rules"][0]["firing_count"].clone()
    };
    wait("a step of the rehearsal follows the line", || firings(admin) == 1);
    assert_eq!(firings(shop), 0);
    assert_eq!(shop.get("/loki/api/v1/rules").status, 403);

    // The alert is labelled for the shop, so its notification must not quote the bank.
    let message = receiver.wait_for("/", |message| message.fires("Panic"));
    assert!(
        annotation(&message.alerts()[0], "log_lines").starts_with("[no line is"),
        "{message:?}"
    );
    push(admin, &json!({ "team": "bank" }), 0, "fatal at the bank");
    push(admin, &json!({ "team": "shop" }), 0, "fatal at the shop");
    let keyword = json!({ "contains": "fatal", "by": [] });
    save_rule(
        admin,
        &json!({ "alert": "Fatal", "keyword": keyword, "labels": { "team": "shop" } }),
    );
    let message = receiver.wait_for("/", |message| message.fires("Fatal")).json.to_string();
    assert!(message.contains("fatal at the shop") && !message.contains("at the bank"), "{message}");

    // Only an account without a scope may write a rule, and a writer reads nothing.
    let file = json!({ "name": "own.yml", "yaml": yaml });
    assert_eq!(shop.post_json("rules/save", &file).status, 403);
    let writer = &strobe.with_key(&strobe.create_key("writer", "writer", ""));
    assert_eq!(writer.get(&lines).status, 403);
    assert_eq!(writer.post_json("rules/rehearse", &json!({ "yaml": yaml })).status, 403);
}

#[test]
fn the_next_leader_keeps_an_alert_whose_lines_have_gone_with_the_last() {
    // A copy would keep the lines.
    let args = ["--default-rules=false", "--set", "broker.copies=1"];
    let mut all = TestStrobe::start_cluster("log-alerts-cluster", &args);
    let key = all[0].create_key("admin", "administrator", "");
    let clients = all.each_ref().map(|strobe| strobe.with_key(&key));
    let receiver = WebhookReceiver::start();
    let channel =
        json!({ "name": "hook", "kind": "webhook", "settings": { "url": receiver.url() + "/" } });
    until_available(|| clients[0].post_json("channels/add", &channel));
    push(&clients[0], &json!({ "service_name": "first" }), 0, "panic at 1, and a heartbeat");
    save_rule(&clients[1], &json!({ "alert": "Panic", "keyword": { "contains": "panic" } }));
    save_rule(
        &clients[1],
        &json!({ "alert": "Silent", "absence": { "contains": "heartbeat", "within": "1h" } }),
    );
    receiver.wait_for("/", |message| message.fires("Panic"));

    // A member that is down does not stop further rules.
    all[0].broker.kill();
    save_rule(&clients[1], &json!({ "alert": "Fatal", "keyword": { "contains": "fatal" } }));
    push(&clients[2], &json!({ "service_name": "third" }), 0, "fatal at 3");
    let message = receiver.wait_for("/", |message| message.fires("Fatal"));
    assert!(annotation(&message.alerts()[0], "log_lines").ends_with("fatal at 3"), "{message:?}");

    let states = |list: &Value| {
        let groups = list["groups"].as_array().into_iter().flatten();
        let rules = groups.map(|group| &group["rules"][0]).filter(|rule| rule["unknown"] == 1);
        Vec::from_iter(rules.map(|rule| rule["name"].to_string())).join(" ")
    };
    clients[1].wait_for("rules", |list| states(list) == r#""Panic" "Silent""#);
    let firing = clients[1].wait_for("/api/v2/alerts", Value::is_array).to_string();
    assert!(firing.contains("Panic") && !firing.contains("Silent"), "{firing}");
}

/// Saves a rule as the form does, and returns its file.
pub(super) fn save_rule(http: &HttpClient, rule: &Value) -> Value {
    let compiled =
        until_available(|| http.post_json("rules/compile", &json!({ "rule": rule }))).json();
    let file = json!({ "name": compiled["file"], "yaml": compiled["yaml"] });
    until_available(|| http.post_json("rules/save", &file));
    let name = &rule["alert"];
    http.wait_for("rules", |list| {
        let mut groups = list["groups"].as_array().into_iter().flatten();
        groups.any(|group| group["name"] == *name && !group["last_evaluation_ms"].is_null())
    });
    compiled["yaml"].clone()
}

pub(super) fn push(http: &HttpClient, stream: &Value, age_ms: i64, line: &str) {
    let values = [[((now_ms() - age_ms) * 1_000_000).to_string(), line.to_owned()]];
    let body = json!({ "streams": [{ "stream": stream, "values": values }] });
    until_available(|| http.post_json("/loki/api/v1/push", &body));
}

pub(super) fn route_to(server: &Server, receiver: &WebhookReceiver, group_wait: Option<&str>) {
    let mut route = json!({ "receiver": "hook", "group_by": ["..."] });
    if let Some(wait) = group_wait {
        route["group_wait"] = wait.into();
    }
    let hook = json!({ "name": "hook", "webhook_configs": [{ "url": receiver.url() + "/" }] });
    let routing = server.dir.with_file_name("alertmanager.yml");
    std::fs::write(&routing, json!({ "route": route, "receivers": [hook] }).to_string()).unwrap();

    let mut apply = std::process::Command::new(crate::logs::harness::program_path("strobe"));
    let output = apply.args(["alerts", "apply", "--dir"]).arg(&server.dir).arg(routing).output();
    assert!(output.unwrap().status.success());
}

fn annotation<'a>(alert: &'a Value, name: &str) -> &'a str {
    alert["annotations"][name].as_str().unwrap_or_default()
}

const LOKI_RULES: &str = r#"
groups:
  - name: shop
    interval: 1s
    rules:
      - record: app:lines:count5m
        expr: sum by (app) (count_over_time({app="shop"}[5m]))
      - alert: ManyErrors
        expr: |
          sum(rate({app="shop"} | logfmt | status >= 500 [5m])) by (app)
            /
          sum(rate({app="shop"}[5m])) by (app)
            == 0.5
        annotations:
          summary: '{{ $labels.app }}: {{ $value | humanizePercentage }}'
"#;
