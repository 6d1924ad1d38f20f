//! The sliding windows of one source's series, as summaries of consecutive stretches of time (*panes*).
//!
//! ```text
//! start                                          end
//!   │─│─│─│───────│───────│───────│───────│────  │
//!   narrow  wide                           filling
//! ```
//!
//! A narrow pane is one interval long, so each round drops exactly one. A short window has only those. One of
//! n intervals has about √n wide panes; when the start enters one, its samples are read once more and it is
//! split. The same happens to any pane if a round comes at an irregular time.

use crate::step_values::{ABSENT, is_absent};
use crate::summaries::{
    ChangeSummary, ExtremesSummary, JumpsSummary, MomentsSummary, SampleSummary, SummaryUse,
    TailSummary, TotalSummary,
};
use crate::value::Sample;
use crate::windows::SampleWindow;
use std::collections::VecDeque;
use std::fmt::Debug;
use strobe_store::TimeRange;

/// The panes of some series, whatever summary they hold.
pub(super) trait SlidingWindows: Debug + Send {
    /// Moves to `range`. Returns the time whose samples have to be added again, if a pane was split.
    fn slide(&mut self, range: TimeRange) -> Option<TimeRange>;

    /// Adds samples of the range. They must be later than all that their panes have.
    fn add(&mut self, series: usize, times: &[i64], values: &[f64]);

    /// Returns the function's value, which may be [`ABSENT`], or `None` if only the samples can tell it.
    /// `window` must begin where a pane does.
    fn value(&self, series: usize, function: SummaryUse, window: &SampleWindow<'_>) -> Option<f64>;

    fn bytes(&self) -> usize;
}

/// How a window is divided.
#[derive(Clone, Copy, Debug)]
pub(super) struct PaneLayout {
    summary: SummaryUse,
    narrow_ms: i64,
    wide_ms: i64,
    /// The most panes that a window has at once.
    count_max: usize,
}

#[derive(Debug)]
struct PaneTable<S> {
    layout: PaneLayout,
    series_count: usize,
    /// The first millisecond of the first pane.
    start_ms: i64,
    /// The last millisecond of each pane.
    ends_ms: VecDeque<i64>,
    /// For each pane, a summary of each series that has samples in it.
    summaries: VecDeque<Option<S>>,
}

impl PaneLayout {
    pub(super) fn new(summary: SummaryUse, range_ms: i64, interval_ms: i64) -> Self {
        let narrow_ms = interval_ms.clamp(range_ms / INTERVALS_MAX + 1, range_ms + 1);
        let intervals = range_ms / narrow_ms;
        let per_wide = if intervals <= NARROW_ONLY_MAX { 1 } else { intervals.isqrt() };
        let count_max = usize::try_from(intervals / per_wide + per_wide).unwrap_or(0);
        Self { summary, narrow_ms, wide_ms: narrow_ms * per_wide, count_max }
    }

    /// Returns empty windows over `range`.
    pub(super) fn windows(self, series: usize, range: TimeRange) -> Box<dyn SlidingWindows> {
        let mut windows = match self.summary {
            SummaryUse::Change(_) => self.table::<ChangeSummary>(series),
            SummaryUse::Tail(_) => self.table::<TailSummary>(series),
            SummaryUse::Total(_) => self.table::<TotalSummary>(series),
            SummaryUse::Extremes(_) => self.table::<ExtremesSummary>(series),
            SummaryUse::Jumps(_) => self.table::<JumpsSummary>(series),
            SummaryUse::Moments(_) => self.table::<MomentsSummary>(series),
        };
        windows.slide(range);
        windows
    }

    fn table<S: SampleSummary>(self, series_count: usize) -> Box<dyn SlidingWindows> {
        let summaries = VecDeque::with_capacity(self.count_max * series_count);
        let ends_ms = VecDeque::with_capacity(self.count_max);
        Box::new(PaneTable::<S> { layout: self, series_count, start_ms: 0, ends_ms, summaries })
    }
}

impl<S: SampleSummary> PaneTable<S> {
    fn pop_front(&mut self) -> Option<i64> {
        self.ends_ms.pop_front().inspect(|_| drop(self.summaries.drain(..self.series_count)))
    }

