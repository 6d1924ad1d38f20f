//! Channels that belong to no one service, with their keys and defaults.

use crate::channels::schema::KeyType::{
    Choice, Count, Flag, HostPort, Map, Secret, SecretUrl, Section, Template, Text, Texts, Tree,
};
use crate::channels::schema::{
    BASE, HTTP_CONFIG, KeyGroup, KindSchema, MAIL_ADDRESSES, NO_CRAM_MD5, TLS,
};

pub(super) const EMAIL: KindSchema = KindSchema {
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

pub(super) const WEBHOOK: KindSchema = KindSchema {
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

pub(super) const HTTP: KindSchema = KindSchema {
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

pub(super) const COMMAND: KindSchema = KindSchema {
    name: "command",
    keys: &[KeyGroup(Text, "command"), KeyGroup(Texts, "args"), KeyGroup(Map(&Template), "env")],
    required: "command",
    ..BASE
};

pub(super) const ALERTMANAGER: KindSchema = KindSchema {
    name: "alertmanager",
    keys: &[HTTP_CONFIG, KeyGroup(SecretUrl, "url")],
    required: "url",
    ..BASE
};
