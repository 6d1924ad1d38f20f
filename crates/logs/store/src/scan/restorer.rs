//! Turns the demoted labels of scanned entries back into labels.

use super::request::ScannedEntry;
use crate::demoted::{DEMOTED_LABEL, demoted_names, has_demoted};
use crate::stream::LogStream;
use foldhash::HashMap;
use std::sync::Arc;
use strobe_wire::logs::{LogEntry, LogLabel, LogMetadata, PlacedEntry};

/// Gives entries the labels that they were sent with.
#[derive(Debug, Default)]
pub struct LabelRestorer {
    /// The names to restore, or `None` for all.
    names: Option<Vec<String>>,
    /// By the id of the stored stream, and the fields that were taken from the metadata.
    streams: HashMap<Vec<u8>, Arc<LogStream>>,
    key: Vec<u8>,
    metadata: Vec<u8>,
}

impl LabelRestorer {
    /// Returns one that leaves all other labels demoted.
    #[must_use]
    pub fn only(names: Vec<String>) -> Self {
        Self { names: Some(names), ..Self::default() }
    }

    /// Calls `visit` with the entry as it was sent.
    #[inline]
    pub fn restore<T>(
        &mut self,
        scanned: &ScannedEntry<'_>,
        visit: impl FnOnce(&ScannedEntry<'_>) -> T,
    ) -> T {
        if scanned.placed.entry.metadata.0.is_empty() || !has_demoted(&scanned.stream.labels) {
            return visit(scanned);
        }
        let stream = self.split(scanned.stream, scanned.placed.entry.metadata);
        let entry = LogEntry { metadata: LogMetadata(&self.metadata), ..scanned.placed.entry };
        let placed = PlacedEntry { start: scanned.placed.start, entry };
        visit(&ScannedEntry { stream: &stream, source: scanned.source, unit: scanned.unit, placed })
    }

    /// Returns an entry's stream, and leaves the rest of its metadata in `self.metadata`.
    fn split(&mut self, stored: &LogStream, metadata: LogMetadata<'_>) -> Arc<LogStream> {
        let is_wanted =
            |name: &&str| self.names.as_ref().is_none_or(|names| names.iter().any(|it| it == name));
        let (mut wanted, others): (Vec<_>, Vec<_>) =
            demoted_names(&stored.labels).partition(is_wanted);

        self.key.clear();
        self.key.extend(stored.id.to_le_bytes());
        self.metadata.clear();
        for field in metadata.fields() {
            let place = wanted.iter().position(|name| *name == field.name);
            let is_label = place.map(|place| wanted.swap_remove(place)).is_some();
            field.append_to(if is_label { &mut self.key } else { &mut self.metadata });
        }
        if let Some(known) = self.streams.get(&self.key) {
            return Arc::clone(known);
        }

        let mut labels = stored.labels.clone();
        labels.retain(|label| label.name != DEMOTED_LABEL);
        let restored = LogMetadata(&self.key[size_of::<u64>()..]).fields();
        labels.extend(restored.map(|field| LogLabel::new(field.name, field.value)));
        if !others.is_empty() {
            labels.push(LogLabel::new(DEMOTED_LABEL, others.join(",")));
        }

        if self.streams.len() >= STREAMS_MAX {
            self.streams.clear();
        }
        let stream = Arc::new(LogStream::new(labels));
        self.streams.insert(self.key.clone(), Arc::clone(&stream));
        stream
    }
}

const STREAMS_MAX: usize = 8192;
