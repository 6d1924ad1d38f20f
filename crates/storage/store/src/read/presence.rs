//! Decides whether a series existed in a time range, for the lists of series and labels.
//!
//! A section has one time span, but the pushed series in it may begin and end at different times. Where the span
//! reaches beyond the range, the blocks tell. As in Prometheus, a series also exists between two of its samples.
//! Whatever cannot be told cheaply counts as existing: samples in Redis or in the archive, and damaged blocks.
//! A series that a deletion selects is always looked for in the blocks, at the times that are not deleted.

use super::block_cache::{BlockLocation, CacheAdmission, GroupKey};
use super::segment_view::{SegmentSlice, SegmentView};
use crate::block::{Block, BlockData, ColumnLifetimes};
use crate::compact::bucket::{LAST, ROLLUP_FIELDS};
use crate::deletion::DeletionList;
use crate::names::NameRef;
use crate::write::head::{SectionShape, SeriesSource, SourceOrigin};
use crate::{Store, TimeRange};
use foldhash::HashMap;
use std::sync::Arc;

/// The checks of one query.
pub(super) struct PresenceCheck<'a> {
    store: &'a Store,
    range: TimeRange,
    /// The segments that `stored` was read from.
    view: Option<Arc<SegmentView>>,
    /// The lifetimes of a section's columns near the range, by source and schema. `None` if all count as existing.
    stored: HashMap<(u128, u64), Option<Vec<TimeRange>>>,
    deletions: Arc<DeletionList>,
    /// The checks of the parts of the range that deletions have left.
    parts: Vec<Self>,
}

impl<'a> PresenceCheck<'a> {
    pub(super) fn new(store: &'a Store, range: TimeRange) -> Self {
        Self {
            store,
            range,
            view: None,
            stored: HashMap::default(),
            deletions: store.shared.deletions.list(),
            parts: Vec::new(),
        }
    }

    /// Returns whether a series may be missing from a section that lies within the range.
    pub(super) fn has_deletions(&self) -> bool {
        self.deletions.has_left_names()
    }

    /// Takes a column of a section whose span overlaps the range.
    pub(super) fn exists(&mut self, source: &SeriesSource, schema: u64, column: usize) -> bool {
        let Some(shape) = source.read().shape_of(schema) else { return true };
        if let Some(left) = self.ranges_left(source, schema, column) {
            let mut left = left.into_iter().filter(|range| range.meets(shape.span));
            return left.any(|range| self.part(range).has_samples(source, schema, column, shape));
        }

        let is_in_doubt = shape.is_remote && !self.range.covers(shape.span);
        !is_in_doubt
            || self.is_newest_in_range(source, schema, column)
            || self.has_samples(source, schema, column, shape)
    }

    /// Takes a pushed series that has no section yet, and whose samples overlap the range.
    pub(super) fn staged_exists(&self, source: &SeriesSource, name: NameRef<'_>) -> bool {
        if !self.has_deletions() || source.origin != SourceOrigin::Local {
            return true;
        }
        let state = source.read();
        let Some(left) = self.deletions.ranges_left(name, &state.label_periods(), self.range)
        else {
            return true;
        };
        let samples = state.remote.column(name).unwrap_or_default();
        samples.iter().any(|sample| left.iter().any(|range| range.contains(sample.time_ms)))
    }

    fn ranges_left(
        &self,
        source: &SeriesSource,
        schema: u64,
        column: usize,
    ) -> Option<Vec<TimeRange>> {
        // Peers have left out what is deleted, and send no samples with the names.
        if !self.has_deletions() || source.origin != SourceOrigin::Local {
            return None;
        }
        let names = self.store.shared.section_schema(source, schema)?;
        let periods = source.read().label_periods();
        self.deletions.ranges_left(names.name(column), &periods, self.range)
    }

    fn part(&mut self, range: TimeRange) -> &mut Self {
        let index = self.parts.iter().position(|part| part.range == range).unwrap_or_else(|| {
            self.parts.push(Self::new(self.store, range));
            self.parts.len() - 1
        });
        &mut self.parts[index]
    }

    /// The newest sample decides for nearly every series that is still written. Its time outlasts a deletion.
    fn is_newest_in_range(&self, source: &SeriesSource, schema: u64, column: usize) -> bool {
        let state = source.read();
        state.sections.get(&schema).is_some_and(|section| {
            let newest_ms = state.remote.mark(section.schema.name(column)).end_ms;
            newest_ms != i64::MIN && self.range.contains(newest_ms)
        })
    }

