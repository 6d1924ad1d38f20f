//! Receivers as people write them, and the errors and warnings that they get.

use super::kinds::KINDS;
use super::{ChannelSet, RateLimit};
use crate::message_template::{TemplateLibrary, TemplateSource};
use crate::yaml::{self, FileProblem};
use expect_test::expect;

fn read(text: &str, warnings: &mut Vec<FileProblem>) -> Result<ChannelSet, FileProblem> {
    ChannelSet::read(&yaml::parse("am.yml", text.as_bytes())?, warnings)
}

#[test]
fn channels_inherit_from_global_and_show_no_secret() {
    let file = "
global:
  resolve_timeout: 1m
  smtp_smarthost: mail.example.org:587
  smtp_from: strobe@example.org
  smtp_auth_password_file: password
  slack_api_url: https://user:s3cret@chat.example.org/s3cret
  http_config: {bearer_token: s3cret}
receivers:
- name: ops
  email_configs:
  - {to: a@example.org, fallback_receiver: nobody, rate_limit: {messages: 5, per: 1h}}
  - {to: b@example.org, auth_password: s3cret, send_resolved: yes, timeout: 2s}
  slack_configs: [{api_url: ''}]
  webhook_configs: [{url_file: url, http_config: {}}]
- name: nobody";
    let set = read(file, &mut Vec::new()).unwrap();
    let [first, second, slack, webhook] = set.of_receiver("ops") else { panic!("{set:?}") };
    assert_eq!(set.resolve_timeout_ms, 60_000);
    assert_eq!(first.rate_limit, Some(RateLimit { messages: 5, per_ms: 3_600_000 }));
    assert_eq!(first.fallback.as_deref(), Some("nobody"));
    assert_eq!([first, second].map(|mail| mail.timeout_ms), [30_000, 2000]);
    assert_eq!(
        [first, second].map(|mail| mail.settings().text("auth_password_file")),
        ["password", ""]
    );
    assert_eq!(
        [first, second, slack, webhook].map(|channel| channel.send_resolved),
        [false, true, false, true]
    );
    assert_eq!(
        [slack, webhook]
            .map(|channel| channel.settings().section("http_config").has("bearer_token")),
        [true, false]
    );

    assert_eq!(slack.destination(), "chat.example.org");
    assert!(!format!("{set:?}").contains("s3cret"));
}

#[test]
fn mistakes_are_named_with_their_place() {
    let problems = |keys: &str| {
        let mut warnings = Vec::new();
        match read(&format!("receivers:\n- name: ops\n  {keys}"), &mut warnings) {
            Ok(set) => format!(
                "warning {}",
                warnings
                    .iter()
                    .map(ToString::to_string)
                    .chain(set.template_warnings())
                    .collect::<String>()
            ),
            Err(error) => error.to_string(),
        }
    };
    let receivers = [
        "\n- name: ops",
        "email_config: []",
        "email_configs: [{to: a@example.org}]",
        "email_configs: [{smarthost: mail.example.org}]",
        "email_configs: [{headers: {'A B': c}}]",
        "webhook_configs: [{url: example.org/s3cret}]",
        "webhook_configs: [{url: 'http://a', url_file: b}]",
        "webhook_configs: [{url_file: b, send_resolve: true}]",
        "webhook_configs: [{url_file: b, fallback_receiver: opz}]",
        "webhook_configs: [{url_file: b, rate_limit: {messages: 0, per: 1h}}]",
        "webhook_configs: [{url_file: b, http_config: {bearer_token: a, basic_auth: {}}}]",
        "pagerduty_configs: [{}]",
        "sms_configs: [{provider: other}]",
        "command_configs: [{command: sh, args: [-c, 'echo {{ .Status }}']}]",
        "sns_configs: [{topic_arn: a}]",
        "slack_configs: [{api_url_file: a, update_message: true}]",
        "ntfy_configs: [{topic: a, title: '{{ template `absent` . }}'}]",
        "ntfy_configs: [{topic: a, title: '{{ upper .Status }}'}]",
        "ntfy_configs: [{topic: a, title: '{{ if .Status }}'}]",
        "ntfy_configs: [{topic: a, title: 'a{{ end }}b'}]",
    ];
    expect![[r#"
        am.yml:4:9: each receiver needs a unique name, not "ops"
        am.yml:3:3: unknown key `email_config` in a receiver; did you mean `email_configs`?
        am.yml:3:19: `from` is missing; set it here, or `smtp_from` in `global`
        am.yml:3:31: `smarthost` must be a host and a port, such as mail.example.org:587
        am.yml:3:30: names in `headers` may contain only letters, digits and -_.
        am.yml:3:27: `url` must be a URL that begins with http:// or https://
        am.yml:3:49: set `url` or `url_file`, not both
        am.yml:3:35: unknown key `send_resolve` in `webhook_configs`; did you mean `send_resolved`?
        am.yml:3:54: unknown receiver "opz"; did you mean `ops`?
        am.yml:3:21: expected a `rate_limit` such as {messages: 10, per: 1h}, with 1 to 5000 messages
        am.yml:3:21: set `basic_auth` or `bearer_token`, not both
        am.yml:3:23: `routing_key` or `service_key` is missing
        am.yml:3:28: `provider` must be one of ["twilio", "vonage"]
        am.yml:3:21: `command` and `args` are not templates; pass values under `env`
        warning am.yml:3:17: Strobe does not support sns, so every message to this channel will fail; use `http_configs`, or forward alerts with `alertmanager_configs`
        warning am.yml:3:53: `update_message` has no effect: each change is sent as a new message
        warning am.yml:3:36: this template will fail: no file in `templates` defines "absent"
        warning am.yml:3:36: this template will fail: there is no function "upper"
        warning am.yml:3:36: this template will fail: template: text:1:1: an {{ end }} is missing, or there is one too many
        warning am.yml:3:36: this template will fail: template: text:1:1: an {{ end }} is missing, or there is one too many"#]].assert_eq(&receivers.map(problems).join("\n"));

    let error = ChannelSet::default().add_template_file("a.tmpl", b"\n\n{{ ) }}").unwrap_err();
    assert_eq!((error.file.as_str(), error.line), ("a.tmpl", 3));
}

#[test]
fn every_default_names_templates_that_exist() {
    for (name, text) in KINDS.iter().flat_map(|kind| kind.defaults) {
        assert_eq!(TemplateLibrary::default().check(TemplateSource { name, text }), Ok(()));
    }
}

#[test]
fn the_examples_of_the_manual_load() {
    let examples: Vec<_> =
        include_str!("../../../../docs/reference/channels.md").split("```yaml\n").skip(1).collect();
    assert!(!examples.is_empty());
    for example in examples {
        let mut warnings = Vec::new();
        let set = read(example.split("```").next().unwrap(), &mut warnings).unwrap();
        assert!(
            set.channels().next().is_some()
                && warnings.is_empty()
                && set.template_warnings().is_empty()
        );
    }
}
