//! Reads rollup rows, for queries that reach back further than the raw samples.
//!
//! The whole range is returned at one level, so that a window never mixes levels. What is not rolled up yet
//! is rolled up while it is read: minutes into hours, raw samples into either. So is the last row, if the range
//! ends inside it. Rows of several stores are merged by [`super::rollup_merge`].

use super::block_cache::{BlockLocation, CacheAdmission, GroupKey};
use super::finder::SeriesLocation;
use super::late_scan::{LateScan, columns_of, is_remote};
use super::rollup_merge::{RollupColumn, RollupMerge};
use super::scan::{LazyBlock, has_left_head};
use super::scan_buffers::ScanBuffers;
use super::segment_view::{SegmentSlice, SegmentView};
use super::selected_part::SelectedPart;
use crate::block::{Block, BlockData, GROUP_COLUMNS};
use crate::compact::bucket::{ROLLUP_FIELDS, RollupBucket, encode_plain_tag, encode_step};
use crate::compact::course::CounterCourse;
use crate::compact::level::{HOURS, MINUTES, MergedWindows, RollupLevel, step_end};
use crate::redis::RedisListing;
use crate::segment::evicted::prefetch;
use crate::segment::{FooterEntry, OpenSegment};
use crate::write::head::{SeriesSource, SourceOrigin};
use crate::{DecodeError, Store, StoreError, TimeRange};
use std::collections::BTreeMap;
use strobe_wire::schema::STALE;

/// The rollup rows of one series. Each covers the step that ends at its time.
#[derive(Clone, Debug, Default)]
pub(crate) struct RollupSeries {
    /// Ends of steps, ms, ascending.
    pub times: Vec<i64>,
    /// Each step's smallest value; NaN if it has only a stale marker.
    pub min: Vec<f64>,
    /// Each step's largest value.
    pub max: Vec<f64>,
    /// The sum of each step's values.
    pub sum: Vec<f64>,
    /// The number of each step's values.
    pub count: Vec<f64>,
    /// Each step's last value, which may be a stale marker.
    pub last: Vec<f64>,
    /// For merging with other stores: how many ms each row covers completely, or 0 if that is unknown.
    /// Empty if all rows have the requested step.
    pub steps: Vec<f64>,
    /// The times and courses of the rows in which it has fallen.
    pub courses: Vec<(i64, CounterCourse)>,
}

/// What a rollup has of one series for one step.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct RollupRow {
    /// The end of the step, which includes it.
    pub end_ms: i64,
    /// No sample is earlier. `None` if only the start of the step is known.
    pub first_ms: Option<i64>,
    /// No sample is later. `None` if only the end of the step is known.
    pub last_ms: Option<i64>,
    /// NaN if the step has only a stale marker, as is `max`.
    pub min: f64,
    pub max: f64,
    pub sum: f64,
    pub count: f64,
    /// It may be a stale marker.
    pub last: f64,
    /// Set if it is known to have fallen within the step.
    pub course: Option<CounterCourse>,
}

/// The stored rows of one series that are wanted from one rollup level.
#[derive(Clone, Copy)]
struct LevelScan<'a> {
    part: &'a SelectedPart,
    location: &'a SeriesLocation,
    level: RollupLevel,
    bounds: TimeRange,
    view: &'a SegmentView,
    /// When the series has samples.
    span: TimeRange,
    admission: CacheAdmission,
}

/// One series in a stored block.
#[derive(Clone, Copy)]
struct StoredColumn<'a> {
    loaded: &'a OpenSegment,
    entry: &'a FooterEntry,
    block: BlockLocation,
    column: usize,
}

impl Store {
    /// Like [`Self::scan_rows`], with a column for each field.
    #[cfg(test)]
    pub(crate) fn scan_rolled(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        step_ms: i64,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(usize, &RollupSeries) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.scan_rows(part, range, step_ms, buffers, &mut |series, rows| {
            visit(series, &RollupSeries::of(rows.iter().copied()))
        })
    }

