//! Elasticsearch's bulk API: lines of JSON, in which each action is followed by its document.
//!
//! The document's message becomes the line, and its other fields structured metadata. A document without a message is
//! stored whole. Logs are append-only, so `update` and `delete` are rejected.

use super::attributes::{as_text, flatten, label_name};
use super::json_repair::parse_leniently;
use super::keys::{EntryIdentity, document_key};
use super::{PushCollector, PushError, SERVICE_NAME, without_byte_order_mark};
use jiff::Timestamp;
use jiff::tz::Offset;
use serde_json::{Map, Value};
use strobe_log_syntax::quantity::parse_go_duration_ns;
use strobe_wire::limits::TIME_AHEAD_MAX_MS;
use strobe_wire::logs::{ENTRY_METADATA_BYTES_MAX, LogEntry, LogLabel, LogLevel, LogMetadata};

/// How documents are mapped. A field's name may have dots, for nested objects.
#[derive(Debug, Default)]
pub struct BulkOptions {
    /// The index in the request's path, for actions that name none.
    pub index: Option<String>,
    /// The field with the line, instead of the usual ones.
    pub message_field: Option<String>,
    /// The field with the time, instead of `@timestamp`.
    pub time_field: Option<String>,
    /// The fields that become labels, besides `service.name`.
    pub label_fields: Vec<String>,
    /// The sender's label rights. Ids are separate for each, so that one team cannot suppress another's documents.
    pub scope: String,
}

/// The outcome of one action.
#[derive(Debug, PartialEq, Eq)]
pub struct BulkItem {
    /// `index`, `create`, `update` or `delete`.
    pub action: &'static str,
    /// The index that it named.
    pub index: String,
    /// The `_id` that it gave, if any.
    pub id: Option<String>,
    /// Why it was rejected.
    pub rejection: Option<String>,
    /// The key that its entry has in the request's streams, or 0 if it has none.
    pub entry_key: u64,
}

impl BulkItem {
    /// Returns the key of its entry, if it has an `_id`.
    #[must_use]
    pub fn key(&self, scope: &str) -> Option<u64> {
        self.id.as_ref().map(|id| document_key(scope, &self.index, id))
    }
}

/// Decodes a bulk request. Returns an item for each action, in order.
///
/// # Errors
/// An action is malformed, so that the lines after it have no known meaning; or the request is too large.
pub fn decode(
    body: &[u8],
    options: &BulkOptions,
    collector: &mut PushCollector<'_>,
) -> Result<Vec<BulkItem>, PushError> {
    let lines = without_byte_order_mark(body).split(|&byte| byte == b'\n').map(<[u8]>::trim_ascii);
    let mut lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty());

    let mut items = Vec::new();
    while let Some((number, line)) = lines.next() {
        let malformed = |why: &str| PushError::Malformed(format!("line {number}: {why}"));
        let mut item = parse_action(line, options).ok_or_else(|| malformed(EXPECTED_ACTION))?;
        let document = match item.action {
            "delete" => &[],
            _ => lines.next().ok_or_else(|| malformed("the action has no document"))?.1,
        };

        decode_document(&mut item, document, options, collector)?;
        items.push(item);
        if items.len() > ITEMS_MAX {
            return Err(PushError::TooLarge);
        }
    }
    Ok(items)
}

/// Decodes the document of one action, and notes in `item` if it is rejected.
///
/// # Errors
/// The request is too large.
pub fn decode_document(
    item: &mut BulkItem,
    document: &[u8],
    options: &BulkOptions,
    collector: &mut PushCollector<'_>,
) -> Result<(), PushError> {
    let document = without_byte_order_mark(document).trim_ascii();
    collector.cut_long_metadata();
    item.rejection = match parse_document(item, document) {
        Ok(fields) => push_document(fields, document, item, options, collector)?,
        Err(why) => {
            collector.reject(&why);
            Some(why)
        }
    };
    Ok(())
}

