//! What the audit log records of a machine before and after a change.

use super::checks::{host_of, meant_check};
use crate::HostServices;
use serde_json::{Value, json};
use strobe_broker_base::http::audit_subject::AuditSubject;
use strobe_broker_base::http::call::ServiceCall;

pub(super) const HOST: AuditSubject<HostServices> =
    AuditSubject::new(host).named_by_request(host_name);

pub(super) const CHECKED_HOST: AuditSubject<HostServices> =
    AuditSubject::new(host).named_by_request(checked_host_name);

fn host_name(call: &ServiceCall<'_, HostServices>) -> Option<String> {
    record_name(call, call.form.optional("host")?)
}

fn checked_host_name(call: &ServiceCall<'_, HostServices>) -> Option<String> {
    let text = call.form.optional("check")?;
    let check = meant_check(call, text).ok()?;
    record_name(call, host_of(call.form.optional("host"), text, &check).ok()?)
}

/// A host may be named by its id, while its record is kept under its name.
fn record_name(call: &ServiceCall<'_, HostServices>, asked: &str) -> Option<String> {
    Some(call.services.machines.resolve_name(asked).ok()?.unwrap_or_else(|| asked.to_owned()))
}

fn host(services: &HostServices, name: &str) -> Option<Value> {
    let host = services.machines.target(name).ok()?.filter(|host| !host.is_removed())?;
    let mut state = json!({
        "address": host.address, "group": host.group, "tags": host.tags,
        "checks": host.checks, "retired": host.retired_ms != 0,
    });
    if let Some(note) = services.machines.note(name).ok()? {
        state["note"] = note.note().into();
        state["link"] = note.link().into();
    }
    Some(state)
}
