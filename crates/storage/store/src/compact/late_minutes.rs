//! What late samples have changed in minutes that are already rolled up into hours.
//!
//! A window's new minutes contain its former ones, which the hours have counted. So the hours get the difference:
//! the new block is added, and the sums and counts of the former one are subtracted. Retention keeps the former
//! block until that is done.

use super::level::MINUTES;
use crate::segment::stored_block::{StoredBlock, retain_current};

/// The minute blocks by which a section's hours are out of date.
#[derive(Debug)]
pub(crate) struct LateMinutes {
    pub(crate) added: Vec<StoredBlock>,
    pub(crate) replaced: Vec<StoredBlock>,
}

impl LateMinutes {
    /// `blocks` are all of a section's own minutes, the newest first. Hours have the segments up to `through`.
    pub(crate) fn among(blocks: Vec<StoredBlock>, through: u64) -> Self {
        let (mut added, mut replaced): (Vec<_>, Vec<_>) =
            blocks.into_iter().partition(|block| block.segment.is_newer_than(through));
        retain_current(&mut added, |time| MINUTES.window_start(time));
        retain_current(&mut replaced, |time| MINUTES.window_start(time));

        let window = |block: &StoredBlock| MINUTES.window_start(block.entry.first_ms);
        replaced.retain(|former| added.iter().any(|new| window(new) == window(former)));
        Self { added, replaced }
    }
}
