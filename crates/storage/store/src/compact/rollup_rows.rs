//! Accumulates the rollup rows of one section in one window.

use super::bucket::{RollupBucket, encode_step};
use super::course::is_counter;
use super::coverage::FrameCoverage;
use super::layout::RollupLayout;
use super::level::RollupLevel;
use crate::block::{ROWS_MAX, RowTable};
use crate::write::section::is_remote_schema;
use std::collections::BTreeMap;
use strobe_wire::schema::Schema;

/// What becomes of the samples of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StepTreatment {
    /// One row, tagged as whole: this store has all frames of the step.
    Whole,
    /// The input is kept as it is, since another store may have some of it too.
    Finer,
    /// One untagged row.
    Plain,
}

/// The rows being built. Call [`Self::declare_row`], then [`Self::row`], and last [`Self::finish`].
#[derive(Debug)]
pub(crate) struct RollupRows {
    level: RollupLevel,
    start_ms: i64,
    columns: usize,
    /// For each column, whether its resets are stored.
    counters: Vec<bool>,
    treatments: Vec<StepTreatment>,
    /// One bucket for each step and column, step by step.
    coarse: Vec<RollupBucket>,
    /// The input that is kept as it is, by time: the step that it covers, and its columns.
    finer: BTreeMap<i64, (i64, Vec<RollupBucket>)>,
    /// Absorbs input that lies outside the window.
    discarded: RollupBucket,
}

impl RollupRows {
    pub(crate) fn new(
        level: RollupLevel,
        start_ms: i64,
        schema: &Schema,
        coverage: &FrameCoverage,
    ) -> Self {
        let step = i64::from(level.step_ms);
        let treatments = (1..=level.window_ms / step).map(|n| {
            match coverage.is_whole(start_ms + n * step, step) {
                // Remote-write has no sequence numbers, and so no coverage.
                _ if is_remote_schema(schema) => StepTreatment::Plain,
                true => StepTreatment::Whole,
                false => StepTreatment::Finer,
            }
        });
        let treatments: Vec<StepTreatment> = treatments.collect();

        let columns = schema.columns.len();
        let coarse = vec![RollupBucket::EMPTY; columns * treatments.len()];
        let (finer, discarded) = (BTreeMap::new(), RollupBucket::EMPTY);
        let counters = schema.columns.iter().map(is_counter).collect();
        Self { level, start_ms, columns, counters, treatments, coarse, finer, discarded }
    }

    /// Has the rows written as version 0.1.3 reads them.
    pub(crate) fn omit_resets(&mut self) {
        self.counters.fill(false);
    }

    /// Declares an input row that covers `step_ms`, or 0 if it is untagged. Call it before adding its
    /// values.
    pub(crate) fn declare_row(&mut self, time_ms: i64, step_ms: i64) {
        let step = self.step_index(time_ms);
        let Some(treatment) = self.treatments.get_mut(step) else { return };

        // An existing whole row stays whole even if its coverage has been forgotten. An untagged row cannot
        // be deduplicated, so nothing is gained by keeping its step in finer form.
        *treatment = match *treatment {
            _ if i64::from(self.level.step_ms) <= step_ms => StepTreatment::Whole,
            StepTreatment::Finer if step_ms == 0 => StepTreatment::Plain,
            treatment => treatment,
        };
    }

    /// Has each step that is not known to be whole summed up into one untagged row.
    pub(crate) fn untag_finer_steps(&mut self) {
        let finer =
            self.treatments.iter_mut().filter(|treatment| **treatment == StepTreatment::Finer);
        finer.for_each(|treatment| *treatment = StepTreatment::Plain);
    }

    /// Returns the bucket for a sample, or for an input row that covers `step_ms`.
    pub(crate) fn row(&mut self, column: usize, time_ms: i64, step_ms: i64) -> &mut RollupBucket {
        let step = self.step_index(time_ms);
        let columns = self.columns;
        match self.treatments.get(step) {
            Some(StepTreatment::Finer) => {
                let new = || (step_ms, vec![RollupBucket::EMPTY; columns]);
                let row = self.finer.entry(time_ms).or_insert_with(new);
                row.0 = row.0.max(step_ms);
                row.1.get_mut(column)
            }
            Some(_) => self.coarse.get_mut(step * columns + column),
            None => None,
        }
        .unwrap_or(&mut self.discarded)
    }

    /// Returns the index of a time's step. It is out of range for a time outside the window.
    fn step_index(&self, time_ms: i64) -> usize {
        let step = (time_ms - 1 - self.start_ms).div_euclid(i64::from(self.level.step_ms));
        usize::try_from(step).unwrap_or(usize::MAX)
    }

    /// Returns all rows, as [`RollupLayout`] arranges them.
    pub(crate) fn finish(mut self) -> RowTable {
        // If the finer rows do not fit into a block, they are summed up into untagged rows.
        if ROWS_MAX < self.finer.len() + self.treatments.len() {
            self.untag_finer_steps();
        }

        // A step's treatment may have changed after finer rows were kept for it.
        for (time, (step_ms, mut row)) in std::mem::take(&mut self.finer) {
            if step_ms == 1 {
                row.iter_mut().for_each(RollupBucket::count_once);
            }
            let step = self.step_index(time);
            if self.treatments.get(step) == Some(&StepTreatment::Finer) {
                self.finer.insert(time, (step_ms, row));
                continue;
            }
            let own = self.coarse.iter_mut().skip(step * self.columns);
            row.iter()
                .zip(own)
                .filter(|(row, _)| row.is_some())
                .for_each(|(r, o)| o.absorb(time, r));
        }

        let has_tags = self.treatments.iter().any(|treatment| *treatment != StepTreatment::Plain);
        let mut all: BTreeMap<i64, (i64, &[RollupBucket])> = BTreeMap::new();
        for (time, (step_ms, row)) in &self.finer {
            all.insert(*time, (*step_ms, row));
        }
        let level_ms = i64::from(self.level.step_ms);
        let mut end = self.start_ms;
        for (row, treatment) in self.coarse.chunks(self.columns.max(1)).zip(&self.treatments) {
            end += level_ms;
            if row.iter().any(RollupBucket::is_some) {
                all.insert(
                    end,
                    (if *treatment == StepTreatment::Whole { level_ms } else { 0 }, row),
                );
            }
        }

        let course_of = |series: usize, bucket: &RollupBucket| {
            self.counters[series].then(|| bucket.course.with_resets()).flatten()
        };
        let mut buckets = all.values().flat_map(|(_, row)| row.iter().enumerate());
        let has_courses = buckets.any(|(series, bucket)| course_of(series, bucket).is_some());
        let layout = RollupLayout::stored(self.columns, has_tags, has_courses);

        let mut rows = RowTable::blank(layout.column_count(), all.keys().copied().collect());
        for (at, (step_ms, row)) in all.into_values().enumerate() {
            for (series, bucket) in row.iter().enumerate().filter(|(_, bucket)| bucket.is_some()) {
                let course = course_of(series, bucket).into_iter().flat_map(|it| it.fields());
                let fields = layout.fields(series).zip(bucket.fields);
                for (column, number) in fields.chain(layout.course(series).zip(course)) {
                    rows.set(at, column, number.to_bits());
                }
            }
            if let Some(column) = layout.tags(0) {
                rows.set(at, column, encode_step(step_ms).to_bits());
            }
        }
        rows
    }
}
