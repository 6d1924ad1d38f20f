//! Reads the committed samples of the WAL, on any thread and without a lock that ingest waits for.
//!
//! A follower begins at the start of a file, where its definitions are. Each reading of a file gives the same samples in
//! the same order, with the same series numbers, so a count of samples is a position in it.

use super::pack::RecordUnpacker;
use super::record::{WalRecord, decode};
use super::series_records::DefinedSeries;
use crate::directory::WAL_DIR;
use crate::label_history::StoredLabels;
use crate::labels::{SeriesName, full_labels};
use crate::names::{NameInterner, NameRef};
use crate::{Store, StoreError};
use foldhash::HashMap;
use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use strobe_journal::JournalPosition;
use strobe_wire::frame::delta::{DeltaDecoder, DeltaLimits};
use strobe_wire::frame::{self, FramePayload};
use strobe_wire::schema::{Labels, Schema};

/// One reader's place in the WAL.
#[derive(Debug)]
pub struct WalFollower {
    store: Store,
    /// After the last of `records`.
    read_to: JournalPosition,
    records: VecDeque<Vec<u8>>,
    decoder: FileDecoder,
}

/// Consecutive samples of one file.
#[derive(Debug, Default)]
pub struct FollowedChunk {
    /// Numbered on from the earlier ones of the file. One series may get several numbers.
    pub new_series: Vec<Labels>,
    pub samples: Vec<FollowedSample>,
    pub damaged_records: u64,
    /// A position before which all samples have now been returned.
    pub reached: Option<JournalPosition>,
    /// Whether the next chunk is of the next file.
    pub ends_file: bool,
}

/// A sample, with the number that its series has in the file.
#[derive(Clone, Copy, Debug)]
pub struct FollowedSample {
    pub series: usize,
    pub at_ms: i64,
    pub value: f64,
}

#[derive(Debug, Default)]
struct FileDecoder {
    sources: HashMap<u128, FollowedSource>,
    schemas: HashMap<u64, Schema>,
    names: NameInterner,
    defined: DefinedSeries,
    rows: Option<DeltaDecoder>,
    /// Before the current chunk.
    series_count: usize,
}

#[derive(Debug, Default)]
struct FollowedSource {
    labels: Labels,
    /// The number of each schema's first column.
    sections: HashMap<u64, usize>,
    named: HashMap<SeriesName, usize>,
}

impl WalFollower {
    /// Begins at the start of a file.
    #[must_use]
    pub fn new(store: Store, file: u64) -> Self {
        Self {
            store,
            read_to: JournalPosition { file, offset: 0 },
            records: VecDeque::new(),
            decoder: FileDecoder::default(),
        }
    }

    /// Returns the next samples before `end`, which must be committed and never go back. Removed files are skipped.
    ///
    /// # Errors
    /// A file cannot be read. The call may be repeated.
    pub fn read(&mut self, end: JournalPosition) -> Result<FollowedChunk, StoreError> {
        let mut chunk = FollowedChunk::default();
        if self.records.is_empty() && !self.fetch(end)? {
            chunk.ends_file = self.read_to.file < end.file;
            if chunk.ends_file {
                *self = Self::new(self.store.clone(), self.read_to.file + 1);
            }
            chunk.reached = Some(if chunk.ends_file { self.read_to } else { end });
            return Ok(chunk);
        }

        while chunk.samples.len() < CHUNK_SAMPLES
            && let Some(record) = self.records.pop_front()
        {
            let is_damaged = self.decoder.decode(&record, &mut chunk).is_none();
            chunk.damaged_records += u64::from(is_damaged);
        }
        self.decoder.series_count += chunk.new_series.len();
        chunk.reached = self.records.is_empty().then_some(self.read_to);
        Ok(chunk)
    }

