//! Chooses the segments of a day that are merged into one.
//!
//! Only what the next level has rolled up is merged, and the result takes the highest number of its inputs. So it does
//! not count as late, and a broker that was handed that number has all of its samples.

use super::level::{HOURS, MINUTES, RollupLevel};
use super::spare::RetentionLimits;
use crate::segment::Segment;
use crate::state::StoreState;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the inputs of the next merge, in the order in which queries read them.
pub(super) fn next(shared: &StoreState, now_ms: i64) -> Option<Vec<Arc<Segment>>> {
    // Redis knows blocks by the numbers of their segments.
    if shared.redis_history.get().is_some() {
        return None;
    }
    [MINUTES, HOURS].into_iter().find_map(|level| among_inputs_of(level, shared, now_ms))
}

fn among_inputs_of(
    level: RollupLevel,
    shared: &StoreState,
    now_ms: i64,
) -> Option<Vec<Arc<Segment>>> {
    // A file expires as a whole, which would stretch a short retention too far.
    let limits = RetentionLimits::of(shared);
    let kept_ms = limits.kept_ms(level.input_step_ms);
    if kept_ms < RETENTION_MS_MIN {
        return None;
    }

    let segments = shared.segments();
    let through = level.through(&segments);
    let mut days: BTreeMap<i64, Vec<&Arc<Segment>>> = BTreeMap::new();
    for segment in segments.iter().filter(|it| it.origin == 0 && it.step_ms == level.input_step_ms)
    {
        let day_ms = HOURS.window_start(segment.last_ms);
        let is_rolled_up =
            segment.number <= through && day_ms.saturating_add(DAY_MS) <= shared.rolled_ms(level);
        let stays = day_ms >= now_ms.saturating_sub(kept_ms);
        let is_short = segment.first_ms > day_ms.saturating_sub(DAY_MS);
        if is_rolled_up && stays && is_short && segment.is_rewritable(now_ms) {
            days.entry(day_ms).or_default().push(segment);
        }
    }

    let bytes_max = (limits.config.bytes_max / SIZE_CAP_SHARE).min(BYTES_MAX);
    days.into_values().find_map(|day| first_run(&day, bytes_max))
}

/// Returns the first neighbours that fit into one file, and are worth the work.
fn first_run(day: &[&Arc<Segment>], bytes_max: u64) -> Option<Vec<Arc<Segment>>> {
    (0..day.len()).find_map(|start| {
        let (mut bytes, mut blocks) = (0, 0);
        let fitting = day.iter().skip(start).take(FILES_MAX).take_while(|segment| {
            bytes += segment.bytes;
            blocks += segment.blocks;
            bytes <= bytes_max && blocks <= BLOCKS_MAX
        });
        let run: Vec<_> = fitting.map(|segment| Arc::clone(segment)).collect();

        // A merged day is not written again for every few late rows.
        let sizes = run.iter().map(|segment| segment.bytes);
        let is_even = sizes.clone().max().unwrap_or(0) * 2 <= sizes.sum();
        (run.len() >= FILES_MIN && is_even).then_some(run)
    })
}

const DAY_MS: i64 = HOURS.window_ms;
const RETENTION_MS_MIN: i64 = 3 * DAY_MS;
const FILES_MIN: usize = 4;
/// They are all open at once.
const FILES_MAX: usize = 160;
/// Their indexes are all in memory, at 64 bytes a block.
const BLOCKS_MAX: usize = 250_000;
/// The size cap removes whole files, so none may be more than this part of it.
const SIZE_CAP_SHARE: u64 = 10;
const BYTES_MAX: u64 = 2 << 30;
