//! Reads the fields of an object's JSON.

use serde_json::Value;
use std::borrow::Cow;

pub(super) fn find<'a>(list: &'a Value, field: &str, wanted: &Value) -> &'a Value {
    items(list).iter().find(|item| item[field] == *wanted).unwrap_or(&Value::Null)
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Number(_) | Value::Bool(_) => value.to_string().into(),
        _ => value.as_str().unwrap_or_default().into(),
    }
}
