//! Merges the rollup rows of several stores. Each row is tagged with the step that it covers, so that every
//! sample counts once.
//!
//! ```text
//! tag of a row at T      it covers
//!  60,000 / 3,600,000    (T - step, T], whole: its store has all frames of that time
//!  1                     the sample at T, of a minute that is not known to be whole
//!  0 (plain, untagged)   (T - the block's step, T], coverage unknown (remote-write; older versions)
//! ```
//!
//! When a host moves, several stores have rows of it. A whole row replaces all finer rows of its time in
//! other stores. Of two whole rows the one with more samples wins, and samples of equal time count once.
//! Plain rows are added up unless they are identical. If their samples overlap in time by more than one, the sum is
//! marked, and queries that use it warn.

use super::rollup_rows::RowsByTime;
use crate::block::{Block, DecodedGroup, GROUP_COLUMNS};
use crate::compact::bucket::{
    COUNT, LAST, ROLLUP_FIELDS, RollupBucket, decode_plain_tag, decode_step,
};
use crate::compact::course::{COURSE_FIELDS, CounterCourse};
use crate::compact::layout::RollupLayout;
use crate::compact::level::step_end;
use crate::segment::sample_times::column_in_trailer;
use crate::segment::step_times::StepTimes;
use crate::{DecodeError, TimeRange};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_wire::schema::STALE;

/// The rows of one series. Add one store's rows, [`Self::fold`] them, then [`Self::join`] other stores.
#[derive(Clone, Debug)]
pub(crate) struct RollupMerge {
    /// The requested step, which is also the step of plain rows.
    asked_ms: i64,
    /// Tagged rows, by step and time.
    steps: BTreeMap<i64, RowsByTime>,
    plain: RowsByTime,
}

/// One series in a rollup block.
pub(super) struct RollupColumn<'a> {
    /// The series is the `column`th of `columns`.
    pub(super) column: usize,
    pub(super) columns: usize,
    /// The columns of the block, which has several for each series.
    pub(super) block_columns: usize,
    pub(super) times: Option<&'a StepTimes>,
}

/// A row, with the step that it covers or 0.
struct TaggedRow {
    step_ms: i64,
    time_ms: i64,
    row: RollupBucket,
}

impl RollupMerge {
    pub(crate) fn new(asked_ms: i64) -> Self {
        Self { asked_ms, steps: BTreeMap::new(), plain: RowsByTime::new(asked_ms) }
    }

    pub(crate) fn asked_ms(&self) -> i64 {
        self.asked_ms
    }

    /// Returns the bucket for a tag and a time, creating it if necessary.
    pub(crate) fn row(&mut self, step_ms: i64, time_ms: i64) -> &mut RollupBucket {
        let (rows, time_ms) = if step_ms == 0 {
            (&mut self.plain, step_end(time_ms, self.asked_ms))
        } else {
            (self.steps.entry(step_ms).or_insert_with(|| RowsByTime::new(step_ms)), time_ms)
        };
        rows.get_or_insert(time_ms, RollupBucket::EMPTY)
    }

    /// Adds a block's rows of one series, which is the `column`th of `columns`.
    pub(crate) fn add_block(
        &mut self,
        block: &Block<'_>,
        column: usize,
        columns: usize,
        bounds: TimeRange,
    ) -> Result<(), DecodeError> {
        let sample_times = column_in_trailer(block.trailer(), column).unwrap_or_default();
        self.add_timed_block(block, column, columns, bounds, &sample_times)
    }

    /// As [`Self::add_block`], with the times of the series' samples as far as they are known.
    pub(crate) fn add_timed_block(
        &mut self,
        block: &Block<'_>,
        column: usize,
        columns: usize,
        bounds: TimeRange,
        sample_times: &[i64],
    ) -> Result<(), DecodeError> {
        let times = StepTimes::new(sample_times, block.meta.step_ms);
        let series =
            RollupColumn { column, columns, block_columns: block.columns, times: Some(&times) };
        self.add_column(&series, bounds, &mut |group| block.decode_group(group).map(Arc::new))
    }

