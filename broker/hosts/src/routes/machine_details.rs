//! `strobe hosts set`, and the form on a host's page.

use super::machines::{check_name, parse_address, parse_tag, parse_tags};
use crate::HostServices;
use crate::machine_edit_service::MachineEdit;
use crate::machine_service::unknown_machine;
use schemars::JsonSchema;
use serde::Deserialize;
use strobe_broker_base::http::body::{Form, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_cluster::kinds::host_notes::TEXT_BYTES_MAX;
use url::Url;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct MachineDetails {
    /// The machine's name, or its host id.
    host: String,
    /// Its IP address or DNS name. An empty value removes it.
    address: Option<String>,
    /// Its group. An empty value removes it.
    group: Option<String>,
    /// A tag to add.
    #[serde(default)]
    add_tag: Vec<String>,
    /// A tag to remove.
    #[serde(default)]
    remove_tag: Vec<String>,
    /// A note of up to 1 KiB. An empty value removes it.
    note: Option<String>,
    /// An http or https URL. An empty value removes it.
    link: Option<String>,
}

pub(crate) fn set(
    call: &ServiceCall<'_, HostServices>,
    Form(form): Form<MachineDetails>,
) -> Result<PlainText, ServiceError> {
    // The form decodes an empty value like a missing one.
    let parsed =
        |name: &str, value: Option<String>, parse: fn(&str) -> Result<String, ServiceError>| {
            let given = value.or_else(|| call.form.all(name).next().map(str::to_owned));
            given.map(|text| parse(text.trim())).transpose()
        };
    let edit = MachineEdit {
        address: parsed("address", form.address, parse_address)?,
        group: parsed("group", form.group, parse_tag)?,
        added_tags: parse_tags(&form.add_tag)?,
        removed_tags: form.remove_tag.iter().map(|tag| tag.trim().to_owned()).collect(),
        note: parsed("note", form.note, parse_note)?,
        link: parsed("link", form.link, parse_link)?,
    };

    let asked = check_name(&form.host)?;
    let machines = &call.services.machines;
    let name = machines.resolve_name(asked)?.ok_or_else(|| unknown_machine(asked))?;
    machines.set_details(&name, &edit)?;

    let looks_like_label = edit.added_tags.iter().any(|tag| tag.contains('='));
    let remark = " A tag is no label: to route alerts by it, add it to the setting agent.labels.";
    Ok(PlainText(format!("Saved {name}.{}", if looks_like_label { remark } else { "" })))
}

fn parse_note(text: &str) -> Result<String, ServiceError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(ServiceError::invalid(format!("a note has at most {TEXT_BYTES_MAX} bytes")));
    }
    Ok(text.replace("\r\n", "\n"))
}

fn parse_link(text: &str) -> Result<String, ServiceError> {
    if text.is_empty() {
        return Ok(String::new());
    }

    // A colon before a digit begins a port, as in `nas:5000`.
    let typed = text.trim();
    let has_scheme = typed.split_once(':').is_some_and(|(scheme, rest)| {
        scheme.chars().all(|letter| letter.is_ascii_alphanumeric() || "+.-".contains(letter))
            && !rest.starts_with(|letter: char| letter.is_ascii_digit())
    });
    let is_path = typed.starts_with('/') && !typed.starts_with("//");

    // A mail address, or a URL that lacks its colon, would pass for a host.
    let server = typed.split('/').next().unwrap_or_default();
    let is_mistyped = server.contains('@') || ["http", "https"].contains(&server);
    let whole = if has_scheme || is_path || is_mistyped {
        typed.to_owned()
    } else {
        format!("https://{typed}")
    };

    // Other schemes, such as `javascript:`, would act in the reader's browser.
    let url = Url::parse(&whole).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let link = url.map(String::from).filter(|link| link.len() <= TEXT_BYTES_MAX);
    link.ok_or_else(|| bad_value("link", text, "an HTTP or HTTPS URL of up to 1 KiB"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_read_as_in_forms() {
        let text = include_str!("../../../../tests/fixtures/typed-values.json");
        let all: serde_json::Value = serde_json::from_str(text).unwrap();
        for case in all["link"].as_array().unwrap() {
            let link = parse_link(case[0].as_str().unwrap()).ok();
            assert_eq!(link.as_deref(), case[1].as_str(), "{case}");
        }
    }
}