    /// Calls `visit` with each series of `part` that has rows in `range`: its number and rows.
    ///
    /// # Errors
    /// What `visit` returned, a limit, or bytes that could not be read.
    #[expect(clippy::type_complexity, reason = "a visitor: read once, here")]
    pub fn scan_rows(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        step_ms: i64,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(usize, &[RollupRow]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let uses_sums = !buffers.ignores_sums;
        let (deletions, trusts_edges) = (self.shared.deletions.list(), self.trusts_edges());
        let mut rows = Vec::new();

        self.scan_merged(part, range, step_ms, buffers, &mut |series, merged| {
            let buckets = merged.requested_rows();
            if uses_sums && buckets.iter().any(|(_, bucket)| bucket.may_repeat) {
                self.note(MAY_REPEAT.to_owned());
            }

            let deleted = deletions.of_series(part, series);
            let kept = buckets.iter().filter(|(end_ms, bucket)| {
                bucket.is_some() && !deleted.hides_row(*end_ms, step_ms, trusts_edges)
            });
            rows.clear();
            rows.extend(kept.map(|(end_ms, bucket)| RollupRow::of(bucket, end_ms, step_ms)));
            if rows.is_empty() { Ok(0) } else { visit(series, &rows).map(|()| rows.len()) }
        })
    }

    /// Scans like [`Self::scan_rows`], but keeps the rows apart and tagged, for another broker to merge.
    pub(crate) fn scan_tagged(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        step_ms: i64,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(usize, &RollupSeries) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (deletions, trusts_edges) = (self.shared.deletions.list(), self.trusts_edges());
        self.scan_merged(part, range, step_ms, buffers, &mut |series, merged| {
            let deleted = deletions.of_series(part, series);
            let mut parts = merged.tagged_rows();
            parts.retain(|time, (_, row)| {
                row.is_some() && !deleted.hides_row(*time, step_ms, trusts_edges)
            });
            let rows = parts.iter().map(|(time, (_, row))| RollupRow::of(row, *time, step_ms));
            let mut rolled = RollupSeries::of(rows);
            if self.has_older_peers() {
                rolled.courses.clear();
            }

            for (time, (step, row)) in &parts {
                let tag =
                    if *step == 0 { encode_plain_tag(*time, row) } else { encode_step(*step) };
                rolled.steps.push(tag);
            }

            if rolled.times.is_empty() {
                Ok(0)
            } else {
                visit(series, &rolled).map(|()| rolled.times.len())
            }
        })
    }

    /// Returns whether all rows that it reads lose their deleted samples when the segments do.
    fn trusts_edges(&self) -> bool {
        !self.has_redis() && !self.has_older_peers()
    }

    /// Calls `visit` with each series' merged rows. It returns how many count against the sample limit.
    fn scan_merged(
        &self,
        part: &SelectedPart,
        range: TimeRange,
        step_ms: i64,
        buffers: &mut ScanBuffers,
        visit: &mut dyn FnMut(usize, &RollupMerge) -> Result<usize, StoreError>,
    ) -> Result<(), StoreError> {
        self.warn_if_handed_over(true);
        let (is_ended, range) =
            (part.end_within(range).is_some(), part.rows_within(range, step_ms));
        if range.is_empty() {
            return Ok(());
        }
        for (series, location) in part.locations.iter().enumerate() {
            let mut merged = match part.source.origin {
                SourceOrigin::Local => self.rolled_rows(part, location, range, step_ms, buffers)?,
                SourceOrigin::PeerSamples | SourceOrigin::PeerRollups => RollupMerge::new(step_ms),
            };
            self.add_peer_rows(part, location, range, step_ms, &mut merged);
            if is_ended {
                merged.row(0, range.end_ms + 1).add(range.end_ms + 1, f64::from_bits(STALE));
            }

            let rows = visit(series, &merged)?;
            buffers.count_samples(rows)?;
        }
        Ok(())
    }

    /// Collects one series' rows from this store and from Redis.
    fn rolled_rows(
        &self,
        part: &SelectedPart,
        location: &SeriesLocation,
        range: TimeRange,
        step_ms: i64,
        buffers: &mut ScanBuffers,
    ) -> Result<RollupMerge, StoreError> {
        let (mut own, mut others) = (RollupMerge::new(step_ms), Vec::new());
        let local = if self.is_handed_over() { TimeRange::EMPTY } else { range };
        let mut from_ms = local.start_ms;
        let coarse = step_ms == i64::from(HOURS.step_ms);

        // The head is looked at first, so rows that are sealed in between are in this view.
        let is_stored = !self.has_redis() && has_left_head(part, std::slice::from_ref(location));
        let span = stored_span(&part.source, location);
        let view = &*self.segment_view();

        for level in [HOURS, MINUTES] {
            if level == HOURS && !coarse {
                continue;
            }

            // Minutes may be gone where raw samples are kept.
            let horizon = self.horizon();
            if level == MINUTES && coarse && (horizon.raw_ms..horizon.minutes_ms).contains(&from_ms)
            {
                continue;
            }

            // This level answers for its whole steps that are rolled up, and the next finer one continues from there.
            let to_ms = local.end_ms.min(self.complete_until_ms(level));
            let to_ms = to_ms.saturating_sub(to_ms.rem_euclid(level.step_ms.into()));
            if to_ms < from_ms {
                continue;
            }
            let scan = LevelScan {
                part,
                location,
                level,
                bounds: TimeRange::new(from_ms, to_ms),
                view,
                span,
                admission: buffers.admission,
            };
            self.add_level_rows(scan, &mut own, &mut others)?;

            // Nearly all series that have ended are whole in the first level.
            if is_stored
                && from_ms == local.start_ms
                && span.end_ms <= to_ms
                && !view.has_late_rows(level, span)
            {
                return Ok(join_stores(own, others));
            }
            if level == HOURS {
                self.add_late_minutes(LateScan { part, location, bounds: scan.bounds }, &mut own);
            }
            from_ms = to_ms.saturating_add(1);
        }

        if local.start_ms < from_ms {
            let bounds = TimeRange::new(local.start_ms, from_ms - 1);
            self.add_late_samples(LateScan { part, location, bounds }, buffers, &mut own)?;
        }

        // The newest samples are in no rollup yet.
        if from_ms <= local.end_ms {
            buffers.begin_series(1);
            let tail = TimeRange { start_ms: from_ms, end_ms: range.end_ms };
            self.gather_local(part, std::slice::from_ref(location), tail, buffers)?;
            if buffers.finish_series(0)? {
                let samples = buffers.times.iter().copied().zip(buffers.values.iter().copied());
                self.add_samples(part, location, samples, &mut own);
            }
        }

        let mut own = join_stores(own, others);
        self.join_foreign_rows(part, location, range, &mut own)?;
        Ok(own)
    }

    /// Adds a level's stored rows: this store's to `own`, and to `others` one entry for each store whose
    /// rows were adopted.
    fn add_level_rows(
        &self,
        scan: LevelScan<'_>,
        own: &mut RollupMerge,
        others: &mut Vec<RollupMerge>,
    ) -> Result<(), StoreError> {
        let LevelScan { part, location, level, bounds, .. } = scan;
        let mut windows = MergedWindows::default();
        let mut adopted: BTreeMap<u64, (MergedWindows, RollupMerge)> = BTreeMap::new();

        // If late rows had a window rolled up again, only the newest file counts.
        let rows = bounds.clipped(scan.span.padded(level.step_ms.into()));
        let mut overlapping = Vec::from_iter(scan.view.overlapping(level.step_ms, rows));
        overlapping.sort_by_key(|segment| std::cmp::Reverse(segment.number));

        let mut is_prefetched = false;
        for segment in &overlapping {
            let Some(loaded) = self.open_segment(segment) else { continue };
            if loaded.file.is_evicted() && !std::mem::replace(&mut is_prefetched, true) {
                let slices = overlapping.iter().map(|segment| SegmentSlice { segment, bounds });
                prefetch(
                    &self.shared,
                    &Vec::from_iter(slices),
                    part.source.id,
                    &location.sections.iter().map(|(schema, _)| *schema),
                );
            }

            // Adopted rows may duplicate this store's, so they are collected apart and joined later.
            let (windows, rows) = if segment.origin == 0 {
                (&mut windows, &mut *own)
            } else {
                let new = || (MergedWindows::default(), RollupMerge::new(own.asked_ms()));
                let (windows, rows) = adopted.entry(segment.origin).or_insert_with(new);
                (windows, rows)
            };

            for &(schema, column) in &location.sections {
                for entry in loaded.blocks(part.source.id, schema, bounds) {
                    if !windows.insert(schema, level.window_start(entry.first_ms)) {
                        continue;
                    }
                    let block = BlockLocation::Segment(segment.cache_id, entry.offset);
                    let stored = StoredColumn { loaded: &loaded, entry, block, column };
                    if let Err(why) = self.add_stored_rows(scan, stored, rows) {
                        self.report_corrupt(&segment.path, entry.offset, &why);
                    }
                }
            }
        }

        // A store's blocks in Redis share `windows` with its segments, so that no window is added twice.
        let redis_listing = self.list_in_redis(part, bounds);
        for (store, redis_listing) in
            redis_listing.iter().flat_map(|redis_listing| redis_listing.by_store())
        {
            if self.redis_store_id() == Some(store) {
                self.add_redis_rows(scan, &redis_listing, &mut windows, own)?;
            } else {
                let new = || (MergedWindows::default(), RollupMerge::new(own.asked_ms()));
                let (windows, rows) = adopted.entry(store).or_insert_with(new);
                self.add_redis_rows(scan, &redis_listing, windows, rows)?;
            }
        }
        others.extend(adopted.into_values().map(|(_, rows)| rows));
        Ok(())
    }

    /// Adds the rows of one block, through the caches: its other series, and the next query, want the same.
    fn add_stored_rows(
        &self,
        scan: LevelScan<'_>,
        stored: StoredColumn<'_>,
        rows: &mut RollupMerge,
    ) -> Result<(), DecodeError> {
        let StoredColumn { loaded, entry, block, column } = stored;
        let mut lazy =
            LazyBlock::new(BlockData::File(&loaded.file, entry.offset, entry.length), block);
        let mut load_group = |group| lazy.group(group, &self.shared.block_cache, scan.admission);
        let first_group = load_group(column * ROLLUP_FIELDS / GROUP_COLUMNS)?;

        // Rollups of agents and of earlier versions have no times. Their rows are then taken to fill their steps.
        let times = scan.location.is_remote().then(|| {
            let group = column / GROUP_COLUMNS;
            let read = || {
                loaded.step_times(entry, group, scan.level.step_ms).ok_or(DecodeError::Truncated)
            };
            self.shared
                .step_times_cache
                .find_or_read(GroupKey { block, group }, scan.admission, read)
                .ok()
        });
        let times = times.flatten();

        let series = RollupColumn {
            column,
            columns: columns_of(&scan.part.source, entry.schema),
            block_columns: first_group.block_columns,
            times: times.as_ref().and_then(|times| times.0.get(column % GROUP_COLUMNS)),
        };
        let mut first_group = Some(first_group);
        rows.add_column(&series, scan.bounds, &mut |group| {
            first_group.take().map_or_else(|| load_group(group), Ok)
        })
    }

    /// Adds one store's rollup rows from Redis, skipping windows that were read already.
    fn add_redis_rows(
        &self,
        scan: LevelScan<'_>,
        redis_listing: &RedisListing,
        windows: &mut MergedWindows,
        merged: &mut RollupMerge,
    ) -> Result<(), StoreError> {
        let LevelScan { part, location, level, bounds, .. } = scan;
        let wanted = |schema| location.sections.iter().any(|section| section.0 == schema);
        let ranges = |step| if step == level.step_ms { bounds } else { TimeRange::EMPTY };

        let source = &part.source;
        self.visit_in_redis(
            source.id,
            redis_listing,
            &wanted,
            &ranges,
            &mut |schema, bytes, bounds| {
                let columns = columns_of(source, schema);
                let occurrence = location.sections.iter().find(|section| section.0 == schema);
                let read = Block::open(BlockData::Memory(bytes)).and_then(|block| {
                    let Some(&(_, column)) = occurrence else { return Ok(()) };
                    let is_new = windows.insert(schema, level.window_start(block.first_ms));
                    if is_new { merged.add_block(&block, column, columns, bounds) } else { Ok(()) }
                });
                if let Err(why) = read {
                    self.report_corrupt(std::path::Path::new("a block in Redis"), 0, &why);
                }
                Ok(())
            },
        )
    }

    /// Rolls up the samples of whole steps, and keeps the others individually.
    pub(super) fn add_samples(
        &self,
        part: &SelectedPart,
        location: &SeriesLocation,
        samples: impl Iterator<Item = (i64, f64)>,
        merged: &mut RollupMerge,
    ) {
        let deleted = self.shared.deletions.list().of_source(location.name(), &part.source);
        let samples = samples.filter(|(time_ms, _)| !deleted.contains(*time_ms, 0));
        let (source, step_ms) = (&part.source, merged.asked_ms());
        let remote = is_remote(source, location);
        let coverage = source.read().coverage.clone();
        let minute = i64::from(MINUTES.step_ms);
        let steps = [step_ms, minute];

        // Samples ascend, so coverage is looked up once per step.
        let (mut decided_through_ms, mut whole_step) = (i64::MIN, None);
        for (time, value) in samples {
            if remote {
                merged.row(0, time).add(time, value);
                continue;
            }
            if decided_through_ms < time {
                let whole = |step: &i64| coverage.is_whole(step_end(time, *step), *step);
                whole_step = steps.into_iter().find(whole);
                decided_through_ms = step_end(time, whole_step.unwrap_or(minute));
            }
            match whole_step {
                Some(step) => merged.row(step, step_end(time, step)).add(time, value),
                None => merged.row(1, time).add(time, value),
            }
        }
    }

    /// Merges in the rollup rows that peers sent for one series.
    pub(crate) fn add_peer_rows(
        &self,
        part: &SelectedPart,
        location: &SeriesLocation,
        range: TimeRange,
        step_ms: i64,
        merged: &mut RollupMerge,
    ) {
        // An unfinished row has the time at which its step will end.
        let range = TimeRange { end_ms: range.end_ms.saturating_add(step_ms - 1), ..range };
        for source in
            part.peer_sources().filter(|source| source.origin == SourceOrigin::PeerRollups)
        {
            let state = source.read();
            for &(schema, column) in &location.sections {
                let Some(section) = state.sections.get(&schema) else { continue };
                let columns = section.schema.width();

                // A broker sends a series in one block, so each block is joined as a store of its own.
                for young in &section.young {
                    let mut sent = RollupMerge::new(step_ms);
                    let read = Block::open(young.body.data())
                        .and_then(|block| sent.add_block(&block, column, columns, range));
                    if let Err(why) = read {
                        self.note(format!("cannot read rollups from another broker: {why}"));
                    }
                    merged.join(sent);
                }
            }
        }
    }
}

impl RollupRow {
    fn of(bucket: &RollupBucket, end_ms: i64, step_ms: i64) -> Self {
        let [min, max, sum, count, last] = bucket.fields;
        let start_ms = end_ms.saturating_sub(step_ms - 1);
        let first_ms = Some(bucket.first_ms).filter(|ms| start_ms < *ms && *ms <= end_ms);
        let last_ms = bucket.latest_ms(end_ms).filter(|ms| (start_ms..=end_ms).contains(ms));
        let course = bucket.course.with_resets();
        Self { end_ms, first_ms, last_ms, min, max, sum, count, last, course }
    }
}

impl RollupSeries {
    fn of(rows: impl Iterator<Item = RollupRow>) -> Self {
        let mut rolled = Self::default();
        for row in rows {
            rolled.times.push(row.end_ms);
            rolled.min.push(row.min);
            rolled.max.push(row.max);
            rolled.sum.push(row.sum);
            rolled.count.push(row.count);
            rolled.last.push(row.last);
            rolled.courses.extend(row.course.map(|course| (row.end_ms, course)));
        }
        rolled
    }
}

fn join_stores(mut own: RollupMerge, others: Vec<RollupMerge>) -> RollupMerge {
    own.fold();
    for mut other in others {
        other.fold();
        own.join(other);
    }
    own
}

/// Returns a time outside of which a series' sections have no samples.
fn stored_span(source: &SeriesSource, location: &SeriesLocation) -> TimeRange {
    let state = source.read();
    let spans = location
        .sections
        .iter()
        .map(|(schema, _)| state.shape_of(*schema).map_or(TimeRange::ALL, |shape| shape.span));
    spans.fold(TimeRange::EMPTY, TimeRange::joined)
}

const MAY_REPEAT: &str = "two brokers stored a series for the same time: a sample that was sent to both counts twice in \
     rollup sums and counts";
