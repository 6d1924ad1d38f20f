//! Reads the selectors of an expression: samples stream from the store straight into the values of steps.
//!
//! [`Evaluation::read_leaf`] selects the series here and at the peers, and scans them, one piece of the steps at a time
//! ([`crate::pieces`]). Only one value for each step is kept. Many sources are spread over threads.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::peers::PeerSelection;
use crate::pieces::LeafPiece;
use crate::read_plan::{ReadPlan, ScannedColumn};
use crate::reduce::{CleanColumn, LeafReduction, StepReducer, without_stale};
use crate::series_labels::NAME;
use crate::step_values::StepValues;
use crate::syntax;
use crate::tier::Tier;
use crate::value::sort_by_labels;
use crate::value::{RawSeries, SeriesLabels, StepGrid, StepSeries, Vector};
use crate::windows::WindowBounds;
use promql_parser::parser::VectorSelector;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use strobe_store::scan_threads::ScanThreads;
use strobe_store::{
    LabelMatcher, PeerParts, ScanBuffers, ScanLimits, SelectedPart, StoreError, TimeRange,
    WholeFrom,
};
use strobe_wire::sync::lock;

/// The series that match, here and at the peers.
pub(crate) struct Selection {
    pub(crate) parts: Vec<SelectedPart>,
    /// From when the tier that was asked for is complete in all stores.
    pub(crate) whole_from: WholeFrom,
}

/// Whether the caller of a selection can read the parts of native histograms.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HistogramParts {
    Expected,
    Refused,
}

/// Identifies the series that a scan is visiting.
pub(crate) struct ScanPosition<'a> {
    part: &'a SelectedPart,
    /// The index of its part among the scanned ones.
    pub(crate) part_index: usize,
    /// The index of the series within its part.
    pub(crate) series_index: usize,
    /// Those of the series that this thread has visited before.
    pub(crate) bounds: &'a mut WindowBounds,
}

/// What one thread of a scan keeps from part to part.
struct ScanWorker {
    buffers: ScanBuffers,
    bounds: WindowBounds,
    /// The memory that is left is divided by this.
    memory_shares: usize,
    error: Option<QueryError>,
}

/// Passes the results of parts on in their order, whichever thread finishes first.
struct OrderedResults<T, F> {
    waiting: BTreeMap<usize, Vec<T>>,
    next_index: usize,
    take: F,
}

impl<T, F: FnMut(Vec<T>) -> Result<(), QueryError>> OrderedResults<T, F> {
    fn add(&mut self, part_index: usize, results: Vec<T>) -> Result<(), QueryError> {
        if part_index != self.next_index {
            self.waiting.insert(part_index, results);
            return Ok(());
        }

        self.next_index += 1;
        (self.take)(results)?;
        while let Some(results) = self.waiting.remove(&self.next_index) {
            self.next_index += 1;
            (self.take)(results)?;
        }
        Ok(())
    }
}

impl ScanPosition<'_> {
    pub(crate) fn labels(&self) -> SeriesLabels {
        SeriesLabels::from_borrowed(
            self.part.source_pairs().chain(self.part.own_pairs(self.series_index)),
        )
    }
}

