//! Copies one section's blocks into a new segment, joined and without deleted samples.
//!
//! A block keeps its times even if all its values are deleted, because the progress of rollups and the start of each
//! level are inferred from those.

use super::bucket::decode_step;
use super::edge_rows::EdgeSamples;
use super::layout::RollupLayout;
use super::level::step_end;
use crate::block::encode::{BlockContent, LEVEL_SEALED, encode_spanning};
use crate::block::keep_first_of_each_time;
use crate::block::{Block, GROUP_COLUMNS, RowTable, Sample, TimedColumn};
use crate::deletion::{DeletedTimes, DeletionList};
use crate::segment::SegmentWriter;
use crate::segment::sample_times::SampleTimes;
use crate::segment::stored_block::StoredBlock;
use crate::state::StoreState;
use crate::{DecodeError, StoreError, TimeRange};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use strobe_wire::schema::{ColumnKind, Labels, Schema};

/// What the blocks of one source and schema have in common.
pub(super) struct SectionRewrite {
    labels: Arc<Labels>,
    schema: Arc<Schema>,
    step_ms: i64,
    /// One for each series.
    deleted: Vec<DeletedTimes>,
    edges: EdgeSamples,
    /// The series and times of the rollup rows that have kept a part of their samples.
    trimmed_rows: BTreeSet<(usize, i64)>,
    pub(super) has_deleted: bool,
    /// Earlier samples are left out. Only a raw block can begin before it.
    from_ms: i64,
}

/// The samples of several blocks, not sorted yet.
enum JoinedSamples {
    Rows(RowTable),
    OwnTimes(Vec<Vec<Sample<u64>>>),
}

impl SectionRewrite {
    pub(super) fn new(
        block: &StoredBlock,
        deletions: &DeletionList,
        newest_number: u64,
        from_ms: i64,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let unknown = || block.corrupt("the names of its series are unknown".to_owned());
        let source = shared.known_source(block.entry.source).ok_or_else(unknown)?;
        let schema = shared.schema_of(&source, block.entry.schema).ok_or_else(unknown)?;
        let labels = source.read().stored_labels();
        let mut deleted = deletions.of_columns(&schema, &source);

        // What a purge has left of a row may outlive its raw samples.
        if block.segment.step_ms != 0 {
            deleted.iter_mut().for_each(|times| times.skip_purged(newest_number));
        }
        Ok(Self {
            labels,
            schema,
            step_ms: block.segment.step_ms.into(),
            deleted,
            edges: EdgeSamples::new(block, shared),
            trimmed_rows: BTreeSet::new(),
            has_deleted: false,
            from_ms,
        })
    }

    /// Writes one block, made of the first of `blocks` and perhaps the next ones. Returns a measure of the work.
    pub(super) fn write_next(
        &mut self,
        blocks: &mut VecDeque<StoredBlock>,
        may_join: bool,
        out: &mut SegmentWriter,
    ) -> Result<usize, StoreError> {
        let Some(stored) = blocks.pop_front() else { return Ok(0) };
        let mut span = TimeRange::new(stored.entry.first_ms, stored.entry.last_ms);
        let joins = may_join && self.step_ms == 0;
        let mut bytes = stored.verified_bytes()?;
        let mut work = bytes.len();

        let is_trimmed = span.start_ms < self.from_ms;
        span.start_ms = span.start_ms.max(self.from_ms);
        if joins || is_trimmed || self.deleted.iter().any(|it| it.overlaps(span, self.step_ms)) {
            let first = stored.open(&bytes)?;
            let mut joined = JoinedSamples::like(&first);
            joined.append(&first).map_err(|why| stored.corrupt(why))?;
            let mut rows = first.rows;

            while let Some(next) = blocks.front().filter(|_| joins) {
                let next_bytes = next.verified_bytes()?;
                let block = next.open(&next_bytes)?;
                let is_alike =
                    (block.has_own_times, block.columns) == (first.has_own_times, first.columns);
                if !is_alike || rows + block.rows > ROWS_MAX.min(SAMPLES_MAX / block.columns.max(1))
                {
                    break;
                }
                joined.append(&block).map_err(|why| next.corrupt(why))?;
                rows += block.rows;
                span = span.widened(block.first_ms, block.last_ms);
                blocks.pop_front();
            }
            work = rows * first.columns;
            bytes = self.encode(&first, joined, span)?;
        }

        out.write_block(&self.labels, &self.schema, &bytes)?;
        if let Some(times) = (self.step_ms != 0).then(|| stored.sample_times()).flatten() {
            work +=
                times.columns().iter().map(|column| column.len()).sum::<usize>() / TIMES_PER_WORK;
            out.write_times(&self.remaining_times(&times), usize::MAX)?;
        }
        Ok(work + BLOCK_WORK)
    }

