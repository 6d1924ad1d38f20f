//! The presets against mocks: what they send, their limits, and the errors that hide behind a status of 200.

use super::fixture::{NOW_MS, SendFixture, alert, assert_has, assert_outcome};
use super::mock_service::{MockService, OK};
use crate::notify::test_notification;
use serde_json::json;
use strobe_rules::notification::DeliveryOutcome;
use strobe_rules::notification::DeliveryStatus::{Deferred, Delivered, Rejected};

/// Sends through a preset whose URL is that of `service`.
fn send(
    fixture: &mut SendFixture,
    service: &MockService,
    preset: &str,
    more_keys: &str,
) -> DeliveryOutcome {
    let (_, keys, _) = PRESETS.iter().find(|(name, ..)| *name == preset).unwrap();
    assert!(keys.contains("url: MOCK"));
    let keys = format!("{}, {more_keys}", keys.replace("MOCK", &service.url));
    fixture.send(preset.split(' ').next().unwrap(), &keys)
}

#[test]
fn every_preset_says_what_where_and_what_to_do() {
    let service = MockService::start(&[ACCEPTED]);
    for (preset, _, target) in PRESETS {
        let mut fixture = SendFixture::new();
        fixture.notification.may_be_repeat = true;
        assert_eq!(send(&mut fixture, &service, preset, "").answer, "HTTP 200 OK");

        let request = service.next();
        assert_eq!(request.target(), format!("POST {target}"));
        let text = request.body.replace("%20", " ");
        for part in ["DiskFull on db-1", "Delete old logs", "may be a repeat"] {
            assert_has(&text, part);
        }
        assert_eq!(text.contains("acktoken"), preset != "pagerduty 1", "{preset}");

        fixture.notification =
            test_notification(&fixture.notification.channel, "7".to_owned(), NOW_MS);
        assert_outcome(&send(&mut fixture, &service, preset, ""), Delivered, "");
        assert_has(&service.next().body.replace("%20", " "), "No action is needed");
    }
}

#[test]
fn every_preset_has_the_newest_log_line_and_the_link_to_all() {
    let service = MockService::start(&[ACCEPTED]);
    for (preset, ..) in PRESETS {
        let mut fixture = SendFixture::new();
        let lines = format!("{}\n", "\"*<".repeat(160)).repeat(19) + "newestline";
        let annotations = &mut fixture.notification.alerts[0].annotations;
        annotations.set("log_lines", &lines);
        annotations.set("logs_url", "https://strobe.example.org/#/logs?q=logsquery");
        assert_eq!(send(&mut fixture, &service, preset, "").answer, "HTTP 200 OK");

        let body = service.next().body;
        assert!(body.contains("newestline") && body.contains("logsquery"), "{preset}: {body}");
    }
}

#[test]
fn a_storm_fits_each_service_and_keeps_its_links() {
    let (service, mut fixture) = (MockService::start(&[OK]), SendFixture::new());
    fixture.notification.alerts = (0..300).map(|index| alert(&format!("db-{index}"))).collect();
    for (index, alert) in fixture.notification.alerts.iter_mut().enumerate() {
        alert.annotations.set("description", &format!("{index}{}", "\"*<".repeat(700)));
    }
    for (preset, pointer, chars_max) in [
        ("slack", "/attachments/0/text", 40_000),
        ("discord", "/embeds/0/description", 4096),
        ("telegram", "/text", 4096),
        ("opsgenie", "/description", 15_000),
        ("ntfy", "", 4096),
        ("mattermost", "/attachments/0/text", 16_383),
        ("rocketchat", "/attachments/0/text", 40_000),
        ("webex", "/markdown", 7439),
        ("victorops", "/state_message", 20_480),
        ("msteams", "", 28_000),
        ("msteamsv2", "", 28_000),
        ("pagerduty", "", 512_000),
    ] {
        send(&mut fixture, &service, preset, "");
        let request = service.next();
        let message = request.json();
        let text = message.pointer(pointer).unwrap().as_str().unwrap_or(&request.body);
        assert!(text.chars().count() <= chars_max, "{preset}: {}", text.len());
        assert_has(text, "Not shown: 29");
        assert_has(text, "acktoken");
    }
}

