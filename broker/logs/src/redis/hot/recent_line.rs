//! A line as an entry of a Redis stream.

use crate::redis::eraser::LineEraser;
use redis::Cmd;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_log_store::{LogStream, ScannedEntry};
use strobe_wire::logs::{EntryKey, LogEntry, LogLabel, LogLevel, LogMetadata};

#[derive(Debug)]
pub(super) struct RecentLine {
    stream: Arc<LogStream>,
    key: EntryKey,
    level: LogLevel,
    text: Vec<u8>,
    metadata: Vec<u8>,
    is_truncated: bool,
    is_gap: bool,
}

impl RecentLine {
    pub(super) fn of(found: &ScannedEntry<'_>) -> Self {
        let LogEntry { text, metadata, level, marks, .. } = found.placed.entry;

        // Valid UTF-8 stays valid: the cut moves back over continuation bytes.
        let is_boundary = |&at: &usize| text.get(at).is_none_or(|byte| byte & 0xc0 != 0x80);
        let end = (FIELD_BYTES_MAX - 3..=FIELD_BYTES_MAX).rfind(is_boundary);
        let kept = text.get(..end.unwrap_or(FIELD_BYTES_MAX)).unwrap_or(text);
        let is_metadata_kept = metadata.0.len() <= FIELD_BYTES_MAX;
        Self {
            stream: Arc::clone(found.stream),
            key: found.key(),
            level,
            text: kept.to_vec(),
            metadata: if is_metadata_kept { metadata.0.to_vec() } else { Vec::new() },
            is_truncated: marks.is_truncated || kept.len() < text.len() || !is_metadata_kept,
            is_gap: marks.is_gap,
        }
    }

    /// Returns about how much memory it takes in Redis.
    pub(super) fn bytes(&self) -> usize {
        let labels = self.stream.labels.iter().map(|it| it.name.len() + it.value.len() + 6);
        labels.sum::<usize>() + self.text.len() + self.metadata.len() + OVERHEAD_BYTES
    }

    /// Adds its fields to an `XADD`.
    pub(super) fn add_fields(&self, command: &mut Cmd) {
        let labels = self.stream.labels.iter().map(|label| (&*label.name, &*label.value));
        let metadata = LogMetadata(&self.metadata).fields().map(|it| (it.name, it.value));
        let metadata = metadata.chain(self.is_gap.then_some(("strobe_gap", "true")));
        let metadata = metadata.chain(self.is_truncated.then_some((TRUNCATED, "true")));

        command.arg("id").arg(format!("{:032x}:{}", self.key.source.0, self.key.end));
        command.arg("t").arg(self.key.time_ns);
        command.arg("level").arg(self.level.name());
        command.arg("line").arg(&self.text[..]);
        command.arg("labels").arg(to_json(&labels.collect()));
        command.arg("metadata").arg(to_json(&metadata.collect()));
    }
}

/// Returns whether the stream entry with these fields is deleted. One that was cut is, if it could be.
pub(super) fn is_erased(eraser: &LineEraser, fields: &BTreeMap<String, Vec<u8>>) -> bool {
    let field = |name: &str| fields.get(name).map_or(&[][..], Vec::as_slice);
    let object = |name: &str| -> BTreeMap<String, String> {
        serde_json::from_slice(field(name)).unwrap_or_default()
    };
    let Ok(time_ns) = String::from_utf8_lossy(field("t")).parse() else { return false };
    let labels = object("labels").into_iter().map(|(name, value)| LogLabel { name, value });
    let labels: Vec<_> = labels.collect();

    eraser.may_erase(&labels, time_ns)
        && (object("metadata").contains_key(TRUNCATED)
            || eraser.erases(&labels, &LogEntry::new(time_ns, field("line"))))
}

fn to_json(object: &BTreeMap<&str, &str>) -> String {
    serde_json::to_string(object).expect("text is valid JSON")
}

const TRUNCATED: &str = "strobe_truncated";
const FIELD_BYTES_MAX: usize = 8 << 10;
const OVERHEAD_BYTES: usize = 100;
