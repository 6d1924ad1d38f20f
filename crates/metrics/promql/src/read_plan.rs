//! Decides for each step of a selector whether it reads raw samples, minutes or hours.
//!
//! A step reads the finest tier that is complete from the start of its window on, so a window never mixes tiers. Steps
//! of one tier are read together: see [`crate::pieces`]. If a query is too large for its limits, it is evaluated again
//! with a coarser tier for its long selectors: see [`ReadBudget`].

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::notes::QueryNotes;
use crate::options::ReadOptions;
use crate::range_functions::RollupUse;
use crate::reduce::{LeafReduction, StepReducer};
use crate::rollups::{RollupWindow, RowTimeline};
use crate::step_values::{ABSENT, StepValues, is_absent};
use crate::summaries::SummaryUse;
use crate::tier::{HOUR_MS, MINUTE_MS, Tier};
use crate::value::{StepGrid, seconds};
use crate::windows::WindowBounds;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use strobe_store::{PageDepth, RollupRow, StoreError, TimeRange, WholeFrom};

/// What a scan yields for one series.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScannedColumn<'a> {
    /// Times and values.
    Samples(&'a [i64], &'a [f64]),
    /// Rows, and their step in ms.
    RollupRows(&'a [RollupRow], i64),
}

/// Which time one scan reads, and at which resolution.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadPlan {
    pub(crate) range: TimeRange,
    pub(crate) tier: Tier,
    /// Whether a sample that is counted twice would change the result.
    pub(crate) uses_sums: bool,
    /// It fails beyond so many samples, even if the query's own limit is higher.
    pub(crate) samples_max: u64,
}

/// How coarsely one attempt at a query reads in order to stay within its limits, and whether the next could do more.
///
/// The flags are relaxed, since only the evaluating thread uses them.
#[derive(Debug, Default)]
pub(crate) struct ReadBudget {
    /// The finest tier for selectors that are long enough to gain by it.
    finest: Tier,
    could_use_minutes: AtomicBool,
    could_use_hours: AtomicBool,
    /// The longest time that has been divided into runs. Their selectors are as long as that together.
    divided_ms: AtomicI64,
}

/// What decides the tiers of one selector's steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TierChoice {
    /// The finest tier that the budget allows it.
    finest: Tier,
    /// The coarsest tier that has enough rows in its range to be worth drawing.
    coarsest: Tier,
    /// Whether the caller wants minutes wherever there are any.
    prefers_minutes: bool,
}

impl ReadPlan {
    /// Plans to read whatever raw samples there are in `range`.
    pub(crate) fn samples(range: TimeRange) -> Self {
        Self { range, tier: Tier::Raw, uses_sums: false, samples_max: u64::MAX }
    }

    /// Plans to read all steps of `leaf` from one tier. `raw_from_ms` is from when every store has raw samples.
    pub(crate) fn new(leaf: &LeafReduction, tier: Tier, raw_from_ms: i64) -> Self {
        let mut plan = Self { tier, ..Self::samples(leaf.time_range()) };
        if let StepReducer::Window { function, .. } = leaf.reducer {
            plan.uses_sums = matches!(function.summary, Some(SummaryUse::Total(_)));
        }
        let Some(step_ms) = tier.step_ms() else { return plan };

        // A row's samples are estimated with the help of its neighbours, so one more row is read at each end.
        let TimeRange { start_ms, end_ms } = plan.range;
        let row_start = |ms: i64| ms.saturating_sub(ms.saturating_sub(1).rem_euclid(step_ms));
        plan.range.start_ms = row_start(start_ms).saturating_sub(step_ms);

        // The last row of a long window is cut at the window's end, where raw samples allow that. A rule then sees the
        // newest sample and none after it. A short window would be left empty by a broker that lacks them.
        let is_cut =
            leaf.back_ms() >= LONG_WINDOW_ROWS * step_ms && row_start(end_ms) >= raw_from_ms;
        if !is_cut {
            plan.range.end_ms = row_start(end_ms).saturating_add(2 * step_ms - 1);
        }
        plan
    }

