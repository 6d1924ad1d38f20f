//! What an entry of the audit log says, and how it is kept short and free of secrets.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use strobe_wire::secret_url::without_secrets;

/// An entry of the audit log, including the fields that only some entries have.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct AuditRecord {
    pub n: u64,
    pub at_ms: i64,
    pub who: String,
    pub what: String,
    pub on: String,
    pub outcome: String,
    /// The client's IP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// How the requester was recognised.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
    /// How many calls the entry stands for, if it is a sum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// This stays the last field: it covers the text before it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hash: String,
}

impl AuditRecord {
    pub(crate) fn has_failed(&self) -> bool {
        !self.outcome.starts_with("done") && !self.outcome.starts_with("answered")
    }

    /// Hides keys, and the passwords and tokens of URLs.
    pub fn hide_secrets(&mut self) {
        self.on = redact(&self.on);
        self.outcome = redact(&self.outcome);
        self.before.iter_mut().chain(&mut self.after).for_each(hide_secrets_in);
    }

    /// Cuts what is too long, which keeps every line within the length that a scan reads.
    pub(crate) fn shorten(&mut self) {
        for text in [&mut self.who, &mut self.what, &mut self.on, &mut self.outcome] {
            cut(text, TEXT_MAX);
        }

        // Half a JSON value is not JSON, so the beginning of a long one is kept as text.
        for value in self.before.iter_mut().chain(&mut self.after) {
            let mut text = value.to_string();
            if cut(&mut text, STATE_MAX) {
                *value = Value::String(text);
            }
        }
    }
}

/// Limits a text to `count_max` characters, of which the last marks the cut. Returns whether it was longer.
pub fn cut(text: &mut String, count_max: usize) -> bool {
    let is_longer = text.chars().nth(count_max).is_some();
    if is_longer {
        *text = text.chars().take(count_max - 1).chain(['…']).collect();
    }
    is_longer
}

fn redact(text: &str) -> String {
    // A key is easily pasted where its name belongs. Metrics begin alike, but not with so many hex digits.
    let parts = text.split(KEY_PREFIX).enumerate().map(|(index, part)| {
        let rest = part.trim_start_matches(|letter: char| letter.is_ascii_hexdigit());
        if 0 < index && rest.len() + 32 <= part.len() {
            format!("***{rest}")
        } else {
            part.to_owned()
        }
    });
    without_secrets(&without_job_secrets(&parts.collect::<Vec<_>>().join(KEY_PREFIX)))
}

/// A job's URL is easily pasted where the job's name belongs.
fn without_job_secrets(text: &str) -> String {
    let is_in_secret = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    let mut parts = text.split(JOB_URL_PATH);
    let mut hidden = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        hidden.extend([JOB_URL_PATH, "***", part.trim_start_matches(is_in_secret)]);
    }
    hidden
}

fn hide_secrets_in(value: &mut Value) {
    match value {
        Value::String(text) => *text = redact(text),
        Value::Array(items) => items.iter_mut().for_each(hide_secrets_in),
        Value::Object(fields) => fields.values_mut().for_each(hide_secrets_in),
        _ => {}
    }
}

/// Characters kept of each text of an entry.
const TEXT_MAX: usize = 500;
/// Characters kept of the state before a change, and of that after it.
const STATE_MAX: usize = 8_000;
const JOB_URL_PATH: &str = "/api/strobe/v1/ping/";
const KEY_PREFIX: &str = "strobe_";
