//! Copies one section's blocks into a new segment, joined and without deleted samples.
//!
//! A block keeps its times even if all its values are deleted, because the progress of rollups and the start of each
//! level are inferred from those.

use super::bucket::ROLLUP_FIELDS;
use super::level::step_end;
use crate::block::encode::{BlockContent, LEVEL_SEALED, encode_spanning};
use crate::block::{Block, GROUP_COLUMNS, RowTable, Sample, TimedColumn};
use crate::deletion::{DeletedTimes, DeletionList};
use crate::segment::SegmentWriter;
use crate::segment::sample_times::SampleTimes;
use crate::segment::stored_block::StoredBlock;
use crate::state::StoreState;
use crate::{DecodeError, StoreError, TimeRange};
use std::collections::VecDeque;
use std::sync::Arc;
use strobe_wire::schema::{ColumnKind, Labels, STALE, Schema};

/// What the blocks of one source and schema have in common.
pub(super) struct SectionRewrite {
    labels: Arc<Labels>,
    schema: Arc<Schema>,
    step_ms: i64,
    /// One for each series.
    deleted: Vec<DeletedTimes>,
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
        from_ms: i64,
        shared: &StoreState,
    ) -> Result<Self, StoreError> {
        let unknown = || block.corrupt("the names of its series are unknown".to_owned());
        let source = shared.known_source(block.entry.source).ok_or_else(unknown)?;
        let schema = shared.schema_of(&source, block.entry.schema).ok_or_else(unknown)?;
        let labels = Arc::clone(&source.read().labels);
        let deleted = deletions.of_columns(&schema, &labels);
        Ok(Self {
            labels,
            schema,
            step_ms: block.segment.step_ms.into(),
            deleted,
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
            bytes = self.encode(&first, joined, span);
        }

        out.write_block(&self.labels, &self.schema, &bytes)?;
        if let Some(times) = (self.step_ms != 0).then(|| stored.sample_times()).flatten() {
            work +=
                times.columns().iter().map(|column| column.len()).sum::<usize>() / TIMES_PER_WORK;
            out.write_times(&self.remaining_times(&times), usize::MAX)?;
        }
        Ok(work + BLOCK_WORK)
    }

    fn encode(&mut self, first: &Block<'_>, joined: JoinedSamples, span: TimeRange) -> Vec<u8> {
        let kinds = match self.step_ms {
            0 => self.schema.columns.iter().map(|column| column.kind).collect(),
            _ => vec![ColumnKind::Float; first.columns],
        };
        let encode = |content: BlockContent<'_>| {
            encode_spanning(&first.meta, content, &kinds, LEVEL_SEALED, span)
        };
        match joined {
            JoinedSamples::Rows(mut rows) => {
                rows.sort();
                let mut rows = rows.split_off(rows.times.partition_point(|ms| *ms < self.from_ms));
                self.delete_from_rows(&mut rows);
                encode(BlockContent::Rows(&rows))
            }
            JoinedSamples::OwnTimes(columns) => {
                let columns = columns
                    .into_iter()
                    .enumerate()
                    .map(|(at, samples)| self.sorted_column(at, samples));
                encode(BlockContent::OwnTimes(&columns.collect::<Vec<_>>()))
            }
        }
    }

    fn delete_from_rows(&mut self, rows: &mut RowTable) {
        let fields = if self.step_ms == 0 { 1 } else { ROLLUP_FIELDS };
        for (series, deleted) in self.deleted.iter().enumerate().filter(|(_, it)| !it.is_empty()) {
            for row in 0..rows.len() {
                if deleted.contains(rows.times[row], self.step_ms) {
                    (series * fields..(series + 1) * fields)
                        .for_each(|at| self.has_deleted |= rows.unset(row, at));
                }
            }
        }
    }

    fn sorted_column(&mut self, column: usize, mut samples: Vec<Sample<u64>>) -> TimedColumn {
        // Of two samples of one time, queries take the first that is no stale marker.
        samples.sort_by_key(|sample| (sample.time_ms, sample.value == STALE));
        samples.dedup_by_key(|sample| sample.time_ms);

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
        for (column, deleted) in times.columns().iter().zip(&self.deleted) {
            let stays = |time: &i64| !deleted.contains(step_end(*time, self.step_ms), self.step_ms);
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
