//! Turns what people type into the rule form into what a rule file needs.

use serde_json::Value;
use strobe_rules::duration::{format_ms, parse_ms};
use strobe_wire::settings::duration_ms;

/// Returns the name of the file for a rule, such as `Disk-above-80-percent.yml` for "Disk > 80%".
pub(super) fn file_name(rule_name: &str) -> String {
    let mut spelled = rule_name.to_owned();
    for (sign, word) in SIGN_WORDS {
        spelled = spelled.replace(sign, &format!(" {word} "));
    }
    let words = spelled.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let stem = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    format!("{:.60}.yml", if stem.is_empty() { "rule" } else { &stem })
}

/// Rewrites each duration such as "1 day" in Prometheus' form. What is no duration stays, for the rule's parser to refuse.
pub(super) fn shorten_durations(form: &mut Value) {
    match form {
        Value::Array(items) => items.iter_mut().for_each(shorten_durations),
        Value::Object(fields) => {
            for (key, value) in fields {
                match value {
                    Value::String(text) if DURATION_KEYS.contains(&key.as_str()) => {
                        *text = short_duration(text);
                    }
                    // Their keys are the user's own.
                    _ if key == "labels" || key == "annotations" => {}
                    _ => shorten_durations(value),
                }
            }
        }
        _ => {}
    }
}

pub(super) fn short_duration(text: &str) -> String {
    let typed_ms = duration_ms(text).ok().and_then(|ms| i64::try_from(ms).ok());
    match typed_ms {
        Some(ms) if parse_ms(text).is_err() => format_ms(ms),
        _ => text.to_owned(),
    }
}

/// The longer signs come first.
const SIGN_WORDS: [(&str, &str); 7] = [
    (">=", "at least"),
    ("<=", "at most"),
    ("!=", "is not"),
    (">", "above"),
    ("<", "below"),
    ("=", "is"),
    ("%", "percent"),
];
const DURATION_KEYS: [&str; 5] = ["for", "keep_firing_for", "within", "based_on", "held_for"];

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_file_is_named_in_words() {
        let names =
            ["Disk99", "Disk > 80%", "Disk < 80%", "Disk (almost) full!", "?"].map(file_name);
        assert_eq!(
            names,
            [
                "Disk99.yml",
                "Disk-above-80-percent.yml",
                "Disk-below-80-percent.yml",
                "Disk-almost-full.yml",
                "rule.yml"
            ]
        );
    }

    #[test]
    fn only_durations_are_rewritten() {
        let form = |day: &str| json!({ "for": "90m", "all": [{ "trend": { "within": day, "based_on": "soon" } }], "labels": { "for": "1 day" } });
        let mut typed = form("1 day");
        shorten_durations(&mut typed);
        assert_eq!(typed, form("1d"));
    }
}
