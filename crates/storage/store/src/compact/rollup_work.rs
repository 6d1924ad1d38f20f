//! Estimates what a section's rollup costs, so that a step takes about as long with small sections as with large ones.
//!
//! Steps are paced, and each container that starts or stops begins a new section. At a fixed number of sections a step,
//! rollups would fall behind such hosts on an idle broker, and nothing expires before it is rolled up.

use super::bucket::ROLLUP_FIELDS;
use crate::segment::stored_block::StoredBlock;

/// Returns the work of adding `input` to the `earlier` rollups of a section with `width` columns, in values read.
pub(super) fn of_section(width: usize, input: &[StoredBlock], earlier: &[StoredBlock]) -> usize {
    let work = input.iter().chain(earlier).map(|block| of_block(width, block));
    work.fold(SECTION_WORK_MIN, usize::saturating_add).min(SECTION_WORK_MAX)
}

fn of_block(width: usize, block: &StoredBlock) -> usize {
    if block.is_evicted() {
        return SECTION_WORK_MAX;
    }

    let step_ms = block.segment.step_ms;
    let fields = if step_ms == 0 { 1 } else { ROLLUP_FIELDS };
    let span_ms = block.entry.last_ms.abs_diff(block.entry.first_ms);
    let rows = span_ms / u64::from(step_ms.max(USUAL_INTERVAL_MS)) + COLUMN_WORK;
    usize::try_from(rows).unwrap_or(usize::MAX).saturating_mul(width * fields)
}

/// Some tens of milliseconds.
pub(super) const WORK_PER_STEP: usize = 1 << 21;
const SECTION_WORK_MIN: usize = WORK_PER_STEP / 256;
/// An hour of a host's usual section. Sparse samples are overestimated, so nothing counts for more.
const SECTION_WORK_MAX: usize = WORK_PER_STEP / 16;
/// What a column costs however short it is.
const COLUMN_WORK: u64 = 60;
const USUAL_INTERVAL_MS: u32 = 1000;