impl Evaluation<'_> {
    /// Reads the series of a selector, and reduces each to one value for each step.
    pub(crate) fn read_leaf(
        &self,
        selector: &VectorSelector,
        steps: StepGrid,
        reducer: StepReducer,
    ) -> Result<Vector, QueryError> {
        let timing = self.timing(steps, selector.at.as_ref(), selector.offset.as_ref())?;
        let leaf = LeafReduction { timing, reducer };
        if let Some(found) = self.read_overlay(selector, &leaf)? {
            return Ok(found);
        }
        if let Some(shortcut) = self.shortcut_for(steps)
            && let Some(found) = shortcut.selector(self, selector, &leaf)?
        {
            return Ok(found);
        }

        self.read_stored(&syntax::matchers(selector)?, &leaf)
    }

    /// Reads a leaf from the stores, here and at the peers.
    pub(crate) fn read_stored(
        &self,
        matchers: &[LabelMatcher],
        leaf: &LeafReduction,
    ) -> Result<Vector, QueryError> {
        let found = self.join_pieces(matchers, leaf, None, |piece| self.scan_piece(piece))?;
        if let Some(first) = found.first() {
            self.annotate_window(&leaf.reducer, first.labels.value(NAME));
        }
        Ok(found)
    }

    /// Returns the samples of all matching series, sorted by labels and without stale markers. Where raw samples have
    /// expired, the last value of each rollup row stands in for them.
    pub(crate) fn read_raw(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let plan = ReadPlan::samples(range);
        let Selection { parts, whole_from } =
            self.select(matchers, &plan, HistogramParts::Refused)?;

        // Markers are removed only after the merge, in which they count like any other sample.
        let mut all = self.read_merged(&parts, &plan, |_| true)?;
        for raw in &mut all {
            CleanColumn { times: raw.times, values: raw.values } =
                without_stale(&raw.times, &raw.values);
        }
        all.retain(|raw| !raw.times.is_empty());

        let first_ms = all.iter().filter_map(|raw| raw.times.first().copied()).min();
        if let Some(first_ms) = first_ms.filter(|first_ms| *first_ms < whole_from.raw_ms) {
            let tier = if first_ms < whole_from.minutes_ms { Tier::Hours } else { Tier::Minutes };
            self.notes.add_expiry(tier, whole_from.raw_ms);
        }
        Ok(all)
    }

    /// Finds the matching series here and at the peers.
    pub(crate) fn select(
        &self,
        matchers: &[LabelMatcher],
        plan: &ReadPlan,
        histograms: HistogramParts,
    ) -> Result<Selection, QueryError> {
        let selection = self.select_everywhere(matchers, plan)?;
        if histograms == HistogramParts::Refused
            && let Some(narrower) = self.excluding_histograms(matchers, &selection.parts)?
        {
            return self.select_everywhere(&narrower, plan);
        }
        Ok(selection)
    }

    /// Returns the matchers with which the stores are asked for a selector.
    pub(crate) fn narrow<'m>(&self, matchers: &'m [LabelMatcher]) -> Cow<'m, [LabelMatcher]> {
        let mut matchers = self.scope.narrow(matchers);
        if self.options.ignores_label_history {
            matchers.to_mut().push(LabelMatcher::ignoring_history());
        }
        matchers
    }

    fn select_everywhere(
        &self,
        matchers: &[LabelMatcher],
        plan: &ReadPlan,
    ) -> Result<Selection, QueryError> {
        // Every selector comes through here. Peers get the scope as ordinary matchers, whatever their version.
        let matchers = &*self.narrow(matchers);
        let (range, depth, limits) = (plan.range, plan.page_depth(), self.scan_limits(plan));

        let Some(peers) = self.peer_selector else {
            let whole_from = self.store.levels_from(range, Some(&PeerParts::new(range, false)));
            return Ok(Selection {
                parts: self.store.select(matchers, range, &limits)?,
                whole_from,
            });
        };
        let selection = PeerSelection { matchers, range, depth, limits, labels: None };
        let peer_parts = peers.select(selection, self.store, self.meter.deadline())?;

        // Unlike local samples, those of the peers are all in memory during the scan.
        self.meter.memory.charge(peer_parts.bytes())?;
        let whole_from = self.store.levels_from(range, Some(&peer_parts));
        let parts = self.store.with(peer_parts).select(matchers, range, &limits)?;
        Ok(Selection { parts, whole_from })
    }

    fn scan_limits(&self, plan: &ReadPlan) -> ScanLimits {
        let limits = self.limits.store();
        ScanLimits { samples_max: limits.samples_max.min(plan.samples_max), ..limits }
    }

    /// Evaluates a piece over all its series, sorted by labels.
    pub(crate) fn scan_piece(&self, piece: &LeafPiece) -> Result<Vector, QueryError> {
        // The selection gives the size of the result, so one that is too large is refused before the scan.
        let steps = piece.parts.iter().flat_map(|part| piece.steps_of_series(part));
        self.meter.check_vector_size(steps.map(|steps| steps.len()).sum())?;

        let mut found: Vector =
            self.scan_parts(&piece.parts, &piece.plan, |position, column| {
                let values =
                    match column.reduce(&piece.leaf, &self.meter, self.notes, position.bounds)? {
                        Some(values) => values,
                        // Such samples may still complete a window of another source's equal series, or supersede it.
                        None if column.has_samples() => StepValues::default(),
                        None => return Ok(None),
                    };
                let series = StepSeries { labels: position.labels(), values };
                self.meter.memory.charge(series.bytes())?;
                Ok(Some(series))
            })?;

        // Sorting brings series with equal labels together. They are rare, so the scan above assumes none.
        sort_by_labels(&mut found);
        let equal = found.array_windows().filter(|[a, b]| a.labels == b.labels);
        let repeated: BTreeSet<SeriesLabels> = equal.map(|[a, _]| a.labels.clone()).collect();
        found.retain(|series| !series.values.stored.is_empty());
        if !repeated.is_empty() {
            // Reduced values cannot be merged, so the samples are read again and merged first.
            found.retain(|series| !repeated.contains(&series.labels));
            found.extend(self.scan_merged(piece, &repeated)?);
            sort_by_labels(&mut found);
        }
        Ok(found)
    }

    /// Calls `visit` for every series of every part. The results are in the order of the parts.
    pub(crate) fn scan_parts<T: Send>(
        &self,
        parts: &[SelectedPart],
        plan: &ReadPlan,
        visit: impl Fn(ScanPosition<'_>, ScannedColumn<'_>) -> Result<Option<T>, QueryError> + Sync,
    ) -> Result<Vec<T>, QueryError> {
        let mut found = Vec::new();
        let take = |results| {
            found.extend(results);
            Ok(())
        };
        self.scan_parts_into(parts, plan, visit, take, &|| {})?;
        Ok(found)
    }

    /// Like [`Self::scan_parts`], but gives the results of each part to `take` as soon as those before it are done.
    ///
    /// The order decides which source wins a merge and how sums round, so it does not depend on the threads. Only one
    /// thread at a time runs `take`. Each then runs `after_take`, beside the others.
    pub(crate) fn scan_parts_into<T: Send>(
        &self,
        parts: &[SelectedPart],
        plan: &ReadPlan,
        visit: impl Fn(ScanPosition<'_>, ScannedColumn<'_>) -> Result<Option<T>, QueryError> + Sync,
        take: impl FnMut(Vec<T>) -> Result<(), QueryError> + Send,
        after_take: &(dyn Fn() + Sync),
    ) -> Result<(), QueryError> {
        let affordable = (self.meter.memory.remaining() / THREAD_BYTES_MIN).max(2);
        let threads = ScanThreads::take((parts.len() / PARTS_PER_THREAD_MIN).min(affordable));
        let new_worker = |_| ScanWorker {
            buffers: ScanBuffers::new(&self.scan_limits(plan)),
            bounds: WindowBounds::default(),
            memory_shares: threads.count().max(2),
            error: None,
        };
        let mut workers: Vec<ScanWorker> = (0..threads.count()).map(new_worker).collect();
        let ordered = Mutex::new(OrderedResults { waiting: BTreeMap::new(), next_index: 0, take });

        // Threads take one part at a time, so that all stay busy when parts differ in size. Relaxed: the counter only
        // hands out indices.
        let next = AtomicUsize::new(0);
        threads.run(&mut workers, |worker| {
            while let part_index = next.fetch_add(1, Ordering::Relaxed)
                && let Some(part) = parts.get(part_index)
            {
                let mut results = Vec::new();
                let ScanWorker { buffers, bounds, memory_shares, error } = worker;
                let scanned =
                    self.scan_part(part, plan, buffers, *memory_shares, |series_index, column| {
                        results.extend(visit(
                            ScanPosition { part, part_index, series_index, bounds },
                            column,
                        )?);
                        Ok(())
                    });

                *error = scanned.and_then(|()| lock(&ordered).add(part_index, results)).err();
                after_take();
                if error.is_some() {
                    next.store(parts.len(), Ordering::Relaxed);
                }
            }
        });
        workers.into_iter().find_map(|worker| worker.error).map_or(Ok(()), Err)
    }

    /// Calls `visit` with the index and the column of each series of `part`, and charges the query for it.
    fn scan_part(
        &self,
        part: &SelectedPart,
        plan: &ReadPlan,
        buffers: &mut ScanBuffers,
        memory_shares: usize,
        mut visit: impl FnMut(usize, ScannedColumn<'_>) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        // The buffers of all threads may grow at once, so each gets only its share of the memory left.
        let (samples_before, bytes_before) = (buffers.samples(), buffers.bytes());
        buffers.allow(bytes_before.saturating_add(self.meter.memory.remaining() / memory_shares));

        // The store can only be stopped with an error of its own type, so the real one is kept aside.
        let mut visit_error = None;
        let mut each = |series, column: ScannedColumn<'_>| {
            visit(series, column).map_err(|why| {
                visit_error = Some(why);
                StoreError::Visitor(String::new())
            })
        };
        let (store, range) = (self.store, plan.range);
        let scanned = match plan.tier.step_ms() {
            None => store.scan_numbered(part, range, buffers, &mut |series, times, values| {
                each(series, ScannedColumn::Samples(times, values))
            }),
            Some(step_ms) => {
                buffers.set_ignores_sums(!plan.uses_sums);
                store.scan_rows(part, range, step_ms, buffers, &mut |series, rows| {
                    each(series, ScannedColumn::RollupRows(rows, step_ms))
                })
            }
        };
        if let Some(why) = visit_error {
            return Err(why);
        }

        // The buffers' limit was derived from the query's memory, which is the limit the user can raise.
        scanned.map_err(|why| match why {
            StoreError::ScanBytesMax { .. } => self.meter.memory.exceeded(),
            other => other.into(),
        })?;

        // The buffers are reused from part to part, so only their growth is charged.
        self.meter.memory.charge(buffers.bytes().saturating_sub(bytes_before))?;
        self.meter.spend(PART_WORK)?;
        self.count_samples(buffers.samples() - samples_before)
    }
}

/// Work units charged for scanning one part, besides those for its samples.
const PART_WORK: usize = 1000;
/// A scan starts no more threads than can each have so many parts.
const PARTS_PER_THREAD_MIN: usize = 4;
/// A thread's share of the query's memory has to hold its buffers.
const THREAD_BYTES_MIN: usize = 32 << 20;