    fn push_back(&mut self, end_ms: i64) {
        // Irregular rounds can need a pane more, which must not double the memory.
        self.summaries.reserve_exact(self.series_count);
        self.summaries.extend(std::iter::repeat_n(None, self.series_count));
        self.ends_ms.push_back(end_ms);
    }
}

impl<S: SampleSummary> SlidingWindows for PaneTable<S> {
    fn slide(&mut self, range: TimeRange) -> Option<TimeRange> {
        while let Some(&end_ms) = self.ends_ms.front()
            && end_ms < range.start_ms
        {
            self.pop_front();
            self.start_ms = end_ms + 1;
        }

        // Samples cannot be taken out of a summary, so a pane that begins too early is made anew.
        let split_end_ms = if self.start_ms < range.start_ms { self.pop_front() } else { None };
        self.start_ms = range.start_ms;
        if let Some(split_end_ms) = split_end_ms {
            let (mut added, mut end_ms) = (0, range.start_ms - 1);
            while end_ms < split_end_ms {
                end_ms = split_end_ms.min(end_ms + self.layout.narrow_ms);
                self.push_back(end_ms);
                added += 1;
            }
            // The new panes were added at the back, but they cover the oldest time.
            self.ends_ms.rotate_right(added);
            self.summaries.rotate_right(added * self.series_count);
        }

        while let end_ms = self.ends_ms.back().copied().unwrap_or(range.start_ms - 1)
            && end_ms < range.end_ms
        {
            self.push_back(end_ms + self.layout.wide_ms);
        }
        split_end_ms.map(|end_ms| TimeRange { start_ms: range.start_ms, end_ms })
    }

    fn add(&mut self, series: usize, times: &[i64], values: &[f64]) {
        let Some(&first_ms) = times.first() else { return };
        let first_pane = self.ends_ms.partition_point(|end_ms| *end_ms < first_ms);
        let mut samples = times.iter().zip(values).peekable();

        for (index, end_ms) in self.ends_ms.iter().enumerate().skip(first_pane) {
            let pane = &mut self.summaries[index * self.series_count + series];
            let within = std::iter::from_fn(|| samples.next_if(|(at_ms, _)| *at_ms <= end_ms));
            // A stale marker is not a value, and must not enter a summary.
            let fresh = within.filter(|(_, value)| !is_absent(**value));
            let added = fresh.map(|(&at_ms, &value)| S::of(Sample { at_ms, value }));
            *pane = pane.take().into_iter().chain(added).reduce(S::then);
        }
    }

    fn value(&self, series: usize, function: SummaryUse, window: &SampleWindow<'_>) -> Option<f64> {
        // A shorter window may share this table, and uses only its last panes.
        let first_pane = self
            .ends_ms
            .partition_point(|end_ms| *end_ms < window.version.first_ms(window.start_ms));
        let summary = |pane: usize| self.summaries[pane * self.series_count + series];
        let whole = (first_pane..self.ends_ms.len()).filter_map(summary).reduce(S::then);
        let Some(whole) = whole else { return Some(ABSENT) };
        whole.is_reliable().then(|| function.finish(&whole, window).unwrap_or(ABSENT))
    }

    fn bytes(&self) -> usize {
        let pane_bytes = size_of::<i64>() + self.series_count * size_of::<Option<S>>();
        self.layout.count_max * pane_bytes
    }
}

/// Up to this many intervals, keeping all panes narrow is cheaper than reading samples twice.
pub(super) const NARROW_ONLY_MAX: i64 = 24;
/// Narrow panes are widened so that a window has no more than this. That is a week of 15 s.
const INTERVALS_MAX: i64 = 1 << 16;
