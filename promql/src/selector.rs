//! Reads the selectors of an expression: samples stream from the store straight into the values of steps.
//!
//! [`Evaluation::read_leaf`] plans the read, selects the series here and at the peers, and scans them. Each
//! series is scanned once, and only one value for each step is kept. Many sources are spread over two threads.
//!
//! The same labels may come from two sources (a host that also remote-writes itself). Then both
//! columns are merged by time first, the earlier source winning where both have a sample. If both write at the
//! same time, the result carries a warning.

use crate::context::Evaluation;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::peers::{PeerSelection, PeerSelectionResult};
use crate::reduce::{CleanColumn, LeafReduction, StepReducer, without_stale};
use crate::rollup_plan::{ReadPlan, ScannedColumn};
use crate::syntax;
use crate::value::{NAME, RawSeries, SeriesLabels, StepGrid, StepSeries, Vector};
use hugepage_config::heap;
use promql_parser::parser::VectorSelector;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use strobe_store::{LabelMatcher, PeerParts, ScanBuffers, SelectedPart, StoreError, TimeRange};

/// Identifies the series that a scan is visiting.
#[derive(Clone, Copy)]
pub(crate) struct ScanPosition<'a> {
    part: &'a SelectedPart,
    /// The index of its part among the scanned ones.
    pub(crate) part_index: usize,
    /// The index of the series within its part.
    pub(crate) series_index: usize,
}