    /// Returns what the peers are asked to send.
    pub(crate) fn page_depth(&self) -> PageDepth {
        // No rollup divides a window of 1 ms, so a peer proposes none, and says from when it has raw samples.
        self.tier.step_ms().map_or(PageDepth::Samples(Some(1)), PageDepth::Rolled)
    }
}

impl ScannedColumn<'_> {
    /// Returns whether it has anything but stale markers.
    pub(crate) fn has_samples(self) -> bool {
        match self {
            Self::Samples(_, values) => values.iter().any(|value| !is_absent(*value)),
            Self::RollupRows(rows, _) => rows.iter().any(|row| row.count >= 1.0),
        }
    }

    /// Returns one value for each step, or `None` if no step has one.
    ///
    /// # Errors
    /// The query timed out or was abandoned.
    pub(crate) fn reduce(
        self,
        leaf: &LeafReduction,
        meter: &WorkMeter<'_>,
        notes: &QueryNotes,
        bounds: &mut WindowBounds,
    ) -> Result<Option<StepValues>, QueryError> {
        match self {
            Self::Samples(times, values) => leaf.reduce_stored(times, values, meter, bounds),
            Self::RollupRows(rows, step_ms) => {
                let timeline = RowTimeline::new(rows, step_ms);
                let steps = leaf.timing.steps;
                let looks_into_rows = !matches!(leaf.reducer, StepReducer::Window { .. })
                    && steps.count > 1
                    && steps.step_ms < step_ms;
                if looks_into_rows && timeline.has_gaps(step_ms) {
                    notes.warn(GAPS_WITHIN_HOURS);
                }

                let values = reduce_rows(&timeline, leaf, meter)?;
                Ok(Some(values).filter(StepValues::has_samples))
            }
        }
    }
}

impl ReadBudget {
    /// Returns how a selector chooses its tiers, and notes whether a later attempt could read less of it.
    pub(crate) fn choice_for(&self, leaf: &LeafReduction, options: &ReadOptions) -> TierChoice {
        let TimeRange { start_ms, end_ms } = leaf.time_range();
        let divided_ms =
            if leaf.timing.steps.count > 1 { self.divided_ms.load(Ordering::Relaxed) } else { 0 };
        let coarsest =
            match end_ms.saturating_sub(start_ms).max(divided_ms.saturating_add(leaf.back_ms())) {
                HOURS_SPAN_MS_MIN.. => Tier::Hours,
                MINUTES_SPAN_MS_MIN.. => Tier::Minutes,
                _ => Tier::Raw,
            };
        self.could_use_minutes.fetch_or(coarsest >= Tier::Minutes, Ordering::Relaxed);
        self.could_use_hours.fetch_or(coarsest == Tier::Hours, Ordering::Relaxed);

        let prefers_minutes = options.prefers_minutes && lies_on_minutes(leaf);
        TierChoice { finest: self.finest.min(coarsest), coarsest, prefers_minutes }
    }

    pub(crate) fn note_divided(&self, steps: StepGrid) {
        self.divided_ms
            .fetch_max(steps.at(steps.count - 1).saturating_sub(steps.start_ms), Ordering::Relaxed);
    }

    /// Returns whether this attempt reads raw samples wherever there are any.
    pub(crate) fn is_raw(&self, options: &ReadOptions) -> bool {
        self.finest == Tier::Raw && !options.prefers_minutes
    }

    /// Returns the budget for another attempt, if this one has failed by reading too much and a coarser one may not.
    pub(crate) fn after(&self, error: &QueryError) -> Option<Self> {
        let has_read_too_much = matches!(
            error,
            QueryError::Limit { name: "broker.query_samples" | "broker.query_memory", .. }
                | QueryError::Store(StoreError::ScanBytesMax { .. })
        );
        let finest = match self.finest {
            Tier::Raw if self.could_use_minutes.load(Ordering::Relaxed) => Tier::Minutes,
            Tier::Minutes if self.could_use_hours.load(Ordering::Relaxed) => Tier::Hours,
            _ => return None,
        };
        has_read_too_much.then(|| Self { finest, ..Self::default() })
    }
}

