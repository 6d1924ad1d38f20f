//! Rebuilds a store's state from its segments and its WAL.
//!
//! Segments are loaded first. Each names its cut and the last WAL file that it covers, so a row that is
//! sealed already is recognised by (file, time) and stays out of the head.
//!
//! Memory is bounded whatever the WAL holds. Rows take a few times their size in the WAL, so they are sealed between
//! two files. Names take several times as much, and are sealed within a file too. Such a segment does not claim
//! to cover that file; the seal at the file's end does. If the process dies in between, the next replay stores
//! those rows again, and readers deduplicate them.

use super::losses;
use super::pack::RecordUnpacker;
use super::record::{SamplesRecord, WalRecord};
use super::series_records::DefinedSeries;
use crate::compact::{coverage_file, expired_cuts, replaced};
use crate::directory::{
    SEGMENTS_DIR, SegmentFile, newest_wal_number, number_in_name, remove_unfinished, segment_files,
};
use crate::encryption::is_missing_key;
use crate::labels::{SeriesName, remote_id};
use crate::names::SampleBatch;
use crate::segment::{Segment, SegmentWithFooter};
use crate::state::{StoreState, measure_head};
use crate::write::apply::{PendingWrite, last_sample_ms};
use crate::write::head::SeriesSource;
use crate::write::name_memory;
use crate::write::seal::SealJob;
use crate::write::source_placement::{has_room_for_source, shared_labels, shared_source_id};
use crate::{DurableFrames, RecoveryReport, StoreError, TimeRange, wal};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, PoisonError};
use strobe_journal::{JournalDamage, JournalPosition};
use strobe_wire::at_rest::is_encrypted;
use strobe_wire::frame::delta::{DeltaDecoder, DeltaLimits};
use strobe_wire::frame::{self, FramePayload};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::schema::Labels;

/// A running replay: [`Self::replay_stored`] for each record in order, then [`Self::finish`].
#[derive(Debug)]
pub(crate) struct WalReplay {
    shared: Arc<StoreState>,
    recovery: RecoveryReport,
    labels: HashMap<u128, Labels>,
    seen: HashMap<(HostId, BootId), ReplayedBoot>,
    /// (cut, WAL file) of every segment.
    cuts: Vec<(i64, u64)>,
    covered_through: u64,
    has_segments: bool,
    wal_last_ms: BTreeMap<u64, i64>,
    /// The WAL file being read.
    file: u64,
    /// Whether some of its rows are in a segment that does not cover it.
    is_partly_sealed: bool,
    /// Its records of labels for whose sources there is no room. They stay encoded, which takes less memory.
    unplaced: HashMap<u128, Box<[u8]>>,
    series: DefinedSeries,
    rows: Option<DeltaDecoder>,
    /// For each file, the frames that are damaged or follow from a damaged one.
    lost_frames: BTreeMap<u64, u64>,
    /// Bytes of records with names since their memory was last measured.
    unmeasured_bytes: usize,
    /// The last file in which a record of class `wal+redis` was seen.
    copied_in: u64,
    /// The last file with a record that is not encrypted.
    pub(crate) plain_through: Option<u64>,
}

/// The frames of one boot that were found so far.
#[derive(Debug)]
struct ReplayedBoot {
    /// It is kept here, so that a frame needs only this one lookup.
    source: Arc<SeriesSource>,
    /// First and last sequence numbers, in the order in which they were read.
    ranges: Vec<(u64, u64)>,
}

/// What a finished replay hands to the writer and to the store's owner.
pub(crate) struct ReplayOutcome {
    pub(crate) recovery: RecoveryReport,
    /// The newest labels of each source.
    pub(crate) labels: HashMap<u128, Labels>,
    /// The time of the newest row in each WAL file.
    pub(crate) wal_last_ms: BTreeMap<u64, i64>,
}

