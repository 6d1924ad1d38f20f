//! Works out the horizon of a store that has rollups but no record of what was removed, such as one restored from
//! a backup of an earlier version. Without it, queries would take rollups for raw samples, and a late sample
//! would replace its hour's rollup.

use super::horizon::RetentionHorizon;
use super::level::{HOURS, MINUTES, RollupLevel, step_end};
use crate::TimeRange;
use crate::segment::Segment;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Fills in the levels of which `known` says that nothing was removed.
pub(super) fn infer(segments: &[Arc<Segment>], known: RetentionHorizon) -> RetentionHorizon {
    let floor = |known_ms, level| {
        if known_ms == i64::MIN { input_floor(segments, level) } else { known_ms }
    };
    let minutes_ms = floor(known.minutes_ms, HOURS);
    let mut raw_ms = floor(known.raw_ms, MINUTES);

    // Where the minutes are gone too, only the absence of raw segments shows that those were removed. A store
    // that knows where its minutes begin would know that too: it may have dropped them and made them again.
    let has_raw_before = segments.iter().any(|it| it.step_ms == 0 && it.first_ms < minutes_ms);
    if known.raw_ms == i64::MIN && known.minutes_ms == i64::MIN && !has_raw_before {
        raw_ms = raw_ms.max(minutes_ms);
    }
    RetentionHorizon { raw_ms, minutes_ms }
}

/// Returns the time after the last row of a level whose input is gone, or `i64::MIN` if there is none.
fn input_floor(segments: &[Arc<Segment>], level: RollupLevel) -> i64 {
    let step_ms = i64::from(level.step_ms);
    let mut floor_ms = i64::MIN;

    for rollup in segments.iter().filter(|segment| segment.step_ms == level.step_ms) {
        let is_input = |segment: &&Arc<Segment>| {
            segment.step_ms == level.input_step_ms
                && segment.origin == rollup.origin
                && (segment.number < rollup.number || segment.generation > 0)
        };
        let steps_of = |segment: &Arc<Segment>| {
            TimeRange::new(step_end(segment.first_ms, step_ms), step_end(segment.last_ms, step_ms))
        };
        let inputs: Vec<TimeRange> = segments.iter().filter(is_input).map(steps_of).collect();

        for (first_ms, last_ms) in block_spans(rollup, level) {
            let ends = [first_ms, last_ms].map(|time| step_end(time, step_ms));
            let [has_first, has_last] = ends.map(|end| inputs.iter().any(|it| it.contains(end)));
            let gone_ms = match (has_first, has_last) {
                (true, true) => continue,
                (_, false) => ends[1],
                (false, true) => {
                    let starts = inputs.iter().map(|input| input.start_ms);
                    starts.filter(|start| ends[0] < *start).min().unwrap_or(ends[1])
                }
            };
            floor_ms = floor_ms.max(gone_ms + 1);
        }
    }
    floor_ms
}

/// Returns the first and last times of a rollup's blocks. Only a file of several windows has to be opened.
fn block_spans(rollup: &Segment, level: RollupLevel) -> BTreeSet<(i64, i64)> {
    let mut spans = BTreeSet::from([(rollup.first_ms, rollup.last_ms)]);
    if level.window_start(rollup.first_ms) != level.window_start(rollup.last_ms)
        && let Ok(loaded) = rollup.loaded()
    {
        spans = loaded.entries().iter().map(|entry| (entry.first_ms, entry.last_ms)).collect();
        rollup.unload();
    }
    spans
}
