//! Evaluates a native histogram over rollups.
//!
//! Its count is estimated like any other number. The last histogram of each row then says how that count is spread
//! over the buckets.

use super::eval::{check_part, warn_of_imbalance};
use super::rows::regroup_histograms;
use super::series::{HistogramSteps, HistogramVisitor, add};
use super::windows::{COUNTING_WINDOWS, bare_count};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::pieces::LeafPiece;
use crate::reduce::StepReducer;
use crate::rollups::{EstimatedRow, RollupWindow, RowSlice, RowTimeline};
use crate::step_values::is_absent;
use crate::value::{RawSeries, SeriesLabels};
use std::collections::BTreeMap;
use strobe_formats::native_histogram::{NativeHistogram, PART_LABEL};
use strobe_store::RollupRow;

/// One histogram over the rows of a piece.
struct HistogramRows {
    counts: RowTimeline,
    /// The last histogram of each row of `counts`.
    lasts: Vec<NativeHistogram>,
    /// The rows whose increase is not their difference from the row before: the first, and those with a reset.
    breaks: Vec<usize>,
}

impl Evaluation<'_> {
    /// Calls `visit` with each histogram of a piece of rollups, over the steps of that piece.
    pub(super) fn histograms_of_rows(
        &self,
        piece: &LeafPiece,
        step_ms: i64,
        visit: &mut HistogramVisitor<'_>,
    ) -> Result<(), QueryError> {
        let mut by_histogram: BTreeMap<SeriesLabels, Vec<_>> = BTreeMap::new();
        for (labels, rows) in self.read_merged_rows(piece, |_| true)? {
            check_part(&labels)?;
            let mut histogram = labels.clone();
            histogram.set(PART_LABEL, String::new());
            by_histogram.entry(histogram).or_default().push((labels, rows));
        }

        for (labels, parts) in by_histogram {
            let rows = self.histogram_rows(&labels, &parts, step_ms);
            let by_step = self.histogram_steps(piece.steps.len(), |step| {
                let frame = piece.leaf.empty_window(step);
                let StepReducer::Window { function, .. } = piece.leaf.reducer else {
                    return Ok(rows.counts.newest(&frame).map(|sample| rows.held(sample)));
                };
                let Some(window) = RollupWindow::new(&rows.counts, frame) else { return Ok(None) };
                let Some(count) = function.rollups.estimate(&window) else { return Ok(None) };
                rows.over_window(function.name, &window, count)
            })?;
            visit(HistogramSteps { labels, by_step })?;
        }
        Ok(())
    }

    fn histogram_rows(
        &self,
        labels: &SeriesLabels,
        parts: &[(SeriesLabels, Vec<RollupRow>)],
        step_ms: i64,
    ) -> HistogramRows {
        let count_part = parts.iter().find(|(labels, _)| labels.value(PART_LABEL) == "count");
        let count_rows = count_part.map_or(&[][..], |(_, rows)| rows);
        let counts = RowTimeline::new(count_rows, step_ms);

        let last_values = parts.iter().map(|(labels, rows)| last_values(labels, rows, count_rows));
        let assembled = regroup_histograms(last_values.collect()).flat_map(|series| series.rows);
        let mut balanced: BTreeMap<i64, NativeHistogram> = assembled
            .filter(|row| row.histogram.balance().is_eq())
            .map(|row| (row.at_ms, row.histogram))
            .collect();

        // A row whose buckets do not add up takes the distribution of the one before.
        let mut lasts: Vec<NativeHistogram> = Vec::with_capacity(counts.rows.len());
        for row in &counts.rows {
            lasts.push(balanced.remove(&row.end_ms).unwrap_or_else(|| {
                warn_of_imbalance(self.store, labels);
                lasts.last().cloned().unwrap_or_default()
            }));
        }

        let is_break = |at: &usize| {
            *at == 0 || counts.rows[*at].has_reset() || lasts[*at].is_reset_from(&lasts[*at - 1])
        };
        let breaks = (0..lasts.len()).filter(is_break).collect();
        HistogramRows { counts, lasts, breaks }
    }
}

impl HistogramRows {
    /// Returns the last histogram at or before a sample, or else the one after it.
    fn held(&self, sample: RowSlice<'_>) -> NativeHistogram {
        let at = self.position(sample.row);
        let is_row_finished = sample.last == sample.row.count - 1;
        self.lasts[if is_row_finished { at } else { at.saturating_sub(1) }].clone()
    }

