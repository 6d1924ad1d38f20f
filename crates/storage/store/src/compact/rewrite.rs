//! Writes segments anew: a day's as one ([`super::merge_plan`]), or one without its deleted samples, or
//! without those that the [size cap](super::size_cap) trims.
//!
//! Raw blocks are joined into longer ones, which compress better. A rollup block stays one window. The new file has
//! the number of its newest input, and a generation after its kind: `raw1-N.seg`.

use super::expired_cuts;
use super::level::{HOURS, MINUTES};
use super::retention::is_base_of_late_rows;
use super::rewrite_blocks::SectionRewrite;
use super::{merge_plan, replaced};
use crate::deletion::DeletionList;
use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::read::segment_view::SegmentSlice;
use crate::segment::stored_block::sort_oldest_first;
use crate::segment::stored_block::{BlockSearch, StoredBlock, retain_current};
use crate::segment::{OpenSegment, RESTORED_CUT_MS, Segment, SegmentWriter, evicted};
use crate::state::StoreState;
use crate::{StoreError, TimeRange};
use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::sync::Arc;
use strobe_journal::{cold, disk, free_bytes};

/// A running rewrite.
#[derive(Debug)]
pub(super) struct RewriteJob {
    inputs: Vec<Arc<Segment>>,
    /// Their indexes, which retention would unload between two steps.
    loaded: Vec<Arc<OpenSegment>>,
    newest: Arc<Segment>,
    deletions: Arc<DeletionList>,
    /// The sources and schemas that are not begun.
    sections: BTreeSet<(u128, u64)>,
    /// What is left of the current section.
    blocks: VecDeque<StoredBlock>,
    has_deleted: bool,
    /// Earlier samples are left out.
    from_ms: i64,
    out: SegmentWriter,
}

/// What a step leaves to do.
#[derive(Debug)]
pub(super) enum RewriteProgress {
    Continues(Box<RewriteJob>),
    /// Another job may be due at once.
    Finished,
    Idle,
}

/// Takes one step of `job`, or looks for the next.
pub(super) fn step(
    job: Option<Box<RewriteJob>>,
    shared: &StoreState,
    now_ms: i64,
    wal_oldest: u64,
) -> Result<RewriteProgress, StoreError> {
    // The file that has failed is left out for a while, so that it does not hold up the others.
    job.map_or_else(|| begin(shared, now_ms), |job| advance(job, shared, wal_oldest)).inspect_err(
        |error| {
            let (path, pause_ms) = match error {
                StoreError::Corrupt { path, .. } => (path, HOURS.window_ms),
                StoreError::Io { path, .. } => (path, RETRY_MS),
                _ => return,
            };
            shared
                .segments()
                .iter()
                .filter(|it| it.path == *path)
                .for_each(|it| it.postpone_rewrite(now_ms + pause_ms));
        },
    )
}

fn advance(
    mut job: Box<RewriteJob>,
    shared: &StoreState,
    wal_oldest: u64,
) -> Result<RewriteProgress, StoreError> {
    let mut written = Ok(false);
    let fetched = cold::without_failure(|| written = job.write_some(shared));
    let failed_in =
        if let Err(StoreError::Corrupt { path, .. }) = &written { path } else { &job.newest.path };
    fetched.map_err(io_error("read", failed_in))?;
    if !written? {
        return Ok(RewriteProgress::Continues(job));
    }

    job.finish(shared, wal_oldest)?;
    replaced::remove_if_unused(shared).map(|()| RewriteProgress::Finished)
}

