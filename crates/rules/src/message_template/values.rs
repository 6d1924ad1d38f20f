//! Alertmanager's types as values of a template, with their fields and methods.
//!
//! | Go | here |
//! |---|---|
//! | `KV` | a map |
//! | `Data`, `Alert`, `Pair` | a map that holds the names of its printed fields under [`FIELDS_KEY`] |
//! | `Alerts`, `Pairs`, `[]string` | a list |
//! | `time.Time` | the text that Go prints for it |
//! | `time.Duration` | an unsigned number, which nothing else in a template produces |
//! | `time.Month`, `time.Weekday` | see [`calendar`] |

use crate::go_template::calendar;
use crate::go_template::go_time::{self, GoTime};
use crate::labels::ALERT_NAME;
use gotmpl::Value;
use jiff::tz::TimeZone;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn text(text: impl Into<Arc<str>>) -> Value {
    Value::String(text.into())
}

pub(super) fn list(items: impl IntoIterator<Item = Value>) -> Value {
    Value::List(items.into_iter().collect())
}

/// Makes a struct. `names` are separated by spaces.
pub(super) fn record(names: &str, values: impl IntoIterator<Item = Value>) -> Value {
    let fields = names.split(' ').map(Arc::from).zip(values);
    Value::Map(Arc::new(fields.chain([(FIELDS_KEY.into(), text(names))]).collect()))
}

/// Reads the field, or calls the method, `name` of `receiver`.
pub(super) fn member(
    receiver: &Value,
    name: &str,
    args: &[Value],
    zone: &TimeZone,
) -> Option<Value> {
    match receiver {
        Value::Map(map) if map.contains_key(FIELDS_KEY) => {
            map.get(name).filter(|_| args.is_empty()).cloned()
        }
        Value::Map(map) => label_member(map, name, args),
        Value::List(items) => list_member(items, name, args),
        Value::String(_) | Value::Safe { .. } if name == "String" => Some(show(receiver)),
        Value::String(time) => GoTime::parse(time)?.call(name, args, zone),
        Value::Uint(ns) => go_time::call_duration(ns.cast_signed(), name, args),
        _ => None,
    }
}

/// Returns what Go prints for `value`. Numbers and text stay as they are, for `printf`.
pub(super) fn show(value: &Value) -> Value {
    match value {
        Value::Uint(ns) => text(go_time::format_duration(ns.cast_signed())),
        Value::List(items) => list(items.iter().map(show)),
        Value::Map(map) if map.contains_key(FIELDS_KEY) => {
            let shown = field_names(value).map(|name| show(field(value, name)).to_string());
            text(format!("{{{}}}", shown.collect::<Vec<_>>().join(" ")))
        }
        other => calendar::as_name(other),
    }
}

/// Writes `value` as Go's `json.Marshal` would, apart from the order of fields.
pub(super) fn to_json(value: &Value) -> Json {
    match value {
        Value::Nil | Value::Function(_) => Json::Null,
        Value::Bool(flag) => Json::from(*flag),
        Value::Int(number) => Json::from(*number),
        Value::Uint(ns) => Json::from(ns.cast_signed()),
        Value::Float(number) => Json::from(*number),
        Value::Safe { .. } if calendar::is_named(value) => to_json(&calendar::as_number(value)),
        Value::String(text) | Value::Safe { s: text, .. } => {
            GoTime::parse(text).map_or_else(|| text.to_string(), |time| time.rfc3339()).into()
        }
        Value::List(items) => items.iter().map(to_json).collect(),
        Value::Map(map) if map.contains_key(FIELDS_KEY) => {
            // Only the fields of a pair have no JSON names of their own.
            let lower_count = usize::from(!map.contains_key("Name"));
            let entry = |name: &str| {
                let (first, rest) = name.split_at_checked(lower_count).unwrap_or_default();
                let key = match name {
                    "NotificationReason" => "notification_reason".to_owned(),
                    _ => first.to_lowercase() + rest,
                };
                (key, to_json(field(value, name)))
            };
            field_names(value).map(entry).collect()
        }
        Value::Map(map) => map.iter().map(|(name, item)| (name.as_ref(), to_json(item))).collect(),
    }
}

/// Returns a struct with the value of one field replaced.
pub(super) fn with_field(mut record: Value, name: &str, value: Value) -> Value {
    if let Value::Map(fields) = &mut record {
        Arc::make_mut(fields).insert(name.into(), value);
    }
    record
}

pub(super) fn field<'a>(value: &'a Value, name: &str) -> &'a Value {
    value.field(name).unwrap_or(&Value::Nil)
}

/// Returns the labels as pairs: the alert's name first, then the others by name.
pub(super) fn sorted_pairs(map: &BTreeMap<Arc<str>, Value>) -> Vec<Value> {
    let others = map.iter().filter(|(name, _)| name.as_ref() != ALERT_NAME);
    let pairs = map.get_key_value(ALERT_NAME).into_iter().chain(others);
    pairs
        .map(|(name, value)| record("Name Value", [text(Arc::clone(name)), value.clone()]))
        .collect()
}

pub(super) fn join(items: &[Value], separator: &str) -> Value {
    text(items.iter().map(ToString::to_string).collect::<Vec<_>>().join(separator))
}

fn field_names(record: &Value) -> impl Iterator<Item = &str> {
    field(record, FIELDS_KEY).as_str().unwrap_or_default().split(' ')
}

fn label_member(map: &BTreeMap<Arc<str>, Value>, name: &str, args: &[Value]) -> Option<Value> {
    match (name, args) {
        ("SortedPairs", []) => Some(list(sorted_pairs(map))),
        ("Names" | "Values" | "String", []) => list_member(&sorted_pairs(map), name, args),
        ("Remove", [Value::List(names)]) => {
            let mut rest = map.clone();
            for name in names.iter() {
                rest.remove(name.as_str()?);
            }
            Some(Value::Map(Arc::new(rest)))
        }
        // Alertmanager runs with `missingkey=zero`, so a missing label is empty.
        (_, []) => Some(map.get(name).cloned().unwrap_or_else(|| text(""))),
        _ => None,
    }
}

fn list_member(items: &[Value], name: &str, args: &[Value]) -> Option<Value> {
    let with_status = |status| {
        list(items.iter().filter(|alert| field(alert, "Status").as_str() == Some(status)).cloned())
    };
    let column = |name| items.iter().map(|pair| pair.field(name).cloned()).collect::<Option<_>>();
    match (name, args) {
        ("Firing", []) => Some(with_status("firing")),
        ("Resolved", []) => Some(with_status("resolved")),
        ("Names", []) => column("Name").map(Value::List),
        ("Values", []) => column("Value").map(Value::List),
        ("Join", [Value::String(separator)]) => Some(join(items, separator)),
        ("String", []) => {
            let print = |pair| format!("{}={}", field(pair, "Name"), field(pair, "Value"));
            Some(text(items.iter().map(print).collect::<Vec<_>>().join(", ")))
        }
        _ => None,
    }
}

/// No label has this name.
const FIELDS_KEY: &str = "";