fn parse_action(line: &[u8], options: &BulkOptions) -> Option<BulkItem> {
    let object = parse_object(line).ok()?;
    // winston adds a member of its own.
    let action =
        ["index", "create", "update", "delete"].into_iter().find(|it| object.contains_key(*it))?;
    let details = object.get(action)?.as_object()?;
    let id = details.get("_id").map(|id| as_text(id).into_owned()).filter(|id| !id.is_empty());
    let named = details.get("_index").and_then(Value::as_str);
    let index = named.or(options.index.as_deref()).unwrap_or_default();
    Some(BulkItem {
        action,
        index: format!("{index:.INDEX_CHARS_MAX$}"),
        id,
        rejection: None,
        entry_key: 0,
    })
}

fn parse_document(item: &BulkItem, line: &[u8]) -> Result<Map<String, Value>, String> {
    if matches!(item.action, "update" | "delete") {
        return Err(format!("logs are append-only: use index or create, not {}", item.action));
    }
    parse_object(line)
}

fn parse_object(line: &[u8]) -> Result<Map<String, Value>, String> {
    if line.len() > DOCUMENT_BYTES_MAX {
        return Err(format!("the document is over {} MiB", DOCUMENT_BYTES_MAX >> 20));
    }
    parse_leniently(line).map_err(|why| format!("invalid document: {:.200}", why.to_string()))
}

fn push_document(
    mut fields: Map<String, Value>,
    document: &[u8],
    item: &mut BulkItem,
    options: &BulkOptions,
    collector: &mut PushCollector<'_>,
) -> Result<Option<String>, PushError> {
    let time_field = options.time_field.as_deref().unwrap_or("@timestamp");
    let time = take(&mut fields, time_field);
    let now_ns = collector.now_ns();
    let other_ns = || {
        Some(
            other_time_ns(&fields, now_ns)
                .filter(|_| options.time_field.is_none())
                .unwrap_or(now_ns),
        )
    };
    let Some(time_ns) = time.as_ref().map_or_else(other_ns, parse_time_ns) else {
        let why = format!("{time_field} is neither an ISO 8601 time nor Unix milliseconds");
        collector.reject(&why);
        return Ok(Some(why));
    };

    let index = item.index.as_str();
    let level = syslog_level(&fields).unwrap_or_default();
    let service = take(&mut fields, "service.name").or_else(|| take(&mut fields, SERVICE_NAME));
    let service = service.as_ref().map_or_else(|| without_date(index).into(), as_text);
    let service = if service.is_empty() { "unknown_service" } else { &service };
    let mut labels = vec![LogLabel::new("index", index), LogLabel::new(SERVICE_NAME, service)];
    for name in &options.label_fields {
        let value = take(&mut fields, name);
        labels.extend(value.map(|value| LogLabel::new(label_name(name), as_text(&value))));
    }

    let message = match &options.message_field {
        Some(name) => take(&mut fields, name),
        None => MESSAGE_FIELDS
            .into_iter()
            .find(|name| fields.get(*name).is_some_and(Value::is_string))
            .and_then(|name| fields.remove(name)),
    };
    let mut message = message.as_ref().map(as_text);
    let mut metadata = Vec::new();
    if message.is_some() {
        for (name, value) in &fields {
            flatten(name, value, &mut |field| field.append_to(&mut metadata));
        }
    }

    // A line may be larger than metadata may be.
    if metadata.len() > ENTRY_METADATA_BYTES_MAX {
        message = None;
        metadata.clear();
    }

    let text = message.as_deref().map_or(document, str::as_bytes);
    let entry =
        LogEntry { level, metadata: LogMetadata(&metadata), ..LogEntry::new(time_ns, text) };
    let stream = collector.stream(labels);
    let key = item.key(&options.scope);
    item.entry_key = key.unwrap_or_else(|| collector.temporary_key());
    let identity = key.map_or(EntryIdentity::Temporary(item.entry_key), EntryIdentity::Document);
    collector.push(&stream, entry, identity)
}