    /// Adds the rows of one series. `load_group` returns its block's groups by index.
    pub(super) fn add_column(
        &mut self,
        series: &RollupColumn<'_>,
        bounds: TimeRange,
        load_group: &mut dyn FnMut(usize) -> Result<Arc<DecodedGroup>, DecodeError>,
    ) -> Result<(), DecodeError> {
        let RollupColumn { column, columns, block_columns, times } = *series;

        let layout = RollupLayout::new(columns, block_columns);

        let mut cells: Vec<(i64, f64)> = Vec::with_capacity(USUAL_CELLS);
        let mut places = [const { 0..0 }; ROLLUP_FIELDS + 1 + COURSE_FIELDS];
        let mut group_index = layout.fields(column).start / GROUP_COLUMNS;
        let mut group = load_group(group_index)?;
        let wanted = layout.fields(column).chain(layout.tags(column)).chain(layout.course(column));
        for (place, column) in places.iter_mut().zip(wanted) {
            if column / GROUP_COLUMNS != group_index {
                group_index = column / GROUP_COLUMNS;
                group = load_group(group_index)?;
            }
            place.start = cells.len();
            group.column(column, &mut |time, raw| {
                if bounds.contains(time) {
                    cells.push((time, f64::from_bits(raw)));
                }
            })?;
            place.end = cells.len();
        }

        // Each column ascends in time, but may have gaps. Reading them side by side finds each bucket once.
        let [mut fields @ .., mut tags, first, last, resets, lost] =
            places.map(|place| &cells[place]);
        let mut course_cells = [first, last, resets, lost];
        while let Some(time) = fields.iter().filter_map(|cells| Some(cells.first()?.0)).min() {
            let tag = take_cell(&mut tags, time).unwrap_or(0.0);
            let listed = times.and_then(|times| times.ending_at(time));
            let mut row = RollupBucket::EMPTY;
            for (field, cells) in fields.iter_mut().enumerate() {
                let Some(value) = take_cell(cells, time) else { continue };
                if field == COUNT && value > 0.0 {
                    // The first listed sample is the first only if all are listed.
                    match listed.filter(|listed| listed.count >= value) {
                        Some(listed) => row.first_ms = row.first_ms.min(listed.first_ms),
                        None => row.merge_plain_tag(time, tag),
                    }
                }

                // The times leave out stale markers, so one is taken to follow the last sample at once.
                let delay_ms = i64::from(value.to_bits() == STALE);
                let sample_ms = || {
                    decode_plain_tag(time, tag)
                        .or_else(|| Some(time.min(listed?.last_ms + delay_ms)))
                };
                match (field == LAST).then(sample_ms).flatten() {
                    Some(sample_ms) => row.merge_last(sample_ms, value),
                    None => row.merge(time, field, value),
                }
            }

            let course = match course_cells.each_mut().map(|cells| take_cell(cells, time)) {
                [Some(first), Some(last), Some(resets), Some(lost)] => {
                    Some(CounterCourse { first, last, resets, lost })
                }
                _ => None,
            };
            // An untagged row covers at most the step that was asked for.
            let step_ms = decode_step(tag);
            let covered_ms = if step_ms == 0 { self.asked_ms } else { step_ms };
            let start_ms = row.first_ms.max(time.saturating_sub(covered_ms - 1));
            let end_ms = row.last_sample_ms().unwrap_or(time);
            row.set_course(course, TimeRange::new(start_ms.min(end_ms), end_ms));
            self.row(step_ms, time).absorb(time, &row);
        }
        Ok(())
    }

    /// Adds further rows of the same store.
    pub(crate) fn add(&mut self, rows: &Self) {
        for TaggedRow { step_ms, time_ms, row } in rows.all_rows() {
            // An untagged row's last value is not known to be later than the one that is there.
            let at_ms = if step_ms == 0 { time_ms - 1 } else { time_ms };
            self.row(step_ms, time_ms).absorb(at_ms, &row);
        }
    }

    /// Takes back the sums and counts of rows that [`Self::add`] is about to add in a newer form.
    pub(crate) fn subtract(&mut self, rows: &Self) {
        for TaggedRow { step_ms, time_ms, row } in rows.all_rows() {
            self.row(step_ms, time_ms).subtract(&row);
        }
    }

    fn all_rows(&self) -> impl Iterator<Item = TaggedRow> {
        let levels = self.steps.iter().map(|(step, rows)| (*step, rows)).chain([(0, &self.plain)]);
        levels.flat_map(|(step_ms, rows)| {
            rows.iter().map(move |(time_ms, &row)| TaggedRow { step_ms, time_ms, row })
        })
    }

