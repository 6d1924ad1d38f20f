//! What anybody may see of an `alertmanager.yml`: the routes, and the names of the receivers.
//!
//! `amtool config routes` draws the tree from it. Only listed keys are copied, so no secret gets in, and none of
//! Strobe's own keys, which `amtool` would refuse.

use crate::routing::ROUTE_TEXT_KEYS;
use crate::yaml::{self, FileProblem, YamlNode};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Returns the outline of a file as indented JSON, which is also YAML.
///
/// # Errors
/// The text is not a routing configuration.
pub fn outline(text: &str) -> Result<String, FileProblem> {
    let root = yaml::parse("alertmanager.yml", text.as_bytes())?;
    let mut receivers = BTreeSet::new();
    for receiver in root.list("receivers")? {
        receivers.insert(receiver.required("name")?.string()?);
    }

    let mut outline =
        copy_keys(&root, &["inhibit_rules", "time_intervals", "mute_time_intervals"])?;
    if let Some(route) = root.field("route") {
        outline["route"] = copy_route(route, &mut receivers)?;
    }
    outline["receivers"] = receivers.iter().map(|name| json!({ "name": name })).collect();
    Ok(format!("{outline:#}\n"))
}

fn copy_route(route: &YamlNode, receivers: &mut BTreeSet<String>) -> Result<Value, FileProblem> {
    // A route may name a rota, and `amtool` wants every name to be a receiver.
    receivers.extend(route.optional("receiver", YamlNode::string)?);

    let mut copy = copy_keys(route, ROUTE_TEXT_KEYS)?;
    if let Some(continues) = route.optional("continue", YamlNode::boolean)? {
        copy["continue"] = continues.into();
    }
    if let Some(children) = route.field("routes") {
        copy["routes"] = children
            .items()?
            .iter()
            .map(|child| copy_route(child, receivers))
            .collect::<Result<_, _>>()?;
    }
    Ok(copy)
}

fn copy_keys(node: &YamlNode, keys: &[&str]) -> Result<Value, FileProblem> {
    let mut copy = Map::new();
    for key in keys {
        copy.extend(node.optional(key, copy_as_text)?.map(|value| ((*key).to_owned(), value)));
    }
    Ok(copy.into())
}

/// Keeps every scalar as it was written: the label value `1.10` is not the number 1.1.
fn copy_as_text(node: &YamlNode) -> Result<Value, FileProblem> {
    if node.is_list() {
        node.items()?.iter().map(copy_as_text).collect()
    } else if node.is_map() {
        node.entries()?
            .iter()
            .map(|entry| Ok((entry.name(), copy_as_text(&entry.value)?)))
            .collect()
    } else if node.is_null() {
        Ok(Value::Null)
    } else {
        node.text().map(Value::from)
    }
}