    /// Returns whether the file had more.
    fn fetch(&mut self, end: JournalPosition) -> Result<bool, StoreError> {
        let end = end.min(JournalPosition { file: self.read_to.file, offset: u64::MAX });
        if self.read_to >= end {
            return Ok(false);
        }

        // A file is in the backlog before it leaves the WAL.
        let wal_dir = self.store.shared.config().dir.join(WAL_DIR);
        let mut unpacker = RecordUnpacker::new(&wal_dir);
        for dir in [&wal_dir].into_iter().chain(self.store.shared.backlog_dir.get()) {
            let mut found = None;
            let after =
                strobe_journal::read_between(dir, self.read_to, end, READ_BYTES, &mut |stored| {
                    let records = found.get_or_insert_with(VecDeque::new);
                    if unpacker
                        .unpack(stored, &mut |record| records.push_back(record.to_vec()))
                        .is_err()
                    {
                        // It will count as damaged.
                        records.push_back(Vec::new());
                    }
                })?;
            if let Some(records) = found {
                self.records = records;
                self.read_to = after;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl FileDecoder {
    fn decode(&mut self, record: &[u8], out: &mut FollowedChunk) -> Option<()> {
        match decode(record)? {
            WalRecord::Schema(schema) => drop(self.schemas.insert(schema.id().0, schema)),
            WalRecord::Labels(id, stored) => {
                let labels = StoredLabels::read(stored).present;
                if self.sources.get(&id).is_none_or(|known| known.labels != labels) {
                    self.sources.insert(id, FollowedSource { labels, ..FollowedSource::default() });
                }
            }
            WalRecord::Frame(bytes) => self.decode_frame(bytes, out)?,
            WalRecord::Delta(item) => {
                let mut rows =
                    self.rows.take().unwrap_or_else(|| DeltaDecoder::new(DeltaLimits::FILE));
                let decoded = self.decode_frame(rows.decode(item).unwrap_or_default(), out);
                self.rows = Some(rows);
                decoded?;
            }
            WalRecord::Samples(record) => {
                let FollowedSource { labels, named, .. } = self.sources.get_mut(&record.source)?;
                let name = SeriesName { name: record.name, labels: record.labels };
                let series = *named.entry(name).or_insert_with_key(|name| {
                    out.new_series.push(full_labels(name.view(), labels));
                    self.series_count + out.new_series.len() - 1
                });
                out.samples.extend(record.samples.iter().map(|&(at_ms, raw)| FollowedSample {
                    series,
                    at_ms,
                    value: f64::from_bits(raw),
                }));
            }
            WalRecord::Definitions(record) => {
                _ = self.defined.define(record, &mut self.names).ok()?;
            }
            WalRecord::NumberedSamples(record) => self.decode_numbered(record, out)?,
        }
        Some(())
    }

    #[expect(clippy::cast_possible_truncation, reason = "the number was a usize")]
    fn decode_numbered(&mut self, record: &[u8], out: &mut FollowedChunk) -> Option<()> {
        let mut outcome = Some(());
        let read = self.defined.read(record, &mut |handle, (at_ms, raw)| {
            // These handles are this follower's own, so the field is free for its number plus 1.
            let number = &handle.0.logged_number;
            if number.load(Ordering::Relaxed) == 0 {
                let Some(source) = self.sources.get(&handle.0.source.id) else {
                    outcome = None;
                    return;
                };
                out.new_series.push(full_labels(handle.0.key.view(), &source.labels));
                number.store((self.series_count + out.new_series.len()) as u64, Ordering::Relaxed);
            }
            let series = number.load(Ordering::Relaxed) as usize - 1;
            out.samples.push(FollowedSample { series, at_ms, value: f64::from_bits(raw) });
        });
        read.ok().and(outcome)
    }

    /// Bursts are left out: they come late, and few receivers take samples out of order.
    fn decode_frame(&mut self, bytes: &[u8], out: &mut FollowedChunk) -> Option<()> {
        let frame = frame::open(bytes).ok()?;
        let FramePayload::Row(row) = frame.payload else { return Some(()) };
        let columns = &self.schemas.get(&frame.header.schema.0)?.columns;
        let FollowedSource { labels, sections, .. } = self.sources.get_mut(&frame.header.host.0)?;
        let first = *sections.entry(frame.header.schema.0).or_insert_with(|| {
            out.new_series.extend(
                columns.iter().map(|it| full_labels(NameRef::Plain(&it.name, &it.labels), labels)),
            );
            self.series_count + out.new_series.len() - columns.len()
        });

        let at_ms = frame.header.wall_ns.div_euclid(1_000_000);
        for ((raw, column), series) in row.values().zip(columns).zip(first..) {
            out.samples.extend(raw.map(|raw| FollowedSample {
                series,
                at_ms,
                value: column.kind.value(raw),
            }));
        }
        Some(())
    }
}

const READ_BYTES: usize = 256 << 10;
/// The last record of a chunk may add to it.
const CHUNK_SAMPLES: usize = 8192;
