//! The handle through which any thread reads and manages the store.

use crate::block::BlockEncoding;
use crate::config::{CompiledConfig, LogStoreConfig};
use crate::error::LogStoreError;
use crate::scan::request::{ArrivalCursor, ScanRequest, ScannedEntry, TailSummary};
use crate::scan::snapshot::LogSnapshot;
use crate::scan::tail::tail;
use crate::segment::reader::Segment;
use crate::state::{SharedState, lock};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_store::{ExpiryLimit, NamedBytes};
use strobe_wire::logs::LogLabel;

/// An open log store.
#[derive(Clone, Debug)]
pub struct LogStore {
    pub(crate) shared: Arc<SharedState>,
}

/// The store's figures. Counts of events begin when it is opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogStoreStats {
    /// The size of the segments and the WAL.
    pub bytes: u64,
    /// The size of the WAL.
    pub wal_bytes: u64,
    /// The size of the stored entries before compression.
    pub raw_bytes: u64,
    /// The memory of the entries that are not sealed yet.
    pub head_bytes: u64,
    /// The stored entries, including those that are hidden but not removed yet.
    pub entries: u64,
    /// The timestamp of the oldest of them.
    pub oldest_ns: Option<i64>,
    /// The streams that were written in the last hour. `streams_max` bounds them.
    pub streams: u64,
    /// The sources whose positions are remembered.
    pub sources: u64,
    /// The segment files.
    pub segments: u64,
    /// The segments that wait for compaction.
    pub plain_segments: u64,
    /// The entries that were committed.
    pub committed: u64,
    /// Their text.
    pub committed_bytes: u64,
    /// The entries that were dropped because they had been received before.
    pub duplicates: u64,
    /// The entries that were removed from the disk for their age.
    pub expired: u64,
    /// The entries that were removed to stay within `bytes_max`.
    pub evicted: u64,
    /// The entries that were adopted from other stores. A tail does not see them.
    pub adopted: u64,
    /// The merges and rewrites of segments.
    pub compactions: u64,
    /// The files that are known to be damaged.
    pub damaged: u64,
    /// The deletions that are not processed yet.
    pub pending_deletions: u64,
    /// The files from before encryption was turned on. A change of keys needs no conversion.
    pub files_to_encrypt: u64,
    /// Whether commits fail for lack of disk space.
    pub is_full: bool,
}

impl LogStore {
    /// Returns the entries that are committed now.
    #[must_use]
    pub fn snapshot(&self) -> LogSnapshot {
        let shared = Arc::clone(&self.shared);
        let view = shared.view();
        LogSnapshot { now_ns: shared.expiry_ns(&view), view, shared }
    }

    /// Returns the limit on the time from which retention counts, for the store and its outputs.
    #[must_use]
    pub fn expiry_limit(&self) -> &ExpiryLimit {
        &self.shared.expiry
    }

    /// Returns how long some of a stream's entries are kept, or `i64::MAX` for ever.
    #[must_use]
    pub fn retention_ns(&self, labels: &[LogLabel]) -> i64 {
        self.shared.view().config.retention_of_ns(labels)
    }

    /// Stops or resumes all removal, by age and by size.
    pub fn set_expiry_suspended(&self, is_suspended: bool) {
        // It is part of the view, so that work which began with earlier settings does not apply them.
        self.shared.update(|view| view.is_expiry_suspended = is_suspended);
        self.shared.expiry.set_suspended(is_suspended);
    }

    /// Changes the settings. Invalid ones are logged and ignored; see [`LogStoreConfig::validate`].
    pub fn set_config(&self, config: LogStoreConfig) {
        let _changing = lock(&self.shared.configuring);
        let present = Arc::clone(&self.shared.view().config);
        if present.settings != config {
            self.replace_config(CompiledConfig::holding(config, present.held.clone()));
        }
    }

    /// Keeps entries for as long as any of these settings would, whatever is set now or later. The size limit still
    /// applies.
    pub fn hold_retention(&self, held: Vec<LogStoreConfig>) {
        let _changing = lock(&self.shared.configuring);
        let present = Arc::clone(&self.shared.view().config);
        if !present.held.iter().map(|it| &it.settings).eq(&held) {
            let held = held.into_iter().map(|it| CompiledConfig::new(it).map(Arc::new));
            let held = held.collect::<Result<_, _>>();
            self.replace_config(
                held.and_then(|it| CompiledConfig::holding(present.settings.clone(), it)),
            );
        }
    }

