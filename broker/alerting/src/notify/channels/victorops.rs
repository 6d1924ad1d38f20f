//! VictorOps (Splunk On-Call): one incident for each group, recovered when the group resolves.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use strobe_broker_base::http::client::encode_component;
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    // A label may choose the routing key, and must not be able to choose another path.
    let [key, routing] = [attempt.secret("api_key")?, attempt.address("routing_key")?]
        .map(|part| encode_component(&part));
    let url = format!("{}/{key}/{routing}", attempt.settings.text("api_url").trim_end_matches('/'));

    // The custom fields come first, so that none replaces what identifies the incident.
    let mut event = attempt.object(attempt.settings.section("custom_fields"));
    event["entity_id"] = attempt.group_hash().into();
    event["message_type"] = match attempt.plain("message_type").trim() {
        _ if !attempt.message.input.is_firing() => "RECOVERY".into(),
        milder @ ("INFO" | "WARNING") => milder.into(),
        _ => "CRITICAL".into(),
    };
    for key in ["entity_display_name", "monitoring_tool"] {
        event[key] = attempt.plain(key).into();
    }
    event["state_message"] = attempt.body("state_message", MarkupKind::Plain, TEXT_LIMIT).into();
    let answer = http::send(attempt, ServiceRequest::json(&url, &event))?;
    answer.verdict_by_body(answer.json()["result"] != "failure")
}

const TEXT_LIMIT: TextLimit = TextLimit::Chars(20_480);
