//! Turns runs into chunks that the store does not have yet. It does no I/O, and serves appends and WAL replay alike.
//!
//! What is appended stays apart from the committed coverage until [`Intake::accept`], so a failed commit only has to
//! drop it.

use super::coverage::{Coverage, SOURCES_MAX};
use super::push_keys::{NO_KEY, RecentPushKeys};
use crate::chunk::ChunkOrigin;
use crate::config::HOUR_NS;
use crate::error::LogStoreError;
use crate::head::{HeadChunk, place};
use crate::stream::{LogStream, stream_id};
use foldhash::{HashMap, HashSet};

use std::sync::Arc;
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX};
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun, LogSourceId, PositionSet, PositionUnit};

/// What became of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AppendedRun {
    /// The entries that will be stored, whole or in part.
    pub entries: usize,
    /// The entries that the store has received before.
    pub duplicates: usize,
}

/// The active streams, the coverage, and what waits for the next commit.
#[derive(Debug, Default)]
pub(crate) struct Intake {
    pub(crate) coverage: Coverage,
    pub(crate) push_keys: RecentPushKeys,
    pub(crate) pending: PendingCommit,
    pub(crate) now_ns: i64,
    pub(crate) streams_max: usize,
    /// Makes the sources of pushed entries differ from another broker's.
    pub(crate) push_seed: u64,
    streams: HashMap<u64, ActiveStream>,
}

/// What has been appended since the last commit.
#[derive(Debug, Default)]
pub(crate) struct PendingCommit {
    pub(crate) chunks: Vec<HeadChunk>,
    pub(crate) memory_bytes: u64,
    pub(crate) duplicates: u64,
    /// The committed and the pending positions of each source that was appended to.
    positions: HashMap<LogSourceId, PositionSet>,
    push_keys: HashSet<u64>,
}

#[derive(Debug)]
struct ActiveStream {
    stream: Arc<LogStream>,
    written_ns: i64,
    push: Option<PushPosition>,
}

/// Where a stream's next pushed entry goes.
#[derive(Clone, Copy, Debug)]
struct PushPosition {
    source: LogSourceId,
    next: u64,
}

impl Intake {
    /// Adds what is new of a run.
    pub(crate) fn add_run(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        if self.coverage.positions(run.source).is_none() {
            self.check_source_limit()?;
        }
        self.add_positioned(run)
    }

    /// Like [`Self::add_run`], for entries that another store had first. Their stream does not become active.
    pub(crate) fn add_history(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        let id = LogStream::new(run.labels.clone()).id;
        let was_active = self.streams.contains_key(&id);
        let streams_max = std::mem::replace(&mut self.streams_max, usize::MAX);
        let appended = self.add_run(run);

        self.streams_max = streams_max;
        if !was_active {
            self.streams.remove(&id);
        }
        appended
    }

    /// Adds a record of the WAL. That of a failed commit may be followed by its resend.
    pub(crate) fn add_replayed(&mut self, run: &LogRun, keys: &[u64]) -> Result<(), LogStoreError> {
        if keys.is_empty() || run.end() == u64::MAX {
            return self.add_positioned(run).map(drop);
        }
        self.push_keys.forget_old(self.now_ns);
        let origin =
            ChunkOrigin { stream: self.activate(&run.labels)?, source: run.source, unit: run.unit };
        let known = self.coverage.positions(run.source);
        if known.is_none_or(|known| known.overlapping(&(run.start..run.end())).is_empty()) {
            self.add_keyed(&origin, run.start, &run.entries, keys);
        }
        Ok(())
    }

    /// Adds entries that have no source, except those whose keys were pushed recently.
    pub(crate) fn add_pushed(
        &mut self,
        labels: &[LogLabel],
        entries: &EntryBuffer,
        keys: &[u64],
    ) -> Result<AppendedRun, LogStoreError> {
        if entries.is_empty() {
            return Ok(AppendedRun::default());
        }
        let stream = self.activate(labels)?;
        let PushPosition { source, next } = self.reserve_positions(&stream, entries.span())?;
        if self.coverage.positions(source).is_none() {
            self.check_source_limit()?;
        }
        let origin = ChunkOrigin { stream, source, unit: PositionUnit::Records };
        Ok(self.add_keyed(&origin, next, entries, keys))
    }