/// Finds the time of a document without `@timestamp`. These names also hold durations and times of day, so a value
/// that is no plausible time is passed over.
fn other_time_ns(fields: &Map<String, Value>, now_ns: i64) -> Option<i64> {
    let plausible = PLAUSIBLE_NS_MIN..=now_ns.saturating_add(TIME_AHEAD_MAX_MS * 1_000_000);
    TIME_FIELDS.iter().filter_map(|name| fields.get(*name)).find_map(|value| {
        let text = as_text(value);
        let counts = ["s", "ms", "us", "ns"]
            .into_iter()
            .filter_map(|unit| parse_go_duration_ns(&format!("{text}{unit}")));
        parse_time_ns(value).into_iter().chain(counts).find(|time_ns| plausible.contains(time_ns))
    })
}

/// Reads the severity that syslog-ng and rsyslog send. Without a facility, `priority` is an application's own.
fn syslog_level(fields: &Map<String, Value>) -> Option<LogLevel> {
    let priority = fields
        .get("PRIORITY")
        .or_else(|| fields.get("facility").and_then(|_| fields.get("priority")))?;
    Some(match &*as_text(priority) {
        "0" | "emerg" => LogLevel::Fatal,
        "1" | "2" | "alert" | "crit" => LogLevel::Critical,
        "3" | "err" | "error" => LogLevel::Error,
        "4" | "warning" | "warn" => LogLevel::Warn,
        "5" | "6" | "notice" | "info" => LogLevel::Info,
        "7" | "debug" => LogLevel::Debug,
        _ => return None,
    })
}

/// Removes a field whose name has dots, whether they stand in one key or mean nested objects.
fn take(fields: &mut Map<String, Value>, name: &str) -> Option<Value> {
    fields.remove(name).filter(|value| !value.is_null()).or_else(|| {
        let (outer, inner) = name.split_once('.')?;
        take(fields.get_mut(outer)?.as_object_mut()?, inner)
    })
}

/// Reads Elasticsearch's default date format, in which a time without an offset is UTC.
fn parse_time_ns(value: &Value) -> Option<i64> {
    let text = as_text(value);
    let (whole, _) = text.split_once('.').unwrap_or((&text, ""));
    if let Ok(milliseconds) = whole.parse::<i64>() {
        return Some(milliseconds.saturating_mul(1_000_000));
    }
    let time = text.parse::<Timestamp>().or_else(|_| Offset::UTC.to_timestamp(text.parse()?));
    i64::try_from(time.ok()?.as_nanosecond()).ok()
}

/// Turns `nginx-2026.12.27` into `nginx`, so that a service keeps its name from day to day.
fn without_date(index: &str) -> &str {
    let is_date = |text: &str| {
        text.starts_with("20")
            && text.len() >= "2026.12".len()
            && text.bytes().take(4).all(|byte| byte.is_ascii_digit())
            && text.bytes().all(|byte| byte.is_ascii_digit() || b".-_".contains(&byte))
    };
    let mut splits = index.match_indices(['.', '-', '_']).map(|(at, _)| index.split_at(at));
    splits.find(|(_, rest)| rest.get(1..).is_some_and(is_date)).map_or(index, |(stem, _)| stem)
}

const EXPECTED_ACTION: &str = r#"expected an action such as {"index":{}}"#;
/// Beats and Logstash use the first, Fluent Bit and Fluentd the second, syslog-ng the last.
const MESSAGE_FIELDS: [&str; 4] = ["message", "log", "msg", "MESSAGE"];
const TIME_FIELDS: [&str; 5] = ["timestamp", "time", "ts", "ISODATE", "timereported"];
/// September 2001.
const PLAUSIBLE_NS_MIN: i64 = 1_000_000_000_000_000_000;
const DOCUMENT_BYTES_MAX: usize = 2 << 20;
const INDEX_CHARS_MAX: usize = 255;
const ITEMS_MAX: usize = 200_000;
