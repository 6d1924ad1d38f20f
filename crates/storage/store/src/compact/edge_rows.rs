//! Computes anew the rollup rows of which a deletion takes only a part, from the raw samples that remain.

use super::bucket::RollupBucket;
use super::level::{HOURS, MINUTES};
use super::rollup_input::OpenedBlock;
use crate::block::keep_first_of_each_time;
use crate::block::{GROUP_COLUMNS, Sample};
use crate::deletion::DeletedTimes;
use crate::segment::Segment;
use crate::segment::stored_block::sort_oldest_first;
use crate::segment::stored_block::{BlockSearch, StoredBlock};
use crate::state::StoreState;
use crate::{StoreError, TimeRange};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use strobe_wire::schema::Schema;

/// The raw samples of one section.
pub(super) struct EdgeSamples {
    source: u128,
    schema_id: u64,
    is_for_hours: bool,
    segments: Arc<Vec<Arc<Segment>>>,
    /// Rows that begin earlier cannot be computed.
    complete_from_ms: i64,
    /// The index of the column group in `steps`.
    group: usize,
    /// By the end of the row.
    steps: BTreeMap<i64, Option<GroupSamples>>,
}

type GroupSamples = [Vec<Sample<u64>>; GROUP_COLUMNS];

impl EdgeSamples {
    /// Takes a rollup block of the section.
    pub(super) fn new(block: &StoredBlock, shared: &StoreState) -> Self {
        // Adopted rollups count samples that their former broker may no longer have had.
        let is_own = block.segment.origin == 0;
        Self {
            source: block.entry.source,
            schema_id: block.entry.schema,
            is_for_hours: block.segment.step_ms == HOURS.step_ms,
            segments: shared.segments(),
            complete_from_ms: if is_own { shared.horizon().raw_ms } else { i64::MAX },
            group: 0,
            steps: BTreeMap::new(),
        }
    }

    /// Returns what remains of a series in `span`. That is nothing if its raw samples cannot tell.
    pub(super) fn remaining_row(
        &mut self,
        schema: &Schema,
        series: usize,
        span: TimeRange,
        deleted: &DeletedTimes,
    ) -> Result<RollupBucket, StoreError> {
        let mut row = RollupBucket::EMPTY;
        if span.start_ms < self.complete_from_ms || deleted.covers(span) {
            return Ok(row);
        }
        if std::mem::replace(&mut self.group, series / GROUP_COLUMNS) != self.group {
            self.steps.clear();
        }

        let mut steps = std::mem::take(&mut self.steps);
        let group = match steps.entry(span.end_ms) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(vacant) => vacant.insert(self.read_group(schema, span)?),
        };
        let samples = group.iter().flat_map(|group| &group[series % GROUP_COLUMNS]);
        for sample in samples.filter(|sample| !deleted.contains(sample.time_ms, 0)) {
            row.add(sample.time_ms, schema.columns[series].kind.value(sample.value));
        }
        self.steps = steps;
        Ok(row)
    }

    fn read_group(
        &self,
        schema: &Schema,
        bounds: TimeRange,
    ) -> Result<Option<GroupSamples>, StoreError> {
        let search = |step_ms| BlockSearch {
            source: self.source,
            schema: Some(self.schema_id),
            origin: Some(0),
            step_ms,
            bounds,
        };

        // Queries add late minutes to the hours, and late samples to both levels.
        let late_minutes = Vec::from_iter(HOURS.unseen_inputs(&self.segments).cloned());
        if self.is_for_hours && !search(MINUTES.step_ms).run(&late_minutes)?.is_empty() {
            return Ok(None);
        }
        let mut blocks = search(0).run(&self.segments)?;
        let through = MINUTES.through(&self.segments);
        blocks.retain(|block| !block.segment.is_newer_than(through));
        sort_oldest_first(&mut blocks);

        let mut group = [const { Vec::new() }; GROUP_COLUMNS];
        for block in blocks.iter().filter_map(|block| OpenedBlock::new(block, schema)) {
            block.read_group(self.group, bounds, &mut group);
        }
        group.iter_mut().for_each(keep_first_of_each_time);
        Ok(Some(group))
    }
}
