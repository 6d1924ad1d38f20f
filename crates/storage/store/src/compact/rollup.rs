//! Computes rollups, the summaries that outlive raw samples.
//!
//! A rollup block has five float columns for each column of the schema (min, max, sum, count, last) and a
//! row for each step; [`super::layout`] has its other columns. The row at `T` covers the samples in `(T - step, T]`: its last value is what an
//! instant selector finds at `T`, and `n` rows make an exact window. A stale marker counts only as a last
//! value. Minutes are made from raw samples an hour at a time, and hours from minutes a day at a time, from
//! sealed segments only, a few sections per tick.
//!
//! **Coverage.** A row is tagged as whole if this store has all frames of its step. Other samples are kept
//! individually, as another store may have some of them too ([`crate::read::rollup_merge`]).
//!
//! **Late rows.** A rollup segment records the newest segment that it was made from. A block of a newer one
//! is late if it reaches into a window that is rolled up already. The next job rolls up such windows again,
//! and of two rows for one time the newer file's is read. If part of the finer level is gone, the late rows
//! are added to the existing rollup.
//!
//! **Repeats.** A sample counts once, however often it is written: see [`super::counted_samples`] for
//! remote-write, [`super::expired_cuts`] for restarts, and [`super::late_minutes`] for hours.
//!
//! **Adopted segments** come with their rollups ([`crate::segment::handover`]), and are not rolled up
//! again.
//!
//! **Which level answers** depends on the time. Before the [`super::horizon`], which retention raises, raw
//! samples (or minutes) are incomplete and the next level answers. Nothing is removed by age before it is
//! rolled up.
//!
//! Block statistics (min, max, sum, ... of ten minutes) are not used for `*_over_time`: a window
//! rarely holds a whole block, sums would be added in another order than the samples', and a block
//! that overlaps a late one counts samples twice.

use super::counted_samples::CountedSamples;
use super::horizon::RetentionHorizon;
use super::late_minutes::LateMinutes;
use super::level::{MINUTES, RollupLevel};
use super::rollup_input::{OpenedBlock, RollupInput, RollupOutput};
use super::rollup_work::{self, WORK_PER_STEP};
use crate::block::encode::{BlockContent, LEVEL_SEALED, encode};
use crate::block::{Block, BlockData, BlockMeta};
use crate::segment::stored_block::sort_oldest_first;
use crate::segment::stored_block::{BlockSearch, StoredBlock, retain_current};
use crate::segment::{FooterEntry, OpenSegment, RESTORED_CUT_MS, Segment, SegmentWriter};
use crate::state::StoreState;
use crate::write::head::SeriesSource;
use crate::write::section::is_remote_schema;
use crate::{StoreError, TimeRange};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_wire::schema::{ColumnKind, Labels, Schema};

/// A running rollup of one window, and of the late rows of earlier ones. Call [`Self::step`] until it
/// returns `true`, then [`Self::finish`].
#[derive(Debug)]
pub(crate) struct RollupJob {
    pub(crate) level: RollupLevel,
    /// The window that is due, which excludes its start. It has no length if only late rows are rolled up.
    pub(crate) due: TimeRange,
    /// Whether it makes minutes again for all windows of `due`: see [`super::restore`].
    pub(crate) is_restoring: bool,
    pub(super) horizon: RetentionHorizon,
    /// Input segments with a higher number are in no rollup yet.
    after: u64,
    /// The newest input segment of this job.
    through: u64,
    segments: Arc<Vec<Arc<Segment>>>,
    remaining: Vec<RollupWindow>,
    counted: CountedSamples,
    /// What the running step has done: see [`rollup_work`].
    step_work: usize,
    out: SegmentWriter,
}

/// One section's window that waits to be rolled up.
#[derive(Debug)]
struct RollupWindow {
    source: Arc<SeriesSource>,
    labels: Arc<Labels>,
    schema: u64,
    start_ms: i64,
}

