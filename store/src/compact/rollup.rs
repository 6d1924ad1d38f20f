//! Computes rollups, the summaries that outlive raw samples.
//!
//! A rollup block has five float columns for each column of the schema (min, max, sum, count, last) and a
//! row for each step. The row at `T` covers the samples in `(T - step, T]`: its last value is what an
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

use super::bucket::{ROLLUP_FIELDS, decode_step};
use super::level::{MergedWindows, RollupLevel, level_of};
use super::rollup_rows::RollupRows;
use crate::block::encode::{BlockContent, LEVEL_SEALED, encode};
use crate::block::{Block, BlockData, BlockMeta, ColumnGroup, GROUP_COLUMNS, RowTable, Sample};
use crate::segment::{FooterEntry, OpenSegment, Segment, SegmentWriter};
use crate::state::StoreState;
use crate::write::head::SeriesSource;
use crate::{StoreError, TimeRange};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use strobe_wire::schema::{ColumnKind, Labels, STALE, Schema};

/// A running rollup of one window, and of the late rows of earlier ones. Call [`Self::step`] until it
/// returns `true`, then [`Self::finish`].
#[derive(Debug)]
pub(crate) struct RollupJob {
    pub(crate) level: RollupLevel,
    pub(crate) start_ms: i64,
    /// From this time on the input level is complete.
    floor_ms: i64,
    /// Input segments with a higher number are in no rollup yet.
    after: u64,
    /// The newest input segment of this job.
    through: u64,
    segments: Arc<Vec<Arc<Segment>>>,
    remaining: Vec<RollupWindow>,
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
        start_ms: i64,
        floor_ms: i64,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let segments = shared.segments();
        let is_own = |segment: &&Arc<Segment>| segment.origin == 0;
        let own: Vec<_> = segments.iter().filter(is_own).collect();
        let of_step = |step: u32| own.iter().filter(move |segment| segment.step_ms == step);
        let after = of_step(level.step_ms).map(|segment| segment.through).max().unwrap_or(0);
        let through =
            of_step(level.input_step_ms).map(|segment| segment.number).max().unwrap_or(after);

