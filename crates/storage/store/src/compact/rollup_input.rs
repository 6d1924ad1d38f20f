//! Computes the rollup of one section and one window from blocks.

use super::bucket::{COUNT, LAST, ROLLUP_FIELDS, SUM, decode_step};
use super::counted_samples::CountedSamples;
use super::coverage::FrameCoverage;
use super::level::RollupLevel;
use super::rollup_rows::RollupRows;
use crate::block::{Block, ColumnGroup, GROUP_COLUMNS, RowTable, Sample};
use crate::segment::sample_times::{SampleTimes, latest_in_step};
use crate::segment::stored_block::StoredBlock;
use crate::write::section::is_remote_schema;
use crate::{DecodeError, TimeRange};
use std::collections::BTreeMap;
use strobe_wire::schema::{STALE, Schema};

/// One section's window, and what goes into its rollup.
pub(super) struct RollupInput<'a> {
    pub(super) level: RollupLevel,
    pub(super) start_ms: i64,
    pub(super) schema: &'a Schema,
    pub(super) coverage: &'a FrameCoverage,
    /// Blocks of the finer level, the newest first.
    pub(super) added: Vec<OpenedBlock<'a>>,
    /// Minutes whose sums and counts are subtracted: see [`super::late_minutes`].
    pub(super) replaced: Vec<OpenedBlock<'a>>,
    /// The raw samples to leave out.
    pub(super) counted: &'a CountedSamples,
    /// The section's id, if its existing rollup is not extended but replaced.
    pub(super) recomputed: Option<u64>,
    /// Whether the window is too old for `coverage` to say that a step is not whole.
    pub(super) is_coverage_forgotten: bool,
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
        let Some(newest) = open(0) else { return self.build(None, None, true) };
        if newest.sample_times.is_some() {
            return self.build(Some(&newest), Some(&newest), true);
        }

        // Without times, single repeats cannot be told. But if adding this input to a version gives the next one
        // bit for bit, that one has counted the same input, and is passed over. This undoes earlier repeats too.
        let mut output = None;
        for index in 0..versions.len() {
            let Some(version) = open(index) else { break };
            let again = self.build(Some(&newest), open(index + 1).as_ref(), true);
            if again.rows != self.build(Some(&newest), Some(&version), false).rows {
                break;
            }
            output = Some(again);
        }
        output.unwrap_or_else(|| self.build(Some(&newest), Some(&newest), true))
    }

    /// Returns the rows of `base`, with or without the input. `newest` tells which steps are whole.
    fn build(
        &self,
        newest: Option<&OpenedBlock<'_>>,
        base: Option<&OpenedBlock<'_>>,
        has_input: bool,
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
                if !samples.is_sorted_by(|a, b| a.time_ms < b.time_ms) {
                    samples.sort_by_key(|sample| (sample.time_ms, sample.value == STALE));
                    samples.dedup_by_key(|sample| sample.time_ms);
                }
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
        let columns = self.schema.columns.len() * ROLLUP_FIELDS;
        for index in 0..columns.div_ceil(GROUP_COLUMNS) {
            let mut group = [const { Vec::new() }; GROUP_COLUMNS];
            block.read_group(index, self.bounds(), &mut group);

            for (column, samples) in (index * GROUP_COLUMNS..columns).zip(&group) {
                let series = column / ROLLUP_FIELDS;
                let field = column % ROLLUP_FIELDS;
                for &Sample { time_ms, value: raw } in samples {
                    let bucket = rows.row(series, time_ms, block.step(time_ms));
                    let value = f64::from_bits(raw);
                    match (effect, field) {
                        (RowEffect::Add, LAST) if raw != STALE => {
                            bucket.merge(block.last_sample_ms(series, time_ms), LAST, value);
                        }
                        (RowEffect::Add, _) => bucket.merge(time_ms, field, value),
                        // An infinite sum stays so, whereas subtracting it would give NaN.
                        (RowEffect::Subtract, SUM | COUNT) if value.is_finite() => {
                            bucket.merge(time_ms, field, -value);
                        }
                        (RowEffect::Subtract, _) => {}
                    }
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

        // The steps are in one extra column, which a block of untagged rows does not have.
        let mut steps = BTreeMap::new();
        let last = schema.columns.len() * ROLLUP_FIELDS;
        if is_rollup && block.columns == last + 1 {
            let group = block.group(last / GROUP_COLUMNS)?;
            block.column(&group, last, &times, &valid, &mut |time, raw| {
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

    /// Returns when the last sample of a row was taken, or else the row's time.
    fn last_sample_ms(&self, series: usize, row_ms: i64) -> i64 {
        let times = self.sample_times.as_ref().map_or(&[][..], |times| times.column(series));
        latest_in_step(times, row_ms, self.block.meta.step_ms.into()).unwrap_or(row_ms)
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
