//! OTLP's JSON encoding: protobuf's mapping, with ids in hexadecimal.

use super::{OtlpAttribute, OtlpRecord, OtlpScope, RecordContext, double_value};
use crate::log_push::json_repair::parse_leniently;
use crate::log_push::{PushCollector, PushError, TREE_VALUES_MAX, count_json_values};
use serde_json::Value;

/// Decodes an `ExportLogsServiceRequest`.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_json(body: &[u8], collector: &mut PushCollector<'_>) -> Result<(), PushError> {
    let request = parse_tree(body)?;
    if !request.is_object() {
        return Err(PushError::Malformed("expected an object with resourceLogs".to_owned()));
    }

    for resource_logs in list(&request, "resourceLogs")? {
        let attributes = attributes(member(resource_logs, "resource"), "attributes")?;
        let resource = RecordContext::of_resource(&attributes, collector);

        for scope_logs in list(resource_logs, "scopeLogs")? {
            let records = list(scope_logs, "logRecords")?;
            if records.is_empty() {
                continue;
            }
            let context = resource.with_scope(&scope(member(scope_logs, "scope"))?);
            for object in records {
                context.push(record(object), collector)?;
            }
        }
    }
    Ok(())
}

pub(crate) fn parse_tree(body: &[u8]) -> Result<Value, PushError> {
    if count_json_values(body) > TREE_VALUES_MAX {
        return Err(PushError::TooLarge);
    }
    Ok(parse_leniently(body)?)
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

pub(super) fn attributes(object: &Value, name: &str) -> Result<Vec<OtlpAttribute>, PushError> {
    let attribute = |pair: &Value| {
        Ok(OtlpAttribute { key: text(pair, "key"), value: any_value(member(pair, "value"))? })
    };
    list(object, name)?.iter().map(attribute).collect()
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
        "arrayValue" | "array_value" => {
            list(inner, "values")?.iter().map(any_value).collect::<Result<_, _>>()?
        }
        "kvlistValue" | "kvlist_value" => {
            attributes(inner, "values")?.into_iter().map(|pair| (pair.key, pair.value)).collect()
        }
        _ => inner.clone(),
    })
}

pub(super) fn member<'a>(object: &'a Value, name: &str) -> &'a Value {
    // Protobuf's JSON mapping also allows a field's original name, such as `log_records`.
    let is_original = |key: &str| {
        let letters = key.bytes().filter(|&byte| byte != b'_');
        letters.eq(name.bytes().map(|byte| byte.to_ascii_lowercase()))
    };
    let original = || Some(object.as_object()?.iter().find(|(key, _)| is_original(key))?.1);
    object.get(name).or_else(original).unwrap_or(&Value::Null)
}

pub(super) fn text(object: &Value, name: &str) -> String {
    member(object, name).as_str().unwrap_or_default().to_owned()
}

/// An id of zeros means that there is none.
fn id(object: &Value, name: &str) -> String {
    let id = text(object, name).to_ascii_lowercase();
    if id.bytes().all(|digit| digit == b'0') { String::new() } else { id }
}

pub(super) fn list<'a>(object: &'a Value, name: &str) -> Result<&'a [Value], PushError> {
    match member(object, name) {
        Value::Array(items) => Ok(items),
        Value::Null => Ok(&[]),
        _ => Err(PushError::Malformed(format!("{name} must be an array"))),
    }
}

/// Reads an integer, which may be written as a string.
pub(super) fn integer<T: std::str::FromStr + Default>(
    object: &Value,
    name: &str,
) -> Result<T, PushError> {
    let parsed = match member(object, name) {
        Value::Null => Some(T::default()),
        Value::String(digits) => digits.parse().ok(),
        // The mapping allows 9.0 and 1e18.
        other => {
            other.to_string().parse().ok().or_else(|| other.as_f64()?.to_string().parse().ok())
        }
    };
    parsed.ok_or_else(|| PushError::Malformed(format!("{name} must be an integer")))
}
