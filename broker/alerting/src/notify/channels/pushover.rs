//! Pushover: a push notification that rings until it is confirmed. The lengths are Pushover's limits.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::json;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let settings = attempt.settings;
    let seconds = |key| settings.json(key).as_i64().filter(|ms| *ms != 0).map(|ms| ms / 1000);
    let markup = if settings.is_on("html") { MarkupKind::InlineHtml } else { MarkupKind::Plain };
    let mut form = without_empty(json!({
        "token": attempt.secret("token")?,
        "user": attempt.secret("user_key")?,
        "title": attempt.field("title", MarkupKind::Plain, 250),
        "url": attempt.field("url", MarkupKind::Plain, 512),
        "url_title": attempt.plain("url_title"),
        "device": attempt.plain("device"),
        "sound": attempt.plain("sound"),
        "priority": attempt.plain("priority").trim(),
        "retry": seconds("retry").unwrap_or(60),
        "expire": seconds("expire").unwrap_or(3600),
        "ttl": seconds("ttl"),
        "html": settings.is_on("html").then_some(1),
        "monospace": settings.is_on("monospace").then_some(1),
    }));

    // Pushover refuses an empty message.
    form["message"] = match attempt.body("message", markup, TEXT_LIMIT).trim() {
        "" => attempt.message.default_of(settings.template("message"), markup, TEXT_LIMIT).into(),
        text => text.into(),
    };
    let answer = http::send(attempt, ServiceRequest::form(settings.text("api_url"), &form))?;
    answer.verdict_by_body(answer.json()["status"].as_i64().is_none_or(|status| status == 1))
}

const TEXT_LIMIT: TextLimit = TextLimit::Chars(1024);
