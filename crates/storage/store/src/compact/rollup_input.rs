//! Computes the rollup of one section and one window from blocks.

use super::bucket::{LAST, ROLLUP_FIELDS, RollupBucket, decode_step};
use super::counted_samples::CountedSamples;
use super::course::{COURSE_FIELDS, CounterCourse};
use super::coverage::FrameCoverage;
use super::layout::RollupLayout;
use super::level::RollupLevel;
use super::rollup_rows::RollupRows;
use crate::block::keep_first_of_each_time;
use crate::block::{Block, ColumnGroup, GROUP_COLUMNS, RowTable, Sample};
use crate::segment::sample_times::{SampleTimes, latest_in_step};
use crate::segment::stored_block::StoredBlock;
use crate::write::section::is_remote_schema;
use crate::{DecodeError, TimeRange};
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_wire::schema::{STALE, Schema};

/// One section's window, and what goes into its rollup.
pub(super) struct RollupInput<'a> {
    pub(super) level: RollupLevel,
    pub(super) start_ms: i64,
    pub(super) schema: &'a Schema,
    pub(super) coverage: &'a FrameCoverage,
    /// Blocks of the finer level: raw ones the oldest first, and minutes the newest first.
    pub(super) added: Vec<OpenedBlock<'a>>,
    /// Minutes whose sums and counts are subtracted: see [`super::late_minutes`].
    pub(super) replaced: Vec<OpenedBlock<'a>>,
    /// The raw samples to leave out.
    pub(super) counted: &'a CountedSamples,
    /// The section's id, if its existing rollup is not extended but replaced.
    pub(super) recomputed: Option<u64>,
    /// Whether the window is too old for `coverage` to say that a step is not whole.
    pub(super) is_coverage_forgotten: bool,
    /// Whether every broker can read the resets of counters.
    pub(super) keeps_resets: bool,
}

/// The content of a rollup block.
pub(super) struct RollupOutput {
    pub(super) rows: RowTable,
    pub(super) times: SampleTimes,
}

/// A block and what all its columns share.
pub(super) struct OpenedBlock<'a> {
    block: Block<'a>,
    times: Vec<i64>,
    valid: Vec<Option<Vec<u8>>>,
    /// For a rollup block, the step that each row covers, by time.
    steps: BTreeMap<i64, i64>,
    sample_times: Option<SampleTimes>,
}

/// Reads a block's columns in their order, with one group in memory.
struct ColumnCursor<'a> {
    block: &'a OpenedBlock<'a>,
    bounds: TimeRange,
    index: Option<usize>,
    group: [Vec<Sample<u64>>; GROUP_COLUMNS],
}

/// Whether a rollup block's rows are added or taken back.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RowEffect {
    Add,
    Subtract,
}

