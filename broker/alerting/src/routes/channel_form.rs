//! Adds, edits, removes and exports channels that are in no `alertmanager.yml`. Each gets every alert that its filter matches.
//!
//! They are kept as a routing of their own making, in JSON. An operator's file is never rewritten. Only listed
//! settings are accepted, because others would let an administrator read the broker's files or run commands.

use super::known_names::{futility_warning, unknown_host_warnings};
use super::params::parse_matchers;
use crate::AlertingServices;
use crate::files::{FORM_GROUP_INTERVAL, NamedText, ROUTING_NAME, RoutingFiles};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use strobe_broker_base::http::audit_event::AuditNote;
use strobe_broker_base::http::body::Json;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::requester::RequesterRole;
use strobe_rules::channels::MailAddress;
use strobe_rules::rule_file::to_yaml;

/// It holds secrets, and so has no `Debug`.
#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewChannel {
    name: String,
    /// `email`, `webhook`, `slack`, `discord`, `msteamsv2`, `mattermost`, `pagerduty`, `ntfy`, `telegram`, `pushover`,
    /// `opsgenie`, `rocketchat`, `webex`, `wechat`, `victorops`, `incidentio` or `sms`.
    kind: String,
    /// The address and credentials, under their names in an alertmanager.yml.
    settings: BTreeMap<String, String>,
    /// Label matchers, such as `severity=critical`. All must match.
    #[serde(default)]
    filter: Vec<String>,
    /// Replace the added channel of this name. A secret setting that is left out keeps its value.
    #[serde(default)]
    replace: bool,
}

/// A channel that was just added or replaced.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SavedChannel {
    pub name: String,
    /// What may not be meant, such as an unknown host in the filter.
    pub warnings: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct AddedChannelList {
    channels: Vec<ChannelDescription>,
}

/// An added channel, without its secrets.
#[derive(Serialize, JsonSchema)]
struct ChannelDescription {
    name: String,
    kind: String,
    settings: BTreeMap<String, String>,
    /// The names of the settings that have a value, which is hidden.
    secrets: Vec<String>,
    filter: Vec<String>,
}

/// The channels and routes, in Alertmanager's format.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExportedChannels {
    /// An alertmanager.yml. It has secrets only for the operator's socket.
    pub yaml: String,
}

