//! Adds and removes the channels of a Strobe that has no `alertmanager.yml`. Each of them gets every alert.
//!
//! They are kept as a routing of their own making, in JSON. An operator's file is never rewritten. Only listed
//! settings are accepted, because others would let an administrator read the broker's files or run commands.

use crate::alerting::AlertingServices;
use crate::alerting::files::{FORM_GROUP_INTERVAL, NamedText, ROUTING_NAME, RoutingFiles};
use crate::http::body::Json;
use crate::http::call::ServiceCall;
use crate::http::error::{ServiceError, bad_value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// It holds secrets, and so has no `Debug`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewChannel {
    name: String,
    /// `email`, `webhook`, `slack`, `discord`, `msteamsv2`, `mattermost`, `pagerduty` or `ntfy`.
    kind: String,
    /// The address and credentials, under their names in an alertmanager.yml.
    settings: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReceiverName {
    name: String,
}

pub(crate) fn add(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<ReceiverName>, ServiceError> {
    // The parser's own message could quote a secret, and would go into the audit log.
    let channel: NewChannel = serde_json::from_slice(&call.request.body).map_err(|_| {
        ServiceError::invalid(r#"expected JSON like {"name":…,"kind":…,"settings":{…}}"#)
    })?;
    let receiver = channel.receiver()?;

    edit_receivers(call, |receivers| {
        if receivers.iter().any(|other| other["name"] == channel.name) {
            return Err(ServiceError::conflict(format!(
                "the channel {:?} already exists",
                channel.name
            )));
        }
        if receivers.len() >= CHANNELS_MAX {
            let why = format!("more than {CHANNELS_MAX} channels need an alertmanager.yml");
            return Err(ServiceError::refused(why));
        }
        receivers.push(receiver.clone());
        Ok(())
    })?;
    Ok(Json(ReceiverName { name: channel.name }))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, AlertingServices>,
    Json(receiver): Json<ReceiverName>,
) -> Result<Json<ReceiverName>, ServiceError> {
    edit_receivers(call, |receivers| {
        let index = receivers.iter().position(|other| other["name"] == receiver.name);
        receivers.remove(index.ok_or_else(|| ServiceError::not_found("no channel has that name"))?);
        Ok(())
    })?;
    Ok(Json(receiver))
}

fn edit_receivers(
    call: &ServiceCall<'_, AlertingServices>,
    edit: impl Fn(&mut Vec<Value>) -> Result<(), ServiceError>,
) -> Result<(), ServiceError> {
    call.services.documents.edit_routing(call.requester.name(), |current| {
        let mut receivers = current.map(own_receivers).transpose()?.unwrap_or_default();
        edit(&mut receivers)?;
        Ok(routing_of(&receivers))
    })?;

    // A test message may follow at once, and has to find the channel.
    call.services.alerts.update_routing();
    call.services.alerts.work.raise();
    Ok(())
}

fn own_receivers(files: &RoutingFiles) -> Result<Vec<Value>, ServiceError> {
    let NamedText { name, text } = &files.config;
    let routing = serde_json::from_str::<Value>(text).ok().filter(|_| name == ROUTING_NAME);
    routing.and_then(|routing| routing["receivers"].as_array().cloned()).ok_or_else(|| {
        ServiceError::refused(format!(
            "the channels are configured by {name}; edit that file, then run `strobe alerts apply`"
        ))
    })
}

fn routing_of(receivers: &[Value]) -> Option<RoutingFiles> {
    let routes =
        receivers.iter().map(|receiver| json!({ "receiver": receiver["name"], "continue": true }));
    let routing = json!({
        "route": {
            "receiver": receivers.first()?["name"],
            "group_by": ["alertname"],
            "group_interval": FORM_GROUP_INTERVAL,
            "routes": routes.collect::<Value>(),
        },
        "receivers": receivers,
    });
    let config = NamedText { name: ROUTING_NAME.to_owned(), text: format!("{routing:#}") };
    Some(RoutingFiles { config, templates: Vec::new() })
}

impl NewChannel {
    fn receiver(&self) -> Result<Value, ServiceError> {
        let Self { name, kind, settings } = self;
        if name.trim().is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control)
        {
            return Err(bad_value(
                "name",
                name,
                &format!("one line of 1 to {NAME_BYTES_MAX} bytes"),
            ));
        }
        let Some([_, known]) = KIND_SETTINGS.iter().find(|[known, _]| known == kind) else {
            let kinds = KIND_SETTINGS.map(|[kind, _]| kind).join(", ");
            return Err(bad_value("kind", kind, &format!("one of {kinds}")));
        };

        let mut config = json!({ "send_resolved": true });
        for (key, value) in settings.iter().filter(|(_, value)| !value.is_empty()) {
            if !known.split(", ").any(|known| known == key) {
                return Err(ServiceError::invalid(format!("the settings of {kind} are {known}")));
            }
            if value.len() > VALUE_BYTES_MAX || value.contains("{{") {
                return Err(ServiceError::invalid(format!(
                    "`{key}` must have at most {VALUE_BYTES_MAX} bytes, and no template"
                )));
            }
            config[key] = value.as_str().into();
        }

        let mut receiver = json!({ "name": name });
        receiver[format!("{kind}_configs")] = json!([config]);
        Ok(receiver)
    }
}

const KIND_SETTINGS: [[&str; 2]; 8] = [
    ["email", "to, from, smarthost, auth_username, auth_password"],
    ["webhook", "url"],
    ["slack", "api_url"],
    ["discord", "webhook_url"],
    ["msteamsv2", "webhook_url"],
    ["mattermost", "webhook_url"],
    ["pagerduty", "routing_key"],
    ["ntfy", "topic"],
];
const CHANNELS_MAX: usize = 50;
const NAME_BYTES_MAX: usize = 100;
const VALUE_BYTES_MAX: usize = 2048;