    /// Returns what [`Self::hold_retention`] was last given.
    #[must_use]
    pub fn held_retention(&self) -> Vec<LogStoreConfig> {
        self.shared.view().config.held.iter().map(|held| held.settings.clone()).collect()
    }

    fn replace_config(&self, compiled: Result<CompiledConfig, LogStoreError>) {
        match compiled {
            Ok(config) => self.shared.update(|view| view.config = Arc::new(config)),
            Err(error) => log::error!("the log store keeps its previous settings: {error}"),
        }
    }

    /// Returns the estimated bytes of each service in the segments, largest first. The empty name stands for services
    /// that are too small to be listed.
    #[must_use]
    pub fn service_bytes(&self) -> Vec<NamedBytes> {
        let view = self.shared.view();

        // The size limit needs the lock too, so it is released after each batch of indexes.
        let mut failed = Vec::new();
        loop {
            let mut usage = lock(&self.shared.usage);
            let is_readable = |segment: &Segment| !failed.contains(&segment.summary.number);
            let progress = usage.refresh(&view, &self.shared.indexes, is_readable);
            if progress.is_complete {
                return usage.by_service(&view);
            }
            failed.extend(progress.failed);
        }
    }

    /// Returns the current figures.
    #[must_use]
    pub fn stats(&self) -> LogStoreStats {
        let view = self.shared.view();
        let counters = &self.shared.counters;
        let pending = view.deletions.after(counters.processed_through.load(Relaxed));
        let mut stats = LogStoreStats {
            wal_bytes: counters.wal_bytes.load(Relaxed),
            streams: counters.streams.load(Relaxed),
            sources: counters.sources.load(Relaxed),
            segments: view.segments.len() as u64,
            committed: view.sequence,
            committed_bytes: counters.committed_bytes.load(Relaxed),
            duplicates: counters.duplicates.load(Relaxed),
            expired: counters.expired.load(Relaxed),
            evicted: counters.evicted.load(Relaxed),
            adopted: counters.adopted.load(Relaxed),
            compactions: counters.compactions.load(Relaxed),
            damaged: view.losses.len() as u64,
            pending_deletions: pending.len() as u64,
            files_to_encrypt: counters.plain_files.load(Relaxed),
            is_full: counters.is_full.load(Relaxed),
            ..LogStoreStats::default()
        };

        for head in view.heads() {
            stats.head_bytes += head.memory_bytes;
            stats.entries += head.entries;
        }
        stats.bytes = stats.wal_bytes + view.segment_bytes();
        stats.raw_bytes = stats.head_bytes;
        let has_keys = self.shared.dir.cipher.has_keys();
        for segment in view.segments.iter() {
            stats.entries += segment.summary.entries;
            stats.raw_bytes += segment.summary.raw_bytes;
            stats.plain_segments += u64::from(segment.summary.encoding == BlockEncoding::Plain);
            stats.damaged += u64::from(segment.file.is_damaged());
            stats.files_to_encrypt += u64::from(has_keys && !segment.summary.is_encrypted);
        }

        let pages = view.heads().flat_map(|head| &head.pages).map(|page| page.times.min_ns);
        let segments = view.segments.iter().map(|segment| segment.summary.times.min_ns);
        stats.oldest_ns = pages.chain(segments).min();
        stats
    }

    /// Returns the timestamp of the newest stored entry.
    #[must_use]
    pub fn newest_ns(&self) -> Option<i64> {
        let view = self.shared.view();
        let pages = view.heads().flat_map(|head| &head.pages).map(|page| page.times.max_ns);
        pages.chain(view.segments.iter().map(|segment| segment.summary.times.max_ns)).max()
    }

    /// Calls `visit` with the selected entries that were committed after the cursor, in arrival order. If it breaks,
    /// the returned cursor is just after that entry.
    ///
    /// # Errors
    /// A matcher is invalid, or the call was cancelled.
    pub fn tail(
        &self,
        after: ArrivalCursor,
        request: &ScanRequest<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<TailSummary, LogStoreError> {
        tail(&self.shared, after, request, visit)
    }

    /// Copies all that is committed into a directory that is new or empty. Segments are hard links where possible.
    /// A store that has never had a commit or a deletion creates nothing.
    ///
    /// # Errors
    /// The directory is not empty, or an I/O operation failed. The caller removes the incomplete copy.
    #[cfg(test)]
    pub(crate) fn back_up(
        &self,
        to: &std::path::Path,
    ) -> Result<crate::BackupSummary, LogStoreError> {
        self.snapshot().back_up(to)
    }
}
