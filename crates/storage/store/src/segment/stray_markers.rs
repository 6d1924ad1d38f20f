//! Keeps the stray stale markers of version 0.1.1 out of a segment's time span.
//!
//! That version could end a spooled section at the end of time. No query reaches such a marker, but its segment
//! would never expire, and a handover would roll up every window until then. The file stays as it is.

use super::format::{FooterEntry, SegmentFooter};
use crate::block::{Block, BlockData};
use crate::encryption::pages::PagedFile;

pub(crate) const STRAY_MARKER_MS: i64 = i64::MAX - 1;

pub(super) fn has_stray_marker(entry: &FooterEntry) -> bool {
    entry.last_ms == STRAY_MARKER_MS
}

/// Ends each block's entry at its last real row, and drops the entries of blocks that have none.
pub(super) fn hide_stray_markers(file: &PagedFile, footer: &mut SegmentFooter) {
    footer.entries.retain(|entry| entry.first_ms != STRAY_MARKER_MS);
    for entry in footer.entries.iter_mut().filter(|entry| has_stray_marker(entry)) {
        let block = Block::open(BlockData::File(file, entry.offset, entry.length));
        // A block that cannot be read keeps its entry, so that queries report the damage.
        let Ok(times) = block.and_then(|block| block.times()) else { continue };
        if let Some(&last_ms) = times.iter().rfind(|&&time_ms| time_ms < STRAY_MARKER_MS) {
            entry.last_ms = last_ms;
        }
    }
}
