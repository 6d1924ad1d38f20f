//! The writer: appends runs, commits them, and freezes the head for the maintenance to seal.

use super::intake::{AppendedRun, Intake, PendingCommit};
use crate::config::{MINUTE_NS, SECOND_NS};
use crate::error::LogStoreError;
use crate::head::{Head, HeadChunk};
use crate::manifest::WalCheckpoint;
use crate::state::{FrozenHead, SharedState, StoreView, TailChunk, lock};
use crate::transfer::portable::{PendingAdoption, PortableSegment};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::SyncSender;
use strobe_store::ExpiryLimit;
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun};

/// The one writer of a store. Call [`Self::append`] for any number of runs, [`Self::commit`], then [`Self::on_tick`].
#[derive(Debug)]
pub struct LogWriter {
    shared: Arc<SharedState>,
    intake: Intake,
    /// When idle streams and sources were last forgotten.
    swept_ns: i64,
    /// The first pending chunk of the current request.
    push_start: usize,
}

impl LogWriter {
    pub(crate) fn new(shared: Arc<SharedState>, mut intake: Intake) -> Self {
        intake.now_ns = shared.now_ns();
        // Whether the clock is right is not known yet.
        intake.forget_idle(0);
        let writer = Self { shared, swept_ns: intake.now_ns, push_start: 0, intake };
        writer.publish_counts();
        writer
    }

    /// Adds to the next commit what the store has not received of a run.
    ///
    /// # Errors
    /// A limit is reached, or the run is invalid. Other runs of the commit are not affected.
    pub fn append(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        self.prepare_append()?;
        self.intake.add_run(run)
    }