    /// Adds one store's finer rows to its whole rows of the same time. They come from another section, so
    /// they are not duplicates.
    pub(crate) fn fold(&mut self) {
        if self.steps.is_empty() {
            return;
        }
        self.steps
            .get_mut(&1)
            .into_iter()
            .flat_map(RowsByTime::values_mut)
            .for_each(RollupBucket::count_once);

        // Steps ascend, so a sample that joins a whole minute moves on with it into a whole hour.
        let steps: Vec<i64> = self.steps.keys().copied().collect();
        for (at, fine) in steps.iter().enumerate() {
            let Some(mut rows) = self.steps.remove(fine) else { continue };
            let coarser = steps.get(at + 1..).unwrap_or(&[]);
            rows.retain(|time, row| {
                let whole = coarser.iter().find(|step| {
                    let rows = self.steps.get(step);
                    rows.is_some_and(|rows| rows.contains(step_end(time, **step)))
                });
                if let Some(step) = whole {
                    self.row(*step, step_end(time, *step)).absorb(time, row);
                }
                whole.is_none()
            });
            self.steps.insert(*fine, rows);
        }
    }

    /// Merges in another store's rows of the same series. Both sides must be folded.
    pub(crate) fn join(&mut self, other: Self) {
        // Tagged rows of the same step and time are duplicates, so one is chosen instead of adding them.
        for (step, rows) in other.steps {
            let own = self.steps.entry(step).or_insert_with(|| RowsByTime::new(step));
            for (time, &row) in rows.iter() {
                let known = own.get_or_insert(time, row);
                if known.fields[COUNT] < row.fields[COUNT] {
                    *known = row;
                }
            }
        }

        // A whole row already contains the samples of the other store's finer rows.
        let steps: Vec<i64> = self.steps.keys().copied().collect();
        for (at, fine) in steps.iter().enumerate() {
            let Some(mut rows) = self.steps.remove(fine) else { continue };
            let coarser = steps.get(at + 1..).unwrap_or(&[]);
            let coarser: Vec<_> =
                coarser.iter().filter_map(|step| Some((*step, self.steps.get(step)?))).collect();
            rows.retain(|time, _| {
                !coarser.iter().any(|(step, rows)| rows.contains(step_end(time, *step)))
            });
            self.steps.insert(*fine, rows);
        }
        add_rows(&mut self.plain, &other.plain, self.asked_ms);
    }

    /// Like [`Self::join`], for a store that repeats this one's samples. Of two plain rows the fuller wins.
    pub(crate) fn join_copy(&mut self, mut other: Self) {
        let plain = std::mem::replace(&mut other.plain, RowsByTime::new(other.asked_ms));
        for (time, &row) in plain.iter() {
            let known = self.plain.get_or_insert(time, row);
            if known.fields[COUNT] < row.fields[COUNT] {
                *known = row;
            }
        }
        self.join(other);
    }

    /// Returns everything as rows of the requested step.
    pub(super) fn requested_rows(&self) -> Cow<'_, RowsByTime> {
        if self.steps.is_empty() {
            return Cow::Borrowed(&self.plain);
        }

        let mut out = RowsByTime::new(self.asked_ms);
        for (step_ms, rows) in &self.steps {
            for (time, &(mut row)) in rows.iter() {
                // A finer row tells in which part of the requested step the samples begin.
                row.first_ms = row.first_ms.max(time - step_ms + 1);
                let end_ms = step_end(time, self.asked_ms);
                out.get_or_insert(end_ms, RollupBucket::EMPTY).absorb(time, &row);
            }
        }
        add_rows(&mut out, &self.plain, self.asked_ms);
        Cow::Owned(out)
    }

    /// Returns the rows with their tags, for a broker that will merge them with others.
    pub(crate) fn tagged_rows(&self) -> BTreeMap<i64, (i64, RollupBucket)> {
        let mut out: BTreeMap<i64, (i64, RollupBucket)> = BTreeMap::new();
        let plain = self.plain.iter().map(|row| (0, row));
        let steps = self.steps.iter().flat_map(|(step, rows)| rows.iter().map(|row| (*step, row)));

        for (step, (time, row)) in steps.chain(plain) {
            match out.get_mut(&time) {
                // There is room for one row per time, and no tag describes the sum of two.
                Some(known) => {
                    known.0 = 0;
                    known.1.absorb(time, row);
                }
                None => {
                    out.insert(time, (step, *row));
                }
            }
        }
        out
    }
}

/// Returns a column's value at a time, and moves past it.
#[inline]
fn take_cell(cells: &mut &[(i64, f64)], time_ms: i64) -> Option<f64> {
    *cells = &cells[cells.iter().take_while(|cell| cell.0 < time_ms).count()..];
    let (&(_, value), rest) = cells.split_first().filter(|(cell, _)| cell.0 == time_ms)?;
    *cells = rest;
    Some(value)
}

