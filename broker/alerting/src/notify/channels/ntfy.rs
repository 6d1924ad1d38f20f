//! ntfy: a push notification with the links as buttons.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let tags = attempt.plain("tags");
    let tags: Vec<_> = tags.split(',').map(str::trim).filter(|tag| !tag.is_empty()).collect();
    let links = attempt.message.links();
    let buttons = links.iter().take(BUTTONS_MAX);
    let buttons =
        buttons.map(|link| json!({"action": "view", "label": link.name, "url": link.url}));

    let mut message = without_empty(json!({
        "topic": attempt.secret("topic")?,
        "title": attempt.field("title", MarkupKind::Plain, 250),
        "priority": priority(attempt),
        "tags": tags,
        "click": links.last().map(|link| &link.url),
        "actions": buttons.collect::<Value>(),
    }));

    // The push services behind ntfy count the buttons too, so the text gets what these leave.
    let room = MESSAGE_BYTES_MAX.saturating_sub(message.to_string().len()).max(TEXT_BYTES_MIN);
    message["message"] = attempt.body("message", MarkupKind::Plain, TextLimit::Bytes(room)).into();
    http::send(attempt, ServiceRequest::json(attempt.settings.text("api_url"), &message))?.verdict()
}

fn priority(attempt: &SendAttempt<'_>) -> u8 {
    match attempt.plain("priority").trim() {
        "1" | "min" => 1,
        "2" | "low" => 2,
        "3" | "default" | "" => 3,
        "4" | "high" => 4,
        "5" | "max" | "urgent" => 5,
        other => {
            attempt.message.report(&format!("`priority` must be 1 to 5, not {other:?}."));
            // A mistyped priority should not make an alert easy to miss.
            4
        }
    }
}

const BUTTONS_MAX: usize = 3;
/// ntfy turns a message of more than 4,096 bytes into an attachment.
const MESSAGE_BYTES_MAX: usize = 4000;
const TEXT_BYTES_MIN: usize = 1500;
