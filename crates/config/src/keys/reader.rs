//! Checks YAML against the description of its keys. No error quotes a value, which may be a secret.

use super::schema::{KeyGroup, KeyType};
use crate::yaml::{FileProblem, YamlNode};
use serde_json::{Map, Value};

/// Reads sections, and collects what is noticed on the way.
#[derive(Debug)]
pub struct SettingsReader<'a> {
    pub warnings: &'a mut Vec<FileProblem>,
    /// The templates that were met. They can be checked only once the template files are read.
    pub templates: Vec<YamlNode>,
}

impl SettingsReader<'_> {
    /// Reads the map under the key `name`.
    pub fn read_section(
        &mut self,
        name: &str,
        node: &YamlNode,
        groups: &[KeyGroup],
    ) -> Result<Value, FileProblem> {
        let mut types = Vec::new();
        for &KeyGroup(key_type, keys) in groups {
            for key in keys.split_whitespace() {
                types.push((key.to_owned(), key_type));
                if matches!(key_type, KeyType::Secret | KeyType::SecretUrl) {
                    types.push((format!("{key}_file"), KeyType::Text));
                }
            }
        }
        let known: Vec<_> = types.iter().map(|(key, _)| key.as_str()).collect();
        node.check_keys(&format!("`{name}`"), &known)?;

        let mut values = Map::new();
        for (key, key_type) in types {
            let Some(field) = node.field(&key) else { continue };

            // Generated files write "" for what is not set. Only a template or a choice can mean it.
            if field.text() == Ok("") && !matches!(key_type, KeyType::Template | KeyType::Choice(_))
            {
                continue;
            }
            if let Some(inline) = key.strip_suffix("_file").filter(|key| values.contains_key(*key))
            {
                return Err(field.problem(format!("set `{inline}` or `{key}`, not both")));
            }
            let value = self.read_value(&key, field, key_type)?;
            values.insert(key, value);
        }
        Ok(values.into())
    }

    fn read_value(
        &mut self,
        key: &str,
        node: &YamlNode,
        key_type: KeyType,
    ) -> Result<Value, FileProblem> {
        let checked = |is_valid: bool, expected: &str| match is_valid {
            true => Ok(Value::from(node.text()?.trim())),
            false => Err(node.problem(format!("`{key}` must be {expected}"))),
        };
        match key_type {
            KeyType::Text | KeyType::Secret => Ok(node.text()?.into()),
            KeyType::Texts => Ok(node.texts()?.into()),
            KeyType::Template => {
                self.note_templates(node);
                Ok(node.text()?.into())
            }
            KeyType::CheckedTemplate(check) => self.read_checked_template(key, node, check),
            KeyType::Tree => {
                self.note_templates(node);
                Ok(node.to_json())
            }
            KeyType::Url | KeyType::SecretUrl => {
                // What a template expands to is not known yet, so it cannot be checked here.
                let is_valid =
                    host_of(node.text()?.trim()).is_some() || node.text()?.contains("{{");
                checked(is_valid, "a URL that begins with http:// or https://")
            }
            KeyType::ProxyUrl => {
                let url = node.text()?.trim();
                let socks =
                    url.strip_prefix("socks5://").or_else(|| url.strip_prefix("socks5h://"));
                let url = socks.map_or_else(|| url.to_owned(), |rest| format!("http://{rest}"));
                let is_valid = host_of(&url).is_some() || url.contains("{{");
                checked(is_valid, "a URL that begins with http://, https:// or socks5://")
            }
            KeyType::HostPort => {
                let (host, port) = node.text()?.rsplit_once(':').unwrap_or_default();
                let is_valid =
                    !host.is_empty() && !host.contains(['/', '@']) && port.parse::<u16>().is_ok();
                checked(is_valid, "a host and a port, such as mail.example.org:587")
            }
            KeyType::Choice(choices) => {
                checked(choices.contains(&node.text()?), &format!("one of {choices:?}"))
            }
            KeyType::Flag => Ok(node.boolean()?.into()),
            KeyType::Count => {
                checked(0 <= node.integer()?, "0 or more").and(Ok(node.integer()?.into()))
            }
            KeyType::Duration => Ok(node.duration_ms()?.into()),
            KeyType::Section(groups) => self.read_section(key, node, groups),
            KeyType::List(item_type) => {
                node.items()?.iter().map(|item| self.read_value(key, item, *item_type)).collect()
            }
            KeyType::Map(item_type) => self.read_map(key, node, *item_type),
            KeyType::Unsupported(advice) => {
                self.warnings.push(node.problem(format!("`{key}` has no effect: {advice}")));
                Ok(Value::Null)
            }
        }
    }

    fn read_checked_template(
        &mut self,
        key: &str,
        node: &YamlNode,
        check: fn(&str, &str) -> Result<(), String>,
    ) -> Result<Value, FileProblem> {
        self.note_templates(node);
        let text = node.text()?;

        // The file still loads, as it does in Alertmanager: one bad value must not stop the other channels.
        if let Err(why) = check(key, text) {
            self.warnings.push(node.problem(why));
        }
        Ok(text.into())
    }

    fn read_map(
        &mut self,
        key: &str,
        node: &YamlNode,
        item_type: KeyType,
    ) -> Result<Value, FileProblem> {
        let mut values = Map::new();
        for entry in node.entries()? {
            // A bad name would fail only when the first alert is sent.
            let name = entry.name();
            let is_word =
                name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
            if matches!(key, "headers" | "http_headers" | "proxy_connect_header" | "env")
                && (name.is_empty() || !is_word)
            {
                return Err(entry.key.problem(format!(
                    "names in `{key}` may contain only letters, digits and -_."
                )));
            }
            values.insert(name.to_owned(), self.read_value(key, &entry.value, item_type)?);
        }
        Ok(values.into())
    }

    fn note_templates(&mut self, node: &YamlNode) {
        if node.text().is_ok_and(|text| text.contains("{{")) {
            self.templates.push(node.clone());
        }
        let values = node.entries().unwrap_or_default().iter().map(|entry| &entry.value);
        values.chain(node.items().unwrap_or_default()).for_each(|inner| self.note_templates(inner));
    }
}

/// Returns the host and port of a web address. Its user, path and query may all be secrets.
pub fn host_of(url: &str) -> Option<&str> {
    let (scheme, rest) = url.split_once("://")?;
    let host = rest.split(['/', '?', '#']).next()?.rsplit('@').next()?;

    // A password with a bare slash in it would pass for a port.
    let port = host.rsplit(']').next()?.split_once(':').map_or("0", |(_, port)| port);
    let is_web = matches!(scheme.to_ascii_lowercase().as_str(), "http" | "https");
    (is_web && !host.is_empty() && port.parse::<u16>().is_ok()).then_some(host)
}
