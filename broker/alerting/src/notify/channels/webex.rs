//! A message from a Webex bot, whose token is in `http_config`.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use serde_json::json;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let message = json!({
        "roomId": attempt.address("room_id")?,
        "markdown": attempt.body("message", MarkupKind::Teams, TEXT_LIMIT),
    });

    // The address of an incoming webhook, which people also put here, is a secret.
    http::send(attempt, ServiceRequest::json(&attempt.secret("api_url")?, &message))?.verdict()
}

const TEXT_LIMIT: TextLimit = TextLimit::Bytes(7439);