impl ScanPosition<'_> {
    pub(crate) fn labels(&self) -> SeriesLabels {
        SeriesLabels::from_pairs(self.part.labels(self.series_index).0)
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
        let mut plan = ReadPlan::for_leaf(leaf, self.store, self.options);
        let parts = self.select(matchers, &mut plan)?;
        plan.warn_if_cut(leaf, self.store);

        // The selection gives the size of the result, so one that is too large is refused before the scan.
        let series_count = parts.iter().map(SelectedPart::len).sum();
        self.meter.check_vector_size(series_count, leaf.timing.steps.count)?;
        let found = self.scan_leaf(&parts, leaf, &plan)?;
        if let Some(first) = found.first() {
            self.annotate_window(&leaf.reducer, first.labels.value(NAME));
        }
        Ok(found)
    }

    /// Finds the matching series here and at the peers. This may change `plan`, so scan only afterwards.
    pub(crate) fn select(
        &self,
        matchers: &[LabelMatcher],
        plan: &mut ReadPlan,
    ) -> Result<Vec<SelectedPart>, QueryError> {
        let parts = self.select_with_histograms(matchers, plan)?;
        match self.excluding_histograms(matchers, &parts)? {
            Some(narrower) => self.select_with_histograms(&narrower, plan),
            None => Ok(parts),
        }
    }

    /// Like [`Self::select`], for a caller that expects the parts of native histograms.
    pub(crate) fn select_with_histograms(
        &self,
        matchers: &[LabelMatcher],
        plan: &mut ReadPlan,
    ) -> Result<Vec<SelectedPart>, QueryError> {
        // Every selector comes through here. Peers get the scope as ordinary matchers, whatever their version.
        let matchers = &*self.scope.narrow(matchers);

        let limits = self.limits.store();
        let Some(peers) = self.peer_selector else {
            plan.revise(self.store, &PeerParts::new(plan.range, false));
            return Ok(self.store.select(matchers, plan.range, &limits)?);
        };

        // All brokers have to be read at one resolution. If a peer has only a coarser one, all are asked again.
        loop {
            let (range, depth) = (plan.range, plan.page_depth());
            let selection = PeerSelection { matchers, range, depth, limits, labels: None };
            match peers.select(selection, self.store, self.meter.deadline())? {
                PeerSelectionResult::All(peer_parts) => {
                    if plan.revise(self.store, &peer_parts) {
                        continue;
                    }

                    // Unlike local samples, those of the peers are all in memory during the scan.
                    self.meter.memory.charge(peer_parts.bytes())?;
                    let store = self.store.with(peer_parts);
                    return Ok(store.select(matchers, plan.range, &limits)?);
                }
                PeerSelectionResult::Coarser(step_ms) => plan.coarsen(step_ms),
            }
        }
    }

    /// Evaluates a leaf over all matching series, sorted by labels.
    fn scan_leaf(
        &self,
        parts: &[SelectedPart],
        leaf: &LeafReduction,
        plan: &ReadPlan,
    ) -> Result<Vector, QueryError> {
        let held_before = self.meter.memory.held();
        let mut found: Vector = self.scan_parts(parts, plan, |position, column| {
            let Some(values) = plan.reduce(leaf, column, &self.meter)? else { return Ok(None) };
            let series = StepSeries { labels: position.labels(), values };
            self.meter.memory.charge(series.bytes())?;
            Ok(Some(series))
        })?;

        // Sorting brings series with equal labels together. They are rare, so the scan above assumes none.
        found.sort_by(|a, b| a.labels.cmp(&b.labels));
        if found.windows(2).any(|pair| matches!(pair, [a, b] if a.labels == b.labels)) {
            if plan.rollup_step_ms.is_none() {
                // Reduced values cannot be merged, so the samples are read again and merged first.
                drop(found);
                self.meter.memory.settle(held_before, 0)?;
                return self.scan_merged(parts, leaf, plan);
            }

            self.store.note(
                "two sources have a series with the same labels: showing the rollup from the first"
                    .into(),
            );
            found.dedup_by(|b, a| a.labels == b.labels);
        }
        Ok(found)
    }

    /// Returns the raw samples of all matching series, sorted by labels and without stale markers.
    pub(crate) fn scan_raw(
        &self,
        parts: &[SelectedPart],
        range: TimeRange,
    ) -> Result<Vec<RawSeries>, QueryError> {
        // Markers are removed only after the merge, in which they count like any other sample.
        let mut all = self.read_merged(parts, range)?;
        for raw in &mut all {
            CleanColumn { times: raw.times, values: raw.values } =
                without_stale(&raw.times, &raw.values);
        }
        all.retain(|raw| !raw.times.is_empty());
        Ok(all)
    }

    fn scan_merged(
        &self,
        parts: &[SelectedPart],
        leaf: &LeafReduction,
        plan: &ReadPlan,
    ) -> Result<Vector, QueryError> {
        let mut found = Vec::new();
        for raw in self.read_merged(parts, plan.range)? {
            let column = ScannedColumn::Samples(&raw.times, &raw.values);
            if let Some(values) = plan.reduce(leaf, column, &self.meter)? {
                let series = StepSeries { labels: raw.labels, values };
                self.meter.memory.charge(series.bytes())?;
                found.push(series);
            }
        }
        Ok(found)
    }

    /// Reads all samples into memory, and merges series with equal labels. The result is sorted by labels.
    fn read_merged(
        &self,
        parts: &[SelectedPart],
        range: TimeRange,
    ) -> Result<Vec<RawSeries>, QueryError> {
        let plan = ReadPlan::samples(range);
        let scanned = self.scan_parts(parts, &plan, |position, column| {
            let ScannedColumn::Samples(times, values) = column else { return Ok(None) };
            self.meter.spend(times.len())?;
            let labels = position.labels();
            self.meter.memory.charge(labels.bytes() + size_of_val(times) + size_of_val(values))?;
            Ok(Some(RawSeries { labels, times: times.to_vec(), values: values.to_vec() }))
        })?;

        let mut indices: HashMap<SeriesLabels, usize> = HashMap::with_capacity(scanned.len());
        let mut all: Vec<RawSeries> = Vec::with_capacity(scanned.len());
        let mut contested = None;
        for raw in scanned {
            let index = *indices.entry(raw.labels.clone()).or_insert(all.len());
            match all.get_mut(index) {
                Some(first) => {
                    if contested.is_none() && are_concurrent(first, &raw) {
                        contested = Some(raw.labels.clone());
                    }
                    merge(first, &raw);
                }
                None => all.push(raw),
            }
        }
        if let Some(labels) = contested {
            self.store.note(format!("two senders write the series {labels}, and their samples are mixed; give each a label of its own"));
        }

        all.sort_by(|a, b| a.labels.cmp(&b.labels));
        Ok(all)
    }

    /// Calls `visit` for every series of every part. The results are in the order of the parts.
    pub(crate) fn scan_parts<T: Send>(
        &self,
        parts: &[SelectedPart],
        plan: &ReadPlan,
        visit: impl Fn(ScanPosition<'_>, ScannedColumn<'_>) -> Result<Option<T>, QueryError> + Sync,
    ) -> Result<Vec<T>, QueryError> {
        // Threads take one part at a time from a shared counter, so that both stay busy when parts differ
        // in size.
        let next = AtomicUsize::new(0);
        let work = || -> Result<Vec<(usize, T)>, QueryError> {
            let mut buffers = ScanBuffers::new(&self.limits.store());
            let mut found = Vec::new();

            // Relaxed ordering is enough: the counter only hands out indices, it publishes nothing.
            while let index = next.fetch_add(1, Ordering::Relaxed)
                && let Some(part) = parts.get(index)
            {
                self.scan_part(part, plan, &mut buffers, |at, column| {
                    let item =
                        visit(ScanPosition { part, part_index: index, series_index: at }, column)?;
                    found.extend(item.map(|item| (index, item)));
                    Ok(())
                })?;
            }
            Ok(found)
        };

        let mut found = if parts.len() < PARTS_FOR_THREADS {
            work()?
        } else {
            let (mine, other) = std::thread::scope(|scope| {
                let other = scope.spawn(|| (work(), heap::take_growth()));
                (
                    work(),
                    other.join().map(|(found, growth)| {
                        heap::add_growth(growth);
                        found
                    }),
                )
            });
            let mut found = mine?;
            found.extend(other.map_err(|_| QueryError::Internal("a scan thread panicked"))??);
            found
        };

        // The order decides which source wins a merge and how sums round, so it must not depend on which
        // thread took which part. The sort is stable, and keeps the order within a part.
        found.sort_by_key(|(index, _)| *index);
        Ok(found.into_iter().map(|(_, item)| item).collect())
    }

    /// Calls `visit` with the index and the column of each series of `part`, and charges the query for it.
    fn scan_part(
        &self,
        part: &SelectedPart,
        plan: &ReadPlan,
        buffers: &mut ScanBuffers,
        mut visit: impl FnMut(usize, ScannedColumn<'_>) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        // The buffers of all threads may grow at once, so each gets only its share of the memory left.
        let (samples_before, bytes_before) = (buffers.samples(), buffers.bytes());
        buffers.allow(bytes_before.saturating_add(self.meter.memory.remaining() / THREADS));

        // The store can only be stopped with an error of its own type, so the real one is kept aside.
        let mut visit_error = None;
        let mut each = |series, column: ScannedColumn<'_>| {
            visit(series, column).map_err(|why| {
                visit_error = Some(why);
                StoreError::Visitor(String::new())
            })
        };
        let (store, range) = (self.store, plan.range);
        let scanned = match plan.rollup_step_ms {
            None => store.scan_numbered(part, range, buffers, &mut |series, times, values| {
                each(series, ScannedColumn::Samples(times, values))
            }),
            Some(step_ms) => {
                buffers.set_ignores_sums(!plan.uses_sums);
                buffers.set_wants_sample_times(plan.wants_sample_times);
                store.scan_rolled(part, range, step_ms, buffers, &mut |series, rows| {
                    each(series, ScannedColumn::RollupRows(rows))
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

/// Returns whether two sources write a series side by side. One that takes over from the other, as a reinstalled
/// host does, or one that repeats the other's samples, is no conflict.
fn are_concurrent(first: &RawSeries, second: &RawSeries) -> bool {
    let first = without_stale(&first.times, &first.values);
    let second = without_stale(&second.times, &second.values);

    let mut gaps_entered = 0;
    let mut last_gap = 0;
    for (time, value) in second.times.iter().zip(&second.values) {
        match first.times.binary_search(time) {
            Ok(at) if first.values.get(at).is_some_and(|it| it.to_bits() != value.to_bits()) => {
                return true;
            }
            Err(gap) if gap > last_gap && gap < first.times.len() => {
                gaps_entered += 1;
                last_gap = gap;
            }
            _ => {}
        }
    }
    gaps_entered > 1
}

fn merge(first: &mut RawSeries, second: &RawSeries) {
    let mut pairs: Vec<(i64, f64)> =
        first.times.iter().copied().zip(first.values.iter().copied()).collect();
    pairs.extend(second.times.iter().copied().zip(second.values.iter().copied()));

    // The sort is stable: at equal times the first source's sample stays in front, and is the one kept.
    pairs.sort_by_key(|pair| pair.0);
    pairs.dedup_by_key(|pair| pair.0);
    (first.times, first.values) = pairs.into_iter().unzip();
}

/// Work units charged for scanning one part, besides those for its samples.
const PART_WORK: usize = 1000;
/// Threads that a large scan uses.
const THREADS: usize = 2;
/// A scan of fewer parts stays on the calling thread.
const PARTS_FOR_THREADS: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_of_two_sources_merge_by_time() {
        let raw = |times: &[i64], values: &[f64]| RawSeries {
            labels: SeriesLabels::default(),
            times: times.to_vec(),
            values: values.to_vec(),
        };
        let mut first = raw(&[1, 3, 5], &[1.0, 3.0, 5.0]);
        merge(&mut first, &raw(&[2, 3, 9], &[20.0, 30.0, 90.0]));
        assert_eq!(first, raw(&[1, 2, 3, 5, 9], &[1.0, 20.0, 3.0, 5.0, 90.0]));
    }
}
