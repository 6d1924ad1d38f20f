//! Microsoft Teams: an adaptive card for a workflow (`msteamsv2`), or a message card for a connector (`msteams`).

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use serde_json::{Value, json};
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send_adaptive_card(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let heading = json!({
        "type": "TextBlock",
        "text": attempt.field("title", MarkupKind::Teams, TITLE_CHARS_MAX),
        "color": if attempt.message.input.is_firing() { "Attention" } else { "Good" },
        "style": "heading",
        "size": "Medium",
        "weight": "Bolder",
        "wrap": true,
    });
    let text = attempt.body("text", MarkupKind::Teams, TEXT_LIMIT);
    let attachment = json!({
        "contentType": "application/vnd.microsoft.card.adaptive",
        "contentUrl": null,
        "content": {
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "msteams": {"width": "full"},
            "body": [heading, {"type": "TextBlock", "text": text, "wrap": true}],
        },
    });
    post(attempt, &json!({"type": "message", "attachments": [attachment]}))
}

pub(super) fn send_message_card(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let card = json!({
        "@context": "http://schema.org/extensions",
        "type": "MessageCard",
        "themeColor": if attempt.message.input.is_firing() { "8C1A1A" } else { "2DC72D" },
        "title": attempt.field("title", MarkupKind::Teams, TITLE_CHARS_MAX),
        "summary": attempt.field("summary", MarkupKind::Plain, TITLE_CHARS_MAX),
        "text": attempt.body("text", MarkupKind::Teams, TEXT_LIMIT),
    });
    post(attempt, &card)
}

fn post(attempt: &SendAttempt<'_>, message: &Value) -> Result<String, DeliveryOutcome> {
    let mut answer =
        http::send(attempt, ServiceRequest::json(&attempt.secret("webhook_url")?, message))?;

    // A connector answers 200, and gives the true status in its text.
    let after = answer.body.split("endpoint returned HTTP error ").nth(1);
    answer.status = after.and_then(|after| after.get(..3)?.parse().ok()).unwrap_or(answer.status);
    answer.verdict()
}

const TITLE_CHARS_MAX: usize = 400;
/// A whole message may have 28 kB, and JSON doubles quotes, backslashes and line breaks.
const TEXT_LIMIT: TextLimit = TextLimit::Bytes(12_000);
