//! The spool's journal on disk: opening it despite damage, appending, reading back, thinning and evicting.

use super::config::SpoolConfig;
use super::counters::SpoolCounters;
use super::item::{SpoolLocation, SpoolMark, SpooledItem, schema_of};
use super::lost::{LossQueue, LostFrames};
use super::record::{
    BOUNDS, FRAME, MARK, RecordReader, RecordWriter, SCHEMA, SpoolRecord, decrypted, encrypted,
};
use super::repair;
use super::thinning::{self, THINNED};
use bytes::Bytes;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::fs;
use std::path::PathBuf;
use strobe_journal::{Journal, JournalPosition, RecoveredJournal, VisitFlow, free_bytes};
use strobe_wire::at_rest::OVERHEAD_BYTES;
use strobe_wire::frame::FrameHeader;
use strobe_wire::ids::{HostId, SchemaId};

/// An open journal and how far it was read.
#[derive(Debug)]
pub(super) struct SpoolFiles {
    dir: PathBuf,
    journal: Journal,
    bytes_max: u64,
    file_bytes_max: u64,
    /// Everything before it is acknowledged.
    acknowledged: JournalPosition,
    /// The last value of `acknowledged` that was written to the journal.
    marked: JournalPosition,
    read: JournalPosition,
    /// What the file of `read` has had so far.
    reader: RecordReader,
    /// Where the schemas that were passed in that file begin.
    schema_offsets: HashMap<SchemaId, u64>,
    /// Records read from the disk and not handed out yet.
    ahead: VecDeque<(JournalPosition, ReadAheadRecord)>,
    /// Whether reading has reached the end of the journal.
    is_at_end: bool,
    /// The number of frames handed out and not released.
    outstanding: usize,
    /// Schemas that the active file has.
    schemas: HashSet<SchemaId>,
    /// What they take in it.
    schema_bytes: u64,
    writer: RecordWriter,
    /// The schemas appended since the last commit.
    uncommitted_schemas: Vec<SchemaId>,
    /// Schemas that were looked for and are not there.
    missing: HashSet<SchemaId>,
    /// The thinning level of closed files, as [`thinning::thin`] takes it. A file without an entry counts as 0.
    thinning: BTreeMap<u64, usize>,
}

#[derive(Debug)]
enum ReadAheadRecord {
    Schema(SchemaId, Bytes),
    Frame(FrameHeader, Bytes),
}

impl SpoolFiles {
    /// Opens the journal, repairing the directory as needed. Damage is logged.
    pub(super) fn open(config: &SpoolConfig) -> Result<Self, String> {
        // Each repair removes one obstacle, and the next attempt may meet another.
        for _ in 0..REPAIRS_MAX {
            // Opening scans every record anyway, which also finds the last acknowledged position.
            let (mut frames, mut mark) = (0_u64, JournalPosition::default());
            let opened =
                Journal::recover(&config.dir, BOUNDS, &mut |_, record| match SpoolRecord::parse(
                    &decrypted(&config.dir, record),
                ) {
                    SpoolRecord::Frame(..) | SpoolRecord::Delta(_) => frames += 1,
                    SpoolRecord::Mark(found) => mark = mark.max(found),
                    SpoolRecord::Schema(..) | SpoolRecord::Other => {}
                });
            let RecoveredJournal { journal, damage } = match opened {
                Ok(opened) => opened,
                Err(why) => {
                    repair::repair(&config.dir, &why)?;
                    continue;
                }
            };

            for damage in damage.iter().take(DAMAGE_LOGGED_MAX) {
                let (path, offset) = (damage.path.display(), damage.offset);
                log::warn!("{path}, at byte {offset}: {}; the rest is kept", damage.why);
            }
            if DAMAGE_LOGGED_MAX < damage.len() {
                log::warn!("{} damaged regions in the spool in total", damage.len());
            }
            if 0 < frames {
                log::info!("the spool has {frames} frames from a previous run");
            }
            return Ok(Self::new(config, journal, mark));
        }
        Err(format!("{} is too damaged to read; remove it", config.dir.display()))
    }

