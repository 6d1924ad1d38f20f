//! Conversions between the values of a template.

use gotmpl::Value;
use std::sync::Arc;
use strobe_go_template::float_format::print_float;
use strobe_go_template::go_time::format_duration;

pub(super) fn text_value(text: impl Into<Arc<str>>) -> Value {
    Value::String(text.into())
}

/// Returns what `{{ . }}` prints.
pub(super) fn print_value(value: &Value) -> String {
    match value {
        Value::Float(number) => print_float(*number, None),
        Value::Nil => "<no value>".to_owned(),
        // The methods of times return a duration as its nanoseconds in this type.
        Value::Uint(ns) => format_duration(ns.cast_signed()),
        other => other.to_string(),
    }
}

/// Returns a value as a number. As in Loki, what is no number counts as 0.
pub(super) fn to_float(value: &Value) -> f64 {
    match value {
        Value::Bool(is_true) => f64::from(*is_true),
        Value::String(text) => text.parse().unwrap_or(0.0),
        other => other.as_float().unwrap_or(0.0),
    }
}

#[expect(clippy::cast_possible_truncation, reason = "Go also drops the fraction")]
pub(super) fn to_integer(value: &Value) -> i64 {
    let exact = match value {
        Value::Int(number) => Some(*number),
        other => other.as_str().and_then(|text| text.parse().ok()),
    };
    exact.unwrap_or_else(|| to_float(value) as i64)
}

pub(super) fn from_json(json: serde_json::Value) -> Value {
    use serde_json::Value as Json;
    match json {
        Json::Null => Value::Nil,
        Json::Bool(is_true) => Value::Bool(is_true),
        Json::Number(number) => Value::Float(number.as_f64().unwrap_or(0.0)),
        Json::String(text) => text_value(text),
        Json::Array(items) => Value::List(items.into_iter().map(from_json).collect()),
        Json::Object(fields) => {
            let fields = fields.into_iter().map(|(key, item)| (key.into(), from_json(item)));
            Value::Map(Arc::new(fields.collect()))
        }
    }
}
