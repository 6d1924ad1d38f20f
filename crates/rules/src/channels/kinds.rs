//! The kinds of channels, with their keys and defaults. Those from `ntfy` on are not in Alertmanager.

use super::more_kinds::{INCIDENTIO, MATTERMOST, ROCKETCHAT, VICTOROPS, WEBEX, WECHAT};
use super::schema::KeyType::{
    Choice, Count, Duration, Flag, HostPort, List, Map, Secret, SecretUrl, Section, Template, Text,
    Texts, Tree, Unsupported, Url,
};
use super::schema::{
    ATTACHMENT_FIELDS, BASE, HTTP_CONFIG, KeyGroup, KindSchema, MAIL_ADDRESSES, NO_CRAM_MD5, TLS,
};

pub(super) const KINDS: &[KindSchema] = &[
    EMAIL,
    WEBHOOK,
    SLACK,
    MSTEAMS,
    MSTEAMSV2,
    TELEGRAM,
    DISCORD,
    PAGERDUTY,
    OPSGENIE,
    PUSHOVER,
    MATTERMOST,
    ROCKETCHAT,
    WEBEX,
    WECHAT,
    VICTOROPS,
    INCIDENTIO,
    NTFY,
    SMS,
    HTTP,
    COMMAND,
    ALERTMANAGER,
];

/// Alertmanager's other kinds. Such a channel loads with a warning and fails, so that another one is told.
pub(super) const UNSUPPORTED_KINDS: [&str; 2] = ["jira", "sns"];

const EMAIL: KindSchema = KindSchema {
    name: "email",
    sends_resolved: false,
    keys: &[
        KeyGroup(MAIL_ADDRESSES, "to from"),
        KeyGroup(Template, "html text"),
        KeyGroup(HostPort, "smarthost"),
        KeyGroup(Text, "hello auth_username auth_identity"),
        KeyGroup(Secret, "auth_password"),
        KeyGroup(NO_CRAM_MD5, "auth_secret auth_secret_file"),
        KeyGroup(Flag, "require_tls force_implicit_tls"),
        KeyGroup(TLS, "tls_config"),
        KeyGroup(Map(&Template), "headers"),
        KeyGroup(
            Section(&[
                KeyGroup(Flag, "enabled"),
                KeyGroup(Choice(&["daily", "none"]), "thread_by_date"),
            ]),
            "threading",
        ),
    ],
    required: "to from smarthost",
    inherited: "from smarthost hello auth_username auth_password auth_identity require_tls
        force_implicit_tls tls_config",
    global_prefix: "smtp_",
    defaults: &[
        ("hello", "localhost"),
        ("html", "{{ template `email.default.html` . }}"),
        ("text", "{{ template `email.default.text` . }}"),
        ("subject", "{{ template `email.default.subject` . }}"),
    ],
};

const WEBHOOK: KindSchema = KindSchema {
    name: "webhook",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "url"),
        KeyGroup(Count, "max_alerts"),
        KeyGroup(Tree, "payload"),
    ],
    required: "url",
    ..BASE
};

const SLACK: KindSchema = KindSchema {
    name: "slack",
    sends_resolved: false,
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "api_url"),
        KeyGroup(Secret, "app_token"),
        KeyGroup(Url, "app_url"),
        KeyGroup(Template, "channel username color title title_link pretext text message_text"),
        KeyGroup(Template, "footer fallback callback_id icon_emoji icon_url image_url thumb_url"),
        KeyGroup(Flag, "short_fields link_names"),
        KeyGroup(Texts, "mrkdwn_in"),
        ATTACHMENT_FIELDS,
        KeyGroup(
            List(&Section(&[
                KeyGroup(Template, "type text url style name value"),
                KeyGroup(
                    Section(&[KeyGroup(Template, "text title ok_text dismiss_text")]),
                    "confirm",
                ),
            ])),
            "actions",
        ),
        KeyGroup(Unsupported("each change is sent as a new message"), "update_message"),
    ],
    required: "api_url|app_token",
    inherited: "api_url app_token app_url",
    global_prefix: "slack_",
    defaults: &[
        ("app_url", "https://slack.com/api/chat.postMessage"),
        ("username", "{{ template `slack.default.username` . }}"),
        ("color", "{{ template `slack.default.color` . }}"),
        ("title", "{{ template `slack.default.title` . }}"),
        ("title_link", "{{ template `slack.default.titlelink` . }}"),
        ("pretext", "{{ template `slack.default.pretext` . }}"),
        ("text", "{{ template `slack.default.text` . }}"),
        ("footer", "{{ template `slack.default.footer` . }}"),
        ("fallback", "{{ template `slack.default.fallback` . }}"),
        ("callback_id", "{{ template `slack.default.callbackid` . }}"),
        ("icon_emoji", "{{ template `slack.default.iconemoji` . }}"),
        ("icon_url", "{{ template `slack.default.iconurl` . }}"),
    ],
};

const MSTEAMS: KindSchema = KindSchema {
    name: "msteams",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "webhook_url"),
        KeyGroup(Template, "title summary text"),
    ],
    required: "webhook_url",
    defaults: &[
        ("title", "{{ template `msteams.default.title` . }}"),
        ("summary", "{{ template `msteams.default.summary` . }}"),
        ("text", "{{ template `msteams.default.text` . }}"),
    ],
    ..BASE
};

