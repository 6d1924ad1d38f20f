//! An alert source of incident.io, which takes the webhook's JSON up to a size.

use super::webhook::alerts_max;
use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let url = attempt.secret("url")?;
    let mut count = alerts_max(attempt).min(attempt.request.notification.alerts.len());
    let mut request = loop {
        let mut message = attempt.message.webhook_json(count);
        message["version"] = "1".into();
        // The service is known to accept only what Alertmanager sends.
        message.as_object_mut().and_then(|fields| fields.remove("strobe"));

        // `truncatedAlerts` tells the service how many are left out.
        let request = ServiceRequest::json(&url, &message);
        if request.body.len() <= BODY_BYTES_MAX || count <= 1 {
            break request;
        }
        count /= 2;
    };

    if attempt.settings.has("alert_source_token") {
        let token = attempt.secret("alert_source_token")?;
        request = request.with_header("authorization", format!("Bearer {token}"));
    }
    http::send(attempt, request)?.verdict()
}

const BODY_BYTES_MAX: usize = 512 << 10;