impl TierChoice {
    /// Returns the tier for a window that starts at `start_ms`.
    pub(crate) fn tier_at(self, start_ms: i64, whole_from: WholeFrom) -> Tier {
        let has_raw = whole_from.raw_ms <= start_ms;
        let has_minutes = whole_from.minutes_ms <= start_ms;
        match self.finest {
            Tier::Hours => Tier::Hours,
            Tier::Raw if has_raw && !self.prefers_minutes => Tier::Raw,
            _ if has_minutes => Tier::Minutes,
            Tier::Raw if has_raw => Tier::Raw,
            _ => Tier::Hours,
        }
    }

    /// Returns whether the budget is what keeps a window from a finer tier.
    pub(crate) fn is_coarsened_at(self, start_ms: i64, whole_from: WholeFrom) -> bool {
        let unlimited = Self { finest: Tier::Raw, ..self };
        self.tier_at(start_ms, whole_from) != unlimited.tier_at(start_ms, whole_from)
    }

    /// Returns whether a later attempt would read a coarser tier than this one.
    pub(crate) fn can_coarsen(self) -> bool {
        self.finest < self.coarsest
    }
}

fn reduce_rows(
    timeline: &RowTimeline,
    leaf: &LeafReduction,
    meter: &WorkMeter<'_>,
) -> Result<StepValues, QueryError> {
    let steps = timeline.span().map_or(0..0, |span| leaf.steps_seeing(span));
    let mut values =
        StepValues { first_step: steps.start, stored: Vec::with_capacity(steps.len()) };
    meter.spend(timeline.rows.len() + steps.len())?;

    let mut constant_until_ms = None;
    for step in steps {
        // A subquery may take 60 steps in a row of `up` that never changes.
        if Some(leaf.timing.reference_ms(step)) <= constant_until_ms
            && let Some(&value) = values.stored.last()
        {
            values.stored.push(value);
            continue;
        }

        let newest = || timeline.newest(&leaf.empty_window(step));
        let value = match &leaf.reducer {
            StepReducer::Newest => newest().map(|slice| {
                constant_until_ms = slice.row.constant_until_ms();
                slice.row.held_value(slice.last)
            }),
            StepReducer::NewestTime => newest().map(|slice| {
                seconds(slice.row.time_of(slice.last).min(leaf.timing.reference_ms(step)))
            }),
            StepReducer::Window { function, .. } => {
                match RollupWindow::new(timeline, leaf.empty_window(step)) {
                    Some(window) => {
                        meter.spend(window.row_count())?;
                        function.rollups.estimate(&window)
                    }
                    None => None,
                }
            }
        };
        values.stored.push(value.unwrap_or(ABSENT));
    }
    Ok(values)
}

/// Returns whether all steps and windows of a leaf lie on whole minutes, where rows answer nearly as samples do.
fn lies_on_minutes(leaf: &LeafReduction) -> bool {
    let window_ms = match leaf.reducer {
        StepReducer::Newest => 0,
        StepReducer::NewestTime => return false,
        StepReducer::Window { function, range_ms, .. } => match function.rollups {
            RollupUse::Close(_) => range_ms,
            RollupUse::Rough(_) => return false,
        },
    };
    let times = [leaf.timing.reference_ms(0), leaf.timing.steps.step_ms, window_ms];
    times.iter().all(|ms| ms % MINUTE_MS == 0)
}

/// A shorter range has too few rows. Where there are no minutes, hours stand in for them all the same.
const MINUTES_SPAN_MS_MIN: i64 = 2 * HOUR_MS;
const HOURS_SPAN_MS_MIN: i64 = 12 * HOUR_MS;
/// A window of so many rows is little changed by a part of one.
const LONG_WINDOW_ROWS: i64 = 10;
const GAPS_WITHIN_HOURS: &str = "a series has gaps within some of its 1-hour rollups, and is taken to \
    exist during them, so a count of steps is too high; count_over_time and sum_over_time of the series itself are exact";