    fn has_samples(
        &mut self,
        source: &SeriesSource,
        schema: u64,
        column: usize,
        shape: SectionShape,
    ) -> bool {
        if self.store.has_redis() {
            return true;
        }
        let Some(in_head) =
            self.head_lifetime(source, schema, column).filter(|life| !self.range.meets(*life))
        else {
            return true;
        };

        // The head is read first, so rows that are sealed in between are in these segments.
        let view = self.store.segment_view();
        if self
            .view
            .replace(Arc::clone(&view))
            .is_some_and(|former| !Arc::ptr_eq(&former.all, &view.all))
        {
            self.stored.clear();
        }
        let key = (source.id, schema);
        if !self.stored.contains_key(&key) {
            self.stored.insert(key, self.stored_lifetimes(&view, source.id, schema, shape));
        }
        self.stored[&key]
            .as_ref()
            .is_none_or(|lives| self.range.meets(lives[column].joined(in_head)))
    }

    fn head_lifetime(
        &self,
        source: &SeriesSource,
        schema: u64,
        column: usize,
    ) -> Option<TimeRange> {
        let near = self.range.padded(GAP_MS_MAX);
        let state = source.read();
        let Some(section) = state.sections.get(&schema) else { return Some(TimeRange::EMPTY) };

        let name = section.schema.name(column);

        let staged =
            state.remote.column(name).unwrap_or_default().iter().map(|sample| sample.time_ms);
        let mut life = TimeRange::spanning(staged.filter(|time_ms| near.contains(*time_ms)));
        if section.rows.may_have_rows_in(near) {
            life = life.joined(TimeRange::spanning(
                section.rows.column(column, near).map(|sample| sample.time_ms),
            ));
        }

        // Young blocks may have to be read from the disk, which must not block the writer.
        let young =
            section.young.iter().filter(|young| near.overlaps(young.first_ms, young.last_ms));
        let young = Vec::from_iter(young.cloned());
        drop(state);
        for block in young {
            life = life.joined(
                self.lifetimes(block.body.data(), BlockLocation::Young(block.number))?
                    .of_column(column),
            );
        }
        Some(life)
    }

    fn stored_lifetimes(
        &self,
        view: &SegmentView,
        source: u128,
        schema: u64,
        shape: SectionShape,
    ) -> Option<Vec<TimeRange>> {
        let mut lives = vec![TimeRange::EMPTY; shape.columns];
        let mut slices =
            view.slices(self.range.padded(GAP_MS_MAX), self.store.floors(view, None), shape.span);

        // Usually the first block within the range has all columns.
        slices.sort_by_key(|slice| {
            !self.range.overlaps(slice.segment.first_ms, slice.segment.last_ms)
        });
        for SegmentSlice { segment, bounds } in slices {
            let loaded = segment.loaded().ok().filter(|loaded| !loaded.file.is_evicted())?;
            for entry in loaded.blocks(source, schema, bounds) {
                let data = BlockData::File(&loaded.file, entry.offset, entry.length);
                let found =
                    self.lifetimes(data, BlockLocation::Segment(segment.cache_id, entry.offset))?;
                for (column, life) in lives.iter_mut().enumerate() {
                    *life = life.joined(sampled_span(&found, column, segment.step_ms, bounds));
                }
                if lives.iter().all(|life| self.range.meets(*life)) {
                    return None;
                }
            }
        }
        Some(lives)
    }

    fn lifetimes(&self, data: BlockData<'_>, block: BlockLocation) -> Option<Arc<ColumnLifetimes>> {
        let read = || ColumnLifetimes::of(&Block::open(data)?);
        let key = GroupKey { block, group: 0 };
        self.store.shared.lifetime_cache.find_or_read(key, CacheAdmission::AtOnce, read).ok()
    }
}

/// Returns when a series was sampled, by its rows within `bounds` in a block of this step.
fn sampled_span(
    found: &ColumnLifetimes,
    series: usize,
    step_ms: u32,
    bounds: TimeRange,
) -> TimeRange {
    let column = if step_ms == 0 { series } else { series * ROLLUP_FIELDS + LAST };
    let rows = found.of_column(column).clipped(bounds);
    if rows.is_empty() {
        return TimeRange::EMPTY;
    }

    // A rollup's row has the time at which its step ends.
    TimeRange { start_ms: rows.start_ms.saturating_sub(step_ms.saturating_sub(1).into()), ..rows }
}

/// Samples so far before and after a range still show that their series existed in it.
const GAP_MS_MAX: i64 = 3_600_000;