impl WalReplay {
    pub(crate) fn new(shared: Arc<StoreState>) -> Self {
        Self {
            shared,
            recovery: RecoveryReport::default(),
            labels: HashMap::new(),
            seen: HashMap::new(),
            cuts: Vec::new(),
            covered_through: 0,
            has_segments: false,
            wal_last_ms: BTreeMap::new(),
            file: 0,
            is_partly_sealed: false,
            unplaced: HashMap::new(),
            series: DefinedSeries::default(),
            rows: None,
            lost_frames: BTreeMap::new(),
            unmeasured_bytes: 0,
            copied_in: 0,
            plain_through: None,
        }
    }

    /// Replays one record of the journal, whose lock must be held. Fails only if a key is missing.
    pub(crate) fn replay_stored(
        &mut self,
        file: u64,
        stored: &[u8],
        unpacker: &mut RecordUnpacker,
    ) -> std::io::Result<()> {
        if !is_encrypted(stored) {
            self.plain_through = Some(file);
        }
        match unpacker.unpack(stored, &mut |record| self.replay_record(file, record)) {
            Err(why) if !is_missing_key(&why) => {
                self.report_damage(format!("WAL file {file}: {why}"));
                Ok(())
            }
            outcome => outcome,
        }
    }

    fn replay_record(&mut self, file: u64, bytes: &[u8]) {
        self.load_segments_once();
        self.recovery.records += 1;

        if self.file != file {
            measure_head(&self.shared);

            if self.is_partly_sealed || self.shared.is_head_full() {
                self.seal(self.file);
            }
            self.file = file;
            self.is_partly_sealed = false;
            self.unplaced = HashMap::new();
            self.series = DefinedSeries::default();
            self.rows = None;
        }

        // A record's offset is not known here, so the range starts with its file.
        if wal::is_copied(bytes) && self.copied_in != file {
            self.copied_in = file;
            let begin = JournalPosition { file, offset: 0 };
            self.shared.copied.extend(begin, begin);
        }

        // This file's rows before the latest cut that covers it are in segments already.
        let from_ms =
            self.cuts.iter().filter(|cut| file <= cut.1).map(|cut| cut.0).max().unwrap_or(i64::MIN);
        match wal::decode(bytes) {
            Some(WalRecord::Schema(schema)) => {
                self.make_room_for_names(bytes.len());
                self.shared.schemas.announce(&schema);
            }
            Some(WalRecord::Labels(id, labels)) => self.replay_labels(id, labels, bytes),
            Some(WalRecord::Frame(bytes)) => self.replay_frame(file, bytes, from_ms),
            Some(WalRecord::Delta(item)) => {
                let mut rows =
                    self.rows.take().unwrap_or_else(|| DeltaDecoder::new(DeltaLimits::FILE));
                self.replay_frame(file, rows.decode(item).unwrap_or_default(), from_ms);
                self.rows = Some(rows);
            }
            Some(WalRecord::Samples(samples)) => {
                for &(time, _) in &samples.samples {
                    self.note_time(file, time);
                }
                // A series that is sealed already must not be staged for nothing.
                if samples.samples.iter().any(|sample| from_ms <= sample.0) {
                    self.make_room_for_names(bytes.len());
                    self.shared.apply(PendingWrite::Samples(self.place(samples)), from_ms);
                }
            }
            Some(WalRecord::Definitions(record)) => {
                let defined = self.series.define(record, &mut self.shared.names());
                match defined {
                    Ok(text_bytes) => self.make_room_for_names(text_bytes),
                    Err(why) => self.report_damage(format!("WAL file {file}: {why}")),
                }
            }
            Some(WalRecord::NumberedSamples(record)) => self.replay_numbered(record, from_ms),
            None => {
                // Queries warn of it too.
                self.lost_frames.entry(file).or_default();
                let why = format!("WAL file {file}: skipped a record of an unknown kind");
                self.report_damage(why);
            }
        }
    }

    /// Returns the highest number of a WAL file that any segment claims to cover.
    pub(crate) fn covered_through(&mut self) -> u64 {
        self.load_segments_once();
        self.covered_through
    }

