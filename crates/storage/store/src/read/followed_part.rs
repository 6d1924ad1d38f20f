//! Reads only those samples of one source that its reader has not seen yet.
//!
//! Samples reach a series through *streams*: the sections that it is a column of, and its place in
//! remote-write's staging. Each has a [`WriteMark`]. [`FollowedPart::advance`] compares the marks with those
//! of the last round, and [`FollowedPart::scan_unread`] reads what lies between.
//!
//! No sample is ever left out. One can come twice, or before one that has come already: two streams of a
//! series may overlap, and the writer may add a row between the two calls. The reader then begins anew.

use super::finder::SeriesLocation;
use super::scan::{SHORT_BATCH_SERIES, WantedColumn, by_schema, gather_memory};
use super::scan_buffers::ScanBuffers;
use super::selected_part::SelectedPart;

use crate::write::head::SourceState;
use crate::write::latest_rows::PlainSection;
use crate::write::revision::{Revision, WriteMark};
use crate::{Store, StoreError, TimeRange};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The matching series of one source, and how far they have been read.
#[derive(Debug)]
pub struct FollowedPart {
    part: SelectedPart,
    plan: Arc<ColumnPlan>,
    /// By ascending schema id.
    sections: Vec<StreamCursor<u64>>,
    /// One for each series if any of them is staged, and otherwise none.
    staged: Vec<StreamCursor<SeriesLocation>>,
    /// From the earliest time that may have unread samples, to the end of the reader's range.
    unread: TimeRange,
}

/// The plans of one search, by [`SelectedPart::list`]. Hosts of one kind share theirs.
#[derive(Default)]
pub(super) struct ColumnPlans(HashMap<usize, Arc<ColumnPlan>>);

#[derive(Debug)]
struct ColumnPlan {
    /// Held so that no other list gets the address by which the plan is found.
    _list: Arc<Vec<SeriesLocation>>,
    columns: BTreeMap<u64, Vec<WantedColumn>>,
}

#[derive(Debug)]
struct StreamCursor<K> {
    key: K,
    mark: WriteMark,
    unread_from_ms: i64,
}

impl FollowedPart {
    pub(super) fn new(part: SelectedPart, plans: &mut ColumnPlans) -> Self {
        let plan = Arc::clone(plans.0.entry(part.list()).or_insert_with(|| {
            Arc::new(ColumnPlan {
                _list: Arc::clone(&part.locations),
                columns: by_schema(&part.locations),
            })
        }));
        let mut sections = Vec::with_capacity(plan.columns.len());
        sections.extend(plan.columns.keys().copied().map(StreamCursor::new));

        // Looking a series up by name is slow, and an agent's series are never staged.
        let state = part.source.read();
        let is_staged = |at: &SeriesLocation| state.remote.column(at.name()).is_some();
        let mut staged = Vec::new();
        if part.locations.iter().any(is_staged) {
            staged.extend(part.locations.iter().cloned().map(StreamCursor::new));
        }
        drop(state);

        Self { part, plan, sections, staged, unread: TimeRange::EMPTY }
    }

    /// Returns the series, for their labels or for an ordinary scan.
    #[must_use]
    pub fn selected(&self) -> &SelectedPart {
        &self.part
    }

    /// Moves on to `range`, whose end must not be before the last one. Returns whether samples were only
    /// appended. If not, the reader has to scan the whole range.
    pub fn advance(&mut self, range: TimeRange) -> bool {
        let state = self.part.source.read();
        let read_ms = self.unread.end_ms;
        let (mut is_continued, mut from_ms) = (true, i64::MAX);

        for cursor in &mut self.sections {
            let mark = section_mark(&state, cursor.key, !self.staged.is_empty());
            is_continued &= cursor.advance(mark, read_ms);
            from_ms = from_ms.min(cursor.unread_from_ms);
        }
        for cursor in &mut self.staged {
            is_continued &= cursor.advance(state.remote.mark(cursor.key.name()), read_ms);
            from_ms = from_ms.min(cursor.unread_from_ms);
        }

        self.unread = TimeRange::new(from_ms.max(range.start_ms), range.end_ms);
        is_continued
    }

    /// Returns whether the last [`Self::advance`] has left any time to be read.
    #[must_use]
    pub fn has_unread(&self) -> bool {
        !self.unread.is_empty()
    }

    /// As [`Store::scan_numbered`], for the samples that the last [`Self::advance`] has found unread.
    ///
    /// # Errors
    /// As [`Store::scan`].
    pub fn scan_unread(
        &self,
        store: &Store,
        buffers: &mut ScanBuffers,
        mut visit: impl FnMut(usize, &[i64], &[f64]),
    ) -> Result<(), StoreError> {
        if self.unread.is_empty() {
            return Ok(());
        }

        // All series are gathered from the time of the one that is furthest behind.
        self.scan_from(self.unread.start_ms, store, buffers, |series, times, values| {
            let from_ms = self.unread_from_ms(series);
            let seen = times.iter().take_while(|time| **time < from_ms).count();
            if seen < times.len() {
                visit(series, times.split_at(seen).1, values.split_at(seen).1);
            }
        })
    }

