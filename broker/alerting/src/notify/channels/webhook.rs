//! Alertmanager's webhook: the group as JSON, or a `payload` of the user's own.

use crate::notify::attempt::{SendAttempt, SendRequest};
use crate::notify::transport::http;
use crate::notify::transport::http_message::ServiceRequest;
use serde_json::Value;
use strobe_rules::message_template::TemplateField;
use strobe_rules::notification::{DeliveryOutcome, Notification};
use strobe_rules::yaml::structure_of;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let body = match attempt.settings.json("payload") {
        Value::Null => attempt.message.webhook_json(alerts_max(attempt)),
        payload => custom_payload(attempt, payload),
    };
    http::send(attempt, ServiceRequest::json(&attempt.secret("url")?, &body))?.verdict()
}

/// Renders the keys and texts of a tree, and reads each text as YAML, as Alertmanager does.
pub(super) fn yaml_tree(attempt: &SendAttempt<'_>, key: &str, tree: &Value) -> Value {
    let field = |text| TemplateField { key, text, default: "" };
    match tree {
        // Strobe's own texts are prose, which would be a map whenever it happens to parse as one.
        Value::String(text) if text.contains(".Default") => attempt.tree(key, tree),
        Value::String(text) => match attempt.message.try_plain(field(text)) {
            Ok(rendered) => structure_of(&rendered),
            Err(_) => attempt.free_text(field(text)).into(),
        },
        Value::Array(items) => items.iter().map(|item| yaml_tree(attempt, key, item)).collect(),
        Value::Object(map) => map
            .iter()
            .map(|(name, item)| {
                (attempt.message.plain(field(name)), yaml_tree(attempt, name, item))
            })
            .collect(),
        other => other.clone(),
    }
}

/// Renders a `payload`, whose templates see only the first `max_alerts` alerts.
fn custom_payload(attempt: &SendAttempt<'_>, payload: &Value) -> Value {
    let whole = attempt.request.notification;
    let alerts = whole.alerts.get(..alerts_max(attempt));
    let (Some(alerts), Some(channel)) = (alerts, attempt.request.channels.channel(&whole.channel))
    else {
        return yaml_tree(attempt, "payload", payload);
    };

    let notification = Notification { alerts: alerts.to_vec(), ..whole.clone() };
    let request = SendRequest { notification: &notification, ..*attempt.request };
    let shortened = SendAttempt::new(&request, channel);
    let body = yaml_tree(&shortened, "payload", payload);
    shortened.message.problems().iter().for_each(|problem| attempt.message.report(problem));
    body
}

/// Returns how many alerts a message may list.
pub(super) fn alerts_max(attempt: &SendAttempt<'_>) -> usize {
    // `max_alerts: 0` means all of them.
    let count = attempt.settings.json("max_alerts").as_u64().filter(|count| *count != 0);
    count.and_then(|count| usize::try_from(count).ok()).unwrap_or(usize::MAX)
}