impl RollupJob {
    pub(crate) fn new(
        path: PathBuf,
        level: RollupLevel,
        due: TimeRange,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let start_ms = due.start_ms;
        let segments = shared.segments();
        let is_own = |segment: &&Arc<Segment>| segment.origin == 0;
        let own: Vec<_> = segments.iter().filter(is_own).collect();
        let of_step = |step: u32| own.iter().filter(move |segment| segment.step_ms == step);
        let after = level.through(&segments);
        let through =
            of_step(level.input_step_ms).map(|segment| segment.number).max().unwrap_or(after);

        // Rows are late if a new input segment has them in a window before this job's.
        let mut late = BTreeSet::new();
        for segment in of_step(level.input_step_ms)
            .filter(|s| s.is_newer_than(after) && s.first_ms <= start_ms)
        {
            let loaded = segment.loaded()?;
            for entry in loaded.entries().iter().filter(|entry| entry.first_ms <= start_ms) {
                let windows = sampled_windows(level, &loaded, entry).into_iter();
                let before = windows.filter(|window| *window < start_ms);
                late.extend(before.map(|window| (entry.source, entry.schema, window)));
            }
        }

        let mut remaining = Vec::new();
        for source in shared.sources() {
            queue_windows(&source, due, &late, &mut remaining);
        }

        // They are popped from the end, which puts the sources into the file in ascending order.
        remaining.reverse();
        let out = SegmentWriter::new(path, level.step_ms)?;
        let horizon = shared.horizon();
        let counted = CountedSamples::default();
        let is_restoring = false;
        Ok(Self {
            level,
            due,
            is_restoring,
            horizon,
            after,
            through,
            segments,
            remaining,
            counted,
            step_work: 0,
            out,
        })
    }

    /// Returns a job that makes the minutes of several windows again.
    pub(super) fn restoring(
        path: PathBuf,
        windows: TimeRange,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        // Late samples are left to the next ordinary job, which brings them into the hours too.
        let mut segments = shared.segments().to_vec();
        let through = MINUTES.through(&segments);
        segments.retain(|segment| segment.step_ms != 0 || !segment.is_newer_than(through));

        let mut remaining = Vec::new();
        for source in shared.sources() {
            let starts =
                std::iter::successors(Some(windows.start_ms), |ms| Some(ms + MINUTES.window_ms));
            for start_ms in starts.take_while(|start_ms| *start_ms < windows.end_ms) {
                let window = TimeRange::new(start_ms, start_ms + MINUTES.window_ms);
                queue_windows(&source, window, &BTreeSet::new(), &mut remaining);
            }
        }
        remaining.reverse();

        Ok(Self {
            level: MINUTES,
            due: windows,
            is_restoring: true,
            horizon: shared.horizon(),
            after: through,
            through,
            segments: Arc::new(segments),
            remaining,
            counted: CountedSamples::default(),
            step_work: 0,
            out: SegmentWriter::new(path, MINUTES.step_ms)?,
        })
    }

    /// The segments that it reads.
    pub(crate) fn inputs(&self) -> Vec<Arc<Segment>> {
        let of_step =
            self.segments.iter().filter(|s| s.origin == 0 && s.step_ms == self.level.input_step_ms);
        of_step.map(Arc::clone).collect()
    }

