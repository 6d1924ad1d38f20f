//! The remote-write samples of one source and one hour that some rollup counts already.
//!
//! A sample that is written again may find the first one's raw segment expired, or land in another section, or
//! the first may have been handed over by another broker. In each case the rollup that has it keeps it, and the
//! repeat is left out.

use super::level::{HOURS, MINUTES};
use super::rollup_input::OpenedBlock;
use crate::block::GROUP_COLUMNS;
use crate::segment::Segment;
use crate::segment::sample_times::SampleTimes;
use crate::segment::stored_block::{BlockSearch, retain_current};
use crate::state::StoreState;
use crate::write::head::SeriesSource;
use crate::write::section::is_remote_schema;
use crate::{StoreError, TimeRange};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use strobe_wire::schema::{Column, STALE, Schema};

/// The times of counted samples, by series.
#[derive(Debug, Default)]
pub(super) struct CountedSamples {
    /// The source and the start of the hour.
    pub(super) window: Option<(u128, i64)>,
    /// By a series' hash and the order of addition. One source may have millions of series in an hour, whose names
    /// would not fit in memory.
    series: BTreeMap<([u64; 2], usize), CountedList>,
    hasher: RandomState,
}

#[derive(Debug)]
struct CountedList {
    /// The section, if this store's own minutes count them.
    section: Option<u64>,
    times: Arc<[i64]>,
}

impl CountedSamples {
    /// Reads the times from the minutes, and from the hours if minutes may have expired.
    pub(super) fn load(
        shared: &StoreState,
        segments: &[Arc<Segment>],
        source: &SeriesSource,
        start_ms: i64,
        minutes_from_ms: i64,
    ) -> Result<Self, StoreError> {
        let mut counted = Self { window: Some((source.id, start_ms)), ..Self::default() };
        let bounds = TimeRange::new(start_ms + 1, start_ms + MINUTES.window_ms);

        for level in [MINUTES, HOURS] {
            if level == HOURS && minutes_from_ms <= bounds.start_ms {
                continue;
            }
            let search = BlockSearch {
                source: source.id,
                schema: None,
                origin: None,
                step_ms: level.step_ms,
                bounds,
            };
            let mut blocks = search.run(segments)?;
            retain_current(&mut blocks, |time| level.window_start(time));

            for block in blocks {
                let Some(schema) = shared.schema_of(source, block.entry.schema) else { continue };
                let Some(times) = block.sample_times() else {
                    if level == HOURS && block.segment.origin == 0 && is_remote_schema(&schema) {
                        counted.add_raw(
                            segments,
                            BlockSearch { schema: Some(block.entry.schema), ..search },
                            &schema,
                        )?;
                    }
                    continue;
                };
                let is_own_minutes = level == MINUTES && block.segment.origin == 0;
                counted.add(is_own_minutes.then_some(block.entry.schema), &schema, &times);
            }
        }
        Ok(counted)
    }

    /// Adds the times of the raw samples that are rolled up, for hours that were too irregular to list them.
    fn add_raw(
        &mut self,
        segments: &[Arc<Segment>],
        hours: BlockSearch,
        schema: &Schema,
    ) -> Result<(), StoreError> {
        let through = MINUTES.through(segments);
        let mut blocks = BlockSearch { step_ms: 0, origin: Some(0), ..hours }.run(segments)?;
        blocks.retain(|block| !block.segment.is_newer_than(through));

        let mut columns = vec![Vec::new(); schema.columns.len()];
        for opened in blocks.iter().filter_map(|block| OpenedBlock::new(block, schema)) {
            for (index, columns) in columns.chunks_mut(GROUP_COLUMNS).enumerate() {
                let mut group = [const { Vec::new() }; GROUP_COLUMNS];
                opened.read_group(index, hours.bounds, &mut group);
                for (times, samples) in columns.iter_mut().zip(group) {
                    times.extend(
                        samples
                            .iter()
                            .filter(|sample| sample.value != STALE)
                            .map(|sample| sample.time_ms),
                    );
                }
            }
        }

        let mut times = SampleTimes::default();
        columns.into_iter().for_each(|column| times.push(column));
        self.add(None, schema, &times);
        Ok(())
    }

    pub(super) fn add(&mut self, section: Option<u64>, schema: &Schema, times: &SampleTimes) {
        for (column, times) in schema.columns.iter().zip(times.columns()) {
            let key = (self.hash(column), self.series.len());
            self.series.insert(key, CountedList { section, times: Arc::clone(times) });
        }
    }

    /// Returns a series' lists of times, without that of a section whose minutes are being computed anew.
    pub(super) fn of_series(&self, column: &Column, recomputed: Option<u64>) -> Vec<&[i64]> {
        if self.series.is_empty() {
            return Vec::new();
        }
        let hash = self.hash(column);
        let lists = self.series.range((hash, 0)..(hash, usize::MAX)).map(|(_, list)| list);
        let stays = |list: &&CountedList| recomputed.is_none() || list.section != recomputed;
        lists.filter(stays).map(|list| &*list.times).collect()
    }

    /// Returns 128 bits with a random key, so that no two series collide.
    fn hash(&self, column: &Column) -> [u64; 2] {
        [0_u8, 1].map(|half| self.hasher.hash_one((half, &column.name, &column.labels)))
    }
}
