//! One line of a result.

use crate::cluster::encoding::encode_fields;
use crate::stages::{LabelCategory, LineProcessor};
use std::sync::Arc;
use strobe_wire::logs::{EntryKey, EntryMarks, LogLabel, LogLevel, LogSourceId, PlacedEntry};

/// An entry that passed a query's pipeline.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ResultLine {
    /// Identifies the entry, and has its timestamp.
    pub key: EntryKey,
    /// The labels of its stream, as they are stored.
    pub stream: Arc<[LogLabel]>,
    /// What the pipeline left of them.
    pub labels: Arc<[LogLabel]>,
    /// Its structured metadata, with `detected_level` and its marks.
    pub metadata: Vec<LogLabel>,
    /// The labels that the pipeline made.
    pub parsed: Vec<LogLabel>,
    /// Its level.
    pub level: LogLevel,
    /// Its marks.
    pub marks: EntryMarks,
    /// Its text after the pipeline.
    pub text: Vec<u8>,
}

encode_fields!(ResultLine: key, stream, labels, metadata, parsed, level, marks, text);

impl ResultLine {
    /// Runs an entry through a pipeline. Returns `None` if it is filtered out.
    pub(crate) fn process(
        processor: &mut LineProcessor<'_>,
        stream: &Arc<[LogLabel]>,
        source: LogSourceId,
        placed: &PlacedEntry<'_>,
    ) -> Option<Self> {
        let processed = processor.process(stream, &placed.entry)?;
        let of_category = |category: LabelCategory| {
            let labels = processed.labels().filter(move |label| label.category == category);
            labels.map(|label| LogLabel::new(label.name, label.value))
        };
        let labels = if processed.has_stream_unchanged() {
            Arc::clone(stream)
        } else {
            of_category(LabelCategory::Stream).collect()
        };

        Some(Self {
            key: placed.key(source),
            stream: Arc::clone(stream),
            labels,
            metadata: of_category(LabelCategory::Metadata).collect(),
            parsed: of_category(LabelCategory::Parsed).collect(),
            level: placed.entry.level,
            marks: placed.entry.marks,
            text: processed.text.to_vec(),
        })
    }

    /// Returns at least its size in a message between brokers and in any form of JSON.
    pub(crate) fn output_bytes(&self) -> usize {
        // JSON has a replacement character for each invalid byte, and the whole line again in base64.
        let invalid_bytes = str::from_utf8(&self.text).map_or(4 * self.text.len(), |_| 0);
        let labels = [&self.stream[..], &self.labels[..], &self.metadata, &self.parsed];
        let label_bytes: usize = labels.into_iter().map(labels_bytes).sum();
        LINE_OVERHEAD_BYTES + escaped_bytes(&self.text) + invalid_bytes + label_bytes
    }
}

/// Returns at least the size of labels as a JSON object.
pub(crate) fn labels_bytes(labels: &[LogLabel]) -> usize {
    let bytes =
        |it: &LogLabel| escaped_bytes(it.name.as_bytes()) + escaped_bytes(it.value.as_bytes());
    2 + labels.iter().map(|label| bytes(label) + r#""":"","#.len()).sum::<usize>()
}

fn escaped_bytes(text: &[u8]) -> usize {
    let bytes = |byte: &u8| match byte {
        b'"' | b'\\' | b'\n' | b'\t' => 2,
        ..0x20 => r"\u0000".len(),
        _ => 1,
    };
    text.iter().map(bytes).sum()
}

/// The key, the timestamp, the level, the marks and the names of the fields.
const LINE_OVERHEAD_BYTES: usize = 280;
