//! What a store is asked about a leaf of an expression, and what it answers.

use super::panes::NARROW_ONLY_MAX;
use super::series_list::SeriesList;
use crate::range_functions::RangeFunction;
use crate::summaries::SummaryUse;
use crate::version::PromQlVersion;
use serde::{Deserialize, Serialize};
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use strobe_store::{LabelMatcher, TimeRange};

/// A selector, or a range function over one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct LeafKey {
    pub(super) matchers: Vec<LabelMatcher>,
    pub(super) function: LeafFunction,
    pub(super) range_ms: i64,
    pub(super) offset_ms: i64,
    pub(super) interval_ms: i64,
}

/// What is computed of each series.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum LeafFunction {
    Newest,
    NewestTime,
    /// The range function of this name.
    Window(String),
    /// The same in PromQL 3. An older broker cannot read this, and so sends samples.
    OpenWindow(String),
}

/// What differs from one evaluation of a leaf to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct LeafMoment {
    pub(super) at_ms: i64,
    /// The function's scalar arguments. As bits, since JSON has no NaN.
    pub(super) parameters: [u64; 2],
}

/// What one store knows of one series.
#[derive(Clone, Copy, Debug)]
pub(super) enum SeriesOutcome {
    /// Not even a stale marker is in the range.
    NoSamples,
    /// The result, or `ABSENT`, provided that no other source or store has samples with these labels.
    Value(f64),
    NeedsSamples,
}

/// What one store knows of a leaf. Two sources may have series with the same labels.
pub(super) struct LeafReading {
    pub(super) list: Arc<SeriesList>,
    pub(super) outcomes: Arc<[SeriesOutcome]>,
    /// Whether it lacks samples that agents still have.
    pub(super) is_late: bool,
}

/// What has to be kept for a leaf. Leaves with equal keys share it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct TrackerKey {
    matchers: Vec<LabelMatcher>,
    summary: Option<Discriminant<SummaryUse>>,
    pub(super) range_ms: i64,
    offset_ms: i64,
    interval_ms: i64,
    /// Set if all panes begin this long after a multiple of the interval.
    phase_ms: Option<i64>,
    is_left_open: bool,
}

impl LeafKey {
    pub(super) fn version(&self) -> PromQlVersion {
        if matches!(self.function, LeafFunction::OpenWindow(_)) {
            PromQlVersion::V3
        } else {
            PromQlVersion::V2
        }
    }

    pub(super) fn range(&self, moment: LeafMoment) -> TimeRange {
        let end_ms = moment.at_ms - self.offset_ms;
        TimeRange { start_ms: end_ms - self.range_ms, end_ms }
    }

    /// Returns whether all times are small enough to be added without an overflow.
    pub(super) fn is_in_bounds(&self, moment: LeafMoment) -> bool {
        let times = [moment.at_ms, self.offset_ms, self.range_ms, self.interval_ms];
        0 <= self.range_ms && times.iter().all(|ms| ms.unsigned_abs() < 1 << 53)
    }

    pub(super) fn summary(&self) -> Option<SummaryUse> {
        let (LeafFunction::Window(name) | LeafFunction::OpenWindow(name)) = &self.function else {
            return None;
        };
        RangeFunction::named(name)?.summary
    }

    /// Returns `None` for a function that has no summary.
    pub(super) fn tracker_key(&self, moment: LeafMoment) -> Option<TrackerKey> {
        let Self { ref matchers, ref function, range_ms, offset_ms, interval_ms } = *self;
        let summary = match function {
            LeafFunction::Newest | LeafFunction::NewestTime => None,
            LeafFunction::Window(_) | LeafFunction::OpenWindow(_) => {
                Some(discriminant(&self.summary()?))
            }
        };

        // If its start falls between two panes, a shorter window is just the last panes of the usual one.
        // Rounds at odd times would each have another phase, and so keep nothing for the next.
        let (end_ms, times) = (self.range(moment).end_ms, [range_ms, USUAL_RANGE_MS]);
        let is_on_grid = summary.is_some()
            && end_ms % PHASE_STEP_MS == 0
            && (range_ms..=interval_ms * NARROW_ONLY_MAX).contains(&USUAL_RANGE_MS)
            && times.iter().all(|ms| ms % interval_ms == 0);
        let range_ms = if is_on_grid { USUAL_RANGE_MS } else { range_ms };
        Some(TrackerKey {
            matchers: matchers.clone(),
            is_left_open: self.version() == PromQlVersion::V3,
            summary,
            range_ms,
            offset_ms,
            interval_ms,
            phase_ms: is_on_grid.then(|| end_ms.rem_euclid(interval_ms)),
        })
    }
}

const USUAL_RANGE_MS: i64 = 300_000;
const PHASE_STEP_MS: i64 = 100;
