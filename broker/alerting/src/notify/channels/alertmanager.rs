//! Passes alerts on to an Alertmanager, as a Prometheus server would.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::json;
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let notification = attempt.request.notification;
    let time = |at_ms| jiff::Timestamp::from_millisecond(at_ms).ok().map(|time| time.to_string());
    let alerts = notification.alerts.iter().map(|alert| {
        // Without an end, Alertmanager would resolve the alert after five minutes, before it hears of it again.
        let ended_ms = alert.ends_ms.filter(|_| alert.is_resolved(notification.decided_ms));
        without_empty(json!({
            "labels": alert.labels,
            "annotations": alert.annotations,
            "startsAt": time(alert.starts_ms),
            "endsAt": time(ended_ms.unwrap_or(attempt.request.now_ms + VALIDITY_MS)),
            "generatorURL": alert.generator_url,
        }))
    });

    let base = attempt.secret("url")?;
    // The configured URL may already end in the API's path.
    let url = format!("{}{PATH}", base.trim_end_matches('/').trim_end_matches(PATH));
    http::send(attempt, ServiceRequest::json(&url, &alerts.collect()))?.verdict()
}

const PATH: &str = "/api/v2/alerts";
const VALIDITY_MS: i64 = 3_600_000;
