//! Receivers that hang or refuse, restarts in the middle of sending, and templates that fail: the message still
//! goes out, and the fault is shown.

use crate::alerts::receiver::{WebhookReceiver, WebhookReply};
use crate::alerts::support::{AlertingSetup, TestStrobe, now_ms, routing_to};
use serde_json::json;

#[test]
fn a_webhook_that_never_answers_is_bounded_shown_and_told() {
    let hook = WebhookReceiver::start();
    hook.reply("/hangs", WebhookReply::Never);
    let routing = "
route: {receiver: ops, group_by: [alertname], group_wait: 0s, group_interval: 200ms}
receivers:
- {name: ops, webhook_configs: [{url: HOOK/hangs, timeout: 2s, failing_after: 1s, fallback_receiver: spare}, {url: HOOK/works}]}
- {name: spare, webhook_configs: [{url: HOOK/spare}]}";
    let strobe = start("hangs", "", &routing.replace("HOOK", &hook.url()));
    strobe.http.fire(&[json!({ "alertname": "Slow" })]);
    hook.wait_for("/works", |message| message.fires("Slow"));

    // Nobody knows whether the first attempt has arrived.
    let second = hook.wait_for("/hangs", |message| message.json["strobe"]["mayBeRepeat"] == true);
    assert_eq!(
        second.headers["idempotency-key"],
        hook.messages("/hangs")[0].headers["idempotency-key"]
    );
    strobe.http.wait_for(CHANNELS, |all| all["channels"][0]["last"]["status"] == "unanswered");

    let copy = hook.wait_for("/spare", |message| message.fires("Slow"));
    assert!(copy.json["strobe"]["notices"].to_string().contains("ops/webhook/0"), "{copy:?}");
    hook.wait_for("/works", |message| message.fires("ChannelFailing"));
    assert_eq!(strobe.http.json(CHANNELS)["channels"][0]["is_failing"], true);
    assert!(hook.messages("/hangs").len() < 30, "attempts are spaced out");
}

#[test]
fn a_failing_channel_is_told_through_its_sibling_although_no_route_says_so() {
    let hook = WebhookReceiver::start();
    hook.reply("/gone", WebhookReply::Status(404));
    let routing = "
route:
  receiver: drop
  group_wait: 0s
  routes: [{matchers: [team=web], receiver: web}, {matchers: [team=db], receiver: db}]
receivers:
- {name: drop}
- {name: web, webhook_configs: [{url: HOOK/web}]}
- {name: db, webhook_configs: [{url: HOOK/gone}, {url: HOOK/db}]}";
    let strobe = start("stand-in", "", &routing.replace("HOOK", &hook.url()));
    strobe.http.fire(&[json!({ "alertname": "Slow", "team": "db" })]);

    let told = hook.wait_for("/db", |message| message.fires("ChannelFailing"));
    assert_eq!(told.json["commonLabels"]["channel"], "db/webhook/0");
    assert!(hook.messages("/web").is_empty());
}

#[test]
fn retries_survive_a_kill_and_keep_their_order() {
    let hook = WebhookReceiver::start();
    hook.reply("/ops", WebhookReply::Status(503));
    let mut strobe = start("retries", "", &routing_to(&hook.url()));
    let mut posted =
        json!([{ "labels": { "alertname": "Slow" }, "startsAt": "2020-01-01T00:00:00Z" }]);
    assert_eq!(strobe.http.post_json("/api/v2/alerts", &posted).status, 200);
    let refused = hook.wait_for("/ops", |message| message.fires("Slow"));
    strobe.http.wait_for(CHANNELS, |all| all["channels"][0]["last"]["status"] == "deferred");

    // The alert ends while its message still waits.
    posted[0]["endsAt"] = strobe_broker::api::moment(now_ms()).into();
    assert_eq!(strobe.http.post_json("/api/v2/alerts", &posted).status, 200);
    strobe.broker.kill();
    strobe.restart();
    hook.reply("/ops", WebhookReply::Status(200));

    hook.wait_for("/ops", |message| message.resolves("Slow"));
    let mut accepted = hook.messages("/ops");
    accepted.retain(|message| {
        message.reply == WebhookReply::Status(200)
            && message.json["groupLabels"]["alertname"] == "Slow"
    });
    assert_eq!(
        Vec::from_iter(accepted.iter().map(|message| &message.json["status"])),
        ["firing", "resolved"]
    );
    assert_eq!(accepted[0].headers["idempotency-key"], refused.headers["idempotency-key"]);
    assert!(strobe.command(&["alerts", "log"]).unwrap().contains("deferred"));
}

#[test]
fn a_kill_between_sending_and_noting_it_repeats_the_id_and_says_so() {
    let hook = WebhookReceiver::start();
    hook.reply("/ops", WebhookReply::Never);
    let mut strobe = start("repeat", "", &routing_to(&hook.url()));
    strobe.http.fire(&[json!({ "alertname": "Slow" })]);
    let first = hook.wait_for("/ops", |message| message.fires("Slow"));

    strobe.broker.kill();
    hook.reply("/ops", WebhookReply::Status(200));
    strobe.restart();

    let second = hook.wait_for("/ops", |message| message.reply == WebhookReply::Status(200));
    assert_eq!(
        [&first, &second].map(|message| &message.json["strobe"]["mayBeRepeat"]),
        [false, true]
    );
    assert_eq!(first.headers["idempotency-key"], second.headers["idempotency-key"]);
    assert_eq!(first.alerts(), second.alerts());
}

#[test]
fn templates_that_fail_still_send_the_alert_with_their_errors() {
    let hook = WebhookReceiver::start();
    let rules = r#"
groups:
- name: g
  interval: 1s
  rules:
  - alert: Broken
    expr: vector(1)
    labels: {owner: "<!channel> \"\r\nX-Injected: 1"}
    annotations: {summary: '{{ query "missing" | first | value }}'}"#;
    let routing = r#"
route: {receiver: ops, group_by: [alertname, owner], group_wait: 0s}
receivers:
- name: ops
  webhook_configs: [{url: HOOK/ops}]
  slack_configs: [{api_url: HOOK/slack, text: '{{ template "not.defined" . }}'}]"#;
    let _strobe = start("templates", rules, &routing.replace("HOOK", &hook.url()));

    let message = hook.wait_for("/ops", |message| message.fires("Broken"));
    assert!(
        message.json["commonAnnotations"]["summary"]
            .to_string()
            .contains("error expanding template")
    );
    assert_eq!(message.json["commonLabels"]["owner"], "<!channel> \"\r\nX-Injected: 1");

    let chat = hook.wait_for("/slack", |message| message.json.to_string().contains("Broken"));
    let text = chat.json.to_string();
    assert!(text.contains("not.defined") && text.contains("error expanding template"), "{text}");
    assert!(text.contains("&lt;!channel&gt;") && !text.contains("<!channel>"), "{text}");
    assert!(!chat.headers.contains_key("x-injected"));
}

fn start(name: &str, rules: &str, routing: &str) -> TestStrobe {
    TestStrobe::start(name, AlertingSetup { rules, routing, args: &[] })
}

const CHANNELS: &str = "/api/strobe/v1/channels";