    /// Makes queries warn from the last seal until `now_ms`, if an unsealed file is missing or damaged.
    pub(crate) fn note_losses(&mut self, missing: &[u64], damage: &[JournalDamage], now_ms: i64) {
        missing.iter().for_each(|file| self.report_damage(format!("WAL file {file} is missing")));
        let damaged =
            damage.iter().filter_map(losses::damaged_file).chain(self.lost_frames.keys().copied());
        let segments = self.shared.segments();
        let sealed = segments
            .iter()
            .filter(|it| it.cut.is_some_and(|cut| cut.wal_through <= self.covered_through));

        // A segment may have samples from the future.
        let written_ms = |path: &std::path::Path| losses::modified_ms(path).unwrap_or(now_ms);
        let span = TimeRange::new(
            sealed
                .map(|it| it.last_ms.min(written_ms(&it.path)).min(now_ms))
                .max()
                .unwrap_or(i64::MIN),
            now_ms,
        );

        // The last covered file may still have rows from after its seal's cut.
        let files =
            missing.iter().copied().chain(damaged).filter(|file| *file >= self.covered_through);
        self.shared
            .wal_losses
            .get_or_init(|| losses::record(&self.shared.config().dir, files, span));
    }

    pub(crate) fn finish(mut self, damage: &[JournalDamage]) -> ReplayOutcome {
        // With an empty WAL no record has triggered this.
        self.load_segments_once();
        if self.is_partly_sealed {
            self.seal(self.file);
        }
        for place in damage {
            let text = format!("{} at byte {}: {}", place.path.display(), place.offset, place.why);
            if place.why.is_torn() { self.report_place(text) } else { self.report_damage(text) }
        }

        for (file, count) in std::mem::take(&mut self.lost_frames).into_iter().filter(|it| it.1 > 0)
        {
            self.report_damage(format!("WAL file {file}: rows lost with a damaged frame: {count}"));
        }

        // Spooled frames arrive between live ones, so ranges were collected out of order.
        for ((host, boot), ReplayedBoot { mut ranges, .. }) in BTreeMap::from_iter(self.seen) {
            ranges.sort_unstable();
            let mut merged: Vec<(u64, u64)> = Vec::new();
            for (first, last) in ranges {
                match merged.last_mut() {
                    Some(before) if first <= before.1.saturating_add(1) => {
                        before.1 = before.1.max(last);
                    }
                    _ => merged.push((first, last)),
                }
            }
            self.recovery.seen.push(DurableFrames { host, boot, ranges: merged });
        }
        ReplayOutcome {
            recovery: self.recovery,
            labels: self.labels,
            wal_last_ms: self.wal_last_ms,
        }
    }

    /// Loads the segments on the first call. An unreadable file is reported and left in place.
    fn load_segments_once(&mut self) {
        if std::mem::replace(&mut self.has_segments, true) {
            return;
        }
        if let Err(error) = self.load_segments() {
            self.report_damage(error.to_string());
        }
    }

