//! The slow way through a JSON request that has odd values, the older form or very many entries. A bad entry costs only itself.

use super::{ENTRY_FORM, ParsedEntry, push_entries, stream_of};
use crate::log_push::attributes::{as_text, flatten};
use crate::log_push::json_object::{JsonObject, parse_tree};
use crate::log_push::{PushCollector, PushError};
use serde_json::{Map, Value};
use strobe_wire::logs::LogLabel;

pub(super) fn decode(
    body: &[u8],
    parse_labels: fn(&str) -> Result<Vec<LogLabel>, String>,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    let lacks = |name: &str| PushError::Malformed(format!("missing field `{name}`"));
    let request = JsonObject::of_body(body, "streams")?;
    request.text("streams").ok_or_else(|| lacks("streams"))?;

    request.each("streams", |text| {
        let object = JsonObject::of(text)?;
        let labels = object
            .text("stream")
            .or_else(|| object.text("labels"))
            .ok_or_else(|| lacks("stream"))?;
        let labels = match &parse_tree(labels)? {
            Value::Object(pairs) => {
                Ok(pairs.iter().map(|(name, value)| LogLabel::new(name, as_text(value))).collect())
            }
            other => parse_labels(&as_text(other)),
        };
        let stream = stream_of(labels, collector);

        object.each(if object.text("values").is_some() { "values" } else { "entries" }, |text| {
            let value = parse_tree(text).unwrap_or_default();
            match value.as_object().map_or_else(|| entry(&value), older_entry) {
                Some(entry) => push_entries(&stream, std::iter::once(Ok(entry)), collector)?,
                None => collector.reject(&format!("expected {ENTRY_FORM}")),
            }
            Ok(())
        })
    })
}

fn entry(value: &Value) -> Option<ParsedEntry<'static>> {
    let [time, line, rest @ ..] = value.as_array()?.as_slice() else { return None };
    let mut entry = new_entry(time.as_str()?.parse().ok()?, line);
    // PHP writes an empty map as a list.
    if let Some(fields) = rest
        .first()
        .filter(|fields| !fields.is_null() && !fields.as_array().is_some_and(Vec::is_empty))
    {
        for (name, value) in fields.as_object()? {
            flatten(name, value, &mut |field| entry.add_metadata(field.name, field.value));
        }
    }
    Some(entry)
}

/// Reads `{"ts": "<RFC 3339>", "line": "…"}`.
fn older_entry(fields: &Map<String, Value>) -> Option<ParsedEntry<'static>> {
    let time: jiff::Timestamp = fields.get("ts")?.as_str()?.parse().ok()?;
    Some(new_entry(time.as_nanosecond().try_into().ok()?, fields.get("line")?))
}

fn new_entry(time_ns: i64, line: &Value) -> ParsedEntry<'static> {
    ParsedEntry {
        time_ns,
        text: as_text(line).into_owned().into_bytes().into(),
        metadata: Vec::new(),
    }
}