    /// Rolls up some sections. Returns whether all are done.
    pub(crate) fn step(&mut self, shared: &StoreState) -> Result<bool, StoreError> {
        self.step_work = 0;
        while self.step_work < WORK_PER_STEP {
            let Some(work) = self.remaining.pop() else { return Ok(true) };

            // The schema is fetched only now, so that the queue keeps no idle schemas in memory.
            let schema =
                shared.schema_of(&work.source, work.schema).ok_or_else(|| StoreError::Corrupt {
                    path: self.out.path().to_owned(),
                    offset: 0,
                    why: format!("the names of section {:016x} cannot be read back", work.schema),
                })?;

            // A section's span can include a window in which it has no samples.
            let RollupOutput { rows, times } = self.roll(&work, &schema, shared)?;
            if rows.len() == 0 {
                continue;
            }

            let meta = BlockMeta {
                source: work.source.id,
                schema: work.schema,
                step_ms: self.level.step_ms,
            };
            let kinds = vec![ColumnKind::Float; rows.columns];
            let bytes = encode(&meta, BlockContent::Rows(&rows), &kinds, LEVEL_SEALED);
            self.out.write_block(&work.labels, &schema, &bytes)?;

            if times.is_empty() {
                continue;
            }
            if self.level == MINUTES {
                self.counted.add(Some(work.schema), &schema, &times);
                self.out.write_times(&times, usize::MAX)?;
            } else {
                // A day of irregular times could take many times the space of its 24 rows, for years.
                self.out.write_times(&times, bytes.len().max(HOUR_TIMES_BYTES))?;
            }
        }
        Ok(self.remaining.is_empty())
    }

    pub(crate) fn finish(self) -> Result<Option<Segment>, StoreError> {
        if self.out.is_empty() {
            self.out.discard();
            return Ok(None);
        }
        let cut_ms = if self.is_restoring { RESTORED_CUT_MS } else { i64::MIN };
        self.out.finish(cut_ms, self.through).map(Some)
    }

    fn roll(
        &mut self,
        work: &RollupWindow,
        schema: &Schema,
        shared: &StoreState,
    ) -> Result<RollupOutput, StoreError> {
        let level = self.level;
        let start_ms = work.start_ms;
        let is_other_window = self.counted.window != Some((work.source.id, start_ms));
        if level == MINUTES && is_remote_schema(schema) && is_other_window {
            // Restored minutes are meant to have the samples that the hours count.
            let minutes_ms = if self.is_restoring { i64::MIN } else { self.horizon.minutes_ms };
            self.counted =
                CountedSamples::load(shared, &self.segments, &work.source, start_ms, minutes_ms)?;
        }

        // If retention has removed part of the input, the window cannot be computed anew. Then the existing
        // rollup is the start, and only what is new is added to it.
        let is_whole = self.is_whole(start_ms);
        let versions = if is_whole { Vec::new() } else { self.own_blocks(work, level.step_ms)? };
        let mut added = self.own_blocks(work, level.input_step_ms)?;
        self.step_work += rollup_work::of_section(schema.columns.len(), &added, &versions);

        let mut replaced = Vec::new();
        if level == MINUTES {
            added.retain(|block| is_whole || self.after < block.segment.number);
            sort_oldest_first(&mut added);
        } else if is_whole {
            retain_current(&mut added, |time| MINUTES.window_start(time));
        } else {
            LateMinutes { added, replaced } = LateMinutes::among(added, self.after);
        }

        // The coverage is copied, so that the source is not locked while blocks are read.
        let coverage = work.source.read().coverage.clone();
        let input = RollupInput {
            level,
            start_ms,
            schema,
            coverage: &coverage,
            added: added.iter().filter_map(|block| OpenedBlock::new(block, schema)).collect(),
            replaced: replaced.iter().filter_map(|block| OpenedBlock::new(block, schema)).collect(),
            counted: &self.counted,
            recomputed: is_whole.then_some(work.schema),
            is_coverage_forgotten: self.is_restoring,
            keeps_resets: !shared.spare.has_older_peers.load(Ordering::Relaxed),
        };
        Ok(input.roll(&versions))
    }

    /// Returns whether a window is computed anew from all its input.
    fn is_whole(&self, start_ms: i64) -> bool {
        let RetentionHorizon { raw_ms, minutes_ms } = self.horizon;
        let floor_ms = match self.level {
            // Where minutes have expired, the hours have the samples, and new minutes must not repeat them.
            MINUTES if start_ms < self.due.start_ms => raw_ms.max(minutes_ms),
            MINUTES => raw_ms,
            _ => minutes_ms,
        };
        floor_ms <= start_ms.saturating_add(1)
    }

