//! Alertmanager's less common kinds of channels, with their keys and defaults.

use super::schema::KeyType::{
    Choice, Count, Flag, List, Map, Secret, SecretUrl, Section, Template, Text, Unsupported, Url,
};
use super::schema::{ATTACHMENT_FIELDS, BASE, HTTP_CONFIG, KeyGroup, KindSchema};

pub(super) const MATTERMOST: KindSchema = KindSchema {
    name: "mattermost",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "webhook_url"),
        KeyGroup(Template, "channel username icon_url icon_emoji type"),
        MATTERMOST_TEXTS,
        ATTACHMENT_FIELDS,
        KeyGroup(List(&Section(&[MATTERMOST_TEXTS, ATTACHMENT_FIELDS])), "attachments"),
        KeyGroup(Section(&[KeyGroup(Template, "card")]), "props"),
        KeyGroup(
            Section(&[
                KeyGroup(Template, "priority"),
                KeyGroup(Flag, "requested_ack persistent_notifications"),
            ]),
            "priority",
        ),
    ],
    required: "webhook_url",
    inherited: "webhook_url",
    global_prefix: "mattermost_",
    defaults: &[
        ("username", "{{ template `mattermost.default.username` . }}"),
        ("color", "{{ template `mattermost.default.color` . }}"),
        ("title", "{{ template `mattermost.default.title` . }}"),
        ("title_link", "{{ template `mattermost.default.titlelink` . }}"),
        ("text", "{{ template `mattermost.default.text` . }}"),
        ("fallback", "{{ template `mattermost.default.fallback` . }}"),
    ],
    ..BASE
};

const MATTERMOST_TEXTS: KeyGroup = KeyGroup(
    Template,
    "title title_link pretext text fallback color author_name author_link author_icon
     footer footer_icon image_url thumb_url",
);

pub(super) const ROCKETCHAT: KindSchema = KindSchema {
    name: "rocketchat",
    // Alertmanager's manual says true, but its code says false.
    sends_resolved: false,
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "token token_id"),
        KeyGroup(Template, "channel color emoji icon_url title title_link text"),
        KeyGroup(Template, "image_url thumb_url"),
        KeyGroup(Flag, "short_fields"),
        ATTACHMENT_FIELDS,
        KeyGroup(List(&Section(&[KeyGroup(Template, "type text url msg")])), "actions"),
        KeyGroup(Unsupported("Alertmanager does not send it either"), "link_names"),
    ],
    required: "token token_id",
    inherited: "api_url token_id token",
    global_prefix: "rocketchat_",
    defaults: &[
        ("api_url", "https://open.rocket.chat/"),
        ("color", "{{ if .Alerts.Firing }}red{{ else }}green{{ end }}"),
        ("emoji", "{{ template `rocketchat.default.emoji` . }}"),
        ("icon_url", "{{ template `rocketchat.default.iconurl` . }}"),
        ("title", "{{ template `rocketchat.default.title` . }}"),
        ("title_link", "{{ template `rocketchat.default.titlelink` . }}"),
        ("text", "{{ template `rocketchat.default.text` . }}"),
    ],
};

pub(super) const WEBEX: KindSchema = KindSchema {
    name: "webex",
    keys: &[HTTP_CONFIG, KeyGroup(Url, "api_url"), KeyGroup(Template, "room_id message")],
    required: "room_id http_config",
    inherited: "api_url",
    global_prefix: "webex_",
    defaults: &[
        ("api_url", "https://webexapis.com/v1/messages"),
        ("message", "{{ template `webex.default.message` . }}"),
    ],
    ..BASE
};

pub(super) const WECHAT: KindSchema = KindSchema {
    name: "wechat",
    sends_resolved: false,
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "api_secret"),
        KeyGroup(Text, "corp_id"),
        KeyGroup(Choice(&["text", "markdown", ""]), "message_type"),
        KeyGroup(Template, "message agent_id to_user to_party to_tag"),
    ],
    required: "api_secret corp_id",
    inherited: "api_url api_secret corp_id",
    global_prefix: "wechat_",
    defaults: &[
        ("api_url", "https://qyapi.weixin.qq.com/cgi-bin/"),
        ("message", "{{ template `wechat.default.message` . }}"),
        ("agent_id", "{{ template `wechat.default.agent_id` . }}"),
        ("to_user", "{{ template `wechat.default.to_user` . }}"),
        ("to_party", "{{ template `wechat.default.to_party` . }}"),
        ("to_tag", "{{ template `wechat.default.to_tag` . }}"),
    ],
};

pub(super) const VICTOROPS: KindSchema = KindSchema {
    name: "victorops",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "api_key"),
        KeyGroup(Template, "routing_key message_type monitoring_tool"),
        KeyGroup(Template, "entity_display_name state_message"),
        KeyGroup(Map(&Template), "custom_fields"),
    ],
    required: "api_key routing_key",
    inherited: "api_url api_key",
    global_prefix: "victorops_",
    defaults: &[
        ("api_url", "https://alert.victorops.com/integrations/generic/20131114/alert/"),
        ("entity_display_name", "{{ template `victorops.default.entity_display_name` . }}"),
        ("state_message", "{{ template `victorops.default.state_message` . }}"),
        ("monitoring_tool", "{{ template `victorops.default.monitoring_tool` . }}"),
    ],
    ..BASE
};

pub(super) const INCIDENTIO: KindSchema = KindSchema {
    name: "incidentio",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "url"),
        KeyGroup(Secret, "alert_source_token"),
        KeyGroup(Count, "max_alerts"),
    ],
    required: "url",
    ..BASE
};