fn begin(shared: &StoreState, now_ms: i64) -> Result<RewriteProgress, StoreError> {
    if !shared.replaced().segments.is_empty() {
        return Ok(RewriteProgress::Idle);
    }
    let deletions = shared.deletions.list();
    let segments = shared.segments();
    let mut unpurged = segments.iter().filter(|it| deletions.concerns(it)).peekable();
    if unpurged.peek().is_none() {
        shared.deletions.note_purged(&deletions, &segments)?;
    }

    // Late rows may have come since the size cap asked for a trim.
    let is_trim_due = |segment: &&Arc<Segment>| {
        segment.awaits_trim()
            && segment.is_rewritable(now_ms)
            && !is_base_of_late_rows(segment, segment.trim_before_ms(), &segments)
    };
    if let Some(segment) = segments.iter().find(is_trim_due) {
        let job = RewriteJob::new(vec![Arc::clone(segment)], Arc::clone(&deletions), shared)?;
        let job = RewriteJob { from_ms: segment.trim_before_ms(), has_deleted: true, ..job };
        return Ok(RewriteProgress::Continues(Box::new(job)));
    }

    let inputs = match unpurged.find(|it| it.is_rewritable(now_ms)) {
        Some(segment) if !deletions.matches_in(&*segment.loaded()?, segment.step_ms, shared) => {
            segment.note_purged(deletions.revision);
            return Ok(RewriteProgress::Finished);
        }
        Some(segment) => Some(vec![Arc::clone(segment)]),
        None => merge_plan::next(shared, now_ms),
    };
    let Some(inputs) = inputs else { return Ok(RewriteProgress::Idle) };
    RewriteJob::new(inputs, deletions, shared).map(|job| RewriteProgress::Continues(Box::new(job)))
}

/// Returns whether so many more bytes leave the room that ingest needs.
pub(super) fn has_room_to_copy(shared: &StoreState, bytes: u64) -> Result<bool, StoreError> {
    Ok(room_to_copy_bytes(shared)?.is_some_and(|room| bytes <= room))
}

/// Returns how large a copy may be, or `None` if the disk is already below the space that copies leave free.
pub(super) fn room_to_copy_bytes(shared: &StoreState) -> Result<Option<u64>, StoreError> {
    let config = shared.config();
    Ok(free_bytes(&config.dir)?.checked_sub(config.free_bytes_min.saturating_mul(2)))
}

impl RewriteJob {
    fn new(
        inputs: Vec<Arc<Segment>>,
        deletions: Arc<DeletionList>,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let newest = Arc::clone(inputs.iter().max_by_key(|it| it.number).expect("a job has input"));

        if !has_room_to_copy(shared, inputs.iter().map(|segment| segment.bytes).sum())? {
            return Err(io_error("copy", &newest.path)(ErrorKind::StorageFull.into()));
        }

        let mut loaded = Vec::new();
        for segment in &inputs {
            // The copy of a damaged file would look complete.
            let open = segment.loaded()?;
            if let Some(why) = open.damage.first().cloned() {
                return Err(StoreError::Corrupt { path: segment.path.clone(), offset: 0, why });
            }
            loaded.push(open);
        }
        let mut sections = BTreeSet::new();
        sections.extend(loaded.iter().flat_map(|it| it.entries()).map(|it| (it.source, it.schema)));

        let out = SegmentWriter::new(newest.next_generation_path(), newest.step_ms)?;
        Ok(Self {
            inputs,
            loaded,
            newest,
            deletions,
            sections,
            blocks: VecDeque::new(),
            has_deleted: false,
            from_ms: i64::MIN,
            out,
        })
    }

    /// Returns whether all is written.
    fn write_some(&mut self, shared: &StoreState) -> Result<bool, StoreError> {
        let mut work = 0;
        while work < WORK_PER_STEP {
            let Some(first) = self.blocks.front() else {
                let Some((source, schema)) = self.sections.pop_first() else { return Ok(true) };
                self.blocks = self.blocks_of(source, schema, shared)?.into();
                if self.loaded.iter().any(|it| it.file.is_evicted()) {
                    work += ROUND_TRIP_WORK;
                }
                continue;
            };

            let mut section = SectionRewrite::new(
                first,
                &self.deletions,
                self.newest.number,
                self.from_ms,
                shared,
            )?;
            while work < WORK_PER_STEP && !self.blocks.is_empty() {
                work +=
                    section.write_next(&mut self.blocks, self.inputs.len() > 1, &mut self.out)?;
            }
            self.has_deleted |= section.has_deleted;
        }
        Ok(false)
    }