    fn new(config: &SpoolConfig, journal: Journal, mark: JournalPosition) -> Self {
        // A mark that points beyond the last file cannot be trusted. Sending frames again is harmless.
        let last = journal.closed().last().map_or(0, |(number, _)| *number);
        let acknowledged = if mark.file <= last { mark } else { JournalPosition::default() };
        let bytes_max = config.disk_bytes_max;
        Self {
            dir: config.dir.clone(),
            journal,
            bytes_max,
            file_bytes_max: (bytes_max / FILES).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX),
            acknowledged,
            marked: acknowledged,
            read: start_of(acknowledged.file),
            reader: RecordReader::new(),
            schema_offsets: HashMap::new(),
            ahead: VecDeque::new(),
            is_at_end: false,
            outstanding: 0,
            schemas: HashSet::new(),
            schema_bytes: 0,
            writer: RecordWriter::new(),
            uncommitted_schemas: Vec::new(),
            missing: HashSet::new(),
            thinning: BTreeMap::new(),
        }
    }

    pub(super) fn resize(&mut self, bytes_max: u64) {
        self.bytes_max = bytes_max;
        self.file_bytes_max = (bytes_max / FILES).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.journal.bytes()
    }

    /// Checks that after writing `more` bytes the disk has as much free space as the spool occupies.
    ///
    /// # Errors
    /// Returns a sentence for the log if it would not.
    pub(super) fn check_free_space(&self, more: u64) -> Result<(), String> {
        let free = free_bytes(&self.dir).map_err(|why| why.to_string())?;
        let (takes, leaves) = (self.bytes() + more, free.saturating_sub(more));
        if takes <= leaves {
            return Ok(());
        }
        let dir = self.dir.display();
        Err(format!(
            "{dir} would use {takes} bytes and leave {leaves} free; the spool must leave at least as much \
             space free as it uses"
        ))
    }

    /// Returns the next frame or schema.
    pub(super) fn next(&mut self, host: HostId) -> Option<SpooledItem> {
        loop {
            let Some((position, ahead)) = self.ahead.pop_front() else {
                if self.is_at_end {
                    return None;
                }
                self.read_ahead();
                continue;
            };

            match ahead {
                ReadAheadRecord::Schema(id, message) => {
                    return Some(SpooledItem::Schema(id, message));
                }
                // The disk was cloned from another host, which still has this frame itself.
                ReadAheadRecord::Frame(header, _) if header.host != host => {}
                ReadAheadRecord::Frame(header, bytes) => {
                    self.outstanding += 1;
                    let (boot, seq) = (header.boot, header.seq.0);
                    let mark = SpoolMark { boot, seq, place: SpoolLocation::Disk(position) };
                    return Some(SpooledItem::Frame { schema: schema_of(&header), bytes, mark });
                }
            }
        }
    }

    /// Searches the journal for a schema. A failed search is not repeated.
    pub(super) fn schema(&mut self, id: SchemaId) -> Option<Bytes> {
        if MISSING_MAX <= self.missing.len() || self.missing.contains(&id) {
            return None;
        }

        let mut found = None;

        // A copy may lie before the acknowledged position, so a blind search starts at the very beginning.
        let known = self.schema_offsets.get(&id);
        let start = known.map(|&offset| JournalPosition { file: self.read.file, offset });
        let read = self.journal.read(start.unwrap_or_default(), &mut |_, record| {
            if let SpoolRecord::Schema(known, message) =
                SpoolRecord::parse(&decrypted(&self.dir, record))
                && known == id
            {
                found = Some(Bytes::copy_from_slice(message));
                return VisitFlow::Stop;
            }
            VisitFlow::More
        });

        if found.is_none() {
            log::warn!("schema {id} is missing, so its rows are lost: {read:?}");
            self.missing.insert(id);
        }
        found
    }

    /// Returns whether every frame has been handed out and released.
    pub(super) fn is_done(&self) -> bool {
        self.is_at_end && self.ahead.is_empty() && self.outstanding == 0
    }

    pub(super) fn release(&mut self, through: JournalPosition) {
        self.acknowledged = self.acknowledged.max(through);
        self.outstanding = self.outstanding.saturating_sub(1);

        // Frames are released in order, so all earlier files are fully acknowledged.
        while let Some((number, _)) = self.journal.closed().first().copied()
            && number < through.file
        {
            if let Err(why) = self.journal.remove(number) {
                log::warn!("cannot remove an acknowledged spool file: {why}");
                break;
            }
        }
    }

    pub(super) fn rewind(&mut self) {
        self.ahead.clear();
        (self.is_at_end, self.outstanding) = (false, 0);

        // A delta needs the rows before it, acknowledged or not.
        self.read_from_start(self.acknowledged.file);
    }

    fn read_from_start(&mut self, file: u64) {
        self.read = start_of(file);
        self.reader = RecordReader::new();
        self.schema_offsets.clear();
    }

    /// Appends a frame to the next commit, preceded by its schema if the active file lacks that.
    pub(super) fn append(
        &mut self,
        frame: &[u8],
        schema: Option<SchemaId>,
        schemas: &BTreeMap<SchemaId, Bytes>,
    ) -> Result<(), String> {
        if let Some(id) = schema
            && !self.schemas.contains(&id)
            && let Some(message) = schemas.get(&id)
            && self.append_schema(id, message)
        {
            self.schemas.insert(id);
            self.schema_bytes += message.len() as u64;
            self.uncommitted_schemas.push(id);
        }

        if self.bytes() < self.bytes_max / WHOLE_FRAMES_SHARE {
            return self.append_record(&[&[FRAME], frame]);
        }
        let record = self.writer.record(frame);
        self.append_record(&[&record]).inspect_err(|_| self.writer = RecordWriter::new())
    }

    fn append_record(&mut self, parts: &[&[u8]]) -> Result<(), String> {
        self.journal.append(&[&encrypted(&self.dir, parts)?]).map_err(|why| why.to_string())
    }

    /// Appends a schema. Returns false if it is too large for a record.
    fn append_schema(&mut self, id: SchemaId, message: &[u8]) -> bool {
        let id = id.0.to_le_bytes();
        message.len() + id.len() + OVERHEAD_BYTES < BOUNDS.record_bytes_max
            && self.append_record(&[&[SCHEMA], &id, message]).is_ok()
    }

    /// Makes the appended records durable, or discards them if that fails.
    pub(super) fn commit(&mut self, schemas: &BTreeMap<SchemaId, Bytes>) -> Result<(), String> {
        // Many rows depend on each schema, so it is written a second time, with rows in between.
        for id in self.uncommitted_schemas.clone() {
            if let Some(message) = schemas.get(&id) {
                self.append_schema(id, message);
            }
        }

        let fresh = std::mem::take(&mut self.uncommitted_schemas);
        if let Err(why) = self.journal.commit() {
            self.journal.discard();

            // The discarded schemas have to be written again with the next attempt, and no delta may refer
            // to a discarded row.
            self.schemas.retain(|id| !fresh.contains(id));
            self.writer = RecordWriter::new();
            return Err(why.to_string());
        }

        // Files are removed one by one, so each new file needs its own copies of the schemas. Where those
        // are large, files are too, so that most of the room goes to rows.
        let roomy_bytes = (self.schema_bytes * FILE_TO_SCHEMAS).min(self.bytes_max / FILES_MIN);
        if self.file_bytes_max.max(roomy_bytes) <= self.journal.active_bytes() {
            match self.journal.rotate() {
                Ok(_) => {
                    self.schemas.clear();
                    (self.schema_bytes, self.writer) = (0, RecordWriter::new());
                }
                // The data is safe. The file keeps growing until another can be created.
                Err(why) => log::debug!("cannot create a new spool file: {why}"),
            }
        }
        Ok(())
    }

    /// Records how far frames are acknowledged, so that the next run does not send them again.
    pub(super) fn write_mark(&mut self) -> Result<(), String> {
        let JournalPosition { file, offset } = self.acknowledged;
        if self.marked == self.acknowledged {
            return Ok(());
        }

        let record: [&[u8]; 3] = [&[MARK], &file.to_le_bytes(), &offset.to_le_bytes()];
        self.append_record(&record)?;
        if let Err(why) = self.journal.commit() {
            self.journal.discard();
            return Err(why.to_string());
        }
        self.marked = self.acknowledged;
        Ok(())
    }

    /// Thins and removes the oldest files until the spool fits its limit.
    pub(super) fn make_room(
        &mut self,
        lost: &mut LossQueue,
        counters: &SpoolCounters,
    ) -> Result<(), String> {
        while self.bytes_max < self.journal.bytes() {
            let closed = self.journal.closed();

            // The active file is never thinned or removed.
            let Some(oldest) = closed.first().map(|(number, _)| *number) else { return Ok(()) };
            let count = closed.len();
            let mut ranked = closed.iter().map(|(number, _)| *number).enumerate();

            // The oldest quarter is thinned to one row a minute, and the second quarter to one in 10 s.
            let wanted = |rank| match (rank * 4 < count, rank * 2 < count) {
                (true, _) => 2,
                (false, true) => 1,
                (false, false) => 0,
            };
            let is_finer = |&(rank, number): &(usize, u64)| {
                // Rewriting a partly acknowledged file would invalidate the acknowledged position.
                self.acknowledged.file < number
                    && self.thinning.get(&number).copied().unwrap_or(0) < wanted(rank)
            };

            let finer = ranked.find(is_finer).map(|(rank, number)| (number, wanted(rank)));
            let thinned = finer.map(|(number, level)| self.thin(number, level, counters));
            match thinned {
                Some(Ok(())) => {}
                // The disk may have no room for the thinned copy. Removing the oldest file makes some.
                Some(Err(why)) => {
                    log::debug!("cannot thin out the spool: {why}");
                    self.drop_file(oldest, lost, counters)?;
                }
                None => self.drop_file(oldest, lost, counters)?,
            }
        }
        Ok(())
    }

    fn thin(&mut self, number: u64, level: usize, counters: &SpoolCounters) -> Result<(), String> {
        counters.lost(thinning::thin(&mut self.journal, &self.dir, number, level)?);
        self.thinning.insert(number, level);
        Ok(())
    }

    fn drop_file(
        &mut self,
        number: u64,
        lost: &mut LossQueue,
        counters: &SpoolCounters,
    ) -> Result<(), String> {
        let mut reader = RecordReader::new();
        let read = self.journal.read(start_of(number), &mut |position, record| {
            if position.file != number {
                return VisitFlow::Stop;
            }

            // Only frames that are not acknowledged count as lost.
            if let SpoolRecord::Frame(header, frame) = reader.parse(&decrypted(&self.dir, record))
                && self.acknowledged < position
            {
                // The frames behind a thinning loss were counted when they were thinned.
                let thinned = LostFrames::from_loss_frame(&header, frame, THINNED);
                counters.lost(u64::from(thinned.is_none()));
                lost.add(thinned.map_or_else(
                    || LostFrames::of(&header, FULL),
                    |thinned| LostFrames { reason: FULL, ..thinned },
                ));
            }
            VisitFlow::More
        });
        if let Err(why) = read {
            log::warn!("cannot count all frames that the full spool drops: {why}");
        }

        self.journal.remove(number).map_err(|why| why.to_string())?;
        self.thinning.remove(&number);

        // The read position may have been inside the removed file.
        self.acknowledged = self.acknowledged.max(start_of(number + 1));
        self.rewind();
        Ok(())
    }

    /// Closes the journal and deletes its directory.
    pub(super) fn remove(self) -> std::io::Result<()> {
        let dir = self.dir;
        drop(self.journal);
        fs::remove_dir_all(dir)
    }

    fn read_ahead(&mut self) {
        let (mut bytes, mut enough) = (0, VisitFlow::More);
        let start = self.read;
        let read = self.journal.read(start, &mut |position, record| {
            let mut before = std::mem::replace(&mut self.read, position);
            if before.file != position.file {
                before = start_of(position.file);
                self.reader = RecordReader::new();
                self.schema_offsets.clear();
            }

            // The journal only lends its read buffer, so a record has to be copied.
            let is_wanted = self.acknowledged < position;
            let mut copy = |content: &[u8]| {
                bytes += content.len();
                Bytes::copy_from_slice(content)
            };
            match self.reader.parse(&decrypted(&self.dir, record)) {
                SpoolRecord::Frame(header, frame) if is_wanted => {
                    self.ahead.push_back((position, ReadAheadRecord::Frame(header, copy(frame))));
                }
                SpoolRecord::Schema(id, message) => {
                    self.schema_offsets.insert(id, before.offset);
                    if is_wanted {
                        self.ahead
                            .push_back((position, ReadAheadRecord::Schema(id, copy(message))));
                    }
                }
                _ => {}
            }
            enough = if bytes < AHEAD_BYTES { VisitFlow::More } else { VisitFlow::Stop };
            enough
        });

        match read {
            // If the visitor did not stop the read, the end of the journal did.
            Ok(_) => self.is_at_end = enough == VisitFlow::More,
            Err(why) => {
                log::warn!("cannot read the rest of a spool file: {why}");
                // Continue after the last record that was read, or skip the file if there was no progress.
                if self.read == start {
                    self.read_from_start(start.file.max(1) + 1);
                }
                self.is_at_end = self.journal.active() < self.read.file;
            }
        }
    }
}

fn start_of(file: u64) -> JournalPosition {
    JournalPosition { file, offset: 0 }
}

/// How much is read from the disk at once.
const AHEAD_BYTES: usize = 32 << 10;
/// A full spool has this many files, within the bounds on their size. One file is evicted at a time.
const FILES: u64 = 32;
const FILE_BYTES_MIN: u64 = 64 << 10;
const FILE_BYTES_MAX: u64 = 4 << 20;
/// A file grows to this many times the size of its schemas, as long as the spool has room for `FILES_MIN`.
const FILE_TO_SCHEMAS: u64 = 24;
const FILES_MIN: u64 = 4;
/// Rows are stored whole until one part in this many of the room is used.
const WHOLE_FRAMES_SHARE: u64 = 16;
const FULL: &str = "spool_full";
/// With this many schemas missing, a spool is too damaged to be worth further searches.
const MISSING_MAX: usize = 64;
const REPAIRS_MAX: usize = 1024;
const DAMAGE_LOGGED_MAX: usize = 10;