    /// Like [`Self::append`], for entries that another store had first. The limit on streams does not apply.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub fn append_history(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        self.prepare_append()?;
        self.intake.add_history(run)
    }

    /// Hands another store's segment to the maintenance, which sends a message to `done` when it is durable.
    ///
    /// # Errors
    /// An earlier one is still waiting, or the store cannot be written.
    ///
    /// # Panics
    /// Something is appended and not committed.
    pub fn adopt(
        &mut self,
        segment: PortableSegment,
        done: SyncSender<()>,
    ) -> Result<(), LogStoreError> {
        assert!(self.intake.pending.chunks.is_empty(), "a commit would overwrite the new coverage");
        if self.shared.view().frozen.iter().any(|frozen| frozen.adoption.is_some()) {
            return Err(LogStoreError::Backlog);
        }

        // The new coverage includes the head's, so the head has to be sealed before it is saved.
        lock(&self.shared.wal).create_store()?;
        self.seal_now()?;
        let received = segment.add_to(&mut self.intake.coverage, self.intake.now_ns);
        self.intake.forget_idle(self.shared.expiry.clamp_ns(self.intake.now_ns));

        let coverage = self.intake.coverage.encode();
        let adoption = Some(PendingAdoption { segment, received, done });
        self.shared.update(|view| {
            let wal_through =
                view.frozen.last().map_or(&view.checkpoint, |last| &last.checkpoint).wal_through;
            let checkpoint = Arc::new(WalCheckpoint { wal_through, coverage });
            view.frozen.push(Arc::new(FrozenHead { head: Head::default(), checkpoint, adoption }));
        });
        Ok(())
    }

    /// Adds entries that have no source to the next commit, except those whose key was pushed recently.
    ///
    /// `keys` is empty, or has one for each entry. An entry whose key is 0 is always added.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub fn append_pushed(
        &mut self,
        labels: &[LogLabel],
        entries: &EntryBuffer,
        keys: &[u64],
    ) -> Result<AppendedRun, LogStoreError> {
        self.prepare_append()?;
        self.intake.add_pushed(labels, entries, keys)
    }

    /// Returns whether an entry with this key was pushed recently.
    #[must_use]
    pub fn has_pushed(&self, key: u64) -> bool {
        self.intake.has_push(key)
    }

    /// Returns the keys of the committed entries that were pushed recently.
    #[must_use]
    pub fn push_keys(&self) -> Vec<u64> {
        self.intake.push_keys.to_vec()
    }

    /// Recognises the recent pushes of a store whose entries this one has adopted.
    pub fn inherit_push_keys(&mut self, keys: &[u64]) -> Result<(), LogStoreError> {
        lock(&self.shared.wal).create_store()?;
        self.intake.push_keys.inherit(&self.shared.dir, keys, self.intake.now_ns)
    }

    /// Notes that the following calls of [`Self::append_pushed`] belong to one request.
    pub fn begin_push(&mut self) {
        self.push_start = self.intake.pending.chunks.len();
    }

    /// Takes back what a resend of that request would store twice. Call it if part of the request has failed.
    pub fn abandon_push(&mut self) {
        self.intake.discard_unkeyed(self.push_start);
    }

    /// Returns how long a stream's entries are kept, or `i64::MAX` for ever.
    #[must_use]
    pub fn retention_ns(&self, labels: &[LogLabel]) -> i64 {
        self.shared.view().config.retention_of_ns(labels)
    }

    /// Returns whether the retention and the size limit treat the lines of two streams alike.
    #[must_use]
    pub fn treats_alike(&self, labels: &[LogLabel], other: &[LogLabel]) -> bool {
        let config = &self.shared.view().config;
        let stream = |labels: &[LogLabel]| crate::LogStream::new(labels.to_vec());
        !config.has_rules() || config.treats_alike(&stream(labels), &stream(other))
    }

    /// Makes what was appended durable, and then visible.
    ///
    /// # Errors
    /// The disk is full, or an I/O operation failed. Nothing since the last commit counts, and it may be sent again.
    pub fn commit(&mut self) -> Result<(), LogStoreError> {
        if !self.intake.pending.chunks.is_empty() {
            let written = self.write_pending();
            let is_full = matches!(written, Err(LogStoreError::Full { .. }));
            self.shared.counters.is_full.store(is_full, Relaxed);
            if written.is_err() {
                self.intake.pending = PendingCommit::default();
                lock(&self.shared.live).committing_epoch = None;
                return written;
            }
        }

        self.shared.counters.duplicates.fetch_add(self.intake.pending.duplicates, Relaxed);
        let chunks = self.intake.accept();
        self.publish(chunks);
        self.publish_counts();
        Ok(())
    }

    /// Advances the time, and hands a full or old head to the maintenance. Call it after commits and once a second.
    ///
    /// # Errors
    /// The next WAL file cannot be created. The next call tries again.
    pub fn on_tick(&mut self, now_ns: i64) -> Result<(), LogStoreError> {
        self.intake.now_ns = now_ns;
        self.shared.counters.now_ns.store(now_ns, Relaxed);
        if now_ns.abs_diff(self.swept_ns) >= MINUTE_NS.unsigned_abs() {
            self.swept_ns = now_ns;
            let trusted_ns = self.shared.expiry.clamp_ns(now_ns);
            self.intake.forget_idle(trusted_ns);
            self.publish_counts();
            self.intake.push_keys.expire_inherited(&self.shared.dir, trusted_ns)?;
        }

        // Sealing shrinks the WAL to a tenth, so it is the first thing to do about a full disk.
        let was_full = self.shared.counters.is_full.load(Relaxed);
        if was_full && self.check_free_space(0).is_ok() {
            self.shared.counters.is_full.store(false, Relaxed);
        }
        let view = self.shared.view();
        if view.frozen.len() < FROZEN_HEADS_MAX && (was_full || self.is_head_due(&view)) {
            drop(view);
            self.seal_now()?;
        }
        Ok(())
    }

    /// Hands all committed entries to the maintenance, whose next step seals them.
    ///
    /// # Errors
    /// The next WAL file cannot be created.
    pub fn seal_now(&mut self) -> Result<(), LogStoreError> {
        if self.shared.view().head.pages.is_empty() {
            return Ok(());
        }
        let wal_through = lock(&self.shared.wal).rotate()?;
        let coverage = self.intake.coverage.encode();
        let checkpoint = Arc::new(WalCheckpoint { wal_through, coverage });
        self.shared.update(|view| {
            let head = std::mem::take(&mut view.head);
            view.frozen.push(Arc::new(FrozenHead { head, checkpoint, adoption: None }));
        });
        Ok(())
    }

    /// Returns what restrains the retention of this store.
    #[must_use]
    pub fn expiry_limit(&self) -> &ExpiryLimit {
        &self.shared.expiry
    }

    /// Returns whether sealing lags. The caller should then wait; much further on, appends are refused.
    #[must_use]
    pub fn is_backlogged(&self) -> bool {
        unsealed_bytes(&self.shared.view()) >= BACKLOG_HEADS * self.shared.sizes.head_bytes
    }

    fn prepare_append(&mut self) -> Result<(), LogStoreError> {
        let view = self.shared.view();
        self.intake.streams_max = view.config.settings.streams_max;
        if unsealed_bytes(&view) + self.intake.pending.memory_bytes >= UNSEALED_BYTES_MAX {
            return Err(LogStoreError::Backlog);
        }
        Ok(())
    }

    fn write_pending(&mut self) -> Result<(), LogStoreError> {
        self.check_free_space(self.intake.pending.memory_bytes)?;

        // A deletion that arrives during the commit applies to it, and is not processed before it is sealed.
        let mut live = lock(&self.shared.live);
        let epoch = live.view.deletions.last_number;
        live.committing_epoch = Some(epoch);
        drop(live);
        for chunk in &mut self.intake.pending.chunks {
            chunk.epoch = epoch;
            chunk.arrival_ns = self.intake.now_ns;
        }

        let mut wal = lock(&self.shared.wal);
        let committed = wal.commit(&mut self.intake.pending.chunks.iter());
        self.shared.counters.wal_bytes.store(wal.bytes(), Relaxed);
        committed
    }

    fn check_free_space(&self, needed_bytes: u64) -> Result<(), LogStoreError> {
        let free_bytes_min = self.shared.view().config.settings.free_bytes_min;
        let root = &self.shared.dir.root;
        if self.shared.dir.free_bytes()? <= free_bytes_min.saturating_add(needed_bytes) {
            return Err(LogStoreError::Full { path: root.clone() });
        }
        Ok(())
    }

    fn publish(&self, chunks: Vec<HeadChunk>) {
        let SharedState { sizes, counters, .. } = &*self.shared;
        let live = &mut *lock(&self.shared.live);
        live.committing_epoch = None;
        for chunk in chunks.into_iter().map(Arc::new) {
            counters.committed_bytes.fetch_add(chunk.info.text_bytes, Relaxed);
            let view = Arc::make_mut(&mut live.view);
            let sequence = view.sequence;
            view.sequence += chunk.info.entries;
            view.head.push(Arc::clone(&chunk), sizes.page_chunks);
            live.tail.push(TailChunk { sequence, chunk }, sizes.tail_bytes);
        }
    }

    fn publish_counts(&self) {
        let counters = &self.shared.counters;
        counters.streams.store(self.intake.stream_count() as u64, Relaxed);
        counters.sources.store(self.intake.coverage.source_count() as u64, Relaxed);
    }

    fn is_head_due(&self, view: &StoreView) -> bool {
        let Some(first) = view.head.chunks().next() else { return false };

        // The WAL counts towards the size limit, and must leave most of it to the segments.
        let bytes_max = self.shared.sizes.head_bytes.min(view.config.unsealed_bytes_max());
        let age_ns = self.intake.now_ns.abs_diff(first.arrival_ns);
        view.head.memory_bytes >= bytes_max
            || view.head.memory_bytes >= self.shared.sizes.slow_head_bytes && age_ns >= SLOW_HEAD_NS
            || age_ns >= HEAD_AGE_NS_MAX
            || first.epoch < view.deletions.last_number
    }
}

fn unsealed_bytes(view: &StoreView) -> u64 {
    view.heads().map(|head| head.memory_bytes).sum()
}

const HEAD_AGE_NS_MAX: u64 = 5 * MINUTE_NS.unsigned_abs();
/// A head that is not full at this age fills slowly.
const SLOW_HEAD_NS: u64 = 2 * SECOND_NS.unsigned_abs();
const BACKLOG_HEADS: u64 = 3;
const UNSEALED_BYTES_MAX: u64 = 128 << 20;
/// Each holds a copy of the coverage.
const FROZEN_HEADS_MAX: usize = 8;