impl RollupInput<'_> {
    /// Adds the input to the existing rollup. `versions` are the window's rollups so far, the newest first, or
    /// none if the input is complete.
    pub(super) fn roll(&self, versions: &[StoredBlock]) -> RollupOutput {
        let open = |index: usize| OpenedBlock::new(versions.get(index)?, self.schema);
        let Some(newest) = open(0) else { return self.build(None, None, true, self.keeps_resets) };

        // Without times, single repeats cannot be told. But if adding this input to a version gives the next one
        // bit for bit, that one has counted the same input, and is passed over. This undoes earlier repeats too.
        let fields_of = |base: Option<OpenedBlock<'_>>, has_input| {
            self.build(Some(&newest), base.as_ref(), has_input, false).rows
        };
        let mut base = 0;
        while newest.sample_times.is_none()
            && let Some(version) = open(base)
            && fields_of(open(base + 1), true) == fields_of(Some(version), false)
        {
            base += 1;
        }
        self.build(Some(&newest), open(base).as_ref(), true, self.keeps_resets)
    }

    /// Returns the rows of `base`, with or without the input. `newest` tells which steps are whole.
    fn build(
        &self,
        newest: Option<&OpenedBlock<'_>>,
        base: Option<&OpenedBlock<'_>>,
        has_input: bool,
        keeps_resets: bool,
    ) -> RollupOutput {
        let mut rows = RollupRows::new(self.level, self.start_ms, self.schema, self.coverage);
        let is_raw = self.level.input_step_ms == 0;
        let finer = self.added.iter().filter(|_| !is_raw);

        // What the input rows cover decides how each step is kept, so that is declared before any value.
        let mut declare = |block: &OpenedBlock<'_>| {
            block.times.iter().for_each(|time| rows.declare_row(*time, block.step(*time)));
        };
        newest.into_iter().for_each(&mut declare);
        finer.clone().for_each(&mut declare);
        if self.is_coverage_forgotten {
            rows.untag_finer_steps();
        }
        if !keeps_resets {
            rows.omit_resets();
        }

        base.into_iter().for_each(|block| self.merge_rows(block, RowEffect::Add, &mut rows));
        let mut raw_times = SampleTimes::default();
        if has_input && is_raw {
            raw_times = self.add_samples(&mut rows);
        } else if has_input {
            for (blocks, effect) in
                [(&self.replaced, RowEffect::Subtract), (&self.added, RowEffect::Add)]
            {
                blocks.iter().rev().for_each(|block| self.merge_rows(block, effect, &mut rows));
            }
        }

        let mut parts = vec![&raw_times];
        parts.extend(base.and_then(|block| block.sample_times.as_ref()));
        parts.extend(finer.filter_map(|block| block.sample_times.as_ref()));
        let mut times = SampleTimes::default();
        for column in (0..self.schema.columns.len()).filter(|_| is_remote_schema(self.schema)) {
            times.push(parts.iter().flat_map(|part| part.column(column)).copied().collect());
        }
        RollupOutput { rows: rows.finish(), times }
    }

    /// Adds the raw samples that no rollup counts yet. Returns their times, if they came by remote-write.
    fn add_samples(&self, rows: &mut RollupRows) -> SampleTimes {
        let mut times = SampleTimes::default();
        let is_remote = is_remote_schema(self.schema);

        // One column group is decoded at a time, which bounds the samples held in memory.
        for (index, columns) in self.schema.columns.chunks(GROUP_COLUMNS).enumerate() {
            let mut group = [const { Vec::new() }; GROUP_COLUMNS];
            self.added.iter().for_each(|block| block.read_group(index, self.bounds(), &mut group));

            for (place, (column, samples)) in columns.iter().zip(&mut group).enumerate() {
                // Blocks may overlap, and a sample that is in two of them must count once.
                keep_first_of_each_time(samples);
                if is_remote {
                    for counted in self.counted.of_series(column, self.recomputed) {
                        samples.retain(|sample| counted.binary_search(&sample.time_ms).is_err());
                    }
                    let values = samples.iter().filter(|sample| sample.value != STALE);
                    times.push(values.map(|sample| sample.time_ms).collect());
                }

                let series = index * GROUP_COLUMNS + place;
                for &Sample { time_ms, value } in samples.iter() {
                    rows.row(series, time_ms, 1).add(time_ms, column.kind.value(value));
                }
            }
        }
        times
    }

    fn merge_rows(&self, block: &OpenedBlock<'_>, effect: RowEffect, rows: &mut RollupRows) {
        let layout = RollupLayout::new(self.schema.columns.len(), block.block.columns);
        let [mut fields, mut courses] = [(); 2].map(|()| ColumnCursor::new(block, self.bounds()));
        for series in 0..self.schema.columns.len() {
            let mut stored_courses = courses.rows::<COURSE_FIELDS>(layout.course(series));
            for (time_ms, values) in fields.rows::<ROLLUP_FIELDS>(layout.fields(series)) {
                let step_ms = block.step(time_ms);
                let span = block.sample_span(series, time_ms);
                let last_ms = if values[LAST].to_bits() == STALE { time_ms } else { span.end_ms };

                let mut row = RollupBucket::EMPTY;
                for (field, value) in values.into_iter().enumerate() {
                    row.merge(last_ms, field, value);
                }
                let course = stored_courses.remove(&time_ms).map(CounterCourse::from_fields);
                row.set_course(course, span);

                let bucket = rows.row(series, time_ms, step_ms);
                match effect {
                    RowEffect::Add => bucket.absorb(last_ms, &row),
                    RowEffect::Subtract => bucket.subtract(&row),
                }
            }
        }
    }

    fn bounds(&self) -> TimeRange {
        TimeRange::new(self.start_ms + 1, self.start_ms + self.level.window_ms)
    }
}

impl<'a> OpenedBlock<'a> {
    /// Returns `None` for a damaged block. Queries and `check` report it, and it must not keep the others from
    /// being rolled up.
    pub(super) fn new(stored: &'a StoredBlock, schema: &Schema) -> Option<Self> {
        let opened = Self::open(stored, schema).inspect_err(|why| {
            log::warn!("{} at byte {}: {why}", stored.segment.path.display(), stored.entry.offset);
        });
        opened.ok()
    }

