//! OTLP's protobuf encoding. The field numbers are those of `logs.proto` and `common.proto`.

use super::{OtlpAttribute, OtlpRecord, OtlpScope, RecordContext, double_value};
use crate::log_push::{PushCollector, PushError};
use crate::protobuf::{MessageFields, put_bytes, put_int64};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use std::fmt::Write;

/// Bounds the values that one resource, scope or record expands to.
pub(super) struct ValueBudget {
    values_left: usize,
}

/// Decodes an `ExportLogsServiceRequest`.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_protobuf(body: &[u8], collector: &mut PushCollector<'_>) -> Result<(), PushError> {
    collector.cut_long_metadata();
    for resource_logs in MessageFields::new(body).numbered(1) {
        let resource_logs = MessageFields::new(resource_logs?);
        let attributes = ValueBudget::new().attributes(resource_logs.last_message(1)?, 1)?;
        let resource = RecordContext::of_resource(&attributes, collector);

        // For some versions of OTLP, scopes could have the number 1000 instead.
        let scopes_number = if resource_logs.field(2)?.is_some() { 2 } else { 1000 };
        for scope_logs in resource_logs.numbered(scopes_number) {
            let scope_logs = MessageFields::new(scope_logs?);
            let mut records = scope_logs.clone().numbered(2).peekable();
            // Copying the resource's metadata is paid for by the records.
            if records.peek().is_none() {
                continue;
            }

            let scope = scope_logs.last_message(1)?;
            let context = resource.with_scope(&OtlpScope {
                name: scope.last_text(1)?.into_owned(),
                version: scope.last_text(2)?.into_owned(),
                attributes: ValueBudget::new().attributes(scope, 3)?,
            });
            for message in records {
                context.push(record(message?), collector)?;
            }
        }
    }
    Ok(())
}

/// Encodes the `Status` that is the body of an error.
#[must_use]
pub fn status(why: &str) -> Vec<u8> {
    let mut status = Vec::new();
    put_bytes(&mut status, 2, why.as_bytes());
    status
}

/// Encodes the response that says how many records or points were rejected, and why.
#[must_use]
pub fn partial_success(rejected: u64, why: &str) -> Vec<u8> {
    let mut partial = Vec::new();
    put_int64(&mut partial, 1, rejected.cast_signed());
    put_bytes(&mut partial, 2, why.as_bytes());
    let mut response = Vec::new();
    put_bytes(&mut response, 1, &partial);
    response
}

fn record(message: &[u8]) -> Result<OtlpRecord, PushError> {
    let mut budget = ValueBudget::new();
    let mut record = OtlpRecord::default();
    for field in MessageFields::new(message) {
        let field = field?;
        match field.number {
            1 => record.time_ns = field.fixed64()?,
            2 => record.severity_number = field.int64()?,
            3 => record.severity_text = String::from_utf8_lossy(field.bytes()?).into_owned(),
            5 => record.body = budget.value(MessageFields::new(field.bytes()?), 0)?,
            6 => record.attributes.push(budget.attribute(field.bytes()?, 0)?),
            7 => record.dropped_attributes = field.int64()?,
            8 => record.flags = field.fixed32()?,
            9 => record.trace_id = hexadecimal(field.bytes()?),
            10 => record.span_id = hexadecimal(field.bytes()?),
            11 => record.observed_ns = field.fixed64()?,
            12 => record.event_name = String::from_utf8_lossy(field.bytes()?).into_owned(),
            _ => {}
        }
    }
    Ok(record)
}

impl ValueBudget {
    pub(super) fn new() -> Self {
        Self { values_left: VALUES_MAX }
    }

    pub(super) fn attributes(
        &mut self,
        fields: MessageFields<'_>,
        number: u64,
    ) -> Result<Vec<OtlpAttribute>, PushError> {
        fields.numbered(number).map(|pair| self.attribute(pair?, 0)).collect()
    }

    fn attribute(&mut self, message: &[u8], depth: usize) -> Result<OtlpAttribute, PushError> {
        let fields = MessageFields::new(message);
        let value = self.value(fields.last_message(2)?, depth)?;
        Ok(OtlpAttribute { key: fields.last_text(1)?.into_owned(), value })
    }

    /// Reads an `AnyValue`.
    fn value(&mut self, fields: MessageFields<'_>, depth: usize) -> Result<Value, PushError> {
        if self.values_left == 0 || depth > DEPTH_MAX {
            return Err(PushError::Malformed(format!(
                "a record has over {VALUES_MAX} values, or nests them over {DEPTH_MAX} deep"
            )));
        }
        self.values_left -= 1;

        let Some(field) = fields.last().transpose()? else { return Ok(Value::Null) };
        let items = || field.bytes().map(|list| MessageFields::new(list).numbered(1));
        Ok(match field.number {
            1 => String::from_utf8_lossy(field.bytes()?).into(),
            2 => Value::Bool(field.int64()? != 0),
            3 => field.int64()?.into(),
            4 => double_value(field.double()?),
            5 => items()?
                .map(|item| self.value(MessageFields::new(item?), depth + 1))
                .collect::<Result<_, _>>()?,
            6 => {
                let mut object = Map::new();
                for pair in items()? {
                    let OtlpAttribute { key, value } = self.attribute(pair?, depth + 1)?;
                    object.insert(key, value);
                }
                Value::Object(object)
            }
            7 => STANDARD.encode(field.bytes()?).into(),
            _ => Value::Null,
        })
    }
}

fn hexadecimal(id: &[u8]) -> String {
    let mut text = String::new();
    // An id of zeros means that there is none.
    if id.iter().any(|&byte| byte != 0) {
        id.iter().for_each(|byte| _ = write!(text, "{byte:02x}"));
    }
    text
}

const VALUES_MAX: usize = 100_000;
const DEPTH_MAX: usize = 32;
