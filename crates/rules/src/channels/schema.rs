//! How the keys of a channel are described, and the sections that several kinds share.

use super::mail_address::check_literal;
use KeyType::{Count, Duration, Flag, Secret, Section, Text, Unsupported, Url};
use strobe_config::http_settings::HTTP_KEYS;

pub(super) use strobe_config::http_settings::TLS;
pub(super) use strobe_config::keys::{KeyGroup, KeyType};

/// A kind of channel: what stands under `NAME_configs`.
pub(super) struct KindSchema {
    pub name: &'static str,
    pub sends_resolved: bool,
    pub keys: &'static [KeyGroup],
    /// Separated by spaces. `a|b` asks for either.
    pub required: &'static str,
    /// The keys that `global` can give, under the name that begins with `global_prefix`.
    pub inherited: &'static str,
    pub global_prefix: &'static str,
    pub defaults: &'static [(&'static str, &'static str)],
}

impl KindSchema {
    /// Returns what stands before the name of an inherited key in `global`.
    pub(super) fn prefix_of(&self, key: &str) -> &'static str {
        // This is the one key that Alertmanager names irregularly.
        if key == "corp_id" { "wechat_api_" } else { self.global_prefix }
    }
}

/// What holds for a kind unless it says otherwise.
pub(super) const BASE: KindSchema = KindSchema {
    name: "",
    sends_resolved: true,
    keys: &[],
    required: "",
    inherited: "",
    global_prefix: "",
    defaults: &[],
};

pub(super) const COMMON_KEYS: &[KeyGroup] = &[
    KeyGroup(Flag, "send_resolved allow_markup"),
    KeyGroup(Duration, "timeout failing_after"),
    KeyGroup(Text, "fallback_receiver"),
    KeyGroup(Section(&[KeyGroup(Count, "messages"), KeyGroup(Duration, "per")]), "rate_limit"),
];

pub(super) const GLOBAL_KEYS: &[KeyGroup] = &[
    HTTP_CONFIG,
    KeyGroup(Duration, "resolve_timeout"),
    KeyGroup(KeyType::HostPort, "smtp_smarthost"),
    KeyGroup(MAIL_ADDRESSES, "smtp_from"),
    KeyGroup(Text, "smtp_hello smtp_auth_username smtp_auth_identity"),
    KeyGroup(Flag, "smtp_require_tls smtp_force_implicit_tls"),
    KeyGroup(TLS, "smtp_tls_config"),
    KeyGroup(NO_CRAM_MD5, "smtp_auth_secret smtp_auth_secret_file"),
    KeyGroup(Secret, "smtp_auth_password slack_app_token opsgenie_api_key telegram_bot_token"),
    KeyGroup(KeyType::SecretUrl, "slack_api_url"),
    KeyGroup(Url, "slack_app_url pagerduty_url opsgenie_api_url telegram_api_url"),
    KeyGroup(Url, "victorops_api_url rocketchat_api_url wechat_api_url webex_api_url"),
    KeyGroup(Secret, "victorops_api_key rocketchat_token rocketchat_token_id wechat_api_secret"),
    KeyGroup(KeyType::SecretUrl, "mattermost_webhook_url"),
    KeyGroup(Text, "wechat_api_corp_id"),
    KeyGroup(Unsupported("Strobe does not support this service"), "jira_api_url"),
];

/// The small table in an attachment of Slack, and of the chats that follow it.
pub(super) const ATTACHMENT_FIELDS: KeyGroup = KeyGroup(
    KeyType::List(&Section(&[KeyGroup(KeyType::Template, "title value"), KeyGroup(Flag, "short")])),
    "fields",
);

pub(super) const HTTP_CONFIG: KeyGroup = KeyGroup(Section(HTTP_KEYS), "http_config");

pub(super) const NO_CRAM_MD5: KeyType =
    Unsupported("Strobe authenticates with PLAIN or LOGIN, not CRAM-MD5; set a password");

/// A template that gives a list of mail addresses.
pub(super) const MAIL_ADDRESSES: KeyType = KeyType::CheckedTemplate(check_literal);
