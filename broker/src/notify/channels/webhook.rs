//! Alertmanager's webhook: the group as JSON, or a `payload` of the user's own.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use serde_json::Value;
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let body = match attempt.settings.json("payload") {
        Value::Null => attempt.message.webhook_json(alerts_max(attempt)),
        payload => attempt.tree("payload", payload),
    };
    http::send(attempt, ServiceRequest::json(&attempt.secret("url")?, &body))?.verdict()
}

/// Returns how many alerts a message may list.
pub(super) fn alerts_max(attempt: &SendAttempt<'_>) -> usize {
    // `max_alerts: 0` means all of them.
    let count = attempt.settings.json("max_alerts").as_u64().filter(|count| *count != 0);
    count.and_then(|count| usize::try_from(count).ok()).unwrap_or(usize::MAX)
}