        // Rows are late if a new input segment has them in a window before this job's.
        let mut late = BTreeSet::new();
        for segment in
            of_step(level.input_step_ms).filter(|s| after < s.number && s.first_ms <= start_ms)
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
            queue_windows(&source, level, start_ms, &late, &mut remaining);
        }

        // They are popped from the end, which puts the sources into the file in ascending order.
        remaining.reverse();
        let out = SegmentWriter::new(path, level.step_ms)?;
        Ok(Self { level, start_ms, floor_ms, after, through, segments, remaining, out })
    }

    /// The segments that it reads.
    pub(crate) fn inputs(&self) -> Vec<Arc<Segment>> {
        let of_step =
            self.segments.iter().filter(|s| s.origin == 0 && s.step_ms == self.level.input_step_ms);
        of_step.map(Arc::clone).collect()
    }

    /// Rolls up at most `sections` sections. Returns whether all are done.
    pub(crate) fn step(
        &mut self,
        sections: usize,
        shared: &StoreState,
    ) -> Result<bool, StoreError> {
        for _ in 0..sections {
            let Some(work) = self.remaining.pop() else { return Ok(true) };

            // The schema is fetched only now, so that the queue keeps no resting schemas in memory.
            let schema =
                shared.schema_of(&work.source, work.schema).ok_or_else(|| StoreError::Corrupt {
                    path: self.out.path().to_owned(),
                    offset: 0,
                    why: format!("the names of section {:016x} cannot be read back", work.schema),
                })?;

            // A section's span can include a window in which it has no samples.
            let rows = self.roll(&work, &schema)?;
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
        }
        Ok(self.remaining.is_empty())
    }

    pub(crate) fn finish(self) -> Result<Option<Segment>, StoreError> {
        if self.out.is_empty() {
            return Ok(None);
        }
        self.out.finish(i64::MIN, self.through).map(Some)
    }

    fn roll(&self, work: &RollupWindow, schema: &Schema) -> Result<RowTable, StoreError> {
        // The coverage is copied, so that the source is not locked while blocks are read.
        let coverage = work.source.read().coverage.clone();
        let mut output = RollupRows::new(self.level, work.start_ms, schema, &coverage);

        // If retention has removed part of the input, the window cannot be computed anew. Then the existing
        // rollup is the start, and only newer segments are added to it.
        let whole = self.floor_ms <= work.start_ms.saturating_add(1);
        if !whole {
            self.add_blocks(work, schema, self.level.step_ms, 0, &mut output)?;
        }

        let after = if whole { 0 } else { self.after };
        self.add_blocks(work, schema, self.level.input_step_ms, after, &mut output)?;
        Ok(output.finish())
    }

    /// Adds the window's blocks of one step, from the segments with numbers above `after`.
    fn add_blocks(
        &self,
        work: &RollupWindow,
        schema: &Schema,
        step_ms: u32,
        after: u64,
        output: &mut RollupRows,
    ) -> Result<(), StoreError> {
        let bounds = TimeRange::new(work.start_ms + 1, work.start_ms + self.level.window_ms);
        let mut located: Vec<(Arc<OpenSegment>, FooterEntry, &Segment)> = Vec::new();
        let own = self.segments.iter().filter(|segment| segment.origin == 0);
        for segment in own.filter(|s| s.step_ms == step_ms && after < s.number) {
            if !bounds.overlaps(segment.first_ms, segment.last_ms) {
                continue;
            }
            let loaded = segment.loaded()?;
            let entries: Vec<FooterEntry> =
                loaded.blocks(work.source.id, work.schema, bounds).copied().collect();
            located
                .extend(entries.into_iter().map(|entry| (Arc::clone(&loaded), entry, &**segment)));
        }

        // The newest segment goes first: its sample of a time wins, and its rollup replaces older ones.
        located.sort_by_key(|(_, _, segment)| std::cmp::Reverse(segment.number));
        if let Some(level) = level_of(step_ms) {
            let mut windows = MergedWindows::default();
            located
                .retain(|(_, at, _)| windows.insert(work.schema, level.window_start(at.first_ms)));
        }

        let mut blocks = Vec::new();
        for (loaded, entry, segment) in &located {
            // Queries and `check` report a damaged block. It must not keep the others from being rolled up.
            let data = BlockData::File(&loaded.file, entry.offset, entry.length);
            match OpenedBlock::new(data, schema.columns.len()) {
                Ok(block) => blocks.push(block),
                Err(why) => {
                    log::warn!("{} at byte {}: {why}", segment.path.display(), entry.offset);
                }
            }
        }

        // What the input rows cover decides how each step is kept, so that is declared before any value.
        if step_ms != 0 {
            for block in &blocks {
                block.times.iter().for_each(|time| output.declare_row(*time, block.step(*time)));
            }
        }

        // One column group is decoded at a time, which bounds the samples held in memory.
        let columns = schema.columns.len() * if step_ms == 0 { 1 } else { ROLLUP_FIELDS };
        for index in 0..columns.div_ceil(GROUP_COLUMNS) {
            Self::add_group(work.source.id, schema, &blocks, index, bounds, output);
        }
        Ok(())
    }

    fn add_group(
        host: u128,
        schema: &Schema,
        blocks: &[OpenedBlock<'_>],
        index: usize,
        bounds: TimeRange,
        output: &mut RollupRows,
    ) {
        let mut samples: [Vec<Sample<u64>>; GROUP_COLUMNS] = [const { Vec::new() }; GROUP_COLUMNS];
        let mut is_rollup = false;
        // No two rollup blocks have rows of the same time, so the first match is the only one.
        let step_of = |time| blocks.iter().find_map(|b| b.steps.get(&time)).copied().unwrap_or(0);
        for block in blocks {
            is_rollup = block.block.meta.step_ms != 0;
            if let Err(why) = block.group(index, bounds, &mut samples) {
                log::warn!("a block of host {:032x} could only partly be rolled up: {why}", host);
            }
        }

        for (place, samples) in samples.iter_mut().enumerate() {
            let column = index * GROUP_COLUMNS + place;
            let (series, field) = if is_rollup {
                (column / ROLLUP_FIELDS, column % ROLLUP_FIELDS)
            } else {
                (column, 0)
            };
            let Some(definition) = schema.columns.get(series) else { continue };
            let kind = if is_rollup { ColumnKind::Float } else { definition.kind };

            // Blocks may overlap, and a sample that is in two of them must count once.
            if !samples.is_sorted_by(|a, b| a.time_ms < b.time_ms) {
                samples.sort_by_key(|sample| (sample.time_ms, sample.value == STALE));
                samples.dedup_by_key(|sample| sample.time_ms);
            }
            for &Sample { time_ms: time, value: raw } in samples.iter() {
                let value = kind.value(raw);
                if is_rollup {
                    output.row(series, time, step_of(time)).merge(time, field, value);
                } else {
                    output.row(series, time, 1).add(time, value);
                }
            }
        }
    }
}