    fn load_segments(&mut self) -> Result<(), StoreError> {
        let dir = self.shared.config().dir.join(SEGMENTS_DIR);
        remove_unfinished(&dir)?;
        // Samples that are in two files are read once, and the store's owner has the list of deletions too.
        let recovered =
            [replaced::recover(&self.shared.config().dir), self.shared.deletions.load()];
        recovered.into_iter().filter_map(Result::err).for_each(|error| log::warn!("{error}"));
        self.cuts.extend(expired_cuts::read(&dir).iter().map(|cut| (cut.cut_ms, cut.wal_through)));

        // These files have a damaged schema, of which a later file may have a copy.
        let mut incomplete = Vec::new();
        let mut files = segment_files(&dir)?;

        // The labels that are read last win. Adopted segments have older ones, so they go first.
        files.sort_by_key(|file| number_in_name(&file.path, 2).is_none());
        for SegmentFile { path, .. } in files {
            match Segment::open(&path, &mut self.recovery.damage) {
                Ok(SegmentWithFooter { segment, footer }) => {
                    let damage = &mut self.recovery.damage;
                    segment.read_schemas(&footer, &self.shared.schemas, damage)?;
                    if !self.shared.register_segment(&footer) {
                        incomplete.push(path);
                    }
                    self.labels.extend(footer.sources);
                    self.cuts.extend(segment.cut.map(|cut| (cut.cut_ms, cut.wal_through)));
                    self.shared.add_segment(segment);
                }
                Err(error) => {
                    self.report_damage(error.to_string());
                    let unopened = &self.shared.unopened_segments;
                    unopened.lock().unwrap_or_else(PoisonError::into_inner).push(path);
                }
            }
        }

        // A cut that reaches beyond the newest WAL file belongs to the WAL of before a restore. Earlier versions
        // numbered the files anew then, and it says nothing about those.
        self.covered_through = self.cuts.iter().map(|cut| cut.1).max().unwrap_or(0);
        let newest = newest_wal_number(&self.shared.config().dir)?;
        self.cuts.retain(|cut| cut.1 <= newest);

        coverage_file::read(&self.shared, &dir);
        for path in incomplete {
            let SegmentWithFooter { footer, .. } = Segment::open(&path, &mut Vec::new())?;
            self.shared.register_segment(&footer);
        }
        Ok(())
    }

    fn replay_labels(&mut self, id: u128, labels: Labels, record: &[u8]) {
        let is_new_remote = !self.labels.contains_key(&id) && remote_id(&labels) == id;
        if is_new_remote && !has_room_for_source(&self.shared, &labels) {
            self.unplaced.insert(id, record.into());
            return;
        }
        self.labels.insert(id, labels.clone());
        self.shared.apply(PendingWrite::Labels(self.shared.source(id), labels), i64::MIN);
    }

    fn replay_numbered(&mut self, record: &[u8], from_ms: i64) {
        let mut batch = SampleBatch::default();
        let mut unplaced = SampleBatch::default();
        let mut last_ms = i64::MIN;
        let read = self.series.read(record, &mut |series, sample| {
            last_ms = last_ms.max(sample.0);
            if sample.0 >= from_ms {
                let to = if self.unplaced.contains_key(&series.0.source.id) {
                    &mut unplaced
                } else {
                    &mut batch
                };
                to.push_raw(series.clone(), [sample]);
            }
        });
        if let Err(why) = read {
            self.report_damage(format!("WAL file {}: {why}", self.file));
        }

        self.note_time(self.file, last_ms);
        self.shared.apply(PendingWrite::Batch(batch), from_ms);
        for (series, samples) in unplaced.iter() {
            let SeriesName { name, labels } = series.0.key.view().to_name();
            let record = SamplesRecord {
                source: series.0.source.id,
                name,
                labels,
                samples: samples.to_vec(),
            };
            self.shared.apply(PendingWrite::Samples(self.place(record)), from_ms);
        }
    }

    /// Moves a record to the shared source if its own was not created.
    fn place(&self, record: SamplesRecord) -> SamplesRecord {
        let unplaced = self.unplaced.get(&record.source).and_then(|bytes| wal::decode(bytes));
        let Some(WalRecord::Labels(_, source_labels)) = unplaced else { return record };
        let labels = shared_labels(&record.labels, &source_labels);
        SamplesRecord { source: shared_source_id(), labels, ..record }
    }

    /// Seals if names have used up their memory. Call it before applying a record, so that the seal at the file's
    /// end has something to write.
    fn make_room_for_names(&mut self, record_bytes: usize) {
        let bytes_max = self.shared.memory.replay_bytes;
        self.unmeasured_bytes += record_bytes;
        if self.unmeasured_bytes < bytes_max / MEASUREMENT_DIVISOR {
            return;
        }
        self.unmeasured_bytes = 0;

        // A schema whose rows are sealed already gets no section, and so is not among those measured.
        self.shared.schemas.evict_unreferenced();

        // The cost of a staged series includes its section's schema.
        let usage = name_memory::measure(&self.shared, i64::MAX);
        if bytes_max < usage.staged_bytes.max(usage.finished_bytes) {
            self.seal(self.file.saturating_sub(1));
            self.is_partly_sealed = true;
        }
    }

