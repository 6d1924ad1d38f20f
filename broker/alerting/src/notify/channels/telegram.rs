//! A message from a Telegram bot.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceAnswer, ServiceRequest, without_empty};
use serde_json::json;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let markup = match attempt.settings.text("parse_mode") {
        "HTML" => MarkupKind::InlineHtml,
        "MarkdownV2" => MarkupKind::TelegramMarkdownV2,
        "Markdown" => MarkupKind::TelegramMarkdown,
        _ => MarkupKind::Plain,
    };
    let mut answer = post(attempt, &attempt.body("message", markup, TEXT_LIMIT), markup)?;

    // One stray mark from a label makes Telegram refuse all of a template's text. The alert must still arrive.
    let is_about_text =
        ["entit", "empty", "too long"].iter().any(|word| answer.body.to_lowercase().contains(word));
    if answer.status == 400 && is_about_text {
        attempt.message.report(&format!(
            "Telegram rejected the text of `message`: {}",
            answer.json()["description"]
        ));
        let text = attempt.message.default_of(
            attempt.settings.template("message"),
            MarkupKind::Plain,
            TEXT_LIMIT,
        );
        answer = post(attempt, &text, MarkupKind::Plain)?;
    }

    // Telegram says in the body of its answer how long to wait.
    let wait_s = answer.json()["parameters"]["retry_after"].as_i64();
    answer.retry_after_ms =
        wait_s.map(|seconds| seconds.saturating_mul(1000)).or(answer.retry_after_ms);
    answer.verdict_by_body(answer.json()["ok"] == true)
}

fn post(
    attempt: &SendAttempt<'_>,
    text: &str,
    markup: MarkupKind,
) -> Result<ServiceAnswer, DeliveryOutcome> {
    let settings = attempt.settings;
    let message = without_empty(json!({
        "chat_id": attempt.secret("chat_id")?,
        "message_thread_id": settings.json("message_thread_id").as_i64().filter(|id| *id != 0),
        "text": text,
        "parse_mode": if markup == MarkupKind::Plain { "" } else { settings.text("parse_mode") },
        "disable_notification": settings.is_on("disable_notifications"),
        "disable_web_page_preview": true,
    }));
    let base = settings.text("api_url").trim_end_matches('/');
    let url = format!("{base}/bot{}/sendMessage", attempt.secret("bot_token")?);
    http::send(attempt, ServiceRequest::json(&url, &message))
}

const TEXT_LIMIT: TextLimit = TextLimit::Chars(4096);
