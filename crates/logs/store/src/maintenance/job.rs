//! Replaces some segments by one, a block's worth at a time.
//!
//! All inputs list their chunks in the same order, so a merge needs only about one decoded block of each. A block that
//! turns out to be damaged keeps its place in the new index, and scans go on warning about it.

use super::eviction::EvictedStreams;
use super::inputs::{BlockRun, InputBlock};
use super::plan::{JobKind, JobPlan};
use crate::block::{BlockEncoding, EntryContent, FilteredBlock};
use crate::chunk::{ALL_TIME, ChunkInfo};
use crate::error::LogStoreError;
use crate::filter::LineFilter;
use crate::head::{Head, HeadChunk};
use crate::scan::decoded::DecodedUnit;
use crate::scan::rank::ScanWindow;
use crate::scan::request::{ScanOrder, ScanRequest};
use crate::scan::selector::{ChunkSelector, SelectedChunk};
use crate::scan::snapshot::LogSnapshot;
use crate::scan::unit::{EntryQuery, ScanUnit, UnitData, UnitReader};
use crate::segment::filter_pages::FilterReader;
use crate::segment::index::SegmentSummary;
use crate::segment::reader::Segment;
use crate::segment::writer::SegmentWriter;
use crate::state::{SharedState, StoreView};
use crate::stream::StreamSelector;
use std::ops::ControlFlow;
use std::sync::Arc;
use strobe_wire::logs::{EntryBuffer, EntryKey};

/// A job under way. Call [`Self::step`] until it returns `false`, then [`Self::finish`].
#[derive(Debug)]
pub(super) struct CompactionJob {
    pub(super) inputs: Vec<Segment>,
    /// Of the new segment, as is `epoch`.
    pub(super) number: u64,
    pub(super) epoch: u64,
    /// Whether it is the size limit that removes entries.
    pub(super) is_eviction: bool,
    /// The hash of the rules for levels, if there are any, and the time from which their retentions count.
    pub(super) purge: Option<(u64, i64)>,
    writer: SegmentWriter,
    reader: UnitReader,
    kind: JobKind,
    selector: ChunkSelector,
    /// The current block of each run of blocks. The last one is next.
    #[expect(clippy::vec_box, reason = "a merge moves them at every chunk")]
    blocks: Vec<Box<InputBlock>>,
    /// Entries from this key on go into a last block of their own, which is all that a query for the newest lines reads.
    newest_from: Option<EntryKey>,
    newest: Vec<HeadChunk>,
}

impl CompactionJob {
    pub(super) fn start(
        shared: &Arc<SharedState>,
        view: &StoreView,
        plan: JobPlan,
        number: u64,
    ) -> Result<Self, LogStoreError> {
        let JobPlan { kind, inputs, evicted } = plan;
        let is_eviction = evicted.is_some();
        let now_ns = shared.expiry_ns(view);
        let mut selector = ChunkSelector::new(view, now_ns, StreamSelector::default());
        let blocks = first_blocks(shared, &inputs, &mut selector, evicted.map(Arc::new).as_ref())?;

        let summaries = || inputs.iter().map(|input| &input.summary);
        let raw_bytes: u64 = summaries().map(|summary| summary.raw_bytes).sum();
        let is_large = raw_bytes > 2 * shared.sizes.compact_block_bytes as u64;
        let newest_from = if kind == JobKind::Merge && is_large {
            find_newest(shared, view, &inputs)?
        } else {
            None
        };

        let stays_plain =
            kind == JobKind::Join && summaries().all(|each| each.encoding == BlockEncoding::Plain);
        let sealed_ns = summaries().map(|summary| summary.sealed_ns).min().unwrap_or_default();
        let epoch = view.deletions.last_number;
        let summary = SegmentSummary {
            encoding: if stays_plain { BlockEncoding::Plain } else { BlockEncoding::Compact },
            epoch,
            ..SegmentSummary::new(number, sealed_ns)
        };
        let replaced = summaries().map(|summary| summary.number).collect();
        let writer = SegmentWriter::create(&shared.dir, summary, replaced, &shared.sizes)?;
        let reader = UnitReader::default();
        let newest = Vec::new();
        let mut job = Self {
            inputs,
            number,
            epoch,
            is_eviction,
            purge: view.config.level_rules_hash.map(|hash| (hash, now_ns)),
            writer,
            reader,
            kind,
            selector,
            blocks: Vec::new(),
            newest_from,
            newest,
        };
        blocks.into_iter().rev().for_each(|block| job.enqueue(block));
        Ok(job)
    }

