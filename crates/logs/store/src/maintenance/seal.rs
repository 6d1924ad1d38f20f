//! Writes a frozen head as a plain segment, without the entries that are hidden already.

use crate::chunk::ALL_TIME;
use crate::error::LogStoreError;
use crate::head::Head;
use crate::scan::rank::ScanWindow;
use crate::scan::selector::ChunkSelector;
use crate::segment::index::SegmentSummary;
use crate::segment::reader::Segment;
use crate::segment::writer::SegmentWriter;
use crate::state::{SharedState, StoreView};
use crate::stream::StreamSelector;

/// Returns `None` if no entry is left. The segment's file may exist even then, or after an error.
pub(super) fn seal(
    shared: &SharedState,
    view: &StoreView,
    head: &Head,
    number: u64,
) -> Result<Option<Segment>, LogStoreError> {
    if head.pages.is_empty() {
        return Ok(None);
    }
    let now_ns = shared.now_ns();
    let epoch = view.deletions.last_number;
    let summary = SegmentSummary { epoch, ..SegmentSummary::new(number, now_ns) };
    let mut writer = SegmentWriter::create(&shared.dir, summary, Vec::new(), &shared.sizes)?;

    let mut chunks: Vec<_> = head.chunks().collect();
    // Comparing the streams themselves would miss the cache at every label.
    chunks.sort_by_cached_key(|chunk| {
        (chunk.info.origin.stream.sort_key(), chunk.info.origin.source, chunk.info.positions.start)
    });

    let mut selector = ChunkSelector::new(view, shared.expiry_ns(view), StreamSelector::default());
    let window = ScanWindow::new(ALL_TIME);
    for chunk in chunks {
        let Some(selected) = selector.select(0, &chunk.info, chunk.epoch, &window) else {
            continue;
        };
        let is_kept = |entry| !selected.mask.hides(&entry) && ALL_TIME.contains(&entry.time_ns);
        for placed in chunk.placed_entries().filter(|placed| is_kept(placed.entry)) {
            writer.push(&chunk.info.origin, &placed)?;
        }
    }
    writer.finish()
}
