//! The kinds of channels. Those from `ntfy` on are not in Alertmanager.

mod chat;
mod general;
mod paging;

use super::schema::KindSchema;

pub(super) const KINDS: &[KindSchema] = &[
    general::EMAIL,
    general::WEBHOOK,
    chat::SLACK,
    chat::MSTEAMS,
    chat::MSTEAMSV2,
    chat::TELEGRAM,
    chat::DISCORD,
    paging::PAGERDUTY,
    paging::OPSGENIE,
    paging::PUSHOVER,
    chat::MATTERMOST,
    chat::ROCKETCHAT,
    chat::WEBEX,
    chat::WECHAT,
    paging::VICTOROPS,
    paging::INCIDENTIO,
    paging::NTFY,
    paging::SMS,
    general::HTTP,
    general::COMMAND,
    general::ALERTMANAGER,
];

/// Alertmanager's other kinds. Such a channel loads with a warning and fails, so that another one is told.
pub(super) const UNSUPPORTED_KINDS: [&str; 2] = ["jira", "sns"];
