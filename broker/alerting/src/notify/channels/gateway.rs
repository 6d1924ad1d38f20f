//! `http_configs`: a request that the user lays out, for an SMS gateway or any service without a preset.

use crate::notify::attempt::{SendAttempt, rejected};
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, encode_form};
use serde_json::Value;
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let settings = attempt.settings;
    for key in ["query", "form", "json", "body", "headers"] {
        hide_fixed_texts(attempt, settings.json(key));
    }

    let mut url = attempt.secret("url")?;
    let rendered = |key| attempt.tree(key, settings.json(key));
    if settings.has("query") {
        url.push(if url.contains('?') { '&' } else { '?' });
        url += &encode_form(&rendered("query"));
    }

    let mut request = if settings.has("json") {
        ServiceRequest::json(&url, &rendered("json"))
    } else if settings.has("form") {
        ServiceRequest::form(&url, &rendered("form"))
    } else {
        ServiceRequest::post(
            &url,
            "text/plain; charset=utf-8",
            attempt.free_text(settings.template("body")),
        )
    };
    settings.text("method").clone_into(&mut request.method);
    for header in settings.section("headers").templates() {
        request = request.with_header(header.key, attempt.message.plain(header));
    }

    // Many gateways answer 200 to everything, and tell of an error in the text.
    let answer = http::send(attempt, request)?;
    let verdict = answer.verdict()?;
    match answer.body.contains(settings.text("success_text")) {
        true => Ok(verdict),
        false => Err(rejected(format!("`success_text` is not in {}", answer.text()))),
    }
}

/// Hides all that the configuration puts into the request, since any of it may be the gateway's password.
fn hide_fixed_texts(attempt: &SendAttempt<'_>, value: &Value) {
    match value {
        Value::String(text) => {
            let fixed = text.split("{{").filter_map(|part| part.rsplit("}}").next());
            fixed.for_each(|part| attempt.hide(part));
        }
        Value::Array(items) => items.iter().for_each(|item| hide_fixed_texts(attempt, item)),
        Value::Object(map) => map.values().for_each(|item| hide_fixed_texts(attempt, item)),
        _ => {}
    }
}
