//! The store's only writer: appends to the WAL, and commits.
//!
//! Announce a schema ([`StoreWriter::schema`]) and a host ([`StoreWriter::host`]) before their frames
//! ([`StoreWriter::frame`]). Acknowledge only after [`StoreWriter::commit`] has succeeded. If it fails,
//! either commit again later or [`StoreWriter::discard`]. Call [`StoreWriter::tick`] in between.

use super::apply::{PendingWrite, last_sample_ms};
use super::head::SeriesSource;
use crate::compact::schedule::Maintenance;
use crate::label_history::StoredLabels;
use crate::labels::host_labels;
use crate::state::StoreState;
use crate::wal::frame_records::FrameRecords;
use crate::wal::pack::RecordPacker;
use crate::wal::series_records::LoggedSeries;
use crate::{Durability, StoreError, wal};
use bytes::Bytes;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_journal::{Journal, free_bytes};
use strobe_wire::frame::SharedFrame;
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::ids::HostId;
use strobe_wire::schema::{Labels, Schema};

/// Appends to a store, commits, and runs its maintenance. A store has exactly one.
#[derive(Debug)]
pub struct StoreWriter {
    pub(crate) shared: Arc<StoreState>,
    pub(crate) journal: Journal,
    pub(crate) packer: RecordPacker,
    /// The newest labels of each source, uncommitted ones included.
    pub(crate) labels: HashMap<u128, Labels>,
    pub(crate) pending: Vec<PendingWrite>,
    pub(crate) pending_bytes: usize,
    pub(crate) logged: LoggedDefinitions,
    pub(crate) maintenance: Maintenance,
    /// The time of the newest row in each WAL file.
    pub(crate) wal_last_ms: BTreeMap<u64, i64>,
    /// Whether a record of class `wal+redis` waits for the next commit.
    pub(crate) has_pending_copies: bool,
    /// The active WAL file when [`wal::losses::list_files`] was last called.
    pub(crate) listed_file: u64,
    /// The time that the last commit was given.
    pub(crate) committed_ms: i64,
    pub(crate) helpers: HelperThreads,
}

/// The schemas, labels and rows that the active WAL file already contains.
#[derive(Debug, Default)]
pub(crate) struct LoggedDefinitions {
    pub(crate) schemas: foldhash::HashSet<u64>,
    /// With each source, so that a frame needs only this one lookup.
    pub(crate) labels: foldhash::HashMap<u128, Arc<SeriesSource>>,
    pub(crate) series: Option<LoggedSeries>,
    frames: FrameRecords,
}

impl StoreWriter {
    /// Registers a schema, so that rows of it may follow.
    ///
    /// # Errors
    /// A schema that breaks the data model.
    pub fn schema(&mut self, schema: &Schema) -> Result<(), StoreError> {
        schema.check()?;
        self.shared.schemas.announce(schema);
        Ok(())
    }

    /// Registers a schema like [`StoreWriter::schema`], but keeps this copy instead of making another.
    ///
    /// # Errors
    /// As [`StoreWriter::schema`].
    pub fn shared_schema(&mut self, schema: &Arc<Schema>) -> Result<(), StoreError> {
        schema.check()?;
        self.shared.schemas.keep(schema.id().0, schema);
        Ok(())
    }

    /// Sets a host's name, and the labels of its samples from the time of the last commit on.
    ///
    /// # Errors
    /// The WAL could not be written.
    pub fn host(
        &mut self,
        host: HostId,
        job: &str,
        instance: &str,
        labels: &Labels,
    ) -> Result<(), StoreError> {
        let labels = host_labels(job, instance, &labels.0);
        let Some(known) = self.labels.get(&host.0) else { return self.set_labels(host.0, labels) };
        let mut stored = StoredLabels::read(known.clone());
        if stored.present == labels {
            return Ok(());
        }

        let keeps_history = !self.shared.spare.has_older_peers.load(Ordering::Relaxed)
            && self.shared.known_source(host.0).is_some_and(|source| !source.read().is_empty());
        stored.expire(self.committed_ms.saturating_sub(self.shared.config().age_max_ms()));
        stored.change(labels, keeps_history.then(|| self.committed_ms.saturating_sub(1)));
        self.set_labels(host.0, stored.write())
    }

