//! Deleted samples. Reads skip them at once, wherever they come from, and maintenance removes them from the files.
//!
//! ```text
//! set ──▶ the head is sealed ──▶ each segment with such samples is rewritten ──▶ purged
//! ```
//!
//! A deletion holds until it is taken off the list, also for samples that arrive later. The list is saved in
//! `segments/deletions`, so it holds from the first query after a start.
//!
//! The names of deleted series stay in the files. So an ended deletion is kept with an empty range: the lists of series
//! and labels have what it selects only if that has samples.

use crate::compact::level::step_end;
use crate::directory::SEGMENTS_DIR;
use crate::error::io_error;
use crate::label_history::LabelPeriod;
use crate::names::NameRef;
use crate::read::matching::CompiledMatcher;
use crate::segment::{OpenSegment, Segment};
use crate::state::StoreState;
use crate::write::head::SeriesSource;
use crate::{LabelMatcher, SelectedPart, Store, StoreError, TimeRange};
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use strobe_journal::disk;
use strobe_wire::at_rest;
use strobe_wire::schema::Schema;

/// A request to delete samples.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SeriesDeletion {
    /// Random.
    pub id: u64,
    /// A series is meant if it satisfies all matchers of any of these.
    pub selectors: Vec<Vec<LabelMatcher>>,
    /// The times of the samples.
    pub range: TimeRange,
}

/// The deletions of an open store.
#[derive(Debug)]
pub(crate) struct Deletions {
    list: RwLock<Arc<DeletionList>>,
    /// Locked while the list is changed and saved.
    path: Mutex<PathBuf>,
    /// The revision at the start of the last seal that took the whole head. Relaxed: it guards no other data.
    pub(crate) sealed_revision: AtomicU64,
}

/// One version of the list.
#[derive(Debug, Default)]
pub(crate) struct DeletionList {
    /// Rises with each change of the requests.
    pub(crate) revision: u64,
    entries: Vec<DeletionEntry>,
    /// The newest [`ENDED_MAX`] that were taken off the list.
    ended: Vec<DeletionEntry>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct DeletionEntry {
    request: SeriesDeletion,
    /// No segment up to this number has any of its samples. `None` until it was purged once.
    purged_through: Option<u64>,
    #[serde(skip)]
    selectors: Arc<Vec<Vec<CompiledMatcher>>>,
}

/// The deleted ranges of one series.
#[derive(Debug, Default)]
pub(crate) struct DeletedTimes(Vec<DeletedRange>);

#[derive(Clone, Copy, Debug)]
struct DeletedRange {
    range: TimeRange,
    purged_through: Option<u64>,
}

impl Store {
    /// Replaces the list of deletions.
    ///
    /// # Errors
    /// A pattern is invalid, or the list holds but could not be saved.
    pub fn set_deletions(&self, requests: &[SeriesDeletion]) -> Result<(), StoreError> {
        let former_revision = self.shared.deletions.list().revision;
        let saved = self.shared.deletions.change(|old| {
            if old.entries.iter().map(|entry| &entry.request).eq(requests) {
                return Ok(None);
            }
            let entries = requests.iter().map(|request| {
                match old.entries.iter().find(|it| it.request == *request) {
                    Some(known) => Ok(known.clone()),
                    None => DeletionEntry::new(request.clone(), None),
                }
            });

            let mut ended = old.ended.clone();
            for entry in old.entries.iter().filter(|entry| !requests.contains(&entry.request)) {
                let request = SeriesDeletion { range: TimeRange::EMPTY, ..entry.request.clone() };
                ended.push(DeletionEntry { request, ..entry.clone() });
            }
            ended.drain(..ended.len().saturating_sub(ENDED_MAX));
            Ok(Some(DeletionList {
                revision: old.revision + 1,
                ended,
                entries: entries.collect::<Result<_, _>>()?,
            }))
        });

        if self.shared.deletions.list().revision != former_revision {
            self.shared.changes.note_all();
        }
        saved
    }

    /// Returns whether that list has any.
    #[must_use]
    pub fn has_deletions(&self) -> bool {
        !self.shared.deletions.list().entries.is_empty()
    }

    /// Returns the ids of the deletions whose samples are in no segment.
    #[must_use]
    pub fn purged_deletions(&self) -> Vec<u64> {
        let (list, segments) = (self.shared.deletions.list(), self.shared.segments());
        if list.entries.is_empty() || self.has_unlisted_segments() {
            return Vec::new();
        }
        let is_purged = |entry: &&DeletionEntry| {
            entry.purged_through.is_some() && !segments.iter().any(|it| entry.concerns(it))
        };
        list.entries.iter().filter(is_purged).map(|entry| entry.request.id).collect()
    }
}

impl Deletions {
    pub(crate) fn new(store_dir: &Path) -> Self {
        let path = Mutex::new(store_dir.join(SEGMENTS_DIR).join(FILE_NAME));
        Self { list: RwLock::default(), path, sealed_revision: AtomicU64::new(0) }
    }