    pub(crate) fn has_push(&self, key: u64) -> bool {
        self.push_keys.contains(key) || self.pending.push_keys.contains(&key)
    }

    /// Takes back the pushed chunks from `first` on that a resend would store again.
    pub(crate) fn discard_unkeyed(&mut self, first: usize) {
        let PendingCommit { chunks, push_keys, memory_bytes, .. } = &mut self.pending;
        let lacks_key =
            |chunk: &mut HeadChunk| chunk.push_keys.is_empty() || chunk.push_keys.contains(&NO_KEY);
        for chunk in chunks.extract_if(first.., lacks_key) {
            *memory_bytes -= chunk.memory_bytes();
            chunk.push_keys.iter().for_each(|key| _ = push_keys.remove(key));
        }
    }

    /// Adds what is pending to the coverage, and returns its chunks.
    pub(crate) fn accept(&mut self) -> Vec<HeadChunk> {
        let pending = std::mem::take(&mut self.pending);
        for (source, positions) in pending.positions {
            self.coverage.set_positions(source, positions, self.now_ns);
        }
        self.push_keys.extend(pending.push_keys, self.now_ns);
        pending.chunks
    }

    /// `trusted_ns` is the time by which sources count as idle. One that is forgotten early may be stored twice.
    pub(crate) fn forget_idle(&mut self, trusted_ns: i64) {
        let cutoff_ns = self.now_ns.saturating_sub(HOUR_NS);
        self.streams.retain(|_, active| active.written_ns >= cutoff_ns);
        self.coverage.forget_sources(trusted_ns);
        self.push_keys.forget_old(trusted_ns);
    }

    pub(crate) fn stream_count(&self) -> usize {
        self.streams.len()
    }

    fn add_positioned(&mut self, run: &LogRun) -> Result<AppendedRun, LogStoreError> {
        if run.entries.is_empty() {
            return Ok(AppendedRun::default());
        }
        if run.end() == u64::MAX {
            return Err(LogStoreError::InvalidRun("their positions are too large"));
        }
        let stream = self.activate(&run.labels)?;
        let origin = ChunkOrigin { stream, source: run.source, unit: run.unit };

        let mut chunks = Vec::new();
        let known = self.pending.positions_of(run.source, &self.coverage);
        let entries = split_new(&origin, run.start, &run.entries, known, &mut chunks);
        known.insert(run.start..run.end());

        self.pending.memory_bytes += chunks.iter().map(HeadChunk::memory_bytes).sum::<u64>();
        self.pending.chunks.append(&mut chunks);
        let duplicates = run.entries.len() - entries;
        self.pending.duplicates += duplicates as u64;
        Ok(AppendedRun { entries, duplicates })
    }

    fn add_keyed(
        &mut self,
        origin: &ChunkOrigin,
        start: u64,
        entries: &EntryBuffer,
        keys: &[u64],
    ) -> AppendedRun {
        let mut known = PositionSet::default();
        let mut new_keys = Vec::with_capacity(keys.len());
        self.pending.push_keys.reserve(keys.len());
        // In a loop of their own, the cache misses of these lookups overlap.
        let were_pushed: Vec<_> = keys.iter().map(|&key| self.push_keys.contains(key)).collect();
        for ((placed, &key), was_pushed) in place(entries, start).zip(keys).zip(were_pushed) {
            if key == NO_KEY || !was_pushed && self.pending.push_keys.insert(key) {
                new_keys.push(key);
            } else {
                known.insert(placed.start..placed.end());
            }
        }

        let mut chunks = Vec::new();
        let added = split_new(origin, start, entries, &known, &mut chunks);
        let mut rest = new_keys.as_slice();
        for mut chunk in chunks {
            let own = rest.split_off(..chunk.entries.len()).unwrap_or_default();
            if own.iter().any(|&key| key != NO_KEY) {
                chunk.push_keys = own.to_vec();
            }
            self.pending.memory_bytes += chunk.memory_bytes();
            self.pending.chunks.push(chunk);
        }
        self.pending
            .positions_of(origin.source, &self.coverage)
            .insert(start..start + entries.span());

        let duplicates = entries.len() - added;
        self.pending.duplicates += duplicates as u64;
        AppendedRun { entries: added, duplicates }
    }

