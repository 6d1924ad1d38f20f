//! What the audit log records of silences, acknowledgements and alerting's files before and after a change.

use crate::AlertingServices;
use serde_json::{Value, json};
use strobe_broker_base::http::audit_subject::AuditSubject;
use strobe_broker_base::http::call::ServiceCall;

/// A new silence has no id before the response, and an edit may give it another.
pub(super) const SILENCE: AuditSubject<AlertingServices> =
    AuditSubject::new(silence).named_by_request(requested_silence).named_by_response(silence_id);
pub(super) const ACKS: AuditSubject<AlertingServices> = AuditSubject::new(acks).only_differences();
/// Rule files and routing.
pub(super) const ALERT_FILES: AuditSubject<AlertingServices> =
    AuditSubject::new(files).only_differences();

fn requested_silence(call: &ServiceCall<'_, AlertingServices>) -> Option<String> {
    if !call.path_param.is_empty() {
        return Some(call.path_param.to_owned());
    }
    call.form.optional("id").map(str::to_owned).or_else(|| silence_id(&call.request.body))
}

fn files(services: &AlertingServices, _: &str) -> Option<Value> {
    Some(services.documents.audited_state())
}

fn silence(services: &AlertingServices, id: &str) -> Option<Value> {
    let state = services.alerts.read(|dispatcher, now_ms| {
        let silence = dispatcher.silence(id)?;
        let mut state = json!({
            "id": id, "state": silence.state(now_ms).as_str(),
            "matchers": silence.matchers.0.iter().map(ToString::to_string).collect::<Value>(),
            "by": silence.by, "comment": silence.comment,
            "starts_ms": silence.starts_ms, "ends_ms": silence.ends_ms,
        });
        if let Some(annotations) = dispatcher.silence_annotations(id).filter(|it| !it.0.is_empty())
        {
            state["annotations"] = json!(annotations);
        }
        if let Some(schedule) = dispatcher.silence_schedule(id) {
            state["repeat"] = format!("{schedule} {}", schedule.zone).into();
        }
        Some(state)
    });
    state.ok()?
}

fn acks(services: &AlertingServices, _: &str) -> Option<Value> {
    let state = services.alerts.read(|dispatcher, _| {
        let acks = dispatcher.alerts().filter_map(|view| {
            // A fingerprint alone says nothing once its alert has ended.
            let (ack, name) = (view.ack?, view.alert.labels.value("alertname"));
            let key = format!("{name} {}", view.fingerprint);
            Some((key, json!({ "by": ack.by, "until_ms": ack.until_ms })))
        });
        acks.collect()
    });
    state.ok()
}

fn silence_id(json: &[u8]) -> Option<String> {
    let object: Value = serde_json::from_slice(json).ok()?;
    ["id", "silenceID"].iter().find_map(|field| object[field].as_str()).map(str::to_owned)
}
