//! Opsgenie's Alert API: one alert for each group, closed when the group resolves. The lengths are its limits.

use crate::notify::attempt::SendAttempt;
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::message_template::{MarkupKind, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let base = attempt.settings.text("api_url").trim_end_matches('/');
    let key = format!("GenieKey {}", attempt.secret("api_key")?);
    let call = |method: &str, path: &str, body: &Value| {
        let request = ServiceRequest::json(&format!("{base}/v2/alerts{path}"), body);
        let request = ServiceRequest { method: method.to_owned(), ..request };
        http::send(attempt, request.with_header("authorization", key.clone()))?.verdict()
    };
    // The alias follows from the group, so no id of Opsgenie's has to be remembered.
    let path_of = |action| format!("/{}/{action}?identifierType=alias", attempt.group_hash());

    let source = attempt.field("source", MarkupKind::Plain, 100);
    if !attempt.message.input.is_firing() {
        return call("POST", &path_of("close"), &json!({"source": source}));
    }

    let mut details = attempt.message.input.common_labels();
    for field in attempt.settings.section("details").templates() {
        details.0.insert(field.key.to_owned(), attempt.message.plain(field));
    }
    let alert = without_empty(json!({
        "alias": attempt.group_hash(),
        "message": attempt.field("message", MarkupKind::TaggedText, 130),
        "source": source,
        "details": details,
        "responders": responders(attempt),
        "tags": names_in(&attempt.plain("tags")).take(20).collect::<Value>(),
        "actions": names_in(&attempt.plain("actions")).take(10).collect::<Value>(),
        "note": attempt.field("note", MarkupKind::Plain, 25_000),
        "entity": attempt.field("entity", MarkupKind::Plain, 512),
        "priority": attempt.plain("priority").trim(),
        "description": attempt.body("description", MarkupKind::TaggedText, TextLimit::Chars(15_000)),
    }));
    let answer = call("POST", "", &alert)?;

    // For an alias that is open, Opsgenie only counts the new alert and keeps the old texts.
    if attempt.settings.is_on("update_alerts") {
        for field in ["message", "description"] {
            call("PUT", &path_of(field), &json!({field: alert[field]}))?;
        }
    }
    Ok(answer)
}

fn responders(attempt: &SendAttempt<'_>) -> Vec<Value> {
    let mut responders = Vec::new();
    for section in attempt.settings.sections("responders") {
        let mut responder = without_empty(attempt.object(section));
        responder["type"] = responder["type"].as_str().map(str::to_lowercase).into();

        // The type `teams` is Alertmanager's own: it lets one label name several teams.
        if responder["type"] == "teams" {
            let names = names_in(responder["name"].as_str().unwrap_or_default());
            responders.extend(names.map(|name| json!({"type": "team", "name": name})));
        } else if ["id", "name", "username"].iter().any(|key| responder.get(key).is_some()) {
            responders.push(responder);
        }
    }
    responders
}

fn names_in(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|name| !name.is_empty())
}