/// A channel's entries under `receivers` and `routes`.
#[derive(Clone)]
struct AddedChannel {
    receiver: Value,
    route: Value,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReceiverName {
    name: String,
}

pub(crate) fn add(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<SavedChannel>, ServiceError> {
    // The parser's own message could quote a secret, and would go into the audit log.
    let channel: NewChannel = serde_json::from_slice(&call.request.body).map_err(|_| {
        ServiceError::invalid(r#"expected JSON like {"name":…,"kind":…,"settings":{…}}"#)
    })?;

    edit_receivers(call, |receivers| {
        if channel.replace {
            let old = receivers.iter_mut().find(|other| other.receiver["name"] == channel.name);
            let old = old.ok_or_else(|| ServiceError::not_found(NO_SUCH_CHANNEL))?;
            let edited = channel.with_secrets_of(&old.to_form())?;
            *old = edited.to_stored()?;
            return Ok(());
        }

        let added = channel.to_stored()?;
        let is_in_file = call.services.documents.current().routing_config().defines(&channel.name);
        if is_in_file || receivers.iter().any(|other| other.receiver["name"] == channel.name) {
            return Err(ServiceError::conflict(format!(
                "the channel {:?} already exists",
                channel.name
            )));
        }
        if receivers.len() >= CHANNELS_MAX {
            let why = format!("more than {CHANNELS_MAX} channels need an alertmanager.yml");
            return Err(ServiceError::refused(why));
        }
        receivers.push(added);
        Ok(())
    })?;
    let after = Some(json!({ "kind": channel.kind, "filter": channel.filter }));
    call.note(AuditNote { after, ..AuditNote::default() });

    let filter = parse_matchers(&channel.filter)?;
    let mut warnings = Vec::from_iter(unknown_host_warnings(call, &filter));
    warnings.extend(futility_warning(&filter));
    Ok(Json(SavedChannel { name: channel.name, warnings }))
}

pub(crate) fn list(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<AddedChannelList>, ServiceError> {
    let documents = call.services.documents.current();
    let files = documents.routing.as_ref().and_then(|routing| routing.added.as_ref());
    let stored = files.map(own_receivers).transpose()?.unwrap_or_default();

    let describe = |channel: &AddedChannel| {
        let NewChannel { name, kind, mut settings, filter, .. } = channel.to_form();
        let secrets =
            settings.extract_if(.., |key, _| is_secret(key)).map(|(key, _)| key).collect();
        ChannelDescription { name, kind, settings, secrets, filter }
    };
    Ok(Json(AddedChannelList { channels: stored.iter().map(describe).collect() }))
}

pub(crate) fn remove(
    call: &ServiceCall<'_, AlertingServices>,
    Json(receiver): Json<ReceiverName>,
) -> Result<Json<ReceiverName>, ServiceError> {
    edit_receivers(call, |receivers| {
        let index = receivers.iter().position(|other| other.receiver["name"] == receiver.name);
        receivers.remove(index.ok_or_else(|| ServiceError::not_found(NO_SUCH_CHANNEL))?);
        Ok(())
    })?;
    Ok(Json(receiver))
}

pub(crate) fn export(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<Json<ExportedChannels>, ServiceError> {
    let documents = call.services.documents.current();
    let files = documents.routing.as_ref().and_then(|routing| routing.added.as_ref());
    let mut channels =
        own_receivers(files.ok_or_else(|| ServiceError::not_found("no channel has been added"))?)?;
    if call.requester.role() != RequesterRole::Owner {
        channels.iter_mut().for_each(|channel| hide_secrets(&mut channel.receiver));
    }

    // In a file, the root's receiver gets what no filter matches.
    let mut root = "nobody".to_owned();
    while channels.iter().any(|channel| channel.receiver["name"] == root) {
        root.push('_');
    }
    let mut routing = routing_tree(&channels, &json!(root));
    routing["route"]["routes"] =
        channels.iter().flat_map(|channel| routes_in_file(&channel.route)).collect();
    let receivers = channels.into_iter().map(|channel| channel.receiver);
    routing["receivers"] = receivers.chain([json!({ "name": root })]).collect();
    Ok(Json(ExportedChannels { yaml: to_yaml(&routing) }))
}

/// For an added channel, a host's name covers the targets on it. In a file, those need a route of their own.
fn routes_in_file(route: &Value) -> Vec<Value> {
    let mut of_hosts = Vec::new();
    let mut of_targets = Vec::new();
    let mut names_hosts = false;
    for matcher in route["matchers"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        of_hosts.push(matcher.to_owned());
        match matcher.strip_prefix("instance") {
            Some(test) if test.starts_with('=') => {
                of_targets.push(format!("agent_host{test}"));
                names_hosts = true;
            }
            Some(test) if test.starts_with('!') => {
                of_hosts.push(format!("agent_host{test}"));
                of_targets.extend([matcher.to_owned(), format!("agent_host{test}")]);
            }
            _ => of_targets.push(matcher.to_owned()),
        }
    }

    let lists = [of_hosts].into_iter().chain(names_hosts.then_some(of_targets));
    lists.map(|matchers| json!({ "receiver": route["receiver"], "continue": true, "matchers": matchers })).collect()
}

fn is_secret(key: &str) -> bool {
    !OPEN_KEYS.contains(&key)
}

fn hide_secrets(value: &mut Value) {
    match value {
        Value::String(text) => "<secret>".clone_into(text),
        Value::Array(items) => items.iter_mut().for_each(hide_secrets),
        Value::Object(fields) => {
            let others = fields.iter_mut().filter(|(key, _)| is_secret(key));
            others.for_each(|(_, value)| hide_secrets(value));
        }
        _ => {}
    }
}

fn edit_receivers(
    call: &ServiceCall<'_, AlertingServices>,
    edit: impl Fn(&mut Vec<AddedChannel>) -> Result<(), ServiceError>,
) -> Result<(), ServiceError> {
    call.services.documents.edit_channels(call.requester.name(), |current| {
        let mut receivers = current.map(own_receivers).transpose()?.unwrap_or_default();
        edit(&mut receivers)?;
        Ok(routing_of(&receivers))
    })?;

    // A test message may follow at once, and has to find the channel.
    call.services.alerts.update_routing();
    call.services.alerts.work.raise();
    Ok(())
}

fn own_receivers(files: &RoutingFiles) -> Result<Vec<AddedChannel>, ServiceError> {
    let read = || {
        let routing: Value = serde_json::from_str(&files.config.text).ok()?;
        let pairs =
            routing["receivers"].as_array()?.iter().zip(routing["route"]["routes"].as_array()?);
        Some(
            pairs
                .map(|(receiver, route)| AddedChannel {
                    receiver: receiver.clone(),
                    route: route.clone(),
                })
                .collect(),
        )
    };
    read().ok_or_else(|| ServiceError::refused("the stored channels cannot be read"))
}

fn routing_of(channels: &[AddedChannel]) -> Option<RoutingFiles> {
    // The root needs a receiver to parse, but only the routes below it are used.
    let routing = routing_tree(channels, &channels.first()?.receiver["name"]);
    let config = NamedText { name: ROUTING_NAME.to_owned(), text: format!("{routing:#}") };
    Some(RoutingFiles { config, templates: Vec::new() })
}

fn routing_tree(channels: &[AddedChannel], root_receiver: &Value) -> Value {
    json!({
        "route": {
            "receiver": root_receiver,
            "group_by": ["alertname"],
            "group_interval": FORM_GROUP_INTERVAL,
            "routes": Vec::from_iter(channels.iter().map(|channel| &channel.route)),
        },
        "receivers": Vec::from_iter(channels.iter().map(|channel| &channel.receiver)),
    })
}

impl AddedChannel {
    /// The reverse of [`NewChannel::to_stored`].
    fn to_form(&self) -> NewChannel {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let mut form = NewChannel {
            name: text(&self.receiver["name"]),
            kind: String::new(),
            settings: BTreeMap::new(),
            filter: self.route["matchers"].as_array().into_iter().flatten().map(text).collect(),
            replace: false,
        };
        for [kind, keys] in KIND_SETTINGS {
            let Some(configs) = self.receiver.get(format!("{kind}_configs")) else { continue };
            kind.clone_into(&mut form.kind);
            for key in keys.split(", ") {
                let value = match key {
                    "bearer_token" => &configs[0]["http_config"]["authorization"]["credentials"],
                    _ => &configs[0][key],
                };
                form.settings.extend((!value.is_null()).then(|| (key.to_owned(), text(value))));
            }
        }
        form
    }
}

impl NewChannel {
    fn to_stored(&self) -> Result<AddedChannel, ServiceError> {
        Ok(AddedChannel { receiver: self.receiver()?, route: self.route()? })
    }

    /// Fills in the secrets that an edit leaves out. They never go to another server than they were given for.
    fn with_secrets_of(&self, old: &Self) -> Result<Self, ServiceError> {
        let mut kept = old.settings.clone();
        kept.retain(|key, _| {
            old.kind == self.kind && is_secret(key) && !self.settings.contains_key(key)
        });
        let kept_keys: Vec<_> = kept.keys().cloned().collect();
        kept.extend(self.settings.clone());

        let edited = Self { settings: kept, ..self.clone() };
        if !kept_keys.is_empty() && edited.server() != old.server() {
            let why = format!(
                "the channel's server changes, so enter these again: `{}`",
                kept_keys.join("`, `")
            );
            return Err(ServiceError::invalid(why));
        }
        if !kept_keys.is_empty() && edited.is_unencrypted() && !old.is_unencrypted() {
            let why =
                "without TLS the password is sent unencrypted, so enter `auth_password` again";
            return Err(ServiceError::invalid(why));
        }
        Ok(edited)
    }

    fn is_unencrypted(&self) -> bool {
        self.settings.get("require_tls").is_some_and(|value| value == "false")
    }

    /// Returns where its messages go, unless that is its service's default.
    fn server(&self) -> Option<String> {
        let text =
            SERVER_KEYS.iter().find(|key| self.has(key)).map(|key| self.settings[*key].trim())?;
        let url = url::Url::parse(text).ok().filter(url::Url::has_host);
        Some(url.map_or_else(|| text.to_owned(), |url| url.origin().ascii_serialization()))
    }

    fn has(&self, key: &str) -> bool {
        self.settings.get(key).is_some_and(|value| !value.trim().is_empty())
    }

    fn route(&self) -> Result<Value, ServiceError> {
        if self.filter.iter().map(String::len).sum::<usize>() > VALUE_BYTES_MAX {
            return Err(ServiceError::invalid(format!(
                "`filter` must have at most {VALUE_BYTES_MAX} bytes"
            )));
        }
        let mut route = json!({ "receiver": self.name, "continue": true });
        if !self.filter.is_empty() {
            route["matchers"] =
                parse_matchers(&self.filter)?.0.iter().map(ToString::to_string).collect();
        }
        Ok(route)
    }

    fn receiver(&self) -> Result<Value, ServiceError> {
        let Self { name, kind, settings, .. } = self;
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
            match (key.as_str(), value.parse::<i64>()) {
                ("bearer_token", _) => {
                    config["http_config"] = json!({ "authorization": { "credentials": value } });
                }
                ("to" | "from", _)
                    if kind == "email" && MailAddress::parse_list(value).is_err() =>
                {
                    return Err(bad_value(key, value, "an email address, such as ops@example.org"));
                }
                ("require_tls", _) => {
                    let parsed = value.parse::<bool>();
                    config[key] =
                        parsed.map_err(|_| bad_value(key, value, "true or false"))?.into();
                }
                // Alertmanager takes these only as numbers.
                ("chat_id" | "message_thread_id", Ok(number)) => config[key] = number.into(),
                ("message_thread_id", Err(_)) => return Err(bad_value(key, value, "a number")),
                _ => config[key] = value.as_str().into(),
            }
        }

        // Alertmanager accepts these without a recipient, and their services then refuse every message.
        if let Some([_, key]) = RECIPIENT_KEYS.iter().find(|[of, key]| of == kind && !self.has(key))
        {
            return Err(ServiceError::invalid(format!("{kind} needs a recipient: set `{key}`")));
        }

        // Alertmanager's default is a public server, which would get the token and all messages.
        if kind == "rocketchat" && !self.has("api_url") {
            return Err(ServiceError::invalid(
                "rocketchat needs the address of your server: set `api_url`",
            ));
        }

        let mut receiver = json!({ "name": name });
        receiver[format!("{kind}_configs")] = json!([config]);
        Ok(receiver)
    }
}

const KIND_SETTINGS: [[&str; 2]; 17] = [
    ["email", "to, from, smarthost, auth_username, auth_password, require_tls"],
    ["webhook", "url, bearer_token"],
    ["slack", "api_url"],
    ["discord", "webhook_url"],
    ["msteamsv2", "webhook_url"],
    ["mattermost", "webhook_url"],
    ["pagerduty", "routing_key, url"],
    ["ntfy", "topic, api_url, bearer_token"],
    ["telegram", "bot_token, chat_id, message_thread_id, api_url"],
    ["pushover", "user_key, token, api_url"],
    ["opsgenie", "api_key, api_url"],
    ["rocketchat", "api_url, token, token_id, channel"],
    ["webex", "room_id, bearer_token, api_url"],
    ["wechat", "api_secret, corp_id, agent_id, to_user, api_url"],
    ["victorops", "api_key, routing_key, api_url"],
    ["incidentio", "url, alert_source_token"],
    ["sms", "provider, account, secret, from, to, api_url"],
];
/// All other texts count as secrets. Any URL may hold one.
const OPEN_KEYS: [&str; 13] = [
    "name",
    "to",
    "from",
    "smarthost",
    "auth_username",
    "channel",
    "room_id",
    "agent_id",
    "to_user",
    "provider",
    "chat_id",
    "message_thread_id",
    "require_tls",
];
const SERVER_KEYS: [&str; 4] = ["url", "api_url", "webhook_url", "smarthost"];
const RECIPIENT_KEYS: [[&str; 2]; 2] = [["rocketchat", "channel"], ["wechat", "to_user"]];
const NO_SUCH_CHANNEL: &str = "no added channel has that name";
const CHANNELS_MAX: usize = 50;
const NAME_BYTES_MAX: usize = 100;
const VALUE_BYTES_MAX: usize = 2048;
