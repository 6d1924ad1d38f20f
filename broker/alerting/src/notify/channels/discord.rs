//! A Discord webhook: one embed. The lengths are Discord's limits.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::json;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let mut message = without_empty(json!({
        "username": attempt.field("username", MarkupKind::Plain, 80),
        "avatar_url": attempt.plain("avatar_url"),
    }));
    message["content"] = attempt.field("content", MarkupKind::Markdown, 2000).into();
    message["embeds"] = json!([{
        "color": if attempt.message.input.is_firing() { RED } else { GREEN },
        "title": attempt.field("title", MarkupKind::Markdown, 256),
        "description": attempt.body("message", MarkupKind::Markdown, TextLimit::Chars(4096)),
    }]);
    let url = attempt.secret("webhook_url")?;
    let mut answer = http::send(attempt, ServiceRequest::json(&url, &message))?;

    // The URL that Discord hands out names no version, and so gets `Retry-After` in milliseconds. A ban by the
    // CDN in front of it is in seconds, and has no `retry_after` in its body.
    let is_old_api = ["/api/", "/api/v6/", "/api/v7/"]
        .iter()
        .any(|prefix| url.contains(&format!("{prefix}webhooks/")));
    if is_old_api && answer.json()["retry_after"].is_number() {
        answer.retry_after_ms = answer.retry_after_ms.map(|ms| ms / 1000);
    }
    answer.verdict()
}

const RED: u32 = 0x0099_2d22;
const GREEN: u32 = 0x002e_cc71;
