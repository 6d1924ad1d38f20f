//! Strobe's own JSON form of a line. Unlike Loki's, it has the key, and it keeps bytes that are not UTF-8.

use super::line::ResultLine;
use crate::error::LogQueryError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Not;
use std::sync::Arc;
use strobe_wire::logs::{EntryKey, EntryMarks, LogLabel, LogLevel, LogSourceId};

#[derive(Serialize, Deserialize)]
struct LineObject<'a> {
    key: String,
    /// A string, because JavaScript's numbers cannot hold it.
    time_ns: String,
    stream: LabelObject<'a>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    labels: Option<LabelObject<'a>>,
    metadata: LabelObject<'a>,
    parsed: LabelObject<'a>,
    level: Cow<'a, str>,
    line: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    line_base64: Option<String>,
    #[serde(default, skip_serializing_if = "Not::not")]
    gap: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    truncated: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    restamped: bool,
}

/// Labels as a JSON object.
pub(crate) struct LabelObject<'a>(pub(crate) Cow<'a, [LogLabel]>);

/// Writes a key as text that needs no escaping in a URL.
#[must_use]
pub fn format_key(key: EntryKey) -> String {
    format!("{}.{:x}.{}", key.time_ns, key.source.0, key.end)
}

/// Reads what [`format_key`] wrote.
///
/// # Errors
/// The text is not a key.
pub fn parse_key(text: &str) -> Result<EntryKey, LogQueryError> {
    let mut parts = text.splitn(3, '.');
    let mut read = || {
        Some(EntryKey {
            time_ns: parts.next()?.parse().ok()?,
            source: LogSourceId(u128::from_str_radix(parts.next()?, 16).ok()?),
            end: parts.next()?.parse().ok()?,
        })
    };
    read().ok_or_else(|| LogQueryError::invalid("malformed key; use the `key` of a returned line"))
}

/// Serializes a value that has only strings as the keys of its maps.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("only a map with other keys than strings can fail")
}

impl<'a> LabelObject<'a> {
    pub(crate) fn new(labels: &'a [LogLabel]) -> Self {
        Self(Cow::Borrowed(labels))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Serialize for LabelObject<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.0.iter().map(|label| (&label.name, &label.value)))
    }
}

impl<'de> Deserialize<'de> for LabelObject<'_> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let pairs = BTreeMap::<String, String>::deserialize(input)?;
        Ok(Self(pairs.into_iter().map(|(name, value)| LogLabel { name, value }).collect()))
    }
}

impl Serialize for ResultLine {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let line = String::from_utf8_lossy(&self.text);
        let object = LineObject {
            key: format_key(self.key),
            time_ns: self.key.time_ns.to_string(),
            stream: LabelObject::new(&self.stream),
            labels: (self.labels != self.stream).then(|| LabelObject::new(&self.labels)),
            metadata: LabelObject::new(&self.metadata),
            parsed: LabelObject::new(&self.parsed),
            level: self.level.name().into(),
            line_base64: matches!(line, Cow::Owned(_)).then(|| STANDARD.encode(&self.text)),
            line,
            gap: self.marks.is_gap,
            truncated: self.marks.is_truncated,
            restamped: self.marks.is_restamped,
        };
        object.serialize(out)
    }
}

impl<'de> Deserialize<'de> for ResultLine {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let object = LineObject::deserialize(input)?;
        let stream: Arc<[LogLabel]> = object.stream.0.into();
        let text = match object.line_base64 {
            Some(encoded) => STANDARD.decode(encoded).map_err(D::Error::custom)?,
            None => object.line.into_owned().into_bytes(),
        };
        let level = LogLevel::ALL.into_iter().find(|level| level.name() == object.level);

        Ok(Self {
            key: parse_key(&object.key).map_err(D::Error::custom)?,
            labels: object.labels.map_or_else(|| Arc::clone(&stream), |labels| labels.0.into()),
            stream,
            metadata: object.metadata.0.into_owned(),
            parsed: object.parsed.0.into_owned(),
            level: level.unwrap_or_default(),
            marks: EntryMarks {
                is_truncated: object.truncated,
                is_gap: object.gap,
                is_restamped: object.restamped,
            },
            text,
        })
    }
}