/// A block and what all its columns share.
struct OpenedBlock<'a> {
    block: Block<'a>,
    times: Vec<i64>,
    valid: Vec<Option<Vec<u8>>>,
    /// For a rollup block, the step that each row covers, by time.
    steps: BTreeMap<i64, i64>,
}

impl<'a> OpenedBlock<'a> {
    fn new(data: BlockData<'a>, columns: usize) -> Result<Self, String> {
        let block = Block::open(data)?;
        let (times, valid) = (block.times()?, block.validity()?);

        // The steps are in one extra column, which a block of untagged rows does not have.
        let mut steps = BTreeMap::new();
        let last = columns * ROLLUP_FIELDS;
        if block.meta.step_ms != 0 && block.columns == last + 1 {
            block.column(
                &block.group(last / GROUP_COLUMNS)?,
                last,
                &times,
                &valid,
                &mut |time, raw| {
                    steps.insert(time, decode_step(f64::from_bits(raw)));
                },
            )?;
        }
        Ok(Self { block, times, valid, steps })
    }

    fn step(&self, time_ms: i64) -> i64 {
        self.steps.get(&time_ms).copied().unwrap_or(0)
    }

    fn group(
        &self,
        index: usize,
        bounds: TimeRange,
        out: &mut [Vec<Sample<u64>>; GROUP_COLUMNS],
    ) -> Result<(), String> {
        if self.block.columns <= index * GROUP_COLUMNS {
            return Ok(());
        }

        let group: ColumnGroup = self.block.group(index)?;
        let columns = index * GROUP_COLUMNS..self.block.columns.min((index + 1) * GROUP_COLUMNS);
        for (column, out) in columns.zip(out) {
            self.block.column(&group, column, &self.times, &self.valid, &mut |time, raw| {
                if bounds.contains(time) {
                    out.push(Sample { time_ms: time, value: raw });
                }
            })?;
        }
        Ok(())
    }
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
            windows.insert(level.window_start(time));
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
    level: RollupLevel,
    start_ms: i64,
    late: &BTreeSet<(u128, u64, i64)>,
    out: &mut Vec<RollupWindow>,
) {
    let state = source.read();
    let in_use = state.sections.iter().map(|(id, section)| (*id, section.span));
    let resting = state.resting.iter().map(|(id, section)| (*id, section.span));

    for (id, span) in in_use.chain(resting) {
        // A window excludes its start: a section that ends exactly there belongs to the previous one.
        let due = span.start_ms <= start_ms + level.window_ms && start_ms < span.end_ms;
        let from = (source.id, id, i64::MIN);
        let late = late.range(from..=(source.id, id, i64::MAX)).map(|late| late.2);
        for start_ms in late.chain(due.then_some(start_ms)) {
            out.push(RollupWindow {
                source: Arc::clone(source),
                labels: Arc::clone(&state.labels),
                schema: id,
                start_ms,
            });
        }
    }
}
