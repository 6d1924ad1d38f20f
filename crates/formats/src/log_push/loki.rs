//! Loki's push API, as JSON and as Snappy-compressed protobuf.
//!
//! Loki drops an entry that equals the one before it, to make retries harmless. Here it is kept if both are in one
//! request: with timestamps in seconds, such an entry is usually a line that was written twice.

mod irregular;

use super::attributes::label_name;
use super::collector::StreamHandle;
use super::keys::EntryIdentity;
use super::{PUSH_BYTES_MAX, PushCollector, PushError, count_json_values, without_byte_order_mark};
use crate::protobuf::MessageFields;
use serde::Deserialize;
use serde::de::{Deserializer, Error as _, IgnoredAny, SeqAccess, Visitor};
use std::borrow::Cow;
use std::collections::BTreeMap;
use strobe_wire::logs::{LogEntry, LogLabel, LogMetadata, MetadataField};

#[derive(Deserialize)]
struct JsonRequest<'a> {
    #[serde(borrow)]
    streams: Vec<JsonStream<'a>>,
}

#[derive(Deserialize)]
struct JsonStream<'a> {
    stream: JsonLabels,
    #[serde(borrow)]
    values: Option<Vec<ParsedEntry<'a>>>,
}

/// An object of labels or of metadata, sorted by name. A map would take 600 bytes for each, however small.
#[derive(Default)]
struct JsonLabels(Vec<LogLabel>);

/// Logging libraries pass on an application's tags as they are, and one number must not cost the whole batch.
#[derive(Deserialize)]
#[serde(untagged, expecting = "a label's value must be a string, a number or a boolean")]
enum JsonLabelValue {
    Text(String),
    Number(serde_json::Number),
    Boolean(bool),
}

#[derive(Default)]
struct ParsedEntry<'a> {
    time_ns: i64,
    text: Cow<'a, [u8]>,
    metadata: Vec<u8>,
}

struct EntryVisitor;

/// Decodes a JSON request, also in the older form of `/api/prom/push`.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_json(
    body: &[u8],
    parse_labels: fn(&str) -> Result<Vec<LogLabel>, String>,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    // All entries are parsed before the first is collected, and an empty one takes ten times its text.
    if count_json_values(body) > JSON_VALUES_MAX {
        return irregular::decode(body, parse_labels, collector);
    }
    let request = match serde_json::from_slice::<JsonRequest<'_>>(without_byte_order_mark(body)) {
        Ok(request) => request,
        // This error has the position.
        Err(why) if why.is_eof() => {
            return Err(PushError::Malformed(format!("invalid JSON: {why}")));
        }
        Err(_) => return irregular::decode(body, parse_labels, collector),
    };
    for JsonStream { stream, values } in request.streams {
        let stream = collector.stream(stream.0);
        push_entries(&stream, values.into_iter().flatten().map(Ok), collector)?;
    }
    Ok(())
}

/// Decodes a protobuf request. `parse_labels` reads a stream's labels, which are written as in LogQL.
///
/// # Errors
/// It is malformed or too large.
pub fn decode_protobuf(
    compressed: &[u8],
    parse_labels: fn(&str) -> Result<Vec<LogLabel>, String>,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    let not_snappy =
        |why| PushError::Malformed(format!("{why}; for JSON, set Content-Type: application/json"));
    if snap::raw::decompress_len(compressed).map_err(not_snappy)? > PUSH_BYTES_MAX {
        return Err(PushError::TooLarge);
    }
    let body = snap::raw::Decoder::new().decompress_vec(compressed).map_err(not_snappy)?;

    for message in MessageFields::new(&body).numbered(1) {
        let fields = MessageFields::new(message?);
        let stream = stream_of(parse_labels(&fields.last_text(1)?), collector);
        let entries = fields.numbered(2).map(|entry| ParsedEntry::from_protobuf(entry?));
        push_entries(&stream, entries, collector)?;
    }
    Ok(())
}

fn stream_of(
    labels: Result<Vec<LogLabel>, String>,
    collector: &mut PushCollector<'_>,
) -> StreamHandle {
    match labels {
        Ok(labels) => collector.stream(labels),
        Err(why) => StreamHandle::rejected(format!("invalid stream labels: {why:.300}")),
    }
}

