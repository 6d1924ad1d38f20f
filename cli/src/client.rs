//! What the commands for alerting and access share: requests to the broker, and the cells of their tables.

use crate::ask::{BrokerTarget, call, call_with_body, percent_encode, post_form};
use crate::error::CliError;
use crate::typed_values::{has_bare_term, parse_filter};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Display;
use strobe_rules::labels::LabelSet;

/// Whom a command asks for a list, and how it prints it.
#[derive(Debug, clap::Args)]
pub(crate) struct ListingArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// A request to a route below `/api/strobe/v1/`.
pub(crate) struct BrokerRequest {
    path: String,
    params: Vec<String>,
}

impl BrokerRequest {
    pub(crate) fn to(route: &str) -> Self {
        Self { path: format!("/api/strobe/v1/{route}"), params: Vec::new() }
    }

    /// Adds a parameter once for each of `values`.
    pub(crate) fn with(mut self, name: &str, values: impl IntoIterator<Item: Display>) -> Self {
        let values = values.into_iter().map(|value| percent_encode(&value.to_string()));
        self.params.extend(values.map(|value| format!("{name}={value}")));
        self
    }

    /// Adds matchers. A word without an operator is the name of an alert.
    pub(crate) fn with_matchers(self, words: &[String]) -> Self {
        let matchers = words.iter().flat_map(|word| match parse_filter(word) {
            _ if !has_operator(word) => vec![format!("alertname={}", Value::from(word.as_str()))],
            Ok(matchers) if !matchers.is_empty() && !has_bare_term(word) => {
                matchers.iter().map(ToString::to_string).collect()
            }
            // Here a bare word may be an alert or a host. The broker has the error for it, and knows more forms.
            _ => vec![word.clone()],
        });
        self.with("filter", matchers)
    }

    /// Returns the text to print: the JSON itself if that was asked for, or else what `format` makes of it.
    pub(crate) fn list<T: DeserializeOwned>(
        &self,
        args: &ListingArgs,
        format: impl FnOnce(&T) -> String,
    ) -> Result<String, CliError> {
        let body = self.text(&args.to)?;
        Ok(if args.json {
            parse_answer::<Value>(&body)?.to_string()
        } else {
            format(&parse_answer(&body)?)
        })
    }

    pub(crate) fn post<T: DeserializeOwned>(&self, to: &BrokerTarget) -> Result<T, CliError> {
        parse_answer(&post_form(to, &self.path, self.params.join("&"))?)
    }

    /// Posts a request whose answer says nothing but that it has succeeded.
    pub(crate) fn send(&self, to: &BrokerTarget) -> Result<(), CliError> {
        post_form(to, &self.path, self.params.join("&")).map(drop)
    }

    pub(crate) fn post_json<T: DeserializeOwned>(
        &self,
        to: &BrokerTarget,
        body: &Value,
    ) -> Result<T, CliError> {
        parse_answer(&call_with_body(to, "POST", &self.path, "", &body.to_string())?)
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, to: &BrokerTarget) -> Result<T, CliError> {
        parse_answer(&self.text(to)?)
    }

    /// Returns the answer to a GET as it came.
    pub(crate) fn text(&self, to: &BrokerTarget) -> Result<String, CliError> {
        call(to, "GET", &self.path, &self.params.join("&"))
    }
}

pub(crate) fn parse_answer<T: DeserializeOwned>(body: &str) -> Result<T, CliError> {
    serde_json::from_str(body).map_err(CliError::MalformedAnswer)
}

/// It is only a warning, since some fleets do have such a label.
pub(crate) fn warn_of_host_label(matchers: &[String]) {
    let tests =
        matchers.iter().filter_map(|matcher| Some(matcher.strip_prefix("host")?.trim_start()));
    for test in tests.filter(|test| test.starts_with(['=', '!'])) {
        crate::output::complain(&format!(
            "warning: an agent's alerts have no label `host`; for a host's name, write instance{test}"
        ));
    }
}

pub(crate) fn has_operator(word: &str) -> bool {
    word.contains('=') || word.contains("!~")
}

/// Returns the name given by `--by`, or else that of the person at the terminal.
pub(crate) fn author(named: Option<&str>) -> Option<String> {
    // The state directory often belongs to root, and "root" does not say who is on it.
    let account = || Some(nix::unistd::User::from_uid(nix::unistd::getuid()).ok()??.name);
    let known = named.map(str::to_owned).or_else(|| std::env::var("SUDO_USER").ok());

    // A static program does not see the accounts of a directory such as LDAP.
    known.or_else(account).or_else(|| std::env::var("USER").ok())
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Formats a text or a number; `null` is empty.
pub(crate) fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns the word by which the API names a variant of an enum.
pub(crate) fn word(variant: &impl serde::Serialize) -> String {
    cell(&serde_json::json!(variant))
}

/// Formats a time in ms since 1970, if there is one.
pub(crate) fn time_cell(time_ms: impl Into<Option<i64>>) -> String {
    time_ms.into().map(strobe_broker::api::moment).unwrap_or_default()
}

/// Formats labels, but for those that have columns of their own.
pub(crate) fn labels_cell(labels: &LabelSet, shown_elsewhere: &[&str]) -> String {
    let others = labels.0.iter().filter(|(name, _)| !shown_elsewhere.contains(&name.as_str()));
    others.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

/// Formats the first rows of a list of `total` entries, and says so if there are more.
pub(crate) fn partial_table(head: &[&str], rows: &[Vec<String>], total: usize) -> String {
    let table = crate::output::table(head, rows);
    match total == rows.len() {
        true => table,
        false => format!("{table}\nShowing {} of {total}; use --limit to see more.", rows.len()),
    }
}

/// Returns `1 alert` or `2 alerts`.
pub(crate) fn alert_count(count: usize) -> String {
    format!("{count} {}", if count == 1 { "alert" } else { "alerts" })
}

pub(crate) const NOBODY_IS_TOLD: &str = "No routes are configured, so no notifications are sent. Run `strobe alerts add-channel`, or `strobe alerts apply alertmanager.yml`.";