    fn encode(
        &mut self,
        first: &Block<'_>,
        joined: JoinedSamples,
        span: TimeRange,
    ) -> Result<Vec<u8>, StoreError> {
        let kinds = match self.step_ms {
            0 => self.schema.columns.iter().map(|column| column.kind).collect(),
            _ => vec![ColumnKind::Float; first.columns],
        };
        let encode = |content: BlockContent<'_>| {
            encode_spanning(&first.meta, content, &kinds, LEVEL_SEALED, span)
        };
        Ok(match joined {
            JoinedSamples::Rows(mut rows) => {
                rows.sort();
                let mut rows = rows.split_off(rows.times.partition_point(|ms| *ms < self.from_ms));
                match self.step_ms {
                    0 => self.delete_samples(&mut rows),
                    _ => self.delete_from_rollups(&mut rows)?,
                }
                encode(BlockContent::Rows(&rows))
            }
            JoinedSamples::OwnTimes(columns) => {
                let columns = columns
                    .into_iter()
                    .enumerate()
                    .map(|(at, samples)| self.sorted_column(at, samples));
                encode(BlockContent::OwnTimes(&columns.collect::<Vec<_>>()))
            }
        })
    }

    fn delete_samples(&mut self, rows: &mut RowTable) {
        for (series, deleted) in self.deleted.iter().enumerate().filter(|(_, it)| !it.is_empty()) {
            for row in 0..rows.len() {
                if deleted.contains(rows.times[row], 0) {
                    self.has_deleted |= rows.unset(row, series);
                }
            }
        }
    }

    fn delete_from_rollups(&mut self, rows: &mut RowTable) -> Result<(), StoreError> {
        let layout = RollupLayout::new(self.deleted.len(), rows.columns);
        for (series, deleted) in self.deleted.iter().enumerate().filter(|(_, it)| !it.is_empty()) {
            for row in 0..rows.len() {
                let tag = layout.tags(series).and_then(|column| rows.value(row, column));
                let step_ms = tag.map(|raw| decode_step(f64::from_bits(raw))).filter(|ms| *ms > 0);
                let end_ms = rows.times[row];
                let span = TimeRange::new(end_ms - step_ms.unwrap_or(self.step_ms) + 1, end_ms);
                if !deleted.overlaps(span, 0) {
                    continue;
                }

                let left = self.edges.remaining_row(&self.schema, series, span, deleted)?;
                let course = left.course.with_resets().into_iter().flat_map(|it| it.fields());
                let mut values = left.fields.into_iter().chain(course).filter(|_| left.is_some());
                for column in layout.fields(series).chain(layout.course(series)) {
                    let before = rows.value(row, column);
                    let after = values.next().filter(|_| before.is_some()).map(f64::to_bits);
                    self.has_deleted |= before != after;
                    match after {
                        Some(raw) => rows.set(row, column, raw),
                        None => _ = rows.unset(row, column),
                    }
                }
                if left.is_some() {
                    self.trimmed_rows.insert((series, end_ms));
                }
            }
        }
        Ok(())
    }

    fn sorted_column(&mut self, column: usize, mut samples: Vec<Sample<u64>>) -> TimedColumn {
        keep_first_of_each_time(&mut samples);

        samples.retain(|sample| sample.time_ms >= self.from_ms);

        let count = samples.len();
        samples.retain(|sample| {
            !self.deleted.get(column).is_some_and(|it| it.contains(sample.time_ms, 0))
        });
        self.has_deleted |= samples.len() < count;
        let (times, values) = samples.iter().map(|sample| (sample.time_ms, sample.value)).unzip();
        TimedColumn { times, values }
    }

    /// A time that stayed would make a sample that is written there later count as a repeat.
    fn remaining_times(&self, times: &SampleTimes) -> SampleTimes {
        // Only times that were pushed can be encoded, so they are copied even if none is deleted.
        let mut remaining = SampleTimes::default();
        for (series, (column, deleted)) in times.columns().iter().zip(&self.deleted).enumerate() {
            let stays = |time: &i64| {
                let row = (series, step_end(*time, self.step_ms));
                let step_ms = if self.trimmed_rows.contains(&row) { 0 } else { self.step_ms };
                !deleted.contains(*time, step_ms)
            };
            remaining.push(column.iter().copied().filter(stays).collect());
        }
        remaining
    }
}

impl JoinedSamples {
    fn like(block: &Block<'_>) -> Self {
        match block.has_own_times {
            true => Self::OwnTimes(vec![Vec::new(); block.columns]),
            false => Self::Rows(RowTable::new(block.columns)),
        }
    }

    fn append(&mut self, block: &Block<'_>) -> Result<(), DecodeError> {
        match self {
            Self::Rows(rows) => rows.append(block.rows()?),
            Self::OwnTimes(columns) => {
                for (index, columns) in columns.chunks_mut(GROUP_COLUMNS).enumerate() {
                    let group = block.group(index)?;
                    for (column, samples) in (index * GROUP_COLUMNS..).zip(columns) {
                        let mut push = |time_ms, value| samples.push(Sample { time_ms, value });
                        block.column(&group, column, &[], &[], &mut push)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Eight hours at 15 s. A query decodes a block's whole column, however short its range is.
const ROWS_MAX: usize = 1920;
const SAMPLES_MAX: usize = 1 << 20;
/// What opening and writing a block costs, in samples.
const BLOCK_WORK: usize = 1000;
/// Most series of a block share their times.
const TIMES_PER_WORK: usize = 16;
