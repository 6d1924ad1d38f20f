//! What the inputs of numbered records share: a batch with a run for each source, and bounded metadata.

use super::queue::BATCH_TARGET_BYTES;
use std::collections::HashMap;
use strobe_wire::logs::{
    ENTRY_METADATA_BYTES_MAX, EntryBuffer, LogBatch, LogLabel, LogLevel, LogMetadata, LogRun,
    LogSourceId, MetadataField, PlacedEntry, PositionUnit,
};

/// Collects records of many sources.
#[derive(Debug, Default)]
pub(super) struct RecordBatch {
    batch: LogBatch,
    /// The index of each source's last run.
    last_runs: HashMap<LogSourceId, usize>,
    bytes: usize,
}

/// Builds one entry's metadata from names and values of any form.
#[derive(Debug, Default)]
pub(super) struct MetadataWriter {
    encoded: Vec<u8>,
    name: String,
    fields: usize,
    /// A value was cut or left out.
    pub(super) is_truncated: bool,
}

impl RecordBatch {
    pub(super) fn push(
        &mut self,
        labels: &[LogLabel],
        source: LogSourceId,
        placed: &PlacedEntry<'_>,
    ) {
        let runs = &self.batch.runs;
        let continues =
            |&run: &usize| runs[run].end() == placed.start && runs[run].labels == labels;
        let open = self.last_runs.get(&source).copied().filter(continues);
        let run = open.unwrap_or_else(|| {
            let unit = PositionUnit::Records;
            let entries = EntryBuffer::default();
            self.push_run(LogRun {
                labels: labels.to_vec(),
                source,
                unit,
                start: placed.start,
                entries,
            });
            self.batch.runs.len() - 1
        });

        let entries = &mut self.batch.runs[run].entries;
        let before = entries.as_bytes().len();
        entries.push(&placed.entry);
        self.bytes += entries.as_bytes().len() - before;
    }

    pub(super) fn push_run(&mut self, run: LogRun) {
        let labels = run.labels.iter().map(|label| label.name.len() + label.value.len());
        self.bytes += size_of::<LogRun>() + labels.sum::<usize>() + run.entries.as_bytes().len();
        self.last_runs.insert(run.source, self.batch.runs.len());
        self.batch.runs.push(run);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batch.runs.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= BATCH_TARGET_BYTES
    }

    pub(super) fn batch(&self) -> &LogBatch {
        &self.batch
    }
}

impl MetadataWriter {
    pub(super) fn clear(&mut self) {
        self.encoded.clear();
        self.fields = 0;
        self.is_truncated = false;
    }

    /// Adds a field unless its value is empty. The name's parts are joined by `_` and made a valid label name.
    pub(super) fn add(&mut self, name_parts: &[&[u8]], value: &[u8]) {
        if value.is_empty() {
            return;
        }
        self.name.clear();
        for part in name_parts {
            if !self.name.is_empty() || part.first().is_none_or(u8::is_ascii_digit) {
                self.name.push('_');
            }
            let valid =
                |&byte: &u8| if byte.is_ascii_alphanumeric() { char::from(byte) } else { '_' };
            self.name.extend(part.iter().take(NAME_PART_BYTES_MAX).map(valid));
        }

        let kept = value.get(..VALUE_BYTES_MAX).unwrap_or(value);
        let text = String::from_utf8_lossy(kept);
        let has_room = self.fields < FIELDS_MAX
            && self.encoded.len() + self.name.len() + text.len() < ENTRY_METADATA_BYTES_MAX / 2;
        self.is_truncated |= !has_room || kept.len() < value.len();
        if has_room {
            MetadataField { name: &self.name, value: &text }.append_to(&mut self.encoded);
            self.fields += 1;
        }
    }

    pub(super) fn metadata(&self) -> LogMetadata<'_> {
        LogMetadata(&self.encoded)
    }
}

/// Returns the level of a syslog severity, which the journal uses too.
pub(super) fn severity_level(severity: u8) -> LogLevel {
    match severity {
        0 => LogLevel::Fatal,
        1 | 2 => LogLevel::Critical,
        3 => LogLevel::Error,
        4 => LogLevel::Warn,
        5 | 6 => LogLevel::Info,
        7 => LogLevel::Debug,
        _ => LogLevel::Unknown,
    }
}

/// Returns a label whose value a sender chose.
pub(super) fn bounded_label(name: &str, value: &[u8]) -> LogLabel {
    LogLabel::new(name, String::from_utf8_lossy(bounded_label_value(value)))
}

pub(super) fn bounded_label_value(value: &[u8]) -> &[u8] {
    value.get(..LABEL_BYTES_MAX).unwrap_or(value)
}

pub(super) const VALUE_BYTES_MAX: usize = 4096;
const NAME_PART_BYTES_MAX: usize = 64;
const FIELDS_MAX: usize = 128;
/// The longest name of a host or a unit.
const LABEL_BYTES_MAX: usize = 255;