    /// `count` is the function's result for the histogram's count.
    fn over_window(
        &self,
        function: &str,
        window: &RollupWindow<'_>,
        count: f64,
    ) -> Result<Option<NativeHistogram>, QueryError> {
        match function {
            "last_over_time" => return Ok(Some(self.held(window.last_slice()))),
            "first_over_time" => return Ok(Some(self.held(window.first_slice()))),
            "sum_over_time" | "avg_over_time" => {
                let ends = [window.first_slice(), window.last_slice()];
                let [first_at, last_at] = ends.map(|slice| self.position(slice.row));
                let mut shape = NativeHistogram::default();
                self.lasts[first_at..=last_at].iter().try_for_each(|it| add(&mut shape, it))?;
                return Ok(Some(with_count(shape, count)));
            }
            _ if COUNTING_WINDOWS.contains(&function) => return Ok(Some(bare_count(count))),
            _ => {}
        }

        let Some([first, last]) = window.changing_slices() else { return Ok(None) };
        let is_gauge = matches!(function, "delta" | "idelta");
        let first = if matches!(function, "irate" | "idelta") { last } else { first };
        let breaks = if is_gauge { &self.breaks[..1] } else { &self.breaks };

        let (first_at, last_at) = (self.position(first.row), self.position(last.row));
        let mut change = self.change_in(last_at..last_at + 1, breaks)?.times(last.share());
        if first_at < last_at {
            add(
                &mut change,
                &self.change_in(first_at..first_at + 1, breaks)?.times(first.share()),
            )?;
            add(&mut change, &self.change_in(first_at + 1..last_at, breaks)?)?;
        }

        // Buckets of a gauge may move while its count does not, so there is nothing to scale them by.
        if function == "idelta" {
            change = change.times((last.count() as f64).recip());
        } else if !is_gauge {
            let shape = if change.count > 0.0 { change } else { self.lasts[last_at].clone() };
            change = with_count(shape, count);
        }
        change.sort();
        Ok(Some(change))
    }

    /// Returns how the histogram changes in some whole rows.
    fn change_in(
        &self,
        rows: std::ops::Range<usize>,
        breaks: &[usize],
    ) -> Result<NativeHistogram, QueryError> {
        let mut change = NativeHistogram::default();
        let first_break = breaks.partition_point(|at| *at < rows.start);
        let within = breaks[first_break..].iter().copied().take_while(|at| *at < rows.end);

        // Between two breaks, the differences of the rows add up to that of the ends.
        let mut run_start = rows.start;
        for run_end in within.chain([rows.end]) {
            if run_start < run_end {
                let mut run = self.lasts[run_start - 1].clone().times(-1.0);
                add(&mut run, &self.lasts[run_end - 1])?;
                add(&mut change, &run)?;
            }
            if run_end < rows.end {
                let increase = self.counts.rows[run_end].increase();
                add(&mut change, &with_count(self.lasts[run_end].clone(), increase))?;
            }
            run_start = run_end + 1;
        }
        Ok(change)
    }

    fn position(&self, row: &EstimatedRow) -> usize {
        self.counts.rows.partition_point(|other| other.end_ms < row.end_ms)
    }
}

/// Returns the values that one part has in the last histogram of each row, at the rows' times.
fn last_values(labels: &SeriesLabels, rows: &[RollupRow], count_rows: &[RollupRow]) -> RawSeries {
    let is_in_last = |row: &&RollupRow| {
        let at = count_rows.binary_search_by_key(&row.end_ms, |count| count.end_ms).ok();
        let count = at.and_then(|at| count_rows.get(at)).filter(|count| !is_absent(count.last));

        // A bucket has no sample while it is empty, so one that was reset has its last sample before the count's.
        let times = row.last_ms.zip(count.and_then(|count| count.last_ms));
        row.count >= 1.0 && times.is_none_or(|(own_ms, count_ms)| own_ms >= count_ms)
    };
    let last_of =
        |row: &RollupRow| (row.end_ms, if is_absent(row.last) { row.max } else { row.last });
    let (times, values) = rows.iter().filter(is_in_last).map(last_of).unzip();
    RawSeries { labels: labels.clone(), times, values }
}

/// Scales a histogram to a count.
fn with_count(shape: NativeHistogram, count: f64) -> NativeHistogram {
    let factor = if shape.count > 0.0 { count / shape.count } else { 0.0 };
    NativeHistogram { count, ..shape.times(factor) }
}
