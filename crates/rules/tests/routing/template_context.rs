//! What current Alertmanager gives to templates and clients: reasons, route labels, annotations of silences.

use crate::world::{ONE_GROUP, TestWorld, config, labels, ms};
use jiff::tz::TimeZone;
use strobe_rules::dispatch::AlertSilence;
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::MatcherSet;
use strobe_rules::message_template::{MessageInput, MessageLinks, TemplateField};
use strobe_rules::routing::RoutingConfig;

#[test]
fn each_message_has_the_reason_that_alertmanager_gives() {
    let mut world = TestWorld::new(ONE_GROUP);
    world.fire("A").until("1m").fire("B").until("5h").end("A").until("6h").end("B").until("7h");
    world.fire("A").until("8h");
    assert_eq!(
        Vec::from_iter(world.contexts.iter().map(|context| context.reason())),
        [
            "first notification",
            "new alerts added",
            "repeat interval elapsed",
            "some alerts resolved",
            "all alerts resolved",
            "first notification"
        ]
    );
}

#[test]
fn route_labels_are_inherited_rendered_and_survive_a_restart() {
    let mut world = TestWorld::new(
        r#"route:
  receiver: a
  labels: {about: 'on {{ routeLabels "place" }}', place: nowhere, why: '{{ .NotificationReason }}'}
  routes: [{matchers: [db=~".+"], labels: {place: '{{ .CommonLabels.db }}'}}]"#,
    );
    world.answers.insert("a", None);
    world.fire("A db={{.Status}}").until("1m").restart().until("2m");

    let text = r#"{{ .RouteLabels }}, {{ routeLabels "about" }}{{ routeLabels "x" }}, {{ .NotificationReason }}"#;
    assert_eq!(world.attempts.len(), 2);
    assert_eq!(
        render_last(&world, text),
        [
            "map[about:on {{.Status}} place:{{.Status}} why:unknown], on {{.Status}}, first notification"
        ]
    );
}

#[test]
fn route_labels_in_a_cycle_are_left_out_and_reported() {
    let mut world = TestWorld::new(
        "route: {receiver: a, labels: {a: '{{ routeLabels `b` }}', b: '{{ routeLabels `a` }}', c: d}}",
    );
    assert_eq!(
        render_last(world.fire("A").until("1m"), "{{ .RouteLabels.Names }}"),
        [
            "[c]",
            "The route label `a` failed: it needs \"b\", which fails or is part of a cycle",
            "The route label `b` failed: it needs \"a\", which fails or is part of a cycle"
        ]
    );
}

#[test]
fn annotations_of_a_silence_survive_an_edit_its_end_and_a_restart() {
    let mut world = TestWorld::new(ONE_GROUP);
    let now_ms = world.now_ms();
    let matchers = MatcherSet::parse("a=b").unwrap();
    let silence = AlertSilence { matchers, ends_ms: now_ms + ms("1h"), ..AlertSilence::default() };
    let dispatcher = &mut world.dispatcher;
    let id = dispatcher.set_annotated_silence(silence.clone(), labels("ticket=7"), now_ms).unwrap();

    let matchers = MatcherSet::parse("a=c").unwrap();
    let edited = AlertSilence { id: id.clone(), matchers, ..silence.clone() };
    let new_id = dispatcher.set_silence(edited, now_ms).unwrap();
    let large = LabelSet::from_iter([("a", "x".repeat(64 << 10))]);
    assert!(dispatcher.set_annotated_silence(silence, large, now_ms).is_err());

    world.until("2h").restart();
    for id in [id, new_id] {
        assert_eq!(world.dispatcher.silence_annotations(&id), Some(&labels("ticket=7")));
    }

    // A broker of the released version reads a record as this type.
    for record in world.records.values() {
        assert_eq!(serde_json::from_slice::<AlertSilence>(&record[1..]).unwrap().by, "");
    }
}

#[test]
fn keys_without_effect_and_retired_connectors_are_warned_of() {
    let file = "route: {receiver: a, labels: {a: b}}
global: {http_config: {enable_http2: true}}
receivers:
- name: a
  labels: {team: db, name: b}
  msteams_configs: [{webhook_url_file: secret}]
  msteamsv2_configs:
  - webhook_url: https://corp.webhook.office.com/webhookb2/secret
  - webhook_url: https://a.api.powerplatform.com/workflows/secret
  pagerduty_configs: [{service_key_file: secret, severity: info, class: ''}]
  slack_configs: [{api_url: 'http://a', app_token: secret}]
  webhook_configs: [{url: 'http://a', allow_markup: true, http_config: {no_proxy: a}}]";
    let warnings = RoutingConfig::parse("a.yml", file.as_bytes()).unwrap().warnings;
    assert_eq!(
        Vec::from_iter(warnings.iter().map(|it| format!("{} {:.40}", it.line, it.message))),
        [
            "2 `enable_http2` has no effect: requests u",
            "5 the label `name` has no effect: it is al",
            "6 Microsoft has retired the Office 365 con",
            "8 Microsoft has retired the Office 365 con",
            "10 `severity` has no effect together with `",
            "11 `api_url` has no effect together with `a",
            "12 `allow_markup` has no effect: this chann",
            "12 `no_proxy` has no effect without a proxy",
        ]
    );
    assert_eq!(config(ONE_GROUP).warnings, []);
}

#[test]
fn proxy_and_grant_keys_that_others_override_are_named() {
    let proxy = "proxy_url: 'http://p'";
    let oauth2 = "client_id: a, token_url: 'http://a', client_certificate_key: k";
    let grant = "grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer'";
    for (keys, wanted) in [
        (format!("{proxy}, no_proxy: a, proxy_connect_header: {{A: [b]}}"), ""),
        (format!("{proxy}, proxy_from_environment: true"), "proxy_from_environment"),
        ("proxy_from_environment: true, no_proxy: a".to_owned(), "no_proxy"),
        ("proxy_connect_header: {A: [b]}".to_owned(), "proxy_connect_header"),
        (format!("oauth2: {{{oauth2}}}"), "client_certificate_key"),
        (format!("oauth2: {{{oauth2}, {grant}, client_secret: s}}"), "client_secret"),
    ] {
        let file = format!(
            "route: {{receiver: a}}\nreceivers: [{{name: a}}]\nglobal: {{http_config: {{{keys}}}}}"
        );
        let warnings = RoutingConfig::parse("a.yml", file.as_bytes()).unwrap().warnings;
        let named: String = warnings.iter().filter_map(|it| it.message.split('`').nth(1)).collect();
        assert_eq!(named, wanted, "{keys}");
    }
}

/// Returns the text for the last message, followed by the problems of rendering it.
fn render_last(world: &TestWorld, text: &str) -> Vec<String> {
    let links = MessageLinks::default();
    let renderer = world.dispatcher.config().channels.renderer(MessageInput {
        notification: world.attempts.last().expect("a message"),
        external_url: "",
        links: &links,
        chart_url: "",
        zone: TimeZone::UTC,
        now_ms: world.now_ms(),
    });
    let renderer = renderer.with_context(world.contexts.last().expect("a message").clone());
    let rendered = renderer.plain(TemplateField { key: "text", text, default: "" });
    [vec![rendered], renderer.problems()].concat()
}
