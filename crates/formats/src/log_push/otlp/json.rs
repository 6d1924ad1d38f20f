//! OTLP's JSON encoding: protobuf's mapping, with ids in hexadecimal.

use super::{OtlpAttribute, OtlpRecord, OtlpScope, RecordContext, double_value};
use crate::log_push::json_object::{JsonObject, is_original_name, parse_tree};
use crate::log_push::{PushCollector, PushError};
use serde_json::Value;

/// Decodes an `ExportLogsServiceRequest`.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_json(body: &[u8], collector: &mut PushCollector<'_>) -> Result<(), PushError> {
    collector.cut_long_metadata();
    let request = JsonObject::of_body(body, "resourceLogs")?;
    if !request.is_empty() && request.text("resourceLogs").is_none() {
        return Err(PushError::Malformed("expected an object with resourceLogs".to_owned()));
    }

    request.each("resourceLogs", |resource_logs| {
        let resource_logs = JsonObject::of(resource_logs)?;
        let attributes = attributes(&resource_logs.value("resource")?, "attributes")?;
        let resource = RecordContext::of_resource(&attributes, collector);

        let has_scopes = resource_logs.text("scopeLogs").is_some();
        let [list_name, scope_name] =
            if has_scopes { ["scopeLogs", "scope"] } else { EARLIER_NAMES };
        resource_logs.each(list_name, |scope_logs| {
            let scope_logs = JsonObject::of(scope_logs)?;
            let records_name =
                if scope_logs.text("logs").is_some() { "logs" } else { "logRecords" };

            // Copying the resource's metadata is paid for by the records.
            let mut context = None;
            scope_logs.each(records_name, |text| {
                let context = match &mut context {
                    Some(known) => known,
                    empty => {
                        empty.insert(resource.with_scope(&scope(&scope_logs.value(scope_name)?)?))
                    }
                };
                context.push(parse_tree(text).and_then(|object| record(&object)), collector)
            })
        })
    })
}

fn scope(object: &Value) -> Result<OtlpScope, PushError> {
    let attributes = attributes(object, "attributes")?;
    Ok(OtlpScope { name: text(object, "name"), version: text(object, "version"), attributes })
}

fn record(object: &Value) -> Result<OtlpRecord, PushError> {
    Ok(OtlpRecord {
        time_ns: integer(object, "timeUnixNano")?,
        observed_ns: integer(object, "observedTimeUnixNano")?,
        // Some senders write the name of the severity, and then `severityText` has to do.
        severity_number: integer(object, "severityNumber").unwrap_or(0),
        severity_text: text(object, "severityText"),
        body: any_value(member(object, "body"))?,
        attributes: attributes(object, "attributes")?,
        dropped_attributes: integer(object, "droppedAttributesCount")?,
        flags: integer(object, "flags")?,
        trace_id: id(object, "traceId"),
        span_id: id(object, "spanId"),
        event_name: text(object, "eventName"),
    })
}

fn attributes(object: &Value, name: &str) -> Result<Vec<OtlpAttribute>, PushError> {
    attribute_list(member(object, name), name)
}

pub(super) fn attribute_list(pairs: &Value, name: &str) -> Result<Vec<OtlpAttribute>, PushError> {
    let attribute = |pair: &Value| {
        Ok(OtlpAttribute { key: text(pair, "key"), value: any_value(member(pair, "value"))? })
    };
    items(pairs, name)?.iter().map(attribute).collect()
}

fn any_value(object: &Value) -> Result<Value, PushError> {
    let Some(members) = object.as_object() else { return Ok(object.clone()) };
    // An unknown field must not take the place of the value beside it.
    let given = members.iter().filter(|(_, inner)| !inner.is_null());
    let is_unknown = |name: &str| !name.ends_with("Value") && !name.ends_with("_value");
    let Some((kind, inner)) = given.min_by_key(|(name, _)| is_unknown(name)) else {
        return Ok(Value::Null);
    };
    Ok(match kind.as_str() {
        // JavaScript calls any number without a fraction an integer, such as 1e300.
        "intValue" | "int_value" => {
            integer::<i64>(object, kind).map_or_else(|_| inner.clone(), Value::from)
        }
        "doubleValue" | "double_value" => {
            inner.as_f64().map_or_else(|| inner.clone(), double_value)
        }
        "arrayValue" | "array_value" => items(member(inner, "values"), "values")?
            .iter()
            .map(any_value)
            .collect::<Result<_, _>>()?,
        "kvlistValue" | "kvlist_value" => {
            attributes(inner, "values")?.into_iter().map(|pair| (pair.key, pair.value)).collect()
        }
        _ => inner.clone(),
    })
}

fn member<'a>(object: &'a Value, name: &str) -> &'a Value {
    let original = || {
        Some(object.as_object()?.iter().find(|(key, _)| is_original_name(key.as_bytes(), name))?.1)
    };
    object.get(name).or_else(original).unwrap_or(&Value::Null)
}

fn text(object: &Value, name: &str) -> String {
    member(object, name).as_str().unwrap_or_default().to_owned()
}

/// An id of zeros means that there is none.
fn id(object: &Value, name: &str) -> String {
    let id = text(object, name).to_ascii_lowercase();
    if id.bytes().all(|digit| digit == b'0') { String::new() } else { id }
}

pub(super) fn items<'a>(list: &'a Value, name: &str) -> Result<&'a [Value], PushError> {
    match list {
        Value::Array(items) => Ok(items),
        Value::Null => Ok(&[]),
        _ => Err(PushError::Malformed(format!("{name} must be an array"))),
    }
}

fn integer<T: std::str::FromStr + Default>(object: &Value, name: &str) -> Result<T, PushError> {
    as_integer(member(object, name), name)
}

/// Reads an integer, which may be written as a string.
pub(super) fn as_integer<T: std::str::FromStr + Default>(
    value: &Value,
    name: &str,
) -> Result<T, PushError> {
    let parsed = match value {
        Value::Null => Some(T::default()),
        Value::String(digits) => digits.parse().ok(),
        // The mapping allows 9.0 and 1e18.
        other => {
            other.to_string().parse().ok().or_else(|| other.as_f64()?.to_string().parse().ok())
        }
    };
    parsed.ok_or_else(|| PushError::Malformed(format!("{name} must be an integer")))
}

/// What scopes were called before OTLP 0.15.
const EARLIER_NAMES: [&str; 2] = ["instrumentationLibraryLogs", "instrumentationLibrary"];
