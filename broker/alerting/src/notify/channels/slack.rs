//! Slack, by an incoming webhook or an app's token: one attachment, as Alertmanager sends it.

use crate::notify::attempt::{SendAttempt, deferred};
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::channels::ChannelSettings;
use strobe_rules::message_template::{MarkupKind, TemplateField, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let settings = attempt.settings;
    let message = without_empty(json!({
        "channel": attempt.plain("channel"),
        "username": attempt.plain("username"),
        "icon_emoji": attempt.plain("icon_emoji"),
        "icon_url": attempt.plain("icon_url"),
        "link_names": settings.is_on("link_names"),
        "text": attempt.field("message_text", MarkupKind::Slack, TEXT_CHARS_MAX),
        "attachments": [attachment(attempt)],
    }));
    let request = if settings.has("app_token") {
        let token = format!("Bearer {}", attempt.secret("app_token")?);
        ServiceRequest::json(settings.text("app_url"), &message).with_header("authorization", token)
    } else {
        ServiceRequest::json(&attempt.secret("api_url")?, &message)
    };

    // A webhook answers `ok`. The Web API answers JSON, and reports its errors with the status 200.
    let answer = http::send(attempt, request)?;
    let report = answer.json();
    if answer.status.is_success() && TEMPORARY_ERRORS.iter().any(|name| report["error"] == *name) {
        return Err(deferred(answer.text()));
    }
    answer.verdict_by_body(answer.body.trim() == "ok" || report["ok"] == true)
}

fn attachment(attempt: &SendAttempt<'_>) -> Value {
    let settings = attempt.settings;
    let limit = TextLimit::Chars(TEXT_CHARS_MAX);
    let text = |field: TemplateField<'_>| attempt.message.field(field, MarkupKind::Slack, limit);
    let actions = settings.sections("actions").into_iter().map(|section| {
        let mut action = attempt.object(section);
        if section.has("confirm") {
            action["confirm"] = attempt.object(section.section("confirm"));
        }
        without_empty(action)
    });
    let formatted_keys = Some(settings.texts("mrkdwn_in")).filter(|keys| !keys.is_empty());

    let mut attachment = without_empty(json!({
        "title": attempt.field("title", MarkupKind::Slack, TITLE_CHARS_MAX),
        "title_link": attempt.plain("title_link"),
        "pretext": text(settings.template("pretext")),
        "fields": fields(attempt, settings, MarkupKind::Slack),
        "actions": actions.collect::<Value>(),
        "image_url": attempt.plain("image_url"),
        "thumb_url": attempt.plain("thumb_url"),
        "color": attempt.plain("color"),
        "mrkdwn_in": formatted_keys.unwrap_or_else(|| vec!["fallback", "pretext", "text"]),
    }));

    // Alertmanager sends these even when they are empty, and the chats that imitate Slack may count on it.
    attachment["callback_id"] = attempt.plain("callback_id").into();
    attachment["fallback"] = text(settings.template("fallback")).into();
    attachment["footer"] = text(settings.template("footer")).into();
    attachment["text"] = attempt.body("text", MarkupKind::Slack, limit).into();
    attachment
}

/// Renders the `fields` of an attachment, which Mattermost and Rocket.Chat have too.
pub(super) fn fields(
    attempt: &SendAttempt<'_>,
    attachment: ChannelSettings<'_>,
    markup: MarkupKind,
) -> Value {
    let limit = TextLimit::Chars(TEXT_CHARS_MAX);
    let render = |field: ChannelSettings<'_>| {
        let is_short =
            field.json("short").as_bool().unwrap_or_else(|| attachment.is_on("short_fields"));
        let [title, value] =
            ["title", "value"].map(|key| attempt.message.field(field.template(key), markup, limit));
        json!({"title": title, "value": value, "short": is_short})
    };
    attachment.sections("fields").into_iter().map(render).collect()
}

/// The errors of `chat.postMessage` that are not about the message.
const TEMPORARY_ERRORS: [&str; 6] = [
    "ratelimited",
    "rate_limited",
    "service_unavailable",
    "internal_error",
    "fatal_error",
    "request_timeout",
];
const TITLE_CHARS_MAX: usize = 1024;
const TEXT_CHARS_MAX: usize = 40_000;
