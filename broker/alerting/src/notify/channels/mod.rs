//! One file for each kind of channel. Each builds its service's message, and returns the service's answer.

mod alertmanager;
mod command;
mod discord;
mod email;
mod gateway;
mod incidentio;
mod mattermost;
mod ntfy;
mod opsgenie;
mod pagerduty;
mod pushover;
mod rocketchat;
mod slack;
mod sms;
mod teams;
mod telegram;
mod victorops;
mod webex;
mod webhook;
mod wechat;

use super::attempt::{SendAttempt, rejected};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    match attempt.request.notification.channel.kind.as_str() {
        "alertmanager" => alertmanager::send(attempt),
        "command" => command::send(attempt),
        "discord" => discord::send(attempt),
        "email" => email::send(attempt),
        "http" => gateway::send(attempt),
        "incidentio" => incidentio::send(attempt),
        "mattermost" => mattermost::send(attempt),
        "msteams" => teams::send_message_card(attempt),
        "msteamsv2" => teams::send_adaptive_card(attempt),
        "ntfy" => ntfy::send(attempt),
        "opsgenie" => opsgenie::send(attempt),
        "pagerduty" => pagerduty::send(attempt),
        "pushover" => pushover::send(attempt),
        "rocketchat" => rocketchat::send(attempt),
        "slack" => slack::send(attempt),
        "sms" => sms::send(attempt),
        "telegram" => telegram::send(attempt),
        "victorops" => victorops::send(attempt),
        "webex" => webex::send(attempt),
        "webhook" => webhook::send(attempt),
        "wechat" => wechat::send(attempt),
        other => Err(rejected(format!("Strobe does not support {other}"))),
    }
}