    /// Seals the whole head as covering the WAL files up to `through`, and releases the names that allows.
    fn seal(&mut self, through: u64) {
        if let Err(error) = self.write_segment(through) {
            self.report_damage(format!("cannot seal to free memory during WAL replay: {error}"));
        }
        name_memory::release_finished(&self.shared, i64::MAX);
    }

    fn write_segment(&self, through: u64) -> Result<(), StoreError> {
        // Nothing is being ingested yet, so the seal takes every row and runs to its end in one step.
        let path = self.shared.next_segment_path("raw")?;
        let mut job = SealJob::new(path, i64::MAX, through, &self.shared)?;
        job.step(usize::MAX, &self.shared.spill)?;
        self.shared.spill.rotate();
        job.finish(&self.shared)?;
        Ok(())
    }

    /// Reports a damaged place, up to [`DAMAGE_MAX`] of them.
    fn report_damage(&mut self, place: String) {
        self.recovery.serious_damage.get_or_insert_with(|| place.clone());
        self.report_place(place);
    }

    fn report_place(&mut self, place: String) {
        if self.recovery.damage.len() < DAMAGE_MAX {
            self.recovery.damage.push(place);
        }
    }

    fn replay_frame(&mut self, file: u64, bytes: &[u8], from_ms: i64) {
        let Ok(frame) = frame::open(bytes) else {
            *self.lost_frames.entry(file).or_default() += 1;
            return;
        };

        // A crash may tear a schema and spare its row. That was not acknowledged, so its repetition has to be taken.
        let header = frame.header;
        if frame.payload.columns().is_some() && !self.shared.schemas.has(header.schema.0) {
            self.note_time(file, last_sample_ms(&frame));
            self.report_missing_schema(file, header.schema);
            return;
        }

        // Even sealed frames count as seen: the agent sends them again if it missed the acknowledgement.
        let new = || ReplayedBoot { source: self.shared.source(header.host.0), ranges: Vec::new() };
        let ReplayedBoot { source, ranges } =
            self.seen.entry((header.host, header.boot)).or_insert_with(new);
        let seq = header.seq.0;
        match ranges.last_mut() {
            Some(last) if last.1.saturating_add(1) == seq => last.1 = seq,
            _ => ranges.push((seq, seq)),
        }
        if let FramePayload::Loss(loss) = frame.payload {
            // Frames that were reported lost will never come, so they count as seen.
            let (first, last) = (loss.first.to_native(), loss.last.to_native());
            if 0 < first && first <= last && last <= seq {
                ranges.push((first, last));
            }
        }

        // Coverage includes frames that are sealed already and are not applied below.
        let source = Arc::clone(source);
        source.write().coverage.note(&header);

        if frame.payload.columns().is_some() {
            let time_ms = last_sample_ms(&frame);
            self.note_time(file, time_ms);
            if time_ms < from_ms {
                return;
            }
            let Some(schema) = self.shared.schemas.activate(header.schema.0) else {
                self.report_missing_schema(file, header.schema);
                return;
            };
            self.shared.apply_frame(&source, &schema, &frame, from_ms);
        }
    }

    fn report_missing_schema(&mut self, file: u64, id: strobe_wire::ids::SchemaId) {
        self.report_damage(format!("WAL file {file}: the schema {id} of a row is missing"));
    }

    fn note_time(&mut self, file: u64, time_ms: i64) {
        let last = self.wal_last_ms.entry(file).or_insert(i64::MIN);
        *last = (*last).max(time_ms);
    }
}

/// Names are measured after each such part of their share in WAL bytes. They take up to 16 times as much in
/// memory, so they exceed the share by an eighth at most.
const MEASUREMENT_DIVISOR: usize = 128;
/// How many damaged places are reported.
const DAMAGE_MAX: usize = 1_000;