    pub(crate) fn load(&self) -> Result<(), StoreError> {
        let path = self.path.lock().unwrap_or_else(PoisonError::into_inner);
        let saved: Vec<DeletionEntry> = match at_rest::read(&path) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.and_then(|bytes| decode(&bytes)).map_err(io_error("read", &path))?,
        };
        let entries = saved.into_iter().map(|it| DeletionEntry::new(it.request, it.purged_through));
        let all = entries.collect::<Result<Vec<_>, _>>()?;
        let (ended, entries) = all.into_iter().partition(|entry| entry.request.range.is_empty());
        let list = DeletionList { revision: 1, entries, ended };
        *self.list.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(list);
        Ok(())
    }

    pub(crate) fn list(&self) -> Arc<DeletionList> {
        Arc::clone(&self.list.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the list's revision if the head has to be sealed for it.
    pub(crate) fn awaits_seal(&self) -> Option<u64> {
        let list = self.list();
        let is_new = self.sealed_revision.load(Ordering::Relaxed) < list.revision;
        (is_new && list.entries.iter().any(|it| it.purged_through.is_none()))
            .then_some(list.revision)
    }

    /// Records that `segments` have nothing that `checked` deletes. No seal or rollup may be running.
    pub(crate) fn note_purged(
        &self,
        checked: &DeletionList,
        segments: &[Arc<Segment>],
    ) -> Result<(), StoreError> {
        let purged_through = Some(segments.iter().map(|it| it.number).max().unwrap_or(0));
        let is_news = |entry: &DeletionEntry| {
            entry.purged_through.is_none() || segments.iter().any(|it| entry.concerns(it))
        };
        self.change(|old| {
            if old.revision != checked.revision
                || self.awaits_seal().is_some()
                || !old.entries.iter().any(is_news)
            {
                return Ok(None);
            }
            let entries =
                old.entries.iter().map(|it| DeletionEntry { purged_through, ..it.clone() });
            Ok(Some(DeletionList {
                revision: old.revision,
                entries: entries.collect(),
                ended: old.ended.clone(),
            }))
        })
    }

    fn change(
        &self,
        make: impl FnOnce(&DeletionList) -> Result<Option<DeletionList>, StoreError>,
    ) -> Result<(), StoreError> {
        let path = self.path.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(list) = make(&self.list())? else { return Ok(()) };
        let all = Vec::from_iter(list.entries.iter().chain(&list.ended));
        let mut bytes = serde_json::to_vec(&all).expect("plain data is serializable");
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        *self.list.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(list);

        at_rest::encrypt(&path, &bytes)
            .and_then(|stored| disk::replace(&path, &path.with_extension("new"), &stored))
            .and_then(|()| disk::sync_dir(path.parent().unwrap_or(&path)))
            .map_err(io_error("write", &path))
    }
}

impl DeletionList {
    pub(crate) fn overlaps(&self, range: TimeRange) -> bool {
        self.entries.iter().any(|it| it.request.range.overlaps(range.start_ms, range.end_ms))
    }

    /// Returns whether any series may have a name and no samples.
    pub(crate) fn has_left_names(&self) -> bool {
        !self.entries.is_empty() || !self.ended.is_empty()
    }

    /// Returns the parts of `range` in which a series is not deleted, or `None` if no deletion has ever selected it.
    pub(crate) fn ranges_left(
        &self,
        name: NameRef<'_>,
        periods: &[LabelPeriod],
        range: TimeRange,
    ) -> Option<Vec<TimeRange>> {
        let entries = self.entries.iter().chain(&self.ended);
        let mut selecting = entries.flat_map(|entry| entry.ranges(name, periods)).peekable();
        selecting.peek()?;

        let mut left = vec![range];
        for deleted in selecting.map(|deleted| deleted.range).filter(|deleted| !deleted.is_empty())
        {
            let before = TimeRange::new(i64::MIN, deleted.start_ms.saturating_sub(1));
            let after = TimeRange::new(deleted.end_ms.saturating_add(1), i64::MAX);
            left = left
                .iter()
                .flat_map(|part| [part.clipped(before), part.clipped(after)])
                .filter(|part| !part.is_empty())
                .collect();
        }
        Some(left)
    }

    /// Returns whether a segment has yet to be searched for deleted samples.
    pub(crate) fn concerns(&self, segment: &Segment) -> bool {
        segment.purged_revision() < self.revision
            && self.entries.iter().any(|it| it.concerns(segment))
    }

    /// Returns whether a segment may have deleted samples, by its index alone.
    pub(crate) fn matches_in(
        &self,
        segment: &OpenSegment,
        step_ms: u32,
        shared: &StoreState,
    ) -> bool {
        let mut sections =
            segment.entries().chunk_by(|a, b| (a.source, a.schema) == (b.source, b.schema));
        !segment.damage.is_empty()
            || sections.any(|blocks| {
                let Some(source) = shared.known_source(blocks[0].source) else { return true };
                let Some(schema) = shared.schema_of(&source, blocks[0].schema) else { return true };
                let span =
                    TimeRange::spanning(blocks.iter().flat_map(|it| [it.first_ms, it.last_ms]));
                self.of_columns(&schema, &source).iter().any(|it| it.overlaps(span, step_ms.into()))
            })
    }

    pub(crate) fn of_columns(&self, schema: &Schema, source: &SeriesSource) -> Vec<DeletedTimes> {
        let periods = source.read().label_periods();
        schema
            .columns
            .iter()
            .map(|column| self.of_name(NameRef::Plain(&column.name, &column.labels), &periods))
            .collect()
    }

    pub(crate) fn of_series(&self, part: &SelectedPart, series: usize) -> DeletedTimes {
        part.column(series)
            .map_or_else(DeletedTimes::default, |name| self.of_source(name, &part.source))
    }

    pub(crate) fn of_source(&self, name: NameRef<'_>, source: &SeriesSource) -> DeletedTimes {
        if self.entries.is_empty() {
            return DeletedTimes::default();
        }
        self.of_name(name, &source.read().label_periods())
    }

    fn of_name(&self, name: NameRef<'_>, periods: &[LabelPeriod]) -> DeletedTimes {
        let ranges = self.entries.iter().flat_map(|entry| entry.ranges(name, periods));
        DeletedTimes(ranges.filter(|deleted| !deleted.range.is_empty()).collect())
    }
}

impl DeletionEntry {
    fn new(request: SeriesDeletion, purged_through: Option<u64>) -> Result<Self, StoreError> {
        let selectors =
            request.selectors.iter().map(|it| it.iter().map(CompiledMatcher::new).collect());
        let selectors = Arc::new(selectors.collect::<Result<_, _>>()?);
        Ok(Self { request, purged_through, selectors })
    }

    /// Returns its share of each period in which it selects a series. That may be empty.
    fn ranges(
        &self,
        name: NameRef<'_>,
        periods: &[LabelPeriod],
    ) -> impl Iterator<Item = DeletedRange> {
        let selected = periods.iter().filter(move |period| {
            let holds = |matcher: &CompiledMatcher| matcher.matches_series(name, &period.labels);
            self.selectors.iter().any(|matchers| matchers.iter().all(holds))
        });
        selected.map(|period| DeletedRange {
            range: self.request.range.clipped(period.range),
            purged_through: self.purged_through,
        })
    }

    fn concerns(&self, segment: &Segment) -> bool {
        let span = TimeRange::new(segment.first_ms, segment.last_ms);
        self.purged_through < Some(segment.number)
            && touches(self.request.range, span, segment.step_ms.into())
    }
}

impl DeletedTimes {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Leaves out the deletions of which segments up to this number have nothing.
    pub(crate) fn skip_purged(&mut self, segment_number: u64) {
        self.0.retain(|deleted| deleted.purged_through < Some(segment_number));
    }

    pub(crate) fn covers(&self, span: TimeRange) -> bool {
        self.0.iter().any(|deleted| deleted.range.covers(span))
    }

    /// Returns whether a query has to skip a rollup row. One that is only partly deleted is right after the purge.
    pub(crate) fn hides_row(&self, time_ms: i64, step_ms: i64, trusts_edges: bool) -> bool {
        self.0.iter().any(|deleted| {
            let end_ms = step_end(time_ms, step_ms);
            let row = TimeRange::new(end_ms - step_ms + 1, end_ms);
            match trusts_edges && deleted.purged_through.is_some() {
                true => deleted.range.covers(row),
                false => deleted.range.meets(row),
            }
        })
    }

    /// Returns whether the sample of this time, or any part of its rollup row, is deleted. Raw samples have step 0.
    pub(crate) fn contains(&self, time_ms: i64, step_ms: i64) -> bool {
        self.overlaps(TimeRange::new(time_ms, time_ms), step_ms)
    }

    pub(crate) fn overlaps(&self, span: TimeRange, step_ms: i64) -> bool {
        self.0.iter().any(|deleted| touches(deleted.range, span, step_ms))
    }
}

/// Returns whether any part of these rows' steps is deleted.
fn touches(deleted: TimeRange, rows: TimeRange, step_ms: i64) -> bool {
    match step_ms {
        0 => deleted.overlaps(rows.start_ms, rows.end_ms),
        _ => deleted.overlaps(
            step_end(rows.start_ms, step_ms) - step_ms + 1,
            step_end(rows.end_ms, step_ms),
        ),
    }
}

/// The file is JSON and its CRC32C. One wrong digit would delete other samples.
fn decode(bytes: &[u8]) -> io::Result<Vec<DeletionEntry>> {
    match bytes.split_last_chunk() {
        Some((json, sum)) if crc32c::crc32c(json).to_le_bytes() == *sum => {
            Ok(serde_json::from_slice(json)?)
        }
        _ => Err(io::Error::other("checksum mismatch")),
    }
}

const FILE_NAME: &str = "deletions";
const ENDED_MAX: usize = 256;
