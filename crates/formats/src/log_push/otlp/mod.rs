//! OpenTelemetry's logs (OTLP/HTTP), mapped as Loki maps them by default.
//!
//! Some resource attributes become labels, and the body becomes the line. Everything else is structured metadata.

mod json;
pub(crate) mod message;
mod protobuf;

pub use json::decode_json;
pub use protobuf::{decode_protobuf, partial_success, status};

use super::attributes::{as_text, flatten};
use super::collector::StreamHandle;
use super::keys::EntryIdentity;
use super::{PushCollector, PushError, SERVICE_NAME};
use serde_json::Value;
use strobe_wire::logs::{LogEntry, LogLabel, LogLevel, LogMetadata, MetadataField};

struct OtlpAttribute {
    key: String,
    value: Value,
}

/// What the records of one resource, or of one of its scopes, have in common.
struct RecordContext {
    stream: StreamHandle,
    metadata: Vec<u8>,
}

#[derive(Default)]
struct OtlpScope {
    name: String,
    version: String,
    attributes: Vec<OtlpAttribute>,
}

#[derive(Default)]
struct OtlpRecord {
    time_ns: u64,
    observed_ns: u64,
    severity_number: i64,
    severity_text: String,
    body: Value,
    attributes: Vec<OtlpAttribute>,
    dropped_attributes: i64,
    flags: u32,
    /// In hexadecimal, like the span's id.
    trace_id: String,
    span_id: String,
    event_name: String,
}

impl RecordContext {
    fn of_resource(attributes: &[OtlpAttribute], collector: &mut PushCollector<'_>) -> Self {
        let mut labels = Vec::new();
        let mut metadata = Vec::new();
        for OtlpAttribute { key, value } in attributes {
            let is_label = LABEL_ATTRIBUTES.contains(&key.as_str());
            flatten(key, value, &mut |field| match is_label {
                true => labels.push(LogLabel::new(field.name, field.value)),
                false => field.append_to(&mut metadata),
            });
        }

        // The collector takes a missing name from the other labels, but refuses a stream without any.
        if labels.iter().all(|label| label.value.is_empty()) {
            labels.push(LogLabel::new(SERVICE_NAME, "unknown_service"));
        }
        Self { stream: collector.stream(labels), metadata }
    }

    fn with_scope(&self, scope: &OtlpScope) -> Self {
        let mut metadata = self.metadata.clone();
        append_attributes(&scope.attributes, &mut metadata);
        append_text("scope_name", &scope.name, &mut metadata);
        append_text("scope_version", &scope.version, &mut metadata);
        Self { stream: self.stream.clone(), metadata }
    }

    /// Adds a record, or rejects one that could not be decoded.
    fn push(
        &self,
        record: Result<OtlpRecord, PushError>,
        collector: &mut PushCollector<'_>,
    ) -> Result<(), PushError> {
        let record = match record {
            Err(PushError::Malformed(why)) => {
                collector.reject(&why);
                return Ok(());
            }
            other => other?,
        };

        let mut metadata = self.metadata.clone();
        append_attributes(&record.attributes, &mut metadata);
        let number = |value: i128| if value == 0 { String::new() } else { value.to_string() };
        if record.time_ns != 0 {
            append_text("observed_timestamp", &number(record.observed_ns.into()), &mut metadata);
        }
        append_text("severity_number", &number(record.severity_number.into()), &mut metadata);
        append_text("severity_text", &record.severity_text, &mut metadata);
        let dropped = number(record.dropped_attributes.into());
        append_text("dropped_attributes_count", &dropped, &mut metadata);
        append_text("flags", &number(record.flags.into()), &mut metadata);
        append_text("trace_id", &record.trace_id, &mut metadata);
        append_text("span_id", &record.span_id, &mut metadata);
        append_text("event_name", &record.event_name, &mut metadata);

        let given_ns = [record.time_ns, record.observed_ns].into_iter().find(|&time| time != 0);
        let time_ns = given_ns.map_or_else(|| collector.now_ns(), u64::cast_signed);
        let text = as_text(&record.body);
        let entry = LogEntry {
            level: level_of_severity(record.severity_number),
            metadata: LogMetadata(&metadata),
            ..LogEntry::new(time_ns, text.as_bytes())
        };
        let identity = given_ns.map_or(EntryIdentity::Unknown, |_| EntryIdentity::Content);
        collector.push(&self.stream, entry, identity).map(drop)
    }
}

fn append_attributes(attributes: &[OtlpAttribute], metadata: &mut Vec<u8>) {
    for OtlpAttribute { key, value } in attributes {
        flatten(key, value, &mut |field| field.append_to(metadata));
    }
}

fn append_text(name: &str, value: &str, metadata: &mut Vec<u8>) {
    if !value.is_empty() {
        MetadataField { name, value }.append_to(metadata);
    }
}

/// Returns the level of a `severity_number`.
#[must_use]
pub fn level_of_severity(severity_number: i64) -> LogLevel {
    match severity_number {
        1..=4 => LogLevel::Trace,
        5..=8 => LogLevel::Debug,
        9..=12 => LogLevel::Info,
        13..=16 => LogLevel::Warn,
        17..=20 => LogLevel::Error,
        21..=24 => LogLevel::Fatal,
        _ => LogLevel::Unknown,
    }
}

/// JSON has no NaN or infinity, and would write 2.0 where OpenTelemetry's collector writes 2.
fn double_value(number: f64) -> Value {
    let text = number.to_string();
    serde_json::from_str(&text).unwrap_or(Value::String(text))
}

/// The resource attributes that Loki stores as labels by default.
const LABEL_ATTRIBUTES: [&str; 18] = [
    "cloud.availability_zone",
    "cloud.region",
    "container.name",
    "deployment.environment",
    "deployment.environment.name",
    "k8s.cluster.name",
    "k8s.container.name",
    "k8s.cronjob.name",
    "k8s.daemonset.name",
    "k8s.deployment.name",
    "k8s.job.name",
    "k8s.namespace.name",
    "k8s.pod.name",
    "k8s.replicaset.name",
    "k8s.statefulset.name",
    "service.instance.id",
    "service.name",
    "service.namespace",
];
