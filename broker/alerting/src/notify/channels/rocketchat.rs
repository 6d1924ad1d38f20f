//! Rocket.Chat's REST API: a message with one attachment.

use super::slack::fields;
use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let (settings, markup) = (attempt.settings, MarkupKind::BasicMarkdown);
    let buttons = settings.sections("actions").into_iter().map(|section| {
        // As in Alertmanager, every action is a button, whatever its `type` says.
        let mut button = attempt.object(section);
        button["type"] = "button".into();
        without_empty(button)
    });
    let message = without_empty(json!({
        "channel": attempt.address("channel")?,
        "emoji": attempt.plain("emoji"),
        "avatar": attempt.plain("icon_url"),
        "attachments": [without_empty(json!({
            "title": attempt.field("title", markup, 1024),
            "title_link": attempt.plain("title_link"),
            "color": attempt.plain("color"),
            "image_url": attempt.plain("image_url"),
            "thumb_url": attempt.plain("thumb_url"),
            "fields": fields(attempt, settings, markup),
            "actions": buttons.collect::<Value>(),
            "text": attempt.body("text", markup, TextLimit::Chars(40_000)),
        }))],
    }));

    let url = format!("{}/api/v1/chat.postMessage", settings.text("api_url").trim_end_matches('/'));
    let request = ServiceRequest::json(&url, &message)
        .with_header("x-auth-token", attempt.secret("token")?)
        .with_header("x-user-id", attempt.secret("token_id")?);
    let answer = http::send(attempt, request)?;

    // An error can come with the status 200, and so can a web page at a wrong address.
    answer.verdict_by_body(answer.json()["success"] == true)
}
