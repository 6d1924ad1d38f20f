//! PagerDuty's Events API: version 2 for a `routing_key`, version 1 for a `service_key`.

use super::webhook::yaml_tree;
use crate::notify::attempt::{SendAttempt, deferred};
use crate::notify::transport::http;
use crate::notify::transport::http_message::{ServiceRequest, without_empty};
use serde_json::{Value, json};
use strobe_rules::message_template::{MarkupKind, TemplateField};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let action = if attempt.message.input.is_firing() { "trigger" } else { "resolve" };
    let summary = attempt.field("description", MarkupKind::Plain, SUMMARY_CHARS_MAX);
    if attempt.settings.has("service_key") {
        return send_version_1(attempt, action, &summary);
    }

    let mut links = entries_with(attempt, "links", "href");
    if !attempt.settings.has("links") {
        links.extend(
            attempt.message.links().iter().map(|link| json!({"href": link.url, "text": link.name})),
        );
    }

    // PagerDuty refuses an event without a summary or a source, and a missing annotation leaves them empty.
    let filled = |text: String, default: &str| match text.trim() {
        "" => attempt.message.plain(TemplateField { key: "", text: default, default: "" }),
        _ => text,
    };
    let source = attempt.plain(if attempt.settings.has("source") { "source" } else { "client" });
    let event = without_empty(json!({
        "routing_key": attempt.secret("routing_key")?,
        "dedup_key": attempt.group_hash(),
        "event_action": action,
        "client": attempt.plain("client"),
        "client_url": attempt.plain("client_url"),
        "images": entries_with(attempt, "images", "src"),
        "links": links,
        "payload": without_empty(json!({
            "summary": filled(summary, "{{ .DefaultTitle }}"),
            "source": filled(source, "Strobe"),
            "severity": severity(attempt),
            "class": attempt.plain("class"),
            "component": attempt.plain("component"),
            "group": attempt.plain("group"),
            "custom_details": details(attempt),
        })),
    }));
    http::send(attempt, ServiceRequest::json(attempt.settings.text("url"), &event))?.verdict()
}

fn send_version_1(
    attempt: &SendAttempt<'_>,
    action: &'static str,
    summary: &str,
) -> Result<String, DeliveryOutcome> {
    let event = without_empty(json!({
        "service_key": attempt.secret("service_key")?,
        "incident_key": attempt.group_hash(),
        "event_type": action,
        "description": summary,
        "client": attempt.plain("client"),
        "client_url": attempt.plain("client_url"),
        "details": details(attempt),
    }));
    // The configured URL may be that of version 2, which takes another kind of event.
    let url = attempt
        .settings
        .text("url")
        .replace("/v2/enqueue", "/generic/2010-04-15/create_event.json");
    let answer = http::send(attempt, ServiceRequest::json(&url, &event))?;

    // This version says 403 when it gets too many events.
    if answer.status == 403 { Err(deferred(answer.text())) } else { answer.verdict() }
}

fn severity(attempt: &SendAttempt<'_>) -> String {
    // The severity mostly comes from a label, and PagerDuty refuses an event with one that it does not know.
    match attempt.plain("severity").trim().to_lowercase().as_str() {
        known @ ("critical" | "error" | "warning" | "info") => known.to_owned(),
        other => {
            attempt
                .message
                .report(&format!("PagerDuty has no severity {other:?}; \"error\" was sent."));
            "error".to_owned()
        }
    }
}

fn details(attempt: &SendAttempt<'_>) -> Value {
    let mut templates = json!({
        "firing": "{{ toJson .Alerts.Firing }}",
        "resolved": "{{ toJson .Alerts.Resolved }}",
        "num_firing": "{{ len .Alerts.Firing }}",
        "num_resolved": "{{ len .Alerts.Resolved }}",
    });
    for (key, template) in attempt.settings.json("details").as_object().into_iter().flatten() {
        templates[key] = template.clone();
    }

    let mut details = yaml_tree(attempt, "details", &templates);
    if DETAILS_BYTES_MAX < details.to_string().len() {
        attempt
            .message
            .report("The details were too large for PagerDuty and were replaced by a summary.");
        details = attempt.tree("details", &json!({"summary": "{{ .DefaultText }}"}));
    }
    // This comes last, so that it includes the problems of rendering the details.
    let notices = attempt.message.notices();
    if !notices.is_empty() {
        details["notices"] = notices.join(" ").into();
    }
    details
}

fn entries_with(attempt: &SendAttempt<'_>, list: &str, needed_key: &'static str) -> Vec<Value> {
    let entries = attempt
        .settings
        .sections(list)
        .into_iter()
        .map(|entry| without_empty(attempt.object(entry)));
    entries.filter(|entry| entry.get(needed_key).is_some()).collect()
}

const SUMMARY_CHARS_MAX: usize = 1024;
/// A whole event may have 512 kB.
const DETAILS_BYTES_MAX: usize = 480_000;