    fn blocks_of(
        &self,
        source: u128,
        schema: u64,
        shared: &StoreState,
    ) -> Result<Vec<StoredBlock>, StoreError> {
        let inputs = self.inputs.iter().zip(&self.loaded);
        let cold = inputs.clone().filter(|(_, loaded)| loaded.file.is_evicted());
        evicted::prefetch(
            shared,
            &Vec::from_iter(cold.map(|(segment, _)| SegmentSlice { segment, bounds: ALWAYS })),
            source,
            &std::iter::once(schema),
        );

        let mut blocks = Vec::new();
        for (segment, loaded) in inputs {
            let entries = loaded.blocks(source, schema, TimeRange::new(self.from_ms, i64::MAX));
            blocks.extend(entries.map(|entry| StoredBlock::new(segment, loaded, *entry)));
        }
        let Segment { step_ms, number, .. } = *self.newest;
        if step_ms == 0 || self.inputs.len() == 1 {
            sort_oldest_first(&mut blocks);
            return Ok(blocks);
        }

        // Under the new number, an outdated rollup of a window would win over the one that has replaced it.
        let span =
            TimeRange::spanning(blocks.iter().map(|it| MINUTES.window_start(it.entry.first_ms)));
        let bounds = TimeRange::new(span.start_ms + 1, span.end_ms + MINUTES.window_ms);
        let is_input =
            |segment: &Arc<Segment>| self.inputs.iter().any(|it| Arc::ptr_eq(it, segment));
        let mut others = shared.segments().to_vec();
        others.retain(|it| it.step_ms == step_ms && it.number < number && !is_input(it));
        blocks.extend(
            BlockSearch { source, schema: Some(schema), origin: Some(0), step_ms, bounds }
                .run(&others)?,
        );

        assert!(step_ms != HOURS.step_ms, "hours are daily files already");
        blocks.sort_by_key(|block| std::cmp::Reverse(block.segment.number));
        retain_current(&mut blocks, |time| MINUTES.window_start(time));
        blocks.retain(|block| is_input(&block.segment));
        blocks.sort_by_key(|block| block.entry.first_ms);
        Ok(blocks)
    }

    fn finish(self, shared: &StoreState, wal_oldest: u64) -> Result<(), StoreError> {
        let Self { inputs, newest, deletions, has_deleted, from_ms, out, .. } = self;
        if inputs.len() == 1 && !has_deleted {
            newest.note_purged(deletions.revision);
            out.discard();
            return Ok(());
        }

        // Meanwhile retention may have taken an input, or late rows may have come to need what a trim leaves out.
        let is_stored =
            |input: &Arc<Segment>| shared.segments().iter().any(|it| Arc::ptr_eq(it, input));
        if !inputs.iter().all(is_stored)
            || is_base_of_late_rows(&newest, from_ms, &shared.segments())
        {
            out.discard();
            return Ok(());
        }

        let dir = shared.config().dir.join(SEGMENTS_DIR);
        inputs.iter().rev().try_for_each(|it| expired_cuts::update(&dir, it.cut, wal_oldest))?;
        replaced::announce(out.path(), &inputs)?;
        let segment = match newest.cut {
            Some(cut) => out.finish(cut.cut_ms, cut.wal_through)?,
            None => {
                let cut_ms = if newest.is_restored { RESTORED_CUT_MS } else { i64::MIN };
                out.finish(cut_ms, inputs.iter().map(|it| it.through).max().unwrap_or(0))?
            }
        };
        segment.note_purged(deletions.revision);

        let path = segment.path.clone();
        if shared.replace_segments(&inputs, segment) {
            shared.replaced().segments = inputs;
            return Ok(());
        }
        disk::remove(&path).map_err(io_error("remove", &path))
    }
}

const ALWAYS: TimeRange = TimeRange::new(i64::MIN, i64::MAX);
/// Samples encoded or bytes copied: some tens of milliseconds.
const WORK_PER_STEP: usize = 1 << 20;
const ROUND_TRIP_WORK: usize = WORK_PER_STEP / 8;
const RETRY_MS: i64 = 150_000;
