//! A query's segments, arranged so that a series which lived for minutes does not pay for months of files.

use crate::TimeRange;
use crate::compact::horizon::ResolutionFloors;
use crate::compact::level::{HOURS, MINUTES, RollupLevel, STEPS_MS};
use crate::segment::Segment;
use std::sync::Arc;

#[derive(Debug)]
pub(crate) struct SegmentView {
    pub(super) all: Arc<Vec<Arc<Segment>>>,
    /// For each of [`STEPS_MS`], in the order of `all`, which is that of their first times.
    levels: [Vec<SegmentTimes>; 3],
    /// The number of the newest raw segment that is in the minutes.
    pub(super) raw_through: u64,
    /// The number of the newest segment of minutes that is in the hours.
    pub(super) minutes_through: u64,
    /// The times of the minutes that are not.
    pub(super) unseen_minutes: Vec<TimeRange>,
}

/// A segment, and the part of a query's range that it answers.
#[derive(Clone, Copy)]
pub(crate) struct SegmentSlice<'a> {
    pub(crate) segment: &'a Segment,
    pub(crate) bounds: TimeRange,
}

#[derive(Debug)]
struct SegmentTimes {
    /// An index into `all`.
    index: usize,
    span: TimeRange,
    /// The latest time in this segment and those before it.
    reach_ms: i64,
}

impl SegmentView {
    pub(super) fn new(all: Arc<Vec<Arc<Segment>>>) -> Self {
        let span_of = |segment: &Arc<Segment>| TimeRange::new(segment.first_ms, segment.last_ms);
        let levels = STEPS_MS.map(|step_ms| {
            let mut reach_ms = i64::MIN;
            let of_step = all.iter().enumerate().filter(|(_, segment)| segment.step_ms == step_ms);
            Vec::from_iter(of_step.map(|(index, segment)| {
                reach_ms = reach_ms.max(segment.last_ms);
                SegmentTimes { index, span: span_of(segment), reach_ms }
            }))
        });
        Self {
            levels,
            raw_through: MINUTES.through(&all),
            minutes_through: HOURS.through(&all),
            unseen_minutes: HOURS.unseen_inputs(&all).map(span_of).collect(),
            all,
        }
    }

    /// Returns the first time in the segments of a step.
    pub(super) fn first_ms(&self, step_ms: u32) -> i64 {
        self.level(step_ms).first().map_or(i64::MAX, |times| times.span.start_ms)
    }

    /// Returns the segments of a step that overlap `range`, by their first times.
    pub(super) fn overlapping(
        &self,
        step_ms: u32,
        range: TimeRange,
    ) -> impl Iterator<Item = &Arc<Segment>> {
        let level = if range.is_empty() { &[] } else { self.level(step_ms) };
        let reaching = &level[level.partition_point(|times| times.reach_ms < range.start_ms)..];
        let begun = reaching.iter().take_while(move |times| times.span.start_ms <= range.end_ms);
        begun.filter(move |times| range.meets(times.span)).map(|times| &self.all[times.index])
    }

    /// Returns the segments to read for `bounds`, of sections whose samples all lie in `span`.
    pub(super) fn slices(
        &self,
        bounds: TimeRange,
        floors: ResolutionFloors,
        span: TimeRange,
    ) -> Vec<SegmentSlice<'_>> {
        // Late samples are in no coarser level yet, so their segments also answer before their level's floor.
        let reaches_back = bounds.start_ms < floors.raw_ms;
        let is_late = |segment: &Segment| match segment.step_ms {
            _ if !reaches_back || segment.origin != 0 => false,
            0 => self.raw_through < segment.number,
            step_ms => step_ms == MINUTES.step_ms && segment.is_newer_than(self.minutes_through),
        };

        let mut slices = Vec::new();
        for step_ms in STEPS_MS {
            let timely = floors.clip(step_ms, bounds);
            let late = TimeRange { start_ms: bounds.start_ms, ..timely };
            for segment in self.overlapping(step_ms, late.clipped(span.padded(step_ms.into()))) {
                let bounds = if is_late(segment) { late } else { timely };
                if bounds.meets(TimeRange::new(segment.first_ms, segment.last_ms)) {
                    slices.push(SegmentSlice { segment, bounds });
                }
            }
        }

        sort_by_precedence(&mut slices);
        slices
    }

    /// Returns whether some stored samples of this time may be in no rollup of `level` yet.
    pub(super) fn has_late_rows(&self, level: RollupLevel, span: TimeRange) -> bool {
        self.overlapping(0, span).any(|segment| self.raw_through < segment.number)
            || level == HOURS
                && self.unseen_minutes.iter().any(|late| late.padded(MINUTES.window_ms).meets(span))
    }

    fn level(&self, step_ms: u32) -> &[SegmentTimes] {
        STEPS_MS.iter().position(|step| *step == step_ms).map_or(&[], |level| &self.levels[level])
    }
}

/// Puts first the segment whose value counts where two have one for the same time: of rollups the newer, and of raw
/// samples the older.
pub(super) fn sort_by_precedence(slices: &mut [SegmentSlice<'_>]) {
    slices.sort_by_key(|SegmentSlice { segment, .. }| match segment.step_ms {
        0 => (true, segment.number),
        _ => (false, u64::MAX - segment.number),
    });
}