#[expect(single_use_lifetimes, reason = "`impl Trait` cannot have an anonymous one")]
fn push_entries<'a>(
    stream: &StreamHandle,
    entries: impl Iterator<Item = Result<ParsedEntry<'a>, PushError>>,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    for parsed in entries {
        let ParsedEntry { time_ns, text, metadata } = parsed?;
        let entry = LogEntry { metadata: LogMetadata(&metadata), ..LogEntry::new(time_ns, &text) };
        collector.push(stream, entry, EntryIdentity::Content)?;
    }
    Ok(())
}

impl<'a> ParsedEntry<'a> {
    fn from_protobuf(message: &'a [u8]) -> Result<Self, PushError> {
        let mut entry = Self::default();
        for field in MessageFields::new(message) {
            let field = field?;
            match field.number {
                1 => entry.time_ns = protobuf_time_ns(field.bytes()?)?,
                2 => entry.text = Cow::Borrowed(field.bytes()?),
                3 => {
                    let pair = MessageFields::new(field.bytes()?);
                    entry.add_metadata(&pair.last_text(1)?, &pair.last_text(2)?);
                }
                _ => {}
            }
        }
        Ok(entry)
    }

    fn add_metadata(&mut self, name: &str, value: &str) {
        if !value.is_empty() {
            MetadataField { name: &label_name(name), value }.append_to(&mut self.metadata);
        }
    }
}

/// Reads a `google.protobuf.Timestamp`.
fn protobuf_time_ns(message: &[u8]) -> Result<i64, PushError> {
    let mut seconds = 0;
    let mut nanoseconds = 0;
    for field in MessageFields::new(message) {
        let field = field?;
        match field.number {
            1 => seconds = field.int64()?,
            2 => nanoseconds = field.int64()?,
            _ => {}
        }
    }
    Ok(seconds.saturating_mul(1_000_000_000).saturating_add(nanoseconds))
}

impl<'de> Deserialize<'de> for JsonLabels {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let pairs = BTreeMap::<String, Option<JsonLabelValue>>::deserialize(deserializer)?;
        let mut labels = Vec::with_capacity(pairs.len());
        for (name, value) in pairs {
            let value = match value {
                Some(JsonLabelValue::Text(text)) => text,
                Some(JsonLabelValue::Number(number)) => number.to_string(),
                Some(JsonLabelValue::Boolean(is_true)) => is_true.to_string(),
                None => continue,
            };
            labels.push(LogLabel { name, value });
        }
        Ok(Self(labels))
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for ParsedEntry<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(EntryVisitor)
    }
}

impl<'de> Visitor<'de> for EntryVisitor {
    type Value = ParsedEntry<'de>;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(ENTRY_FORM)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        /// Read as bytes, a string may have invalid UTF-8, and is borrowed unless it has escapes.
        #[derive(Deserialize)]
        struct JsonBytes<'a>(#[serde(borrow)] Cow<'a, [u8]>);

        let malformed = || A::Error::custom(format!("expected {ENTRY_FORM}"));
        let JsonBytes(time) = items.next_element()?.ok_or_else(malformed)?;
        let time_ns = str::from_utf8(&time).ok().and_then(|time| time.parse().ok());
        let time_ns = time_ns.ok_or_else(malformed)?;
        let JsonBytes(text) = items.next_element()?.ok_or_else(malformed)?;
        // Half of a surrogate pair is read as three invalid bytes, and should be one replacement character.
        if matches!(&text, Cow::Owned(text) if memchr::memchr_iter(0xed, text).any(|at| text.get(at + 1) >= Some(&0xa0)))
        {
            return Err(malformed());
        }

        let mut entry = ParsedEntry { time_ns, text, metadata: Vec::new() };
        let metadata: Option<Option<JsonLabels>> = items.next_element()?;
        for LogLabel { name, value } in metadata.flatten().unwrap_or_default().0 {
            entry.add_metadata(&name, &value);
        }
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(entry)
    }
}

/// An entry without metadata has 3.
const JSON_VALUES_MAX: usize = 300_000;
const ENTRY_FORM: &str = r#"["<Unix time in nanoseconds>", "<line>", {optional metadata}]"#;
