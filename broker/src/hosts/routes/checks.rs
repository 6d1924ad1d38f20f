//! `strobe checks …` and the Checks page: lists, adds and removes single checks.

use super::machines::{check_name, is_address_or_name, refuse_script};
use crate::hosts::HostServices;
use crate::hosts::check_list_service::ListedCheck;
use crate::http::body::{Form, Json, PlainText};
use crate::http::call::ServiceCall;
use crate::http::error::ServiceError;
use crate::settings::check_spec::AnyCheck;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CheckAddress {
    /// A URL, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
    check: String,
    /// A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
    host: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NewCheck {
    #[serde(flatten)]
    address: CheckAddress,
    /// The statuses that count as success, such as `200-299,401`. By default, 2xx.
    status: Option<String>,
    /// Text that the body must contain.
    text: Option<String>,
    /// How many redirects are followed: 0 to 10, the default.
    redirects: Option<String>,
    /// How long an attempt may take, such as `10s`. By default, `broker.check_timeout`.
    timeout: Option<String>,
    /// How often it runs, such as `5m`. By default, `broker.check_interval`.
    interval: Option<String>,
    /// Another check of the same host, which this one takes the place of.
    replaces: Option<String>,
}

pub(crate) fn list(
    call: &ServiceCall<'_, HostServices>,
) -> Result<Json<Vec<ListedCheck>>, ServiceError> {
    call.services.machines.list_checks(call.caller, call.scope()).map(Json)
}

pub(crate) fn add(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<NewCheck>,
) -> Result<PlainText, ServiceError> {
    let mut check = parse(&form.address.check)?;
    refuse_script(call, &check)?;
    for (name, value) in [
        ("status", &form.status),
        ("text", &form.text),
        ("redirects", &form.redirects),
        ("timeout", &form.timeout),
        ("interval", &form.interval),
    ] {
        if let Some(value) = value {
            check.set_option(name, value).map_err(ServiceError::invalid)?;
        }
    }
    // The options count towards the limit on its length.
    let check = parse(&check.to_string())?;

    // A name that is no machine yet has to lead somewhere by itself.
    let asked = host_of(form.address.host.as_deref(), &check)?;
    let name = match call.services.machines.resolve_name(asked)? {
        Some(name) => name,
        None if check.url_host().is_some() || is_address_or_name(asked) => asked.to_owned(),
        None => {
            return Err(ServiceError::invalid(format!(
                "{asked:?} is neither a known machine, a DNS name nor an IP address"
            )));
        }
    };

    let replaced = form.replaces.as_deref().map(parse).transpose()?.map(|old| old.label());
    call.services.machines.put_check(&name, &check, replaced.as_deref())?;
    Ok(PlainText(format!("Saved the check {} of {name}.", check.label())))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<CheckAddress>,
) -> Result<PlainText, ServiceError> {
    let check = parse(&form.check)?;
    let asked = host_of(form.host.as_deref(), &check)?;
    let name = call.services.machines.resolve_name(asked)?.unwrap_or_else(|| asked.to_owned());
    call.services.machines.remove_check(&name, &check.label())?;
    Ok(PlainText(format!("Removed the check {} of {name}.", check.label())))
}

/// Returns the host that is given, or else that of a URL.
pub(super) fn host_of<'a>(
    host: Option<&'a str>,
    check: &'a AnyCheck,
) -> Result<&'a str, ServiceError> {
    let missing = || ServiceError::invalid("a check that is not a URL needs a host");
    check_name(host.or_else(|| check.url_host()).ok_or_else(missing)?)
}

fn parse(text: &str) -> Result<AnyCheck, ServiceError> {
    text.parse().map_err(ServiceError::invalid)
}
