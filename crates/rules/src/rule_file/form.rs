//! Writes the rule of a form as the YAML that a person would write. It is then parsed like any other file.

use super::definition::RULE_KEYS;
use super::holding::{AUTO, HOLDING_KEY};
use serde_json::{Value, json};

/// Returns a file with one group, which has the rule's name. `rule` has the keys of a rule in a file.
#[must_use]
pub fn form_to_yaml(rule: &Value, interval: Option<&str>) -> String {
    let name = ["alert", "record"]
        .iter()
        .find_map(|key| rule[key].as_str().filter(|name| !name.is_empty()));
    let mut group =
        json!({ "name": name.unwrap_or("unnamed"), "interval": interval, "rules": [rule] });

    // The other kinds hold their alerts by themselves. Without the key, this one would be a rule of Prometheus.
    let is_promql = !rule["expr"].is_null() && rule["language"] != "logql";
    if !rule["alert"].is_null() && is_promql && rule[HOLDING_KEY].is_null() {
        group[HOLDING_KEY] = AUTO.into();
    }
    block_lines(&json!({ "groups": [group] })).join("\n") + "\n"
}

/// Returns the lines of a list or a map, and none for what is written on the line of its key.
pub(super) fn block_lines(value: &Value) -> Vec<String> {
    let indent = |line: String| format!("  {line}");
    let mut lines = Vec::new();
    for item in value.as_array().into_iter().flatten() {
        let mut inner = block_lines(item).into_iter();
        lines.push(format!("- {}", inner.next().unwrap_or_else(|| inline(item))));
        lines.extend(inner.map(indent));
    }

    let mut entries: Vec<_> =
        value.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()).collect();
    let rank = |key: &str| RULE_KEYS.iter().chain(&LEADING_KEYS).position(|known| *known == key);
    entries.sort_by_key(|(key, _)| (*key != "name", rank(key).unwrap_or(usize::MAX), *key));
    for (key, value) in entries {
        let inner = block_lines(value);
        let rest = if inner.is_empty() { format!(" {}", inline(value)) } else { String::new() };
        lines.push(format!("{}:{rest}", scalar(key)));
        lines.extend(inner.into_iter().map(indent));
    }
    lines
}

fn inline(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), scalar)
}

fn scalar(text: &str) -> String {
    // Without quotes, `1` and `null` would come back to the form as something other than text.
    let is_word = !text.is_empty()
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_word && serde_json::from_str::<Value>(&text.to_lowercase()).is_err() {
        return text.to_owned();
    }

    // Single quotes leave PromQL and templates readable, but cannot hold a line break.
    let needs_escape = |letter: char| {
        letter.is_control() || "\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(letter)
    };
    if !text.contains(needs_escape) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let escape = |letter| {
        if needs_escape(letter) {
            format!("\\u{:04x}", u32::from(letter))
        } else {
            letter.to_string()
        }
    };
    Value::from(text).to_string().chars().map(escape).collect()
}

/// The keys of conditions and annotations that stand before the others.
const LEADING_KEYS: [&str; 8] =
    ["metric", "logs", "where", "contains", "falls_to", "rises_to", "within", "summary"];
