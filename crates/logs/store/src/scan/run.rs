//! Runs one scan: takes units from the queue, reads them, and delivers their entries.
//!
//! The first units are read one by one, since a query for the newest lines needs no more. Later ones are read in
//! batches, on a few scoped threads.

use super::decoded::DecodedUnit;
use super::merge::{MergeBudget, UnitMerge};
use super::queue::{UnitQueue, skip_warning};
use super::rank::{Rank, ScanWindow};
use super::request::{ClassRequest, ScanOrder, ScanRequest, ScanSummary, ScannedEntry};
use super::selector::ChunkSelector;
use super::unit::{EntryQuery, LoadedUnit, ScanUnit, UnitReader};
use crate::block::BlockError;
use crate::error::LogStoreError;
use crate::fields::classes::LineClasses;
use crate::fields::projection::LineMeasure;
use crate::state::{SharedState, StoreView};
use hugepage_config::available;
use std::ops::ControlFlow;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use strobe_store::scan_threads::ScanThreads;

/// A scan under way.
#[derive(Debug)]
pub(super) struct ScanRun<'a> {
    pub(super) shared: &'a SharedState,
    pub(super) view: &'a StoreView,
    pub(super) request: &'a ScanRequest<'a>,
    pub(super) selector: ChunkSelector,
    pub(super) summary: ScanSummary,
    /// One for each thread.
    pub(super) readers: Vec<UnitReader>,
}

