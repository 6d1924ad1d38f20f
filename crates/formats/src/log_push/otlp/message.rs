//! A message of OTLP in either encoding. Each field is asked for by both its number and its name.

use super::json;
use super::protobuf::ValueBudget;
use crate::log_push::PushError;
use crate::log_push::attributes::as_text;
use crate::log_push::json_object::JsonObject;
use crate::protobuf::{MessageFields, take_fixed64, zigzag};
use serde_json::Value;
use std::collections::BTreeMap;
use strobe_wire::logs::varint;

#[derive(Clone)]
pub(crate) enum OtlpMessage<'a> {
    Protobuf(MessageFields<'a>),
    Json(JsonObject<'a>),
}

/// How protobuf encodes a number.
#[derive(Clone, Copy)]
pub(crate) enum NumberType {
    Double,
    Fixed64,
    Varint,
}

impl OtlpMessage<'_> {
    pub(crate) fn has(&self, number: u64, name: &str) -> Result<bool, PushError> {
        Ok(match self {
            Self::Protobuf(fields) => fields.field(number)?.is_some(),
            Self::Json(object) => object.text(name).is_some(),
        })
    }

    pub(crate) fn message(&self, number: u64, name: &str) -> Result<Self, PushError> {
        Ok(match self {
            Self::Protobuf(fields) => Self::Protobuf(fields.last_message(number)?),
            Self::Json(object) => Self::Json(object.object(name)?),
        })
    }

    pub(crate) fn each(
        &self,
        number: u64,
        name: &str,
        mut visit: impl FnMut(&Self) -> Result<(), PushError>,
    ) -> Result<(), PushError> {
        match self {
            Self::Protobuf(fields) => fields
                .clone()
                .numbered(number)
                .try_for_each(|it| visit(&Self::Protobuf(MessageFields::new(it?)))),
            Self::Json(object) => object.each(name, |it| visit(&Self::Json(JsonObject::of(it)?))),
        }
    }

    pub(crate) fn text(&self, number: u64, name: &str) -> Result<String, PushError> {
        Ok(match self {
            Self::Protobuf(fields) => fields.last_text(number)?.into_owned(),
            Self::Json(object) => object.value(name)?.as_str().unwrap_or_default().to_owned(),
        })
    }

    /// Reads an unsigned integer, a bool or an enum.
    pub(crate) fn integer(&self, number: u64, name: &str) -> Result<u64, PushError> {
        match self {
            Self::Protobuf(fields) => Ok(fields.bits(number)?),
            Self::Json(object) => match &object.value(name)? {
                Value::Bool(flag) => Ok((*flag).into()),
                // OTLP wants enums as numbers, but protobuf's own printers write their names.
                word if word == "AGGREGATION_TEMPORALITY_DELTA" => Ok(1),
                word if word == "AGGREGATION_TEMPORALITY_CUMULATIVE" => Ok(2),
                other => json::as_integer(other, name),
            },
        }
    }

    pub(crate) fn signed(&self, number: u64, name: &str) -> Result<i64, PushError> {
        match self {
            Self::Protobuf(fields) => Ok(zigzag(fields.bits(number)?)),
            Self::Json(object) => json::as_integer(&object.value(name)?, name),
        }
    }

    pub(crate) fn number(
        &self,
        number: u64,
        name: &str,
        kind: NumberType,
    ) -> Result<f64, PushError> {
        match self {
            Self::Protobuf(fields) => Ok(kind.value(fields.bits(number)?)),
            Self::Json(object) => json_number(&object.value(name)?, name),
        }
    }

    pub(crate) fn numbers(
        &self,
        number: u64,
        name: &str,
        kind: NumberType,
    ) -> Result<Vec<f64>, PushError> {
        let take = if matches!(kind, NumberType::Varint) { varint::take } else { take_fixed64 };
        match self {
            Self::Protobuf(fields) => Ok(fields
                .repeated(number, take)?
                .into_iter()
                .map(|bits| kind.value(bits))
                .collect()),
            Self::Json(object) => json::items(&object.value(name)?, name)?
                .iter()
                .map(|it| json_number(it, name))
                .collect(),
        }
    }

    pub(crate) fn attributes(&self, number: u64) -> Result<BTreeMap<String, String>, PushError> {
        let all = match self {
            Self::Protobuf(fields) => ValueBudget::new().attributes(fields.clone(), number)?,
            Self::Json(object) => json::attribute_list(&object.value("attributes")?, "attributes")?,
        };
        Ok(all.into_iter().map(|it| (it.key, as_text(&it.value).into_owned())).collect())
    }
}

impl NumberType {
    #[expect(clippy::cast_precision_loss, reason = "samples are floats")]
    fn value(self, bits: u64) -> f64 {
        if matches!(self, Self::Double) { f64::from_bits(bits) } else { bits.cast_signed() as f64 }
    }
}

fn json_number(value: &Value, name: &str) -> Result<f64, PushError> {
    let number = if value.is_null() {
        Some(0.0)
    } else {
        value.as_f64().or_else(|| value.as_str()?.parse().ok())
    };
    number.ok_or_else(|| PushError::Malformed(format!("{name} must be a number")))
}
