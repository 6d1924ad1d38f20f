//! `strobe hosts …`: adds, removes, retires and revokes machines, and puts questions to their agents.

use crate::HostServices;
use crate::machine_service::MachineAuthor;
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::IpAddr;
use strobe_broker_base::http::audit_event::AuditEvent;
use strobe_broker_base::http::body::{Form, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::requester::RequesterRole;
use strobe_broker_base::settings::check_spec::{AnyCheck, CheckSubject};
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_discovery::check::HealthCheck;
use strobe_discovery::{NAME_BYTES_MAX, is_name};
use strobe_wire::foreign;
use strobe_wire::message::HostQuestionKind;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MachineName {
    /// The machine's name, or its host id.
    host: String,
}

#[derive(Deserialize, JsonSchema)]
struct MachineDescription {
    // An `Option`, so that a registration without a valid token is refused for that reason.
    /// The machine's name, or its host id.
    #[schemars(required)]
    host: Option<String>,
    /// Its IP address or DNS name.
    address: Option<String>,
    /// The group that it belongs to.
    group: Option<String>,
    /// A tag for it.
    #[serde(default)]
    tag: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MachineRegistration {
    /// A valid enrolment token. It is not used up.
    #[schemars(required)]
    token: Option<String>,
    #[serde(flatten)]
    machine: MachineDescription,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewMachine {
    #[serde(flatten)]
    machine: MachineDescription,
    /// A health check to run, such as `tcp:22`.
    #[serde(default)]
    check: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MachineRetirement {
    /// The machine's name, or its host id.
    host: String,
    /// Put the machine back into service.
    undo: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AgentQuestion {
    /// The machine's name, or its host id.
    host: String,
    /// `top`, `ss`, `mounts`, `doctor` or `burst`.
    what: String,
}

pub(crate) fn register(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<MachineRegistration>,
) -> Result<PlainText, ServiceError> {
    // The token stays valid, so that the machine's agent can enrol with it afterwards.
    let token = form.token.as_deref().unwrap_or_default().parse();
    if !token.is_ok_and(|token| call.services.tokens.is_valid(&token)) {
        return Err(ServiceError::forbidden(
            "expected token=TOKEN, with a valid token from `strobe token create`",
        ));
    }
    // A check has the broker run a program or open connections, which only an operator may ask for.
    if call.form.all("check").next().is_some() {
        return Err(ServiceError::invalid(
            "only an operator may set check=, with `strobe hosts add`",
        ));
    }

    let name = check_name(form.machine.host.as_deref().unwrap_or_default())?;
    let before = call.services.machines.target(name)?;
    let answer = add_machine(call, &form.machine, &[], MachineAuthor::Itself)?;

    // A machine may register at each of its starts, so only a change is audited.
    if call.services.machines.target(name)? != before {
        call.audit_event.set(Some(AuditEvent {
            who: "whoever has a token".to_owned(),
            what: "hosts/register",
            on: format!("host={name}"),
            outcome: "done".to_owned(),
        }));
    }
    Ok(answer)
}

pub(crate) fn add(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<NewMachine>,
) -> Result<PlainText, ServiceError> {
    add_machine(call, &form.machine, &form.check, MachineAuthor::Operator)
}

/// No role over HTTP may choose what is run on the broker's machine.
pub(super) fn refuse_script(
    call: &ServiceCall<'_, HostServices>,
    check: &AnyCheck,
) -> Result<(), ServiceError> {
    let is_script = matches!(check.subject, CheckSubject::Basic(HealthCheck::Script { .. }));
    if is_script && call.requester.role() != RequesterRole::Owner {
        return Err(ServiceError::forbidden(
            "a check that runs a script can only be set with `strobe hosts add` on a broker's machine",
        ));
    }
    Ok(())
}

fn add_machine(
    call: &ServiceCall<'_, HostServices>,
    machine: &MachineDescription,
    checks: &[String],
    author: MachineAuthor,
) -> Result<PlainText, ServiceError> {
    let checks = checks.iter().map(|check| parse_check(call, check)).collect::<Result<_, _>>()?;
    let mut address = parse_address(machine.address.as_deref().unwrap_or_default())?;

    let asked = check_name(machine.host.as_deref().unwrap_or_default())?;
    let name = match call.services.machines.resolve_name(asked)? {
        Some(name) => name,
        // Without an address, a new machine has to be reachable by its name.
        None if is_name(asked) || !address.is_empty() => asked.to_owned(),
        None if let Ok(ascii) = parse_address(asked) => {
            address = ascii;
            asked.to_owned()
        }
        None => {
            return Err(ServiceError::invalid(format!(
                "no host is called {asked:?}, and the name does not resolve: pass --address too"
            )));
        }
    };

    let group = parse_tag(machine.group.as_deref().unwrap_or_default())?;
    let tags = parse_tags(&machine.tag)?;

    let answer = format!("{name} is known.");
    let described = TargetRecord { name, address, tags, group, checks, ..TargetRecord::default() };
    Ok(PlainText(match call.services.machines.add(&described, author)? {
        Some(remark) => format!("{answer} {remark}"),
        None => answer,
    }))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<MachineName>,
) -> Result<PlainText, ServiceError> {
    let machines = &call.services.machines;
    let asked = check_name(&form.host)?;
    let name = machines.resolve_name(asked)?;
    let answer = machines.remove(asked)?;
    name.map(|name| machines.remove_note(&name)).transpose()?;
    Ok(PlainText(answer))
}

pub(crate) fn revoke(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<MachineName>,
) -> Result<PlainText, ServiceError> {
    let asked = &form.host;
    let id = call.services.hosts.resolve(asked)?;
    call.services.hosts.revoke(id)?;
    Ok(PlainText(format!(
        "Revoked the certificates of {asked} ({id}). It needs a new token to enrol again."
    )))
}

pub(crate) fn retire(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<MachineRetirement>,
) -> Result<PlainText, ServiceError> {
    let is_retired = !form.undo;
    let name = call.services.machines.set_retired(check_name(&form.host)?, is_retired)?;

    Ok(PlainText(match is_retired {
        false => format!("{name} is back in service."),
        true => format!(
            "{name} is retired: it is not checked, and not counted as lost. It returns to service when \
             its agent sends data."
        ),
    }))
}

pub(crate) fn discover(call: &ServiceCall<'_, HostServices>) -> Result<PlainText, ServiceError> {
    call.services.machines.discover_now()?;
    Ok(PlainText("Discovery has started. `strobe hosts` lists the results.".to_owned()))
}

pub(crate) fn ask(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<AgentQuestion>,
) -> Result<PlainText, ServiceError> {
    let what = HostQuestionKind::of(&form.what).ok_or_else(|| {
        let kinds = HostQuestionKind::ALL.map(HostQuestionKind::word).join(", ");
        ServiceError::invalid(format!("expected what= with one of {kinds}"))
    })?;
    let name = &form.host;
    let id = call.services.hosts.resolve(name)?;
    let answer = call.services.host_questions.ask(id, what);

    // The log says who has looked into which host, but not what they saw.
    let outcome = match &answer {
        Ok(_) => "answered".to_owned(),
        Err(why) => format!("not answered: {why}"),
    };
    let (who, on) = (call.requester.name().to_owned(), format!("{name} ({id})"));
    call.audit_event.set(Some(AuditEvent { who, what: what.word(), on, outcome }));

    // What a host has chosen must not break out of the broker's own sentence.
    let name = foreign::line(name);
    match answer {
        Ok(text) if what == HostQuestionKind::Burst => {
            Ok(PlainText(format!("{name} ({id}) is {}.", foreign::line(&text))))
        }
        Ok(text) => Ok(PlainText(text.trim_end().to_owned())),
        Err(why) => Err(ServiceError::refused(format!("{name} ({id}): {}", foreign::line(&why)))),
    }
}

pub(super) fn check_name(name: &str) -> Result<&str, ServiceError> {
    if name.is_empty() {
        return Err(ServiceError::invalid("expected host=NAME"));
    }

    // This is laxer than a DNS name, because an agent may call its host by nearly any text.
    if name.trim().is_empty() || NAME_BYTES_MAX < name.len() || name.contains(char::is_control) {
        return Err(ServiceError::invalid(format!(
            "{name:?} is not a valid name: expected up to 253 characters"
        )));
    }
    Ok(name)
}

/// Whether the text is an IP address, or a name that DNS may know.
pub(super) fn is_address_or_name(text: &str) -> bool {
    // No top-level domain is a number, so `999.1.1.1` is a mistyped address rather than a name.
    let last = text.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    let is_number = last.bytes().all(|byte| byte.is_ascii_digit());
    text.parse::<IpAddr>().is_ok() || is_name(text) && !is_number && !text.contains(':')
}

/// Returns an address as it is stored. A name such as `büro-pc` gets the form that it has in DNS.
pub(super) fn parse_address(text: &str) -> Result<String, ServiceError> {
    let address = match url::Host::parse(text) {
        Ok(url::Host::Domain(ascii)) if !text.is_ascii() => ascii,
        _ => text.to_owned(),
    };
    if !address.is_empty() && !is_address_or_name(&address) {
        return Err(ServiceError::invalid(format!(
            "--address {text:?} is neither an IP address nor a name"
        )));
    }
    Ok(address)
}

/// Brings tags into one form, so that equal descriptions make equal records.
pub(super) fn parse_tags(texts: &[String]) -> Result<Vec<String>, ServiceError> {
    let mut tags = texts.iter().map(|tag| parse_tag(tag)).collect::<Result<Vec<_>, _>>()?;
    tags.retain(|tag| !tag.is_empty());
    tags.sort();
    tags.dedup();
    Ok(tags)
}

/// Checks a tag or a group. A label lists a machine's tags with commas.
pub(super) fn parse_tag(text: &str) -> Result<String, ServiceError> {
    let text = text.trim();
    if text.len() > NAME_BYTES_MAX || text.contains(',') || foreign::line(text) != text {
        return Err(ServiceError::invalid(format!(
            "{text:?} is not a valid tag or group: expected one line of up to {NAME_BYTES_MAX} bytes, without a comma"
        )));
    }
    Ok(text.to_owned())
}

/// Returns the one form in which a check is stored.
fn parse_check(call: &ServiceCall<'_, HostServices>, text: &str) -> Result<String, ServiceError> {
    match text.parse::<AnyCheck>() {
        Ok(check) if check.job().is_some() => {
            Err(ServiceError::invalid("add a job with `strobe checks add`"))
        }
        Ok(check) => refuse_script(call, &check).map(|()| check.to_string()),
        Err(why) => Err(ServiceError::invalid(format!("--check {why}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_is_at_an_address_or_a_name() {
        for place in
            ["::1", "fd00::7", "10.0.0.7", "db1", "db1.example.com", "db1.example.com.", "7up"]
        {
            assert!(is_address_or_name(place), "{place}");
        }
        for place in ["999.1.1.1", "10.0.0", "fd00::x", "a b", "-x", "", "12"] {
            assert!(!is_address_or_name(place), "{place}");
        }
    }
}
