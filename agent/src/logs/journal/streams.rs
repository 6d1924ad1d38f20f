//! Sorts journal entries into streams and sources, and marks losses in them.
//!
//! A source is one stream's entries in one file. Its id is a hash of both, so it needs no state.
//!
//! The units of lost entries are unknown. So every stream that has an entry in the hour after a loss gets a gap marker.

use super::fields::EntryContent;
use super::joining::EntryJoiner;
use crate::logs::gap::LogGap;
use crate::logs::records::{RecordBatch, bounded_label};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use strobe_wire::logs::{LogEntry, LogLabel, LogSourceId, PlacedEntry};

#[derive(Debug, Default)]
pub(super) struct JournalStreams {
    /// By unit and service name.
    streams: HashMap<Vec<u8>, JournalStream>,
    key: Vec<u8>,
    batch: RecordBatch,
    /// All entries that were lost since the start.
    lost: u64,
    /// How many of them were lost too long ago to be marked.
    lost_long_ago: u64,
    last_loss_ns: i64,
    is_marker_due: bool,
    /// How many batches have been taken.
    pub(super) reads: u64,
    /// The first reading of which entries are still held back.
    pub(super) held_since_read: Option<u64>,
    /// The time of the last entry.
    pub(super) last_ns: i64,
}

/// Where an entry is.
#[derive(Clone, Copy, Debug)]
pub(super) struct EntryPlace {
    pub(super) file_id: u128,
    /// What the position is relative to: the file, or a boot (see `copies`).
    pub(super) origin: u128,
    pub(super) origin_ns: i64,
    pub(super) position: u64,
    pub(super) time_ns: i64,
}

#[derive(Debug)]
struct JournalStream {
    labels: Vec<LogLabel>,
    /// Its sources in the last few files.
    sources: Vec<StreamSource>,
    marked_lost: u64,
    joiner: EntryJoiner,
    /// The entry in this batch before which a marker is due.
    unmarked: Option<EntryPlace>,
}

#[derive(Clone, Copy, Debug)]
struct StreamSource {
    file_id: u128,
    origin: u128,
    id: LogSourceId,
    end: u64,
}

impl JournalStreams {
    /// Adds an entry, before which `lost` entries are missing.
    pub(super) fn push(&mut self, place: &EntryPlace, content: &EntryContent, lost: u64) {
        if !self.is_marker_due && place.time_ns.abs_diff(self.last_loss_ns) > MARKED_FOR_NS {
            self.lost_long_ago = self.lost;
        }
        if lost > 0 {
            self.lost = self.lost.saturating_add(lost);
            self.last_loss_ns = place.time_ns;
        }

        self.key.clear();
        self.key.extend(content.unit().len().to_le_bytes());
        self.key.extend(content.unit().iter().chain(content.service_name()));
        let stream = match self.streams.get_mut(&self.key) {
            Some(stream) => stream,
            None => {
                self.streams.entry(self.key.clone()).or_insert_with(|| JournalStream::new(content))
            }
        };
        stream.marked_lost = stream.marked_lost.max(self.lost_long_ago);
        if stream.marked_lost < self.lost {
            self.is_marker_due = true;
            stream.unmarked.get_or_insert(EntryPlace { time_ns: self.last_loss_ns, ..*place });
        }

        // The positions since the source's last entry belong to other streams. Spanning them keeps its coverage whole.
        let source = stream.source(place);
        let id = source.id;
        let start = std::mem::replace(&mut source.end, place.position + 1).min(place.position);
        let entry =
            LogEntry { span: place.position + 1 - start, ..content.to_entry(place.time_ns) };
        let emit = &mut |id, placed: &PlacedEntry<'_>| self.batch.push(&stream.labels, id, placed);
        if stream.joiner.push(id, &PlacedEntry { start, entry }, content, emit) {
            stream.joiner.since_read = self.reads;
            self.held_since_read.get_or_insert(self.reads);
        }
        self.last_ns = place.time_ns;
    }

    /// Adds the held records to which nothing can be joined after `now_ns`, as far as the batch has room.
    pub(super) fn release_complete(&mut self, now_ns: i64) {
        if self.held_since_read.is_none() {
            return;
        }
        let mut added_bytes = 0;
        for JournalStream { labels, joiner, .. } in self.streams.values_mut() {
            if added_bytes < RELEASED_BYTES_MAX && joiner.is_complete(now_ns) {
                joiner.release(&mut |id, placed| {
                    added_bytes += placed.entry.text.len() + placed.entry.metadata.0.len();
                    self.batch.push(labels, id, placed);
                });
            }
        }
        let holding = self.streams.values().filter(|stream| stream.joiner.is_holding());
        self.held_since_read = holding.map(|stream| stream.joiner.since_read).min();
    }

    pub(super) fn is_full(&self) -> bool {
        self.batch.is_full()
    }

    /// Returns the entries since the last call, with the markers that are due.
    pub(super) fn take_batch(&mut self) -> RecordBatch {
        if std::mem::take(&mut self.is_marker_due) {
            for stream in self.streams.values_mut() {
                let Some(place) = stream.unmarked.take() else { continue };
                let lost = self.lost - std::mem::replace(&mut stream.marked_lost, self.lost);
                let text = format!(
                    "{lost} journal entries of this or other units were lost: their files were removed before they were read, or are damaged or unreadable"
                );
                let source = stream.source(&place).id;
                let gap = LogGap {
                    labels: &stream.labels,
                    source,
                    position: place.position,
                    time_ns: place.time_ns,
                    text: &text,
                };
                self.batch.push_run(gap.to_run());
            }
        }
        // A stream that is forgotten only begins a new range of positions.
        if self.streams.len() > STREAMS_MAX {
            self.streams.retain(|_, stream| stream.joiner.is_holding());
        }
        self.reads += 1;
        std::mem::take(&mut self.batch)
    }
}

impl JournalStream {
    fn new(content: &EntryContent) -> Self {
        let mut labels = vec![
            LogLabel::new("input", "journal"),
            bounded_label("service_name", content.service_name()),
        ];
        if !content.unit().is_empty() {
            labels.push(bounded_label("unit", content.unit()));
        }
        Self {
            labels,
            sources: Vec::new(),
            marked_lost: 0,
            joiner: EntryJoiner::default(),
            unmarked: None,
        }
    }

    fn source(&mut self, place: &EntryPlace) -> &mut StreamSource {
        let is_it = |source: &StreamSource| {
            source.file_id == place.file_id && source.origin == place.origin
        };
        let index = self.sources.iter().position(is_it).unwrap_or_else(|| {
            let mut hasher = Sha256::new_with_prefix(place.origin.to_le_bytes());
            for label in &self.labels {
                hasher.update((label.value.len() as u64).to_le_bytes());
                hasher.update(&label.value);
            }
            let unique =
                u64::from_le_bytes(*hasher.finalize().first_chunk().expect("a hash has 32 bytes"));
            let id = LogSourceId::new(place.origin_ns, unique);

            self.sources.truncate(SOURCES_MAX - 1);
            self.sources.insert(
                0,
                StreamSource {
                    file_id: place.file_id,
                    origin: place.origin,
                    id,
                    end: place.position,
                },
            );
            0
        });
        &mut self.sources[index]
    }
}

const MARKED_FOR_NS: u64 = 3600 * 1_000_000_000;
const STREAMS_MAX: usize = 2048;
const SOURCES_MAX: usize = 8;
const RELEASED_BYTES_MAX: usize = 256 << 10;