    /// As [`Self::scan_unread`], for all samples from `start_ms` on. It is meant for a short time.
    ///
    /// # Errors
    /// As [`Store::scan`].
    pub fn scan_from(
        &self,
        start_ms: i64,
        store: &Store,
        buffers: &mut ScanBuffers,
        mut visit: impl FnMut(usize, &[i64], &[f64]),
    ) -> Result<(), StoreError> {
        let range = TimeRange::new(start_ms, self.unread.end_ms);
        let has_deletions = store.shared.deletions.list().overlaps(range);
        if !has_deletions && self.scan_latest(range, buffers, &mut visit)? {
            return Ok(());
        }

        if has_deletions || !self.gather_from_head(range, store, buffers)? {
            return store.scan_numbered(
                &self.part,
                range,
                buffers,
                &mut |series, times, values| {
                    visit(series, times, values);
                    Ok(())
                },
            );
        }

        for series in 0..self.part.len() {
            if buffers.finish_series(series)? {
                visit(series, &buffers.times, &buffers.values);
            }
        }
        Ok(())
    }

    pub(super) fn note_selected_at(&mut self, revision: Revision) {
        self.part.selected_at = revision;
    }

    pub(super) fn has_same_series(&self, other: &Self) -> bool {
        let (ours, theirs) = (&self.part.locations, &other.part.locations);
        let mut pairs = ours.iter().zip(theirs.iter());

        self.part.source_labels == other.part.source_labels
            && self.staged.len() == other.staged.len()
            && ours.len() == theirs.len()
            && pairs.all(|(a, b)| a.sections == b.sections && a.name() == b.name())
    }

    /// Scans the usual case: columns without gaps, of one section that many rules read. Otherwise it returns
    /// `false`, and has visited nothing.
    fn scan_latest(
        &self,
        range: TimeRange,
        buffers: &mut ScanBuffers,
        visit: &mut impl FnMut(usize, &[i64], &[f64]),
    ) -> Result<bool, StoreError> {
        let (plan, state) = (&self.plan.columns, self.part.source.read());
        let Some((id, wanted)) = plan.first_key_value() else { return Ok(false) };
        let Some(section) = state.sections.get(id) else { return Ok(false) };

        // The writer waits for the source's lock, so many series take the way that holds it only for copying.
        let is_simple =
            plan.len() == 1 && self.staged.is_empty() && wanted.len() == self.part.len();
        if !is_simple || SHORT_BATCH_SERIES < wanted.len() {
            return Ok(false);
        }

        // The mark of a remote-write section moves before its rows have left staging.
        if range.start_ms <= section.sealed_ms || section.is_remote() {
            return Ok(false);
        }

        let mark = WriteMark { revision: section.revision, end_ms: section.span.end_ms };
        let (schema, rows) = (&section.schema, &section.rows);
        let mut latest = section.latest();
        let columns = latest
            .columns(&PlainSection { schema, rows, mark }, range, || section.young_end_ms())
            .filter(|columns| wanted.iter().all(|it| columns.is_complete(it.column)));
        let Some(columns) = columns else { return Ok(false) };

        let rows = columns.rows_within(range);
        buffers.count_samples(rows.len() * wanted.len())?;
        for &WantedColumn { column, series } in wanted.iter().filter(|_| !rows.is_empty()) {
            visit(series, columns.times(rows.clone()), columns.values(column, rows.clone()));
        }
        Ok(true)
    }

    /// Gathers samples without looking at any segment. Returns whether that has found them all.
    fn gather_from_head(
        &self,
        range: TimeRange,
        store: &Store,
        buffers: &mut ScanBuffers,
    ) -> Result<bool, StoreError> {
        let (part, columns) = (&self.part, &self.plan.columns);
        if SHORT_BATCH_SERIES < part.len() {
            return Ok(false);
        }

        buffers.begin_series(part.len());
        let staged = if self.staged.is_empty() { &[] } else { &part.locations[..] };
        gather_memory(&part.source, staged, columns, range, buffers, &store.shared.block_cache)?;

        // This is checked last, since samples may move into a new section or out of the head at any moment.
        let state = part.source.read();
        if part.selected_at < state.layout {
            return Ok(false);
        }
        Ok(columns.keys().all(|id| match state.sections.get(id) {
            Some(section) => section.sealed_ms < range.start_ms,
            None => state.idle.get(id).is_none_or(|it| it.span.end_ms < range.start_ms),
        }))
    }

    fn unread_from_ms(&self, series: usize) -> i64 {
        let places = self.part.locations.get(series).into_iter().flat_map(|at| &at.sections);
        let sections = places.filter_map(|(id, _)| {
            let index = self.sections.binary_search_by_key(id, |cursor| cursor.key).ok()?;
            Some(self.sections.get(index)?.unread_from_ms)
        });
        let staged = self.staged.get(series).map(|cursor| cursor.unread_from_ms);
        sections.chain(staged).min().unwrap_or(i64::MIN)
    }
}

impl<K> StreamCursor<K> {
    fn new(key: K) -> Self {
        Self { key, mark: WriteMark::default(), unread_from_ms: i64::MIN }
    }

    /// Takes the stream's present mark, and returns whether it has only been appended to.
    fn advance(&mut self, mark: WriteMark, read_ms: i64) -> bool {
        let before = std::mem::replace(&mut self.mark, mark);

        // Rows that were still on their way in the last round are older than the time that it read up to.
        let seen_ms = if before == mark { read_ms } else { read_ms.min(before.end_ms) };
        self.unread_from_ms = seen_ms.saturating_add(1);
        before.revision == mark.revision
    }
}

fn section_mark(state: &SourceState, id: u64, follows_staging: bool) -> WriteMark {
    match state.sections.get(&id) {
        // A fold only moves samples that staging has reported already.
        Some(section) if follows_staging && section.is_remote() => WriteMark::default(),
        Some(section) => WriteMark { revision: section.revision, end_ms: section.span.end_ms },
        None => state.idle.get(&id).map_or_else(WriteMark::default, |idle| WriteMark {
            revision: idle.revision,
            end_ms: idle.span.end_ms,
        }),
    }
}