    /// Returns the window's blocks of one step that were not adopted, the newest first.
    fn own_blocks(
        &self,
        work: &RollupWindow,
        step_ms: u32,
    ) -> Result<Vec<StoredBlock>, StoreError> {
        let bounds = TimeRange::new(work.start_ms + 1, work.start_ms + self.level.window_ms);
        let search = BlockSearch {
            source: work.source.id,
            schema: Some(work.schema),
            origin: Some(0),
            step_ms,
            bounds,
        };
        search.run(&self.segments)
    }
}

/// Returns the first of these windows that has input, or else their end.
///
/// A job takes a few ticks even if it is empty. After weeks without samples, new ones would wait that long for their
/// rollups, and again after each restart.
pub(super) fn skip_empty_windows(
    shared: &StoreState,
    level: RollupLevel,
    windows_ms: std::ops::Range<i64>,
) -> i64 {
    let start_ms = windows_ms.start;
    let mut first_ms = windows_ms.end.max(start_ms);
    let segments = shared.segments();
    for segment in segments
        .iter()
        .filter(|it| it.origin == 0 && it.step_ms == level.input_step_ms && it.last_ms > start_ms)
    {
        if segment.first_ms > start_ms || first_ms == start_ms {
            first_ms = first_ms.min(level.window_start(segment.first_ms)).max(start_ms);
            continue;
        }
        // The job reports a segment that cannot be read.
        let Ok(loaded) = segment.loaded() else { return start_ms };
        for entry in loaded.entries().iter().filter(|entry| entry.last_ms > start_ms) {
            let windows = sampled_windows(level, &loaded, entry).into_iter();
            first_ms = windows.filter(|&window_ms| window_ms >= start_ms).fold(first_ms, i64::min);
            if first_ms == start_ms {
                return start_ms;
            }
        }
    }
    first_ms
}

/// Returns the windows in which a block has samples.
fn sampled_windows(level: RollupLevel, loaded: &OpenSegment, entry: &FooterEntry) -> BTreeSet<i64> {
    let (first, last) = (level.window_start(entry.first_ms), level.window_start(entry.last_ms));
    let mut windows = BTreeSet::from([first, last]);
    if last - first <= level.window_ms {
        return windows;
    }

    // A block of imported history may span years with few samples, so its times are read.
    let data = BlockData::File(&loaded.file, entry.offset, entry.length);
    let read = Block::open(data).and_then(|block| {
        block.each_time(&mut |time| {
            // The entry ends before a stray marker.
            windows.insert(level.window_start(time.min(entry.last_ms)));
        })
    });
    if let Err(why) = read {
        log::warn!("a block of host {:032x} could only partly be rolled up: {why}", entry.source);
    }
    windows
}

/// Queues a source's windows: the one that is due, and those with late rows.
fn queue_windows(
    source: &Arc<SeriesSource>,
    due: TimeRange,
    late: &BTreeSet<(u128, u64, i64)>,
    out: &mut Vec<RollupWindow>,
) {
    let state = source.read();
    let in_use = state.sections.iter().map(|(id, section)| (*id, section.span));
    let idle = state.idle.iter().map(|(id, section)| (*id, section.span));

    let first = out.len();
    for (id, span) in in_use.chain(idle) {
        // A window excludes its start: a section that ends exactly there belongs to the previous one.
        let is_due =
            due.start_ms < due.end_ms && span.start_ms <= due.end_ms && due.start_ms < span.end_ms;
        let from = (source.id, id, i64::MIN);
        let late = late.range(from..=(source.id, id, i64::MAX)).map(|late| late.2);
        for start_ms in late.chain(is_due.then_some(due.start_ms)) {
            out.push(RollupWindow {
                source: Arc::clone(source),
                labels: state.stored_labels(),
                schema: id,
                start_ms,
            });
        }
    }

    // The sections of one window follow each other, as they share what is counted already.
    out[first..].sort_by_key(|window| window.start_ms);
}

/// The sample times of a day may take this much, or as much as its block.
const HOUR_TIMES_BYTES: usize = 2 << 10;