impl ScanRun<'_> {
    pub(super) fn deliver_unordered(
        &mut self,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<(), LogStoreError> {
        let window = ScanWindow::of(self.request);
        let mut queue = UnitQueue::new(
            self.view,
            &self.shared.indexes,
            self.request.filter,
            &self.selector,
            &window,
        );
        while queue.bound(&window).is_some() {
            for unit in self.read_batch(&mut queue, &window)? {
                if unit.rows.iter().try_for_each(|row| visit(&unit.entry(row))).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    pub(super) fn deliver_classes(
        &mut self,
        request: ClassRequest<'_>,
        visit: &mut dyn FnMut(&LineClasses) -> ControlFlow<()>,
    ) -> Result<(), LogStoreError> {
        let ScanRequest { filter, content, .. } = *self.request;
        let window = &ScanWindow::new(self.request.time_ns.clone());
        let mut queue =
            UnitQueue::new(self.view, &self.shared.indexes, filter, &self.selector, window);
        if request.is_uniform.is_some()
            && filter.is_empty()
            && request.projection.measure == LineMeasure::None
        {
            queue.look_for_gaps();
        }

        while queue.bound(window).is_some() {
            let mut batch = Vec::new();
            let mut unread = Vec::new();
            for unit in self.take_batch(&mut queue, window, CLASSES_BATCH_BYTES_MAX)? {
                match queue
                    .has_only_lines(&unit)
                    .then(|| unit.count_from_index(request, &window.time_ns))
                    .flatten()
                {
                    Some(counted) => batch.push(counted),
                    None => unread.push(unit),
                }
            }
            let query = EntryQuery { window, filter, content };
            batch.extend(self.read_units(&unread, |mut loaded| loaded.classify(query, request)));
            if batch.iter().try_for_each(&mut *visit).is_break() {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn deliver_ordered(
        &mut self,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<(), LogStoreError> {
        // Most queries stop early. A small first pass narrows their window soon, and blocks then skip the rest.
        let mut rows = FIRST_PASS_ROWS;
        let mut window = ScanWindow::of(self.request);
        loop {
            let budget = MergeBudget {
                rows,
                memory_bytes: self.shared.sizes.merge_bytes.min(memory_share(32)),
            };
            let Some(end) = self.run_pass(window.clone(), budget, visit)? else { return Ok(()) };
            window.start_after(end);
            rows = rows.saturating_mul(32);
        }
    }

    /// Returns the rank after which another pass has to continue, if one is needed.
    fn run_pass(
        &mut self,
        mut window: ScanWindow,
        budget: MergeBudget,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<Option<Rank>, LogStoreError> {
        let mut queue = UnitQueue::new(
            self.view,
            &self.shared.indexes,
            self.request.filter,
            &self.selector,
            &window,
        );
        let mut merge = UnitMerge::default();
        let mut end = None;
        loop {
            let bound = queue.bound(&window);
            if merge.deliver(bound, &window, visit).is_break() {
                return Ok(None);
            }
            if bound.is_none() {
                return Ok(end);
            }

            end = merge.trim(budget, &mut window).or(end);
            for unit in self.read_batch(&mut queue, &window)? {
                merge.add(unit, &window);
            }
        }
    }

    /// Reads the next units. It may return none although the queue has more.
    fn read_batch(
        &mut self,
        queue: &mut UnitQueue<'_>,
        window: &ScanWindow,
    ) -> Result<Vec<DecodedUnit>, LogStoreError> {
        let ScanRequest { filter, content, order, is_cancelled, .. } = *self.request;
        let query = EntryQuery { window, filter, content };
        let units = self.take_batch(queue, window, BATCH_BYTES_MAX)?;
        Ok(self.read_units(&units, |mut loaded| {
            let mut decoded = match &filter.field_filter {
                Some(fields) => loaded.decode_selected(query, &**fields, is_cancelled)?,
                None => loaded.decode(query)?,
            };
            if order != ScanOrder::Any {
                decoded.sort(window);
            }
            Ok(decoded)
        }))
    }

    fn take_batch(
        &mut self,
        queue: &mut UnitQueue<'_>,
        window: &ScanWindow,
        bytes_max: u64,
    ) -> Result<Vec<ScanUnit>, LogStoreError> {
        let is_ordered = self.request.order != ScanOrder::Any;
        let units_max = if is_ordered { self.summary.blocks / 2 } else { u64::MAX };
        let mut units = Vec::new();
        let mut raw_bytes = 0;
        while queue.bound(window).is_some() {
            if (self.request.is_cancelled)() {
                return Err(LogStoreError::Cancelled);
            }
            if let Some(unit) = queue.pop(&mut self.selector, window, &mut self.summary) {
                for chunk in &unit.chunks {
                    self.summary.entries += chunk.info.entries;
                    self.summary.bytes += chunk.info.text_bytes;
                }
                if unit.may_match(self.request.filter) {
                    raw_bytes += unit.raw_bytes();
                    units.push(unit);
                }
            }

            // A batch takes as long as its busiest thread, so all get the same number of units.
            let is_full = units.len() as u64 >= units_max.min(BATCH_UNITS_MAX)
                || raw_bytes >= bytes_max.min(memory_share(128) as u64);
            let is_even = units_max == 0 || units.len().is_multiple_of(ScanThreads::count_max());
            if units.is_empty() || is_full && is_even {
                break;
            }
        }

        Ok(units)
    }

    /// Returns what `read` makes of each unit. One that cannot be read becomes a warning.
    fn read_units<T: Send + Sync>(
        &mut self,
        units: &[ScanUnit],
        read: impl Fn(LoadedUnit<'_>) -> Result<T, BlockError> + Sync,
    ) -> Vec<T> {
        let results: Vec<_> = units.iter().map(|_| OnceLock::new()).collect();

        // Relaxed: the counter only hands out places. The results are published by their `OnceLock`.
        let next = AtomicUsize::new(0);
        let work = |reader: &mut UnitReader| {
            loop {
                let place = next.fetch_add(1, Ordering::Relaxed);
                let Some(unit) = units.get(place) else { return };
                results[place].get_or_init(|| reader.load(unit, &read));
            }
        };

        let raw_bytes: u64 = units.iter().map(ScanUnit::raw_bytes).sum();
        let threads =
            ScanThreads::take(if raw_bytes < PARALLEL_BYTES_MIN { 1 } else { units.len() });
        self.readers.resize_with(self.readers.len().max(threads.count()), UnitReader::default);
        threads.run(&mut self.readers, work);

        self.summary.blocks += units.len() as u64;
        let results =
            results.into_iter().map(|result| result.into_inner().expect("every unit was read"));
        results
            .filter_map(|result| {
                result.map_err(|error| self.summary.warn(skip_warning(&error))).ok()
            })
            .collect()
    }
}

/// Returns the available memory divided by `divisor`. On a small machine, a scan has to do with smaller buffers.
fn memory_share(divisor: u64) -> usize {
    usize::try_from(available::memory_bytes() / divisor).unwrap_or(usize::MAX)
}

/// Half of it stays after a trim, which is enough for Grafana's default limit of 1000 lines.
const FIRST_PASS_ROWS: usize = 2048;
const BATCH_UNITS_MAX: u64 = 64;
const BATCH_BYTES_MAX: u64 = 16 << 20;
/// The class of a line is far smaller than the line, and each batch starts its threads anew.
const CLASSES_BATCH_BYTES_MAX: u64 = 64 << 20;
/// Less than this is read sooner than a thread is started.
const PARALLEL_BYTES_MIN: u64 = 1 << 20;