    fn open(stored: &'a StoredBlock, schema: &Schema) -> Result<Self, DecodeError> {
        let block = Block::open(stored.data())?;
        let (times, valid) = (block.times()?, block.validity()?);
        let is_rollup = block.meta.step_ms != 0;

        let mut steps = BTreeMap::new();
        let tags = RollupLayout::new(schema.columns.len(), block.columns).tags(0);
        if let Some(tags) = tags.filter(|_| is_rollup) {
            let group = block.group(tags / GROUP_COLUMNS)?;
            block.column(&group, tags, &times, &valid, &mut |time, raw| {
                steps.insert(time, decode_step(f64::from_bits(raw)));
            })?;
        }

        let has_times = is_rollup && is_remote_schema(schema);
        let sample_times = has_times.then(|| stored.sample_times()).flatten();
        Ok(Self { block, times, valid, steps, sample_times })
    }

    fn step(&self, time_ms: i64) -> i64 {
        self.steps.get(&time_ms).copied().unwrap_or(0)
    }

    /// Returns when the first and the last sample of a row were taken, or else the bounds of its step.
    fn sample_span(&self, series: usize, row_ms: i64) -> TimeRange {
        let block_step_ms = i64::from(self.block.meta.step_ms);
        let step_ms = Some(self.step(row_ms)).filter(|ms| *ms > 0).unwrap_or(block_step_ms);
        let start_ms = row_ms - step_ms + 1;

        let times = self.sample_times.as_ref().map_or(&[][..], |times| times.column(series));
        let Some(last_ms) = latest_in_step(times, row_ms, block_step_ms) else {
            return TimeRange::new(start_ms, row_ms);
        };
        let first_ms = times.get(times.partition_point(|ms| *ms < start_ms));
        TimeRange::new(first_ms.map_or(last_ms, |ms| last_ms.min(*ms)), last_ms)
    }

    /// Appends the samples of a column group, as far as they can be read.
    pub(super) fn read_group(
        &self,
        index: usize,
        bounds: TimeRange,
        out: &mut [Vec<Sample<u64>>; GROUP_COLUMNS],
    ) {
        let columns = index * GROUP_COLUMNS..self.block.columns.min((index + 1) * GROUP_COLUMNS);
        if columns.is_empty() {
            return;
        }

        let read = self.block.group(index).and_then(|group: ColumnGroup| {
            columns.zip(out).try_for_each(|(column, out)| {
                self.block.column(
                    &group,
                    column,
                    &self.times,
                    &self.valid,
                    &mut |time_ms, value| {
                        if bounds.contains(time_ms) {
                            out.push(Sample { time_ms, value });
                        }
                    },
                )
            })
        });
        if let Err(why) = read {
            let host = self.block.meta.source;
            log::warn!("a block of host {host:032x} could only partly be rolled up: {why}");
        }
    }
}

impl<'a> ColumnCursor<'a> {
    fn new(block: &'a OpenedBlock<'a>, bounds: TimeRange) -> Self {
        Self { block, bounds, index: None, group: [const { Vec::new() }; GROUP_COLUMNS] }
    }

    /// Returns the rows that have a value in all of `columns`, by time. Those must follow the ones read before.
    fn rows<const WIDTH: usize>(&mut self, columns: Range<usize>) -> BTreeMap<i64, [f64; WIDTH]> {
        let columns: Vec<_> = columns.map(|column| self.take(column)).collect();
        let row_of = |at: usize, time_ms: i64| {
            let mut values = [0.0; WIDTH];
            for (value, column) in values.iter_mut().zip(&columns) {
                *value = f64::from_bits(column.get(at).filter(|it| it.time_ms == time_ms)?.value);
            }
            Some((time_ms, values))
        };
        let first = columns.first().into_iter().flatten();
        first.enumerate().filter_map(|(at, sample)| row_of(at, sample.time_ms)).collect()
    }

    fn take(&mut self, column: usize) -> Vec<Sample<u64>> {
        let index = column / GROUP_COLUMNS;
        if self.index.replace(index) != Some(index) {
            self.group.iter_mut().for_each(Vec::clear);
            self.block.read_group(index, self.bounds, &mut self.group);
        }
        std::mem::take(&mut self.group[column % GROUP_COLUMNS])
    }
}
