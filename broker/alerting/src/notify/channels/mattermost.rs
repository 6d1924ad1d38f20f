//! A Mattermost webhook: one attachment, or a text with the attachments that the channel lists.

use super::slack::fields;
use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::channels::ChannelSettings;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let settings = attempt.settings;
    let keys = ["channel", "username", "icon_url", "icon_emoji", "type"];
    let mut message: Value = keys.into_iter().map(|key| (key, attempt.plain(key))).collect();
    message["priority"] = priority(attempt).into();
    if settings.section("props").has("card") {
        message["props"]["card"] = markdown(attempt, settings.section("props"), "card");
    }

    // Without a list, the channel's own keys describe the one attachment.
    let listed = settings.sections("attachments");
    let holder = if listed.is_empty() {
        message["attachments"] = json!([attachment(attempt, settings)]);
        &mut message["attachments"][0]
    } else {
        message["attachments"] = listed.into_iter().map(|keys| attachment(attempt, keys)).collect();
        &mut message
    };
    holder["text"] = attempt.body("text", MarkupKind::Markdown, TEXT_LIMIT).into();

    let request = ServiceRequest::json(&attempt.secret("webhook_url")?, &without_empty(message));
    http::send(attempt, request)?.verdict()
}

fn attachment(attempt: &SendAttempt<'_>, keys: ChannelSettings<'_>) -> Value {
    let mut attachment = json!({"fields": fields(attempt, keys, MarkupKind::Markdown)});
    for key in PLAIN_KEYS.split_whitespace() {
        attachment[key] = attempt.message.plain(keys.template(key)).into();
    }
    for key in ["pretext", "text"] {
        attachment[key] = markdown(attempt, keys, key);
    }

    // These may be shown as plain text, in which a backslash would be seen.
    for key in ["title", "fallback", "footer"] {
        attachment[key] =
            attempt.message.field(keys.template(key), MarkupKind::BasicMarkdown, TEXT_LIMIT).into();
    }
    without_empty(attachment)
}

fn priority(attempt: &SendAttempt<'_>) -> Option<Value> {
    let keys = Some(attempt.settings.section("priority")).filter(|keys| keys.has("priority"))?;
    let wanted = attempt.message.plain(keys.template("priority")).trim().to_lowercase();
    let level = ["urgent", "important"].into_iter().find(|level| *level == wanted);

    // Each option is valid only from a certain priority on.
    Some(without_empty(json!({
        "priority": level.unwrap_or("standard"),
        "requested_ack": keys.is_on("requested_ack") && level.is_some(),
        "persistent_notifications": keys.is_on("persistent_notifications") && wanted == "urgent",
    })))
}

fn markdown(attempt: &SendAttempt<'_>, keys: ChannelSettings<'_>, key: &str) -> Value {
    attempt.message.field(keys.template(key), MarkupKind::Markdown, TEXT_LIMIT).into()
}

const PLAIN_KEYS: &str =
    "color title_link author_name author_link author_icon footer_icon image_url thumb_url";
const TEXT_LIMIT: TextLimit = TextLimit::Chars(16_383);
