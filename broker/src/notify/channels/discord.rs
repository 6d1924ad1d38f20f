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
    http::send(attempt, ServiceRequest::json(&attempt.secret("webhook_url")?, &message))?.verdict()
}

const RED: u32 = 0x0099_2d22;
const GREEN: u32 = 0x002e_cc71;