    /// Processes about `raw_bytes` of entries. Returns whether more are left.
    pub(super) fn step(&mut self, raw_bytes: u64) -> Result<bool, LogStoreError> {
        let mut done = 0;
        while done < raw_bytes {
            let Some(mut block) = self.blocks.pop() else { return Ok(false) };
            if self.kind == JobKind::Join {
                done += block.unit.raw_bytes();
                self.join_block(&mut block)?;
                block.slot = block.unit.chunks.len();
            } else {
                done += block.unit.raw_bytes() / block.unit.chunks.len() as u64;
                self.merge_chunk(&mut block)?;
            }

            if block.slot < block.unit.chunks.len() {
                self.enqueue(block);
            } else if let Some(next) = block.following.first_block(&mut self.selector)? {
                self.enqueue(next);
            }
        }
        Ok(true)
    }

    /// Makes the new segment durable. Returns `None` if no entry is left.
    pub(super) fn finish(mut self) -> Result<Option<Segment>, LogStoreError> {
        self.writer.end_block()?;
        for chunk in &self.newest {
            chunk
                .placed_entries()
                .try_for_each(|each| self.writer.push(&chunk.info.origin, &each))?;
        }
        self.writer.finish()
    }

    fn enqueue(&mut self, block: Box<InputBlock>) {
        let place = self.blocks.partition_point(|other| {
            self.kind == JobKind::Join
                || other.next_chunk().storage_order(block.next_chunk()).is_ge()
        });
        self.blocks.insert(place, block);
    }

    fn merge_chunk(&mut self, block: &mut InputBlock) -> Result<(), LogStoreError> {
        let decoded = match block.decoded.take() {
            Some(decoded) => decoded,
            None => self.decode(&block.unit)?,
        };

        let slot = block.slot;
        let origin = &block.unit.chunks[slot].info.origin;
        let first = decoded.rows.partition_point(|row| row.slot < slot);
        for row in decoded.rows[first..].iter().take_while(|row| row.slot == slot) {
            let placed = decoded.placed(row);
            if self.newest_from.is_some_and(|from| placed.key(origin.source) >= from) {
                let mut entries = EntryBuffer::default();
                entries.push(&placed.entry);
                self.newest.push(HeadChunk::new(origin.clone(), placed.start, entries));
            } else {
                self.writer.push(origin, &placed)?;
            }
        }

        block.slot += 1;
        block.decoded = Some(decoded);
        Ok(())
    }

    fn join_block(&mut self, block: &mut InputBlock) -> Result<(), LogStoreError> {
        let InputBlock { unit, entries, place, following, .. } = block;
        let entries = *entries;
        let intact = unit.chunks.iter().filter(|chunk| chunk.is_intact());
        if intact.map(|chunk| chunk.info.entries).sum::<u64>() != entries {
            let decoded = self.decode(unit)?;
            if decoded.rows.len() as u64 != entries {
                let chunks = &unit.chunks;
                return decoded.rows.iter().try_for_each(|row| {
                    self.writer.push(&chunks[row.slot].info.origin, &decoded.placed(row))
                });
            }
        }

        let UnitData::Block(segment, location) = &unit.data else { return Ok(()) };
        self.writer.end_block()?;
        match segment.read_block(*location, &mut Vec::new()) {
            Ok(block) => {
                let chunks = unit.chunks.iter().map(|chunk| chunk.info.clone()).collect();
                let bytes = block.to_vec();
                match following.filters.copy(*place) {
                    Some(filters) => self.writer.add_block(
                        FilteredBlock { bytes, filters },
                        chunks,
                        location.raw_bytes,
                    ),
                    None => self.writer.copy_block(bytes, chunks, location.raw_bytes),
                }
            }
            Err(error) => self.keep_as_lost(unit, error),
        }
    }

