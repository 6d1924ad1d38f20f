//! What receivers and clients get of resolutions, markup, and the additions of current Alertmanager.

use crate::alerts::receiver::WebhookReceiver;
use crate::alerts::support::{AlertingSetup, TestStrobe, until_available};
use serde_json::{Value, json};

/// An alert pages somebody, is silenced and recovers. Without the resolution, its incident stays open for good.
#[test]
fn a_silenced_alert_resolves_in_pagerduty_after_a_restart() {
    let hook = WebhookReceiver::start();
    let routing = ROUTING.replace("HOOK", &hook.url());
    let setup = AlertingSetup { routing: &routing, ..AlertingSetup::default() };
    let mut strobe = TestStrobe::start("silenced-resolution", setup);
    let labels = json!({"alertname": "Down", "team": "db"});
    strobe.http.fire(std::slice::from_ref(&labels));

    let opened = hook.wait_for("/pager", |event| event.json["event_action"] == "trigger").json;
    let details = &opened["payload"]["custom_details"];
    assert_eq!(details["firing"][0]["labels"], labels);
    assert_eq!([&details["num_firing"], &details["resolved"]], [&json!(1), &json!([])]);
    assert_eq!(details["owner"], "team db");

    let silence = json!({
        "matchers": [{"name": "team", "value": "db"}], "annotations": {"ticket": "7"}, "createdBy": "a",
        "comment": "b", "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z",
    });
    strobe.http.post_json("/api/v2/silences", &silence).json();
    strobe.broker.kill();
    strobe.restart();
    assert_eq!(strobe.http.json("/api/v2/silences")[0]["annotations"], silence["annotations"]);

    let ended = json!([{"labels": labels, "endsAt": "2020-01-01T00:00:00Z"}]);
    until_available(|| strobe.http.post_json("/api/v2/alerts", &ended));
    let closed = hook.wait_for("/pager", |event| event.json["event_action"] == "resolve").json;
    assert_eq!(closed["dedup_key"], opened["dedup_key"]);
}

/// Escaping gives a command in backticks look-alike characters in Slack, so that it cannot be pasted.
#[test]
fn a_rule_keeps_its_markup_and_a_posted_alert_does_not() {
    let hook = WebhookReceiver::start();
    let routing = ROUTING.replace("HOOK", &hook.url());
    let strobe =
        TestStrobe::start("markup", AlertingSetup { rules: RULES, routing: &routing, args: &[] });
    let posted =
        json!([{"labels": {"alertname": "Posted"}, "annotations": {"action": "<!here> `ls`"}}]);
    strobe.http.post_json("/api/v2/alerts", &posted);

    for (name, expected) in
        [("Own", "<!here> `ls *` on &lt;!channel&gt;"), ("Posted", "&lt;!here&gt; ˋlsˋ")]
    {
        let message = hook.wait_for("/chat", |message| message.json.to_string().contains(name));
        let text = message.json["attachments"][0]["text"].to_string();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn webhooks_and_the_api_have_route_labels_and_receiver_labels() {
    let hook = WebhookReceiver::start();
    let routing = ROUTING.replace("HOOK", &hook.url());
    let setup = AlertingSetup { routing: &routing, ..AlertingSetup::default() };
    let strobe = TestStrobe::start("route-labels", setup);
    strobe.http.fire(&[
        json!({"alertname": "Down", "team": "db", "port": "5432"}),
        json!({"alertname": "Down", "team": "db", "port": "5433"}),
        json!({"alertname": "Other"}),
    ]);

    let message = hook.wait_for("/plain", |message| message.alerts().len() == 2).json;
    assert_eq!(message["notification_reason"], "first notification");
    assert_eq!(message["routeLabels"], json!({"owner": "team db"}));
    assert_eq!(
        hook.wait_for("/payload", |_| true).json,
        json!({"db": {"count": 1, "ports": [5432], "absent": null, "text": "Down is firing"}})
    );

    let list = |path: &str| strobe.http.json(&format!("/api/v2/{path}"));
    let groups = list("alerts/groups?receiver_matchers=tier%3Dnight");
    assert_eq!(count(&groups), 1);
    assert_eq!(groups[0]["routeLabels"], message["routeLabels"]);
    assert_eq!(count(&list("alerts?receiver_matchers=tier%3Dnight")), 2);
    assert_eq!(
        count(&list("alerts?receiver_matchers=tier%3Dnight&receiver_matchers=name%3Dchat")),
        0
    );
    assert_eq!(
        list("receivers?receiver_matchers=tier!%3Dnight"),
        json!([{"name": "chat", "labels": {"name": "chat"}}])
    );
    assert_eq!(strobe.http.get("/api/v2/alerts?receiver_matchers=a%3D~(").status, 400);
}

fn count(list: &Value) -> usize {
    list.as_array().expect("a list").len()
}

const RULES: &str = "
groups:
- name: g
  interval: 1s
  rules:
  - alert: Own
    expr: label_replace(vector(1), 'x', '<!channel>', '', '')
    annotations: {action: '<!here> `ls *` on {{ $labels.x }}'}";
const ROUTING: &str = "
route:
  receiver: chat
  group_by: [alertname]
  group_wait: 0s
  group_interval: 200ms
  labels: {owner: 'team {{ .CommonLabels.team }}'}
  routes: [{matchers: [team=db], receiver: db}]
receivers:
- {name: chat, slack_configs: [{api_url: HOOK/chat}]}
- name: db
  labels: {tier: night}
  pagerduty_configs: [{url: HOOK/pager, routing_key: key, details: {owner: '{{ routeLabels `owner` }}'}}]
  webhook_configs:
  - url: HOOK/plain
  - url: HOOK/payload
    max_alerts: 1
    payload:
      '{{ .CommonLabels.team }}':
        count: '{{ len .Alerts }}'
        ports: '[{{ range .Alerts }}{{ .Labels.port }}, {{ end }}]'
        absent: '{{ .CommonLabels.absent }}'
        text: '{{ .GroupLabels.alertname }} is {{ .Status }}'";