    /// Opens a frame and appends it. Events and losses are kept in the WAL only.
    ///
    /// # Errors
    /// The row does not fit its schema, too much waits for a commit ([`StoreError::Full`]), or the WAL
    /// could not be written. The frame is not logged then.
    pub fn frame(&mut self, bytes: &Bytes) -> Result<(), StoreError> {
        self.frame_of(bytes, Durability::Wal)
    }

    /// Appends a frame like [`StoreWriter::frame`], with the host's durability class.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn frame_of(&mut self, bytes: &Bytes, class: Durability) -> Result<(), StoreError> {
        self.append_frame(&SharedFrame::open(bytes.clone())?, class)
    }

    /// Appends a frame that is open already. Its checks are not repeated, here or at the commit.
    ///
    /// # Errors
    /// As [`StoreWriter::frame`].
    pub fn append_frame(
        &mut self,
        opened: &SharedFrame,
        class: Durability,
    ) -> Result<(), StoreError> {
        self.check_backlog()?;
        let frame = opened.view();
        let bytes = opened.bytes();

        // The row is checked before anything is logged: once acknowledged, a row that does not fit its
        // schema could never be applied.
        let (host, schema) = (frame.header.host, frame.header.schema);
        if let Some(found) = frame.payload.columns() {
            let Some(known) = self.shared.schemas.activate(schema.0) else {
                return Err(StoreError::SchemaUnknown { host, schema });
            };
            let wanted = known.columns.len();
            if found != wanted {
                return Err(StoreError::Columns { host, schema, found, wanted });
            }

            // Each WAL file must be readable alone, so the definitions precede its first row that needs
            // them.
            let source = self.log_labels(host.0)?;
            if self.logged.schemas.insert(schema.0) {
                self.packer.append(&mut self.journal, wal::SCHEMA, &wal::encode_schema(&known))?;
            }
            self.note_time(last_sample_ms(&frame));
            self.pending.push(PendingWrite::Row(source, known, opened.clone()));
        } else {
            self.pending.push(PendingWrite::HeaderOnly(self.shared.source(host.0), frame.header));
        }

        self.logged.frames.push(host, bytes, class, &self.helpers);
        self.has_pending_copies |= class.is_copied();
        self.pending_bytes += bytes.len();
        Ok(())
    }

    /// Makes everything appended durable (one fdatasync) and then visible.
    ///
    /// # Errors
    /// [`StoreError::Full`], or the WAL could not be written. Nothing appended is visible or may be
    /// acknowledged. It is kept, and the next commit tries again.
    pub fn commit(&mut self, now_ms: i64) -> Result<(), StoreError> {
        self.committed_ms = now_ms;
        // Checked even with nothing to write: that is how the caller learns that there is room again.
        self.check_free_space()?;
        if self.pending.is_empty() && self.pending_bytes == 0 {
            return Ok(());
        }
        self.commit_now()
    }

    /// Drops everything appended since the last commit. The caller has its senders send it again.
    pub fn discard(&mut self) {
        self.packer.discard();
        self.journal.discard();
        self.has_pending_copies = false;

        // Labels were not refused, so they stay. They are logged again before the next row.
        self.pending.retain(|pending| matches!(pending, PendingWrite::Labels(..)));
        self.pending_bytes = 0;
        self.logged = LoggedDefinitions::default();
    }

    /// Commits without checking for free space.
    pub(crate) fn commit_now(&mut self) -> Result<(), StoreError> {
        self.log_frames()?;
        self.packer.flush(&mut self.journal)?;
        self.journal.commit()?;
        if self.pending_bytes > 0 && self.listed_file != self.journal.active() {
            self.listed_file = self.journal.active();
            wal::losses::list_files(&self.shared.config().dir, None);
        }

        // The range grows before the new position is published. In the other order the sender could see the
        // position, find nothing to copy, and confirm records that Redis does not have.
        if std::mem::take(&mut self.has_pending_copies) {
            self.shared.copied.extend(self.shared.synced(), self.journal.synced());
        }
        self.shared.note_synced(self.journal.synced());

        // The records are durable now, so readers may see them.
        let samples = self.apply_pending();
        self.pending_bytes = 0;

        let wal_bytes = self.journal.bytes();
        self.shared.update_counts(|counts| {
            counts.samples += samples;
            counts.commits += 1;
            counts.wal_bytes = wal_bytes;
        });

        // Each file repeats the names of all series, so it grows with them.
        let usual_bytes = self.shared.config().wal_file_bytes;
        let name_bytes = self.logged.series.as_ref().map_or(0, LoggedSeries::definition_bytes);
        if self.journal.active_bytes()
            >= (16 * name_bytes).clamp(usual_bytes, usual_bytes.saturating_mul(4))
        {
            // The commit has succeeded either way. Without room for a new file the old one keeps growing.
            match self.rotate() {
                Ok(_) => {}
                Err(error) => log::warn!("cannot create a new write-ahead log file: {error}"),
            }
        }
        Ok(())
    }

    /// Closes the active WAL file and returns its number. Everything appended must be committed first.
    pub(crate) fn rotate(&mut self) -> Result<u64, StoreError> {
        assert!(self.pending.is_empty());
        self.packer.flush(&mut self.journal)?;
        let closed = self.journal.rotate()?;
        self.logged = LoggedDefinitions::default();
        Ok(closed)
    }

    /// Hands the frames so far to the journal. Call it before any other record that changes a host's series.
    pub(crate) fn log_frames(&mut self) -> Result<(), StoreError> {
        let mut append = |kind, body: &[u8]| self.packer.append(&mut self.journal, kind, body);
        self.logged.frames.drain(&self.helpers, &mut append)
    }

    fn check_free_space(&self) -> Result<(), StoreError> {
        let config = self.shared.config();
        let free = free_bytes(&config.dir)?;
        self.shared.note_free_space(free);

        if free < config.free_bytes_min {
            let (path, floor) = (config.dir.clone(), config.free_bytes_min);
            return Err(StoreError::Full { path, free, floor });
        }
        Ok(())
    }

    /// Refuses further appends when failing commits have let too much pile up.
    pub(crate) fn check_backlog(&self) -> Result<(), StoreError> {
        if PENDING_BYTES_MAX < self.pending_bytes {
            // Commits can fail for other reasons than the floor, so the append is refused in either case.
            self.check_free_space()?;
            let config = self.shared.config();
            let (path, floor) = (config.dir.clone(), config.free_bytes_min);
            return Err(StoreError::Full { path, free: free_bytes(&config.dir)?, floor });
        }
        Ok(())
    }

    /// Logs a source's labels if they have changed. Readers see them after the next commit.
    pub(crate) fn set_labels(&mut self, id: u128, labels: Labels) -> Result<(), StoreError> {
        if self.labels.get(&id) == Some(&labels) {
            return Ok(());
        }

        self.log_frames()?;

        // The active WAL file may have the old labels, which no longer count as logged.
        self.labels.insert(id, labels.clone());
        self.logged.labels.remove(&id);

        let source = self.log_labels(id)?;
        self.pending.push(PendingWrite::Labels(source, labels));
        Ok(())
    }

    pub(crate) fn has_labels(&self, id: u128) -> bool {
        self.labels.contains_key(&id)
    }

    /// Logs a source's labels unless the active WAL file has them. Returns the source.
    pub(crate) fn log_labels(&mut self, id: u128) -> Result<Arc<SeriesSource>, StoreError> {
        if let Some(source) = self.logged.labels.get(&id) {
            return Ok(Arc::clone(source));
        }

        let source = self.shared.source(id);
        if let Some(labels) = self.labels.get(&id) {
            self.packer.append(&mut self.journal, wal::LABELS, &wal::encode_labels(id, labels))?;
            self.logged.labels.insert(id, Arc::clone(&source));

            // The source is new, or was forgotten when its last sample expired.
            if source.read().labels.0.is_empty() {
                self.pending.push(PendingWrite::Labels(Arc::clone(&source), labels.clone()));
            }
        }
        Ok(source)
    }

    /// Records that the active WAL file has a row of this time, and must stay until that is sealed.
    pub(crate) fn note_time(&mut self, time_ms: i64) {
        let last = self.wal_last_ms.entry(self.journal.active()).or_insert(i64::MIN);
        *last = (*last).max(time_ms);
    }
}

/// The bound on bytes that are appended but not committed.
const PENDING_BYTES_MAX: usize = 64 << 20;