const MSTEAMSV2: KindSchema = KindSchema {
    name: "msteamsv2",
    keys: &[HTTP_CONFIG, KeyGroup(SecretUrl, "webhook_url"), KeyGroup(Template, "title text")],
    required: "webhook_url",
    defaults: &[
        ("title", "{{ template `msteamsv2.default.title` . }}"),
        ("text", "{{ template `msteamsv2.default.text` . }}"),
    ],
    ..BASE
};

const TELEGRAM: KindSchema = KindSchema {
    name: "telegram",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "bot_token chat_id"),
        KeyGroup(Count, "message_thread_id"),
        KeyGroup(Template, "message"),
        KeyGroup(Flag, "disable_notifications"),
        KeyGroup(Choice(&["HTML", "MarkdownV2", "Markdown", ""]), "parse_mode"),
    ],
    required: "bot_token chat_id",
    inherited: "api_url bot_token",
    global_prefix: "telegram_",
    defaults: &[
        ("api_url", "https://api.telegram.org"),
        ("parse_mode", "HTML"),
        ("message", "{{ template `telegram.default.message` . }}"),
    ],
    ..BASE
};

const DISCORD: KindSchema = KindSchema {
    name: "discord",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "webhook_url"),
        KeyGroup(Template, "title message content username avatar_url"),
    ],
    required: "webhook_url",
    defaults: &[
        ("title", "{{ template `discord.default.title` . }}"),
        ("message", "{{ template `discord.default.message` . }}"),
        ("content", "{{ template `discord.default.content` . }}"),
    ],
    ..BASE
};

const PAGERDUTY: KindSchema = KindSchema {
    name: "pagerduty",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "url"),
        KeyGroup(Secret, "routing_key service_key"),
        KeyGroup(Template, "client client_url description severity source component group class"),
        KeyGroup(Map(&Tree), "details"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "src alt href")])), "images"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "href text")])), "links"),
    ],
    required: "routing_key|service_key",
    inherited: "url",
    global_prefix: "pagerduty_",
    defaults: &[
        ("url", "https://events.pagerduty.com/v2/enqueue"),
        ("severity", "error"),
        ("client", "{{ template `pagerduty.default.client` . }}"),
        ("client_url", "{{ template `pagerduty.default.clientURL` . }}"),
        ("description", "{{ template `pagerduty.default.description` . }}"),
    ],
    ..BASE
};

const OPSGENIE: KindSchema = KindSchema {
    name: "opsgenie",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "api_key"),
        KeyGroup(Template, "message description source tags note priority entity actions"),
        KeyGroup(Map(&Template), "details"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "id name username type")])), "responders"),
        KeyGroup(Flag, "update_alerts"),
    ],
    required: "api_key",
    inherited: "api_url api_key",
    global_prefix: "opsgenie_",
    defaults: &[
        ("api_url", "https://api.opsgenie.com/"),
        ("message", "{{ template `opsgenie.default.message` . }}"),
        ("description", "{{ template `opsgenie.default.description` . }}"),
        ("source", "{{ template `opsgenie.default.source` . }}"),
    ],
    ..BASE
};

const PUSHOVER: KindSchema = KindSchema {
    name: "pushover",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "user_key token"),
        KeyGroup(Template, "title message url url_title device sound priority"),
        KeyGroup(Duration, "retry expire ttl"),
        KeyGroup(Flag, "html monospace"),
    ],
    required: "user_key token",
    defaults: &[
        ("api_url", "https://api.pushover.net/1/messages.json"),
        ("priority", "{{ if .Alerts.Firing }}2{{ else }}0{{ end }}"),
        ("title", "{{ template `pushover.default.title` . }}"),
        ("message", "{{ template `pushover.default.message` . }}"),
        ("url", "{{ template `pushover.default.url` . }}"),
    ],
    ..BASE
};

const NTFY: KindSchema = KindSchema {
    name: "ntfy",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "topic"),
        KeyGroup(Template, "title message priority tags"),
    ],
    required: "topic",
    defaults: &[
        ("api_url", "https://ntfy.sh"),
        ("priority", "{{ if .Alerts.Firing }}4{{ else }}2{{ end }}"),
        ("tags", "{{ if .Alerts.Firing }}rotating_light{{ else }}white_check_mark{{ end }}"),
        ("title", "{{ template `ntfy.default.title` . }}"),
        ("message", "{{ template `ntfy.default.message` . }}"),
    ],
    ..BASE
};

const SMS: KindSchema = KindSchema {
    name: "sms",
    sends_resolved: false,
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Choice(&["twilio", "vonage"]), "provider"),
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "account secret"),
        KeyGroup(Template, "from to text"),
    ],
    required: "provider account secret from to",
    defaults: &[("text", "{{ template `sms.default.text` . }}")],
    ..BASE
};

const HTTP: KindSchema = KindSchema {
    name: "http",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "url"),
        KeyGroup(Choice(&["POST", "PUT", "GET"]), "method"),
        KeyGroup(Map(&Template), "headers query form"),
        KeyGroup(Tree, "json"),
        KeyGroup(Template, "body"),
        KeyGroup(Text, "success_text"),
    ],
    required: "url",
    defaults: &[("method", "POST")],
    ..BASE
};

const COMMAND: KindSchema = KindSchema {
    name: "command",
    keys: &[KeyGroup(Text, "command"), KeyGroup(Texts, "args"), KeyGroup(Map(&Template), "env")],
    required: "command",
    ..BASE
};

const ALERTMANAGER: KindSchema = KindSchema {
    name: "alertmanager",
    keys: &[HTTP_CONFIG, KeyGroup(SecretUrl, "url")],
    required: "url",
    ..BASE
};
