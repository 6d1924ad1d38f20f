//! Chat services, with their keys and defaults.

use crate::channels::schema::KeyType::{
    Choice, Count, Flag, List, Secret, SecretUrl, Section, Template, Text, Texts, Unsupported, Url,
};
use crate::channels::schema::{ATTACHMENT_FIELDS, BASE, HTTP_CONFIG, KeyGroup, KindSchema};

pub(super) const SLACK: KindSchema = KindSchema {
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

pub(super) const MSTEAMS: KindSchema = KindSchema {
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

pub(super) const MSTEAMSV2: KindSchema = KindSchema {
    name: "msteamsv2",
    keys: &[HTTP_CONFIG, KeyGroup(SecretUrl, "webhook_url"), KeyGroup(Template, "title text")],
    required: "webhook_url",
    defaults: &[
        ("title", "{{ template `msteamsv2.default.title` . }}"),
        ("text", "{{ template `msteamsv2.default.text` . }}"),
    ],
    ..BASE
};

pub(super) const TELEGRAM: KindSchema = KindSchema {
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

pub(super) const DISCORD: KindSchema = KindSchema {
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
