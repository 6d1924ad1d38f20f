//! Prints checked parts of a configuration as YAML, in their order and without comments.

use super::keys::{is_other_discovery, is_service_discovery};
use strobe_config::yaml::YamlNode;
use strobe_wire::secret_url::without_secrets;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Secrets {
    Shown,
    Hidden,
}

/// Prints some keys of a map.
pub(super) fn print(node: &YamlNode, keys: &[&str], secrets: Secrets) -> String {
    keys.iter().filter_map(|key| Some(print_entry(key, node.field(key)?, secrets))).collect()
}

/// Prints a node as an item of a list.
pub(super) fn print_item(node: &YamlNode, secrets: Secrets) -> String {
    format!("- {}", indent(&print_node(node, secrets)).trim_start())
}

fn print_entry(key: &str, value: &YamlNode, secrets: Secrets) -> String {
    // Which keys of these are secret is not known here. Those of services are known, but stay on this broker.
    let is_printed = is_service_discovery(key) && secrets == Secrets::Hidden;
    if is_other_discovery(key) && !is_printed || key == "sigv4" {
        return String::new();
    }
    let name = quote(key);
    if secrets == Secrets::Hidden && SECRET_KEYS.split(' ').any(|secret| secret == key) {
        return format!("{name}: <secret>\n");
    }
    match print_node(value, secrets) {
        text if value.text().is_ok() || text.starts_with(['[', '{']) => format!("{name}: {text}"),
        text => format!("{name}:\n{}", indent(&text)),
    }
}

fn print_node(node: &YamlNode, secrets: Secrets) -> String {
    let or = |text: String, empty: &str| if text.is_empty() { empty.to_owned() } else { text };
    match (node.text(), node.items()) {
        _ if node.is_null() => "null\n".to_owned(),
        (Ok(text), _) if secrets == Secrets::Hidden && text.contains("://") => {
            quote(&without_secrets(text)) + "\n"
        }
        (Ok(text), _) => quote(text) + "\n",
        (_, Ok(items)) => or(items.iter().map(|item| print_item(item, secrets)).collect(), "[]\n"),
        _ => or(
            node.entries()
                .into_iter()
                .flatten()
                .map(|entry| print_entry(entry.name(), &entry.value, secrets))
                .collect(),
            "{}\n",
        ),
    }
}

fn indent(text: &str) -> String {
    text.split_inclusive('\n').flat_map(|line| ["  ", line]).collect()
}

fn quote(text: &str) -> String {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_/".contains(&byte));
    if is_plain && !text.is_empty() && !text.eq_ignore_ascii_case("null") {
        text.to_owned()
    } else {
        serde_json::Value::from(text).to_string()
    }
}

const SECRET_KEYS: &str = "password credentials bearer_token client_secret client_certificate_key key secrets \
    proxy_connect_header endpoint_params token secret_key";
