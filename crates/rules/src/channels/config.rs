//! One channel: its keys joined with those of `global`, and what the dispatcher must know of it.

use super::mail_address::check_literal;
use super::schema::KindSchema;
use crate::notification::ChannelId;
use serde_json::Value;
use std::fmt;
use strobe_config::http_settings::{check_at_most_one, check_http, check_tls};
use strobe_config::keys::{ChannelSettings, host_of};

/// One entry in a receiver's list of `email_configs`, `webhook_configs` and so on.
#[derive(Clone)]
pub struct ChannelConfig {
    pub id: ChannelId,
    pub send_resolved: bool,
    /// The time that one attempt may take.
    pub timeout_ms: i64,
    pub rate_limit: Option<RateLimit>,
    /// The receiver that is told when this channel fails.
    pub fallback: Option<String>,
    /// How long attempts may fail before others are told.
    pub(crate) failing_after_ms: i64,
    /// How often the other side must hear of firing alerts again, or it forgets them.
    pub refresh_ms: Option<i64>,
    schema: &'static KindSchema,
    values: Value,
}

/// At most `messages` in any `per_ms`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RateLimit {
    pub messages: u32,
    pub per_ms: i64,
}

impl ChannelConfig {
    pub(super) fn new(
        id: ChannelId,
        schema: &'static KindSchema,
        mut values: Value,
        global: ChannelSettings<'_>,
    ) -> Result<Self, String> {
        inherit(&mut values, schema, global);
        let settings = ChannelSettings::of(&values);
        check_required(settings, schema)?;
        check_combinations(settings)?;

        // Alertmanager reads 0 as no limit of the channel's own.
        let timeout_ms =
            values["timeout"].as_i64().filter(|ms| *ms != 0).unwrap_or(TIMEOUT_MS_DEFAULT);
        if TIMEOUT_MS_MAX < timeout_ms {
            return Err("`timeout` must be at most 1h".to_owned());
        }

        Ok(Self {
            id,
            send_resolved: values["send_resolved"].as_bool().unwrap_or(schema.sends_resolved),
            timeout_ms,
            rate_limit: values.get("rate_limit").map(read_rate_limit).transpose()?,
            fallback: values["fallback_receiver"].as_str().map(str::to_owned),
            failing_after_ms: values["failing_after"].as_i64().unwrap_or(FAILING_AFTER_MS_DEFAULT),
            refresh_ms: (schema.name == "alertmanager").then_some(REFRESH_MS),
            schema,
            values,
        })
    }

    /// Returns the channel's keys.
    #[must_use]
    pub fn settings(&self) -> ChannelSettings<'_> {
        ChannelSettings::of(&self.values).with_defaults(self.schema.defaults)
    }

    /// Checks the sender and the recipients of a mail channel. Loading only warns of them.
    ///
    /// # Errors
    /// Names the key with which no mail can be sent.
    pub fn check_mail_addresses(&self) -> Result<(), String> {
        if self.schema.name != "email" {
            return Ok(());
        }
        ["to", "from"].into_iter().try_for_each(|key| check_literal(key, self.settings().text(key)))
    }

    /// Returns whether the service keeps an incident for each group, and pages people for it.
    pub(crate) fn opens_incidents(&self) -> bool {
        matches!(self.schema.name, "pagerduty" | "opsgenie" | "victorops" | "incidentio")
    }

    /// Says where messages go, without a secret: an address, a host or a program.
    #[must_use]
    pub fn destination(&self) -> String {
        let settings = self.settings();
        let urls = ["api_url", "webhook_url", "url"].map(|key| settings.text(key));
        let host = urls.into_iter().find_map(host_of).unwrap_or("a secret URL");
        match self.schema.name {
            "" => "not supported".to_owned(),
            "email" => settings.text("to").to_owned(),
            "sms" => {
                // Anybody may read the page, so it gets only the end of a phone number.
                let number = settings.text("to");
                let end = number.get(number.len().saturating_sub(4)..).unwrap_or_default();
                format!("…{end} by {}", settings.text("provider"))
            }
            "command" => settings.text("command").to_owned(),
            "slack" if !settings.text("channel").is_empty() => settings.text("channel").to_owned(),
            _ => host.to_owned(),
        }
    }
}

impl fmt::Debug for ChannelConfig {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("ChannelConfig").field(&self.id).field(&self.settings()).finish()
    }
}

fn inherit(values: &mut Value, schema: &KindSchema, global: ChannelSettings<'_>) {
    // A Slack channel with a webhook of its own does not use the global app.
    let has_webhook = is_given(ChannelSettings::of(values), "api_url");
    let keys =
        schema.inherited.split_whitespace().filter(|key| !(has_webhook && *key == "app_token"));
    let keys = keys.map(|key| (key, schema.prefix_of(key)));

    // As in Alertmanager, a section is taken whole or not at all.
    for (key, prefix) in keys.chain([("http_config", "")]) {
        if is_given(ChannelSettings::of(values), key) {
            continue;
        }
        for key in [key.to_owned(), format!("{key}_file")] {
            let value = global.json(&format!("{prefix}{key}"));
            if !value.is_null() {
                values[key] = value.clone();
            }
        }
    }
}

fn check_required(settings: ChannelSettings<'_>, schema: &KindSchema) -> Result<(), String> {
    let is_missing = |choices: &&str| !choices.split('|').any(|key| is_given(settings, key));
    let Some(choices) = schema.required.split_whitespace().find(is_missing) else { return Ok(()) };

    let message = format!("`{}` is missing", choices.replace('|', "` or `"));
    match schema.inherited.split_whitespace().find(|key| choices.starts_with(key)) {
        Some(key) => {
            Err(format!("{message}; set it here, or `{}{key}` in `global`", schema.prefix_of(key)))
        }
        None => Err(message),
    }
}

fn check_combinations(settings: ChannelSettings<'_>) -> Result<(), String> {
    check_http(settings.section("http_config"))?;
    check_at_most_one(settings, "json form body")?;
    check_tls(settings)?;
    if settings.text("method") == "GET"
        && ["json", "form", "body"].iter().any(|key| settings.has(key))
    {
        return Err("a GET request cannot have a body; put the values under `query`".to_owned());
    }

    // In `sh -c '… {{ .Labels.x }}'` whoever chooses a label would choose the command.
    if settings
        .texts("args")
        .iter()
        .chain([&settings.text("command")])
        .any(|text| text.contains("{{"))
    {
        return Err("`command` and `args` are not templates; pass values under `env`".to_owned());
    }
    Ok(())
}

fn read_rate_limit(limit: &Value) -> Result<RateLimit, String> {
    match (limit["messages"].as_u64().map(u32::try_from), limit["per"].as_i64()) {
        (Some(Ok(messages @ 1..=RATE_MESSAGES_MAX)), Some(per_ms @ 1..)) => {
            Ok(RateLimit { messages, per_ms })
        }
        _ => Err(format!(
            "expected a `rate_limit` such as {{messages: 10, per: 1h}}, with 1 to {RATE_MESSAGES_MAX} \
             messages"
        )),
    }
}

fn is_given(settings: ChannelSettings<'_>, key: &str) -> bool {
    settings.has(key) && settings.json(key) != ""
}

const TIMEOUT_MS_DEFAULT: i64 = 30_000;
const TIMEOUT_MS_MAX: i64 = 3_600_000;
/// A service restarts within this time.
const FAILING_AFTER_MS_DEFAULT: i64 = 60_000;
const RATE_MESSAGES_MAX: u32 = 5000;
/// As often as Prometheus sends its alerts again.
const REFRESH_MS: i64 = 60_000;