    fn check_source_limit(&self) -> Result<(), LogStoreError> {
        if self.coverage.source_count() >= SOURCES_MAX {
            return Err(LogStoreError::TooManySources(SOURCES_MAX));
        }
        Ok(())
    }

    /// Returns the stream with these labels, and notes that it is being written.
    fn activate(&mut self, labels: &[LogLabel]) -> Result<Arc<LogStream>, LogStoreError> {
        if let Some(active) = self.streams.get_mut(&stream_id(labels))
            && active.stream.labels == labels
        {
            active.written_ns = self.now_ns;
            return Ok(Arc::clone(&active.stream));
        }

        let is_too_long = |label: &LogLabel| {
            label.name.len() > LABEL_NAME_BYTES_MAX || label.value.len() > LABEL_VALUE_BYTES_MAX
        };
        if labels.len() > LABELS_MAX || labels.iter().any(is_too_long) {
            return Err(LogStoreError::InvalidRun("their labels are too many or too long"));
        }

        let stream = Arc::new(LogStream::new(labels.to_vec()));
        if self.streams.len() >= self.streams_max && !self.streams.contains_key(&stream.id) {
            return Err(LogStoreError::TooManyStreams(self.streams_max));
        }
        let active = ActiveStream { stream: Arc::clone(&stream), written_ns: 0, push: None };
        self.streams.entry(stream.id).or_insert(active).written_ns = self.now_ns;
        Ok(stream)
    }

    /// Positions are not reused after a failed commit, whose records may yet be found in the WAL after a crash.
    fn reserve_positions(
        &mut self,
        stream: &LogStream,
        span: u64,
    ) -> Result<PushPosition, LogStoreError> {
        let active = self.streams.get_mut(&stream.id).expect("the stream was just activated");
        let position = active.push.get_or_insert_with(|| {
            let source = LogSourceId::new(self.now_ns, self.push_seed ^ stream.id);
            let known = self.coverage.positions(source).and_then(|known| known.ranges().last());
            PushPosition { source, next: known.map_or(0, |last| last.end) }
        });

        let reserved = *position;
        let next = position.next.checked_add(span).filter(|&next| next < u64::MAX);
        position.next = next.ok_or(LogStoreError::InvalidRun("their spans are too large"))?;
        Ok(reserved)
    }
}

impl PendingCommit {
    fn positions_of(&mut self, source: LogSourceId, committed: &Coverage) -> &mut PositionSet {
        let positions = self.positions.entry(source);
        positions.or_insert_with(|| committed.positions(source).cloned().unwrap_or_default())
    }
}

/// Puts the parts of a run that are not `known` into `chunks`, which is empty. Returns how many of its entries have such a part.
fn split_new(
    origin: &ChunkOrigin,
    start: u64,
    run: &EntryBuffer,
    known: &PositionSet,
    chunks: &mut Vec<HeadChunk>,
) -> usize {
    let is_new = known.overlapping(&(start..start + run.span())).is_empty();
    if is_new && run.as_bytes().len() <= CHUNK_BYTES_MAX {
        chunks.push(HeadChunk::new(origin.clone(), start, run.clone()));
        return run.len();
    }

    let mut new_entries = 0;
    for placed in place(run, start) {
        let mut has_piece = false;
        known.subtract_from(placed, origin.unit, |piece| {
            let continues = chunks.last().is_some_and(|chunk| {
                chunk.info.positions.end == piece.start
                    && chunk.entries.as_bytes().len() < CHUNK_BYTES_MAX / 2
            });
            if !continues {
                chunks.push(HeadChunk::new(origin.clone(), piece.start, EntryBuffer::default()));
            }
            let chunk = chunks.last_mut().expect("a chunk was just added");
            chunk.entries.push(&piece.entry);
            chunk.info.add(&piece.entry);
            has_piece = true;
        });
        new_entries += usize::from(has_piece);
    }

    // Growing may have left a buffer half empty, and a head is bounded by what its buffers hold.
    chunks.iter_mut().for_each(|chunk| chunk.entries = chunk.entries.clone());
    new_entries
}

/// A chunk in parts ends at half of this, so its last entry leaves it within the limit, and replay does not split it.
const CHUNK_BYTES_MAX: usize = 1 << 20;
