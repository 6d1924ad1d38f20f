//! Adds to a series' rollup rows what has arrived since its windows were rolled up.
//!
//! Late samples reach the minutes with the next hour's job, and the hours with the next day's. Until then a query
//! adds them by the same rules as those jobs, so its answer is the same before and after.

use super::finder::SeriesLocation;
use super::rollup_merge::RollupMerge;
use super::scan_buffers::ScanBuffers;
use super::segment_view::sort_by_precedence;
use super::segment_view::{SegmentSlice, SegmentView};
use super::selected_part::SelectedPart;
use crate::block::Block;
use crate::compact::late_minutes::LateMinutes;
use crate::compact::level::{HOURS, MINUTES, step_end};
use crate::segment::Segment;
use crate::segment::stored_block::{BlockSearch, StoredBlock, retain_current};
use crate::write::head::SeriesSource;
use crate::{Store, StoreError, TimeRange};
use std::sync::Arc;

/// One series, and the range of rows that was read from stored rollups.
#[derive(Clone, Copy)]
pub(super) struct LateScan<'a> {
    pub(super) part: &'a SelectedPart,
    pub(super) location: &'a SeriesLocation,
    pub(super) bounds: TimeRange,
}

impl Store {
    /// Adds to rows that were read from hours what newer minutes have changed.
    pub(super) fn add_late_minutes(&self, scan: LateScan<'_>, own: &mut RollupMerge) {
        let view = self.segment_view();
        let bounds = samples_of_rows(scan.bounds, own.asked_ms());
        let late = view.unseen_minutes.iter().copied().filter(|span| bounds.meets(*span));
        let span = late.fold(TimeRange::EMPTY, TimeRange::joined);
        if span.is_empty() {
            return;
        }

        // A former block may lie elsewhere in its window than the one that replaces it.
        let first_ms = bounds.start_ms.max(MINUTES.window_start(span.start_ms) + 1);
        let last_ms = bounds.end_ms.min(step_end(span.end_ms, MINUTES.window_ms));
        let bounds = TimeRange::new(first_ms, last_ms);

        let source = &scan.part.source;
        for &(schema, column) in &scan.location.sections {
            let search = BlockSearch {
                source: source.id,
                schema: Some(schema),
                origin: Some(0),
                step_ms: MINUTES.step_ms,
                bounds,
            };
            let blocks = self.find_blocks(search, &view.all);
            let LateMinutes { added, replaced } = LateMinutes::among(blocks, view.minutes_through);

            let rows_of = |block: &StoredBlock| {
                let mut rows = RollupMerge::new(HOURS.step_ms.into());
                let columns = columns_of(source, schema);
                let times = block.column_times(column).unwrap_or_default();
                let read = Block::open(block.data()).and_then(|opened| {
                    rows.add_timed_block(&opened, column, columns, bounds, &times)
                });
                if let Err(why) = read {
                    self.report_corrupt(&block.segment.path, block.entry.offset, &why);
                }
                rows
            };
            replaced.iter().for_each(|block| own.subtract(&rows_of(block)));
            added.iter().for_each(|block| own.add(&rows_of(block)));
        }
    }

    /// Adds the samples in the head and in new raw segments that belong to rows within the bounds.
    pub(super) fn add_late_samples(
        &self,
        scan: LateScan<'_>,
        buffers: &mut ScanBuffers,
        own: &mut RollupMerge,
    ) -> Result<(), StoreError> {
        let LateScan { part, location, .. } = scan;
        let step_ms = own.asked_ms();
        let bounds = samples_of_rows(scan.bounds, step_ms);

        // For a handle without a snapshot, this is fixed before the head is read.
        let through = self.segment_view().raw_through;
        if !self.gather_own_raw(scan, bounds, &|segment| through < segment.number, buffers)? {
            return Ok(());
        }
        let mut late: Vec<_> =
            buffers.times.iter().copied().zip(buffers.values.iter().copied()).collect();
        let span = TimeRange::spanning(buffers.times.iter().copied());

        // Repeats are known by the raw samples that were rolled up, or where those are gone, by the rollups' times.
        let CountedTimes { mut times, unknown } = self.counted_times(scan, span);
        let view = self.segment_view();
        let rolled = |_| own_raw_slices(&view, span, &|segment| segment.number <= through);
        buffers.begin_series(1);
        self.gather_segments(part, std::slice::from_ref(location), rolled, buffers)?;
        times.extend(buffers.gathered[0].iter().map(|sample| sample.time_ms));
        times.sort();
        late.retain(|(time_ms, _)| times.binary_search(time_ms).is_err());

        let is_remote = is_remote(&part.source, location);
        let raw_ms = self.horizon().raw_ms;
        let may_repeat =
            |time_ms: i64| time_ms < raw_ms && unknown.iter().any(|it| it.contains(time_ms));
        if is_remote && late.iter().any(|(time_ms, _)| may_repeat(*time_ms)) {
            self.note(MAY_REPEAT.to_owned());
        }

        self.add_samples(part, location, late.into_iter(), own);
        Ok(())
    }