    /// Returns the entries that are not hidden, or none if the block is damaged.
    fn decode(&mut self, unit: &ScanUnit) -> Result<DecodedUnit, LogStoreError> {
        let window = &ScanWindow::new(ALL_TIME);
        let query =
            EntryQuery { window, filter: &LineFilter::default(), content: EntryContent::Full };
        match self.reader.read(unit, query) {
            Ok(decoded) => Ok(decoded),
            Err(error) => self.keep_as_lost(unit, error).map(|()| DecodedUnit::default()),
        }
    }

    /// Lists a damaged block's chunks in the new index. Other errors may pass, so they end the job instead.
    fn keep_as_lost(&mut self, unit: &ScanUnit, error: LogStoreError) -> Result<(), LogStoreError> {
        if !matches!(error, LogStoreError::Damaged { .. }) {
            return Err(error);
        }
        log::error!("compaction leaves out a block: {error}");

        // Without its expired time, the chunk does not call for another rewrite at once.
        let unexpired = |chunk: &SelectedChunk| {
            let mut info: ChunkInfo = chunk.info.clone();
            info.times.min_ns = info.times.min_ns.max(chunk.mask.cutoff_ns);
            info
        };
        let chunks = unit.chunks.iter().map(unexpired).collect();
        self.writer.copy_block(Vec::new(), chunks, 0)
    }
}

/// Returns the first block of each sorted run of blocks.
#[expect(clippy::vec_box, reason = "a merge moves them at every chunk")]
fn first_blocks(
    shared: &SharedState,
    inputs: &[Segment],
    selector: &mut ChunkSelector,
    evicted: Option<&Arc<EvictedStreams>>,
) -> Result<Vec<Box<InputBlock>>, LogStoreError> {
    let mut blocks = Vec::new();
    for segment in inputs {
        let index = shared.indexes.load(segment)?;
        // The last block of a compact segment may have the newest entries of all its streams.
        let end = index.blocks.len();
        let sorted_end =
            end.saturating_sub((segment.summary.encoding == BlockEncoding::Compact).into());
        for places in [0..sorted_end, sorted_end..end] {
            blocks.extend(
                BlockRun {
                    segment: segment.clone(),
                    index: Arc::clone(&index),
                    places,
                    evicted: evicted.cloned(),
                    filters: FilterReader::new(segment, &index),
                }
                .first_block(selector)?,
            );
        }
    }
    Ok(blocks)
}

/// Returns the key at which the inputs' newest entries begin.
fn find_newest(
    shared: &Arc<SharedState>,
    view: &StoreView,
    inputs: &[Segment],
) -> Result<Option<EntryKey>, LogStoreError> {
    let segments = Arc::new(inputs.to_vec());
    let view = StoreView { head: Head::default(), frozen: Vec::new(), segments, ..view.clone() };
    let snapshot = LogSnapshot {
        shared: Arc::clone(shared),
        now_ns: shared.expiry_ns(&view),
        view: Arc::new(view),
    };

    let filter = LineFilter::default();
    let request = ScanRequest { order: ScanOrder::Backward, ..ScanRequest::all(&filter) };
    let mut key = None;
    let mut entries = 0;
    let mut bytes = 0;
    let summary = snapshot.scan(&request, &mut |found| {
        key = Some(found.key());
        entries += 1;
        bytes += found.placed.entry.text.len() + found.placed.entry.metadata.0.len();
        let is_enough = entries >= shared.sizes.newest_entries || bytes >= NEWEST_BYTES_MAX;
        if is_enough { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;

    // If a block could not be read just now, any number of entries may be newer.
    Ok(key.filter(|_| summary.warnings.is_empty()))
}

const NEWEST_BYTES_MAX: usize = 512 << 10;