#[test]
fn each_service_has_its_own_way_to_refuse() {
    for (preset, answer, status) in [
        ("slack app", r#"200 OK|{"ok":false,"error":"channel_not_found"}"#, Rejected),
        ("msteams", "200 OK|Microsoft Teams endpoint returned HTTP error 429", Deferred),
        ("sms vonage", r#"200 OK|{"messages":[{"status":"0"},{"status":"1"}]}"#, Deferred),
        ("sms vonage", r#"200 OK|{"messages":[{"status":"4"}]}"#, Rejected),
        ("rocketchat", r#"200 OK|{"success":false,"error":"invalid-channel"}"#, Rejected),
        ("pagerduty 1", "403 Forbidden|slow down", Deferred),
        ("http", "200 OK|ERR no credit", Rejected),
    ] {
        let outcome = send(&mut SendFixture::new(), &MockService::start(&[answer]), preset, "");
        assert_outcome(&outcome, status, answer.split('|').nth(1).unwrap());
    }
    assert_outcome(&SendFixture::new().send("sns", ""), Rejected, "does not support sns");
}

#[test]
fn no_chat_gets_a_labels_emphasis() {
    let (service, mut fixture) = (MockService::start(&[ACCEPTED]), SendFixture::new());
    fixture.notification.alerts = vec![alert("*bold* _slanted_ `code` @all")];
    for (preset, key) in [
        ("slack", "text"),
        ("discord", "message"),
        ("msteamsv2", "text"),
        ("telegram", "parse_mode: Markdown, message"),
        ("telegram", "parse_mode: MarkdownV2, message"),
        ("mattermost", "text"),
        ("rocketchat", "text"),
        ("webex", "message"),
    ] {
        let keys = [key, ": '{{ .CommonLabels.host }} {{ .DefaultText }}'"].concat();
        send(&mut fixture, &service, preset, &keys);
        let body = service.next().body;
        assert_has(&body, "slanted");
        for markup in ["*bold*", "_slanted_", "`code`", "@all"] {
            assert!(!body.contains(markup), "{preset}: {body}");
        }
    }
}

#[test]
fn mattermost_and_rocketchat_get_their_own_keys() {
    let (service, mut fixture) = (MockService::start(&[ACCEPTED]), SendFixture::new());
    let keys = "text: above, attachments: [{text: '{{ .Status }}'}], props: {card: more},
        priority: {priority: Important, requested_ack: true, persistent_notifications: true}";
    send(&mut fixture, &service, "mattermost", keys);
    let expected = json!({
        "username": "Strobe", "text": "above", "attachments": [{"text": "firing"}],
        "props": {"card": "more"}, "priority": {"priority": "important", "requested_ack": true},
    });
    assert_eq!(service.next().json(), expected);

    send(&mut fixture, &service, "rocketchat", "channel: ops, actions: [{text: Go}]");
    let request = service.next();
    assert_has(&request.head, "x-auth-token: t\r\n");
    assert_has(&request.head, "x-user-id: i\r\n");
    assert_eq!(request.json()["channel"], "ops");
    assert_eq!(
        request.json()["attachments"][0]["actions"],
        json!([{"type": "button", "text": "Go"}])
    );
}

#[test]
fn incidentio_gets_the_alerts_that_fit_and_the_number_of_the_others() {
    let (service, mut fixture) = (MockService::start(&[OK]), SendFixture::new());
    fixture.notification.alerts = (0..2000).map(|index| alert(&format!("db-{index}"))).collect();
    let keys = format!("url: {}, alert_source_token: t", service.url);
    assert_outcome(&fixture.send("incidentio", &keys), Delivered, "200");

    let request = service.next();
    assert_has(&request.head, "authorization: Bearer t\r\n");
    assert!(request.body.len() <= 512 << 10);
    let message = request.json();
    assert_eq!([&message["version"], &message["truncatedAlerts"]], [&json!("1"), &json!(1000)]);
}

#[test]
fn wechat_keeps_its_token_until_it_is_refused_and_never_logs_it() {
    let service = MockService::start(&[
        r#"200 OK|{"access_token":"first"}"#,
        r#"200 OK|{"errcode":0}"#,
        r#"200 OK|{"errcode":42001}"#,
        r#"200 OK|{"access_token":"second"}"#,
        r#"200 OK|{"errcode":-1,"errmsg":"busy second"}"#,
    ]);
    let keys = format!("api_url: {}, corp_id: c, api_secret: s, to_party: 2", service.url);
    assert_outcome(&SendFixture::new().send("wechat", &keys), Delivered, "200");
    assert_outcome(&SendFixture::new().send("wechat", &keys), Deferred, "busy ***");

    let requests = [(); 5].map(|()| service.next());
    assert_has(&requests[1].body, "DiskFull on db-1");
    let login = "GET /gettoken?corpid=c&corpsecret=s";
    let [first, second] =
        ["first", "second"].map(|it| format!("POST /message/send?access_token={it}"));
    assert_eq!(requests.map(|it| it.target().to_owned()), [login, &first, &first, login, &second]);
}

#[test]
fn telegram_gets_plain_text_when_it_refuses_the_markup() {
    let refusal = r#"400 Bad|{"description":"Bad Request: can't parse entities"}"#;
    let service =
        MockService::start(&[refusal, ACCEPTED, r#"429 Slow|{"parameters":{"retry_after":3}}"#]);
    let mut fixture = SendFixture::new();
    let outcome =
        send(&mut fixture, &service, "telegram", "parse_mode: Markdown, message: '*open'");
    assert_outcome(&outcome, Delivered, "can't parse entities");
    assert_eq!(service.next().json()["text"], "*open");

    let second = service.next();
    assert_has(&second.body, "DiskFull on db-1");
    assert!(second.json()["parse_mode"].is_null());
    assert_eq!(send(&mut fixture, &service, "telegram", "").retry_after_ms, Some(3000));
}

#[test]
fn pagerduty_gets_an_event_that_it_accepts_whatever_the_labels_are() {
    let service = MockService::start(&[OK]);
    let keys = "severity: '{{ .CommonLabels.host }}', description: '{{ .CommonLabels.absent }}'";
    send(&mut SendFixture::new(), &service, "pagerduty", keys);
    let payload = &service.next().json()["payload"];
    assert_eq!(payload["severity"], "error");
    assert_eq!(payload["summary"], "[FIRING:1] DiskFull on db-1: /var is 93% full");
}

#[test]
fn sms_providers_get_their_login_and_form_of_number() {
    let service = MockService::start(&[ACCEPTED]);
    for (preset, number) in
        [("sms twilio", "To=%2B12025550100"), ("sms vonage", "to=12025550100&type=text")]
    {
        send(&mut SendFixture::new(), &service, preset, "");
        let request = service.next();
        assert_has(&request.head, "authorization: Basic QUMxOnM=");
        assert_has(&request.body, number);
    }
}

#[test]
fn a_label_stays_one_value_in_a_gateways_request() {
    let (service, mut fixture) = (MockService::start(&[OK]), SendFixture::new());
    let host = "a&b=\"c\"\r\nX: y";
    fixture.notification.alerts = vec![alert(host)];
    let mut send = |keys: &str| {
        let keys = keys.replace("HOST", "'{{ .CommonLabels.host }}'");
        assert_outcome(
            &fixture.send("http", &format!("url: '{}/?k=é <', {keys}", service.url)),
            Delivered,
            "",
        );
        service.next()
    };

    let request = send("method: GET, query: {text: HOST}, headers: {Title: HOST}");
    assert_eq!(request.target(), "GET /?k=%C3%A9%20%3C&text=a%26b%3D%22c%22%0D%0AX%3A%20y");
    assert_has(&request.head, "title: a&b=\"c\"  X: y\r\n");

    let request = send("json: {to: [HOST], count: 1, group: '{{ toJson .GroupLabels }}'}");
    assert_eq!(
        request.json(),
        json!({"to": [host], "count": 1, "group": {"alertname": "DiskFull"}})
    );

    let request = send("body: '{{ .Absent }}'");
    assert_has(&request.body, "[FIRING:1] DiskFull");
    assert_has(&request.body, "no field .Absent");
}

const ACCEPTED: &str = r#"200 OK|{"ok":true,"success":true,"messages":[{"status":"0"}]}"#;

/// The kind and a variant of it, its keys, and the path that it posts to.
const PRESETS: [(&str, &str, &str); 18] = [
    ("mattermost", "webhook_url: MOCK/hook", "/hook"),
    ("rocketchat", "api_url: MOCK, token: t, token_id: i", "/api/v1/chat.postMessage"),
    ("webex", "api_url: MOCK/messages, room_id: r, http_config: {bearer_token: t}", "/messages"),
    ("victorops", "api_url: MOCK/alert, api_key: k, routing_key: a/b", "/alert/k/a%2Fb"),
    ("slack", "api_url: MOCK/hook", "/hook"),
    ("slack app", "app_url: MOCK/chat.postMessage, app_token: t", "/chat.postMessage"),
    ("msteams", "webhook_url: MOCK/hook", "/hook"),
    ("msteamsv2", "webhook_url: MOCK/hook", "/hook"),
    ("discord", "webhook_url: MOCK/hook", "/hook"),
    ("telegram", "api_url: MOCK, bot_token: '1:t', chat_id: -5", "/bot1:t/sendMessage"),
    ("ntfy", "api_url: MOCK, topic: t", "/"),
    ("pushover", "api_url: MOCK/messages, token: t, user_key: u", "/messages"),
    ("opsgenie", "api_url: MOCK, api_key: k", "/v2/alerts"),
    ("pagerduty", "url: MOCK/v2/enqueue, routing_key: k", "/v2/enqueue"),
    (
        "pagerduty 1",
        "url: MOCK/v2/enqueue, service_key: k",
        "/generic/2010-04-15/create_event.json",
    ),
    (
        "sms twilio",
        "api_url: MOCK, provider: twilio, account: AC1, secret: s, from: S, to: +1 202-555-0100",
        "/2010-04-01/Accounts/AC1/Messages.json",
    ),
    (
        "sms vonage",
        "api_url: MOCK, provider: vonage, account: AC1, secret: s, from: S, to: +12025550100",
        "/sms/json",
    ),
    (
        "http",
        "url: MOCK/sms, form: {text: '{{ .DefaultShortText }}'}, success_text: status",
        "/sms",
    ),
];
