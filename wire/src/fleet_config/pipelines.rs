//! The `[[pipeline]]` tables of a fleet's configuration, as a text of their own.
//!
//! Hosts get only this text, so they learn nothing of the brokers' settings or of other hosts. It has no comments and
//! one spelling, so only a change of meaning reloads a pipeline. What the tables say is checked by `strobe-log-pipeline`.

use crate::shared_sort::SharedSort;
use toml::de::{DeTable, DeValue};

/// Formats one `[[pipeline]]` table.
pub(super) fn format_pipeline(table: &DeTable<'_>) -> String {
    format_pairs(table).iter().fold("[[pipeline]]\n".to_owned(), |text, pair| text + pair + "\n")
}

/// Formats each entry as `key=value`, in the order in which they were written.
fn format_pairs(table: &DeTable<'_>) -> Vec<String> {
    let mut entries: Vec<_> = table.iter().collect();
    entries.shared_sort_by_key(|(key, _)| key.span().start);

    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    let pairs = entries.into_iter().map(|(key, value)| {
        let key: &str = key.get_ref();
        let key = if !key.is_empty() && key.bytes().all(is_bare) { key.into() } else { quote(key) };
        format!("{key}={}", format_value(value.get_ref()))
    });
    pairs.collect()
}

/// The TOML parser limits the nesting, and with it this recursion.
fn format_value(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => quote(text),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(truth) => truth.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(items) => {
            let items: Vec<_> = items.iter().map(|item| format_value(item.get_ref())).collect();
            format!("[{}]", items.join(","))
        }
        DeValue::Table(table) => format!("{{{}}}", format_pairs(table).join(",")),
    }
}

fn quote(text: &str) -> String {
    // A literal string spares a regular expression the doubling of its backslashes.
    if !text.contains(|letter: char| letter == '\'' || letter.is_ascii_control()) {
        return format!("'{text}'");
    }

    let mut quoted = String::from('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => quoted.extend(['\\', letter]),
            '\n' => quoted.push_str("\\n"),
            _ if letter.is_ascii_control() => {
                quoted.push_str(&format!("\\u{:04x}", u32::from(letter)));
            }
            _ => quoted.push(letter),
        }
    }
    quoted + "\""
}

/// The name of the tables. It is also the key under which their text follows a host's values in `Configure`, and the
/// name by which a host or broker locks them.
pub const PIPELINES: &str = "pipeline";

/// An agent that collects logs reports this digest at the start of each session, in place of the real one.
///
/// A broker of any version then answers with `Configure`, so the agent learns that its configuration is current. A
/// broker that knows pipelines includes them from then on. Other agents never get them: an older one would refuse the
/// whole version.
pub const DIGEST_WANTS_PIPELINES: u32 = u32::from_be_bytes(*b"PIPE");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fleet_config::FleetConfig;
    use crate::message::Hello;

    const TEXT: &str = r#"
[broker]
retention = "14d"

[[pipeline]]   # a comment
name = "web"
match = '{service_name="nginx"}'
[[pipeline.steps]]
set = { z = 1, "a.b" = 0.5, c = true }
[[pipeline.steps]]
regex = '\d+'

[agent]
scores = false
"#;

    #[test]
    fn pipelines_are_apart_from_all_settings() {
        let config = FleetConfig::read(TEXT).unwrap();
        assert_eq!(
            config.pipelines(),
            "[[pipeline]]\nname='web'\nmatch='{service_name=\"nginx\"}'\n\
             steps=[{set={z=1,'a.b'=0.5,c=true}},{regex='\\d+'}]\n"
        );
        assert_eq!(config.of_brokers().len(), 1);
        assert_eq!(config.of_host(&Hello::default()).len(), 1);
    }

    #[test]
    fn every_string_comes_back() {
        let pieces = ["", "'", "\"", "\\", "\n", "\r", "\t", "\u{7f}", "ü", "#"];
        for number in 0..1000 {
            let text = [number / 100, number / 10 % 10, number % 10].map(|at| pieces[at]).concat();
            let line = format!("key={}", quote(&text));
            let table = DeTable::parse(&line).unwrap();
            let value = table.get_ref().values().next().unwrap().get_ref();
            assert_eq!(value.as_str(), Some(&*text), "{line}");
        }
    }

    #[test]
    fn a_single_table_is_refused_with_its_line() {
        let why = FleetConfig::read("\n[pipeline]\nname = 'a'").unwrap_err().to_string();
        assert!(why.starts_with("line 2, `pipeline`: expected a list of tables"), "{why}");
    }
}