/// Adds up plain rows.
fn add_rows(rows: &mut RowsByTime, sent: &RowsByTime, step_ms: i64) {
    if rows.iter().next().is_none() {
        return rows.clone_from(sent);
    }

    let mut added = Vec::new();
    for (time, bucket) in sent.iter() {
        let Some(known) = rows.get(time) else {
            added.push((time, *bucket));
            continue;
        };

        if known.has_same_samples(bucket) {
            continue;
        }

        let mut both = *known;
        if known.last_sample_ms().is_some() && bucket.last_sample_ms().is_some() {
            both.join(time, bucket);
            added.push((time, both));
            continue;
        }

        both.first_ms = i64::MIN;
        both.course.add(&bucket.course);
        both.may_repeat |= known.fields[COUNT] > 0.0 && bucket.fields[COUNT] > 0.0;

        // It is not known which last sample is later. The store that has the next row too is taken to have it.
        let next = time.saturating_add(step_ms);
        let goes_on = !rows.contains(next) && sent.contains(next);
        for (field, value) in bucket.fields.iter().enumerate() {
            if field != LAST || goes_on {
                both.merge(time, field, *value);
            }
        }
        added.push((time, both));
    }
    for (time, row) in added {
        *rows.get_or_insert(time, row) = row;
    }
}

/// The fields of a few rows. glibc hands out up to 1 KiB from a list of the thread's own.
const USUAL_CELLS: usize = 60;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compact::bucket::SUM;

    /// One request may reach two brokers of a cluster.
    #[test]
    fn identical_rows_of_two_stores_count_once() {
        let store = |times: [i64; 2]| {
            let mut rows = RollupMerge::new(60_000);
            times.into_iter().for_each(|time| rows.row(0, time).add(time, 1.0));
            rows
        };
        let count_with = |other| {
            let mut rows = store([10, 20]);
            rows.join(store(other));
            rows.requested_rows().iter().map(|(_, row)| row.fields[COUNT]).collect::<Vec<_>>()
        };

        assert_eq!(count_with([10, 20]), [2.0]);
        assert_eq!(count_with([30, 40]), [4.0]);
    }

    proptest::proptest! {
        #[test]
        fn rows_of_several_stores_are_exact_or_marked(
            stores in proptest::collection::vec(proptest::collection::btree_set(1..12_u8, 1..4), 2..4),
        ) {
            let mut rows = RollupMerge::new(60_000);
            stores.iter().for_each(|times| rows.join(powers_of_two(times.iter().copied())));
            let row = *rows.requested_rows().get(60_000).unwrap();
            let all: std::collections::BTreeSet<u8> = stores.into_iter().flatten().collect();
            let exact = *powers_of_two(all.into_iter()).requested_rows().get(60_000).unwrap();
            proptest::prop_assert!(row.may_repeat || row.has_same_samples(&exact));
        }
    }

    #[test]
    fn a_failover_is_exact_even_if_the_last_sample_was_sent_again() {
        for first in [3, 4] {
            let mut rows = powers_of_two(first..7);
            rows.join(powers_of_two(1..4));
            let row = *rows.requested_rows().get(60_000).unwrap();
            assert_eq!((row.fields[COUNT], row.fields[SUM], row.may_repeat), (6.0, 126.0, false));
        }
    }

    #[test]
    fn a_tag_carries_both_times_and_the_mark() {
        for (first_ms, last_ms, may_repeat) in
            [(1, 1, true), (3_600_000, 3_600_000, false), (7, 900, false)]
        {
            let mut sent = RollupBucket::EMPTY;
            sent.add(first_ms, 1.0);
            sent.add(last_ms, 1.0);
            sent.may_repeat = may_repeat;
            let tag = crate::compact::bucket::encode_plain_tag(3_600_000, &sent);

            let mut read = RollupBucket::EMPTY;
            read.merge_plain_tag(3_600_000, tag);
            assert_eq!((read.first_ms, read.may_repeat), (first_ms, may_repeat));
            assert_eq!(decode_plain_tag(3_600_000, tag), Some(last_ms));
        }
    }

    fn powers_of_two(times: impl Iterator<Item = u8>) -> RollupMerge {
        let mut rows = RollupMerge::new(60_000);
        times.for_each(|time| rows.row(0, time.into()).add(time.into(), f64::from(1 << time)));
        rows
    }
}