    /// Fills `buffers.times` and `values` from the head and some of this store's own raw segments. Returns whether
    /// there are any samples.
    fn gather_own_raw(
        &self,
        LateScan { part, location, .. }: LateScan<'_>,
        bounds: TimeRange,
        is_wanted: &dyn Fn(&Segment) -> bool,
        buffers: &mut ScanBuffers,
    ) -> Result<bool, StoreError> {
        buffers.begin_series(1);
        let locations = self.gather_head(part, std::slice::from_ref(location), bounds, buffers)?;
        let view = self.segment_view();
        let slices = |span| own_raw_slices(&view, bounds.clipped(span), is_wanted);
        self.gather_segments(part, &locations, slices, buffers)?;
        buffers.finish_series(0)
    }

    /// Returns what the rollups of any origin say about the series' samples in `span`.
    fn counted_times(&self, scan: LateScan<'_>, span: TimeRange) -> CountedTimes {
        let segments = self.segments();
        let mut counted = CountedTimes::default();

        for level in [MINUTES, HOURS] {
            // Hours matter only where minutes have expired.
            let end_ms = if level == HOURS { self.horizon().minutes_ms } else { i64::MAX };
            if end_ms <= span.start_ms {
                continue;
            }

            // Whole windows are searched, so that no block is taken for the current one of its window in error.
            let first_ms = level.window_start(span.start_ms) + 1;
            let bounds =
                TimeRange::new(first_ms, step_end(span.end_ms.min(end_ms), level.window_ms));
            for &(schema, column) in &scan.location.sections {
                let source = scan.part.source.id;
                let search = BlockSearch {
                    source,
                    schema: Some(schema),
                    origin: None,
                    step_ms: level.step_ms,
                    bounds,
                };
                let mut blocks = self.find_blocks(search, &segments);
                retain_current(&mut blocks, |time| level.window_start(time));

                for block in blocks {
                    let rows = TimeRange::new(block.entry.first_ms, block.entry.last_ms);
                    match block.column_times(column) {
                        Some(times) => counted.times.extend(times),
                        None => counted.unknown.push(samples_of_rows(rows, level.step_ms.into())),
                    }
                }
            }
        }
        counted.times.sort();
        counted
    }

    /// An unreadable segment gives a warning.
    fn find_blocks(&self, search: BlockSearch, segments: &[Arc<Segment>]) -> Vec<StoredBlock> {
        search.run(segments).unwrap_or_else(|error| {
            self.note(format!("late samples may be missing or counted twice: {error}"));
            Vec::new()
        })
    }
}

/// The samples of one series that rollups count.
#[derive(Default)]
struct CountedTimes {
    /// Ascending.
    times: Vec<i64>,
    /// Where a rollup does not say which samples it counts.
    unknown: Vec<TimeRange>,
}

fn own_raw_slices<'v>(
    view: &'v SegmentView,
    bounds: TimeRange,
    is_wanted: &dyn Fn(&Segment) -> bool,
) -> Vec<SegmentSlice<'v>> {
    let own =
        view.overlapping(0, bounds).filter(|segment| segment.origin == 0 && is_wanted(segment));
    let mut slices = Vec::from_iter(own.map(|segment| SegmentSlice { segment, bounds }));
    sort_by_precedence(&mut slices);
    slices
}

/// Returns the times of the samples that go into the rows within `rows`.
fn samples_of_rows(rows: TimeRange, step_ms: i64) -> TimeRange {
    let into_step_ms = rows.start_ms.saturating_sub(1).rem_euclid(step_ms);
    TimeRange::new(rows.start_ms.saturating_sub(into_step_ms), rows.end_ms)
}

pub(super) fn columns_of(source: &SeriesSource, schema: u64) -> usize {
    source.read().shape_of(schema).map_or(0, |shape| shape.columns)
}

/// Returns whether a series came by remote-write, and so has no sequence numbers.
pub(super) fn is_remote(source: &SeriesSource, location: &SeriesLocation) -> bool {
    let state = source.read();
    location
        .sections
        .iter()
        .all(|(schema, _)| state.shape_of(*schema).is_some_and(|shape| shape.is_remote))
}

const MAY_REPEAT: &str = "late samples were added to a rollup that does not record sample times: any that had been written \
     before are counted twice";
