//! The slow way through a JSON request that has odd values or the older form. A bad entry costs only itself.

use super::{ENTRY_FORM, ParsedEntry, push_entries, stream_of};
use crate::log_push::attributes::{as_text, flatten};
use crate::log_push::json_repair::parse_leniently;
use crate::log_push::{PushCollector, PushError, TREE_VALUES_MAX, count_json_values};
use serde::Deserialize;
use serde_json::{Map, Value};
use strobe_wire::logs::LogLabel;

#[derive(Deserialize)]
struct LooseRequest {
    streams: Vec<LooseStream>,
}

#[derive(Deserialize)]
struct LooseStream {
    #[serde(alias = "labels")]
    stream: Value,
    #[serde(alias = "entries")]
    values: Option<Vec<Value>>,
}

pub(super) fn decode(
    body: &[u8],
    parse_labels: fn(&str) -> Result<Vec<LogLabel>, String>,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    if count_json_values(body) > TREE_VALUES_MAX {
        return Err(PushError::TooLarge);
    }
    for LooseStream { stream, values } in parse_leniently::<LooseRequest>(body)?.streams {
        let labels = match &stream {
            Value::Object(pairs) => {
                Ok(pairs.iter().map(|(name, value)| LogLabel::new(name, as_text(value))).collect())
            }
            other => parse_labels(&as_text(other)),
        };
        let stream = stream_of(labels, collector);
        for value in values.iter().flatten() {
            match value.as_object().map_or_else(|| entry(value), older_entry) {
                Some(entry) => push_entries(&stream, std::iter::once(Ok(entry)), collector)?,
                None => collector.reject(&format!("expected {ENTRY_FORM}")),
            }
        }
    }
    Ok(())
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
