//! Follows commits in arrival order.

use super::rank::ScanWindow;
use super::request::{ArrivalCursor, ScanRequest, ScannedEntry, TailSummary};
use super::selector::ChunkSelector;
use super::unit::EntryQuery;
use crate::chunk::ChunkOrigin;
use crate::error::LogStoreError;
use crate::state::{SharedState, TailChunk, lock};
use crate::stream::StreamSelector;
use std::ops::ControlFlow;
use std::sync::Arc;

pub(crate) fn tail(
    shared: &SharedState,
    after: ArrivalCursor,
    request: &ScanRequest<'_>,
    visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
) -> Result<TailSummary, LogStoreError> {
    let from = if after.run == shared.run { after.sequence } else { 0 };
    let live = lock(&shared.live);
    let view = Arc::clone(&live.view);
    let ring = &live.tail.chunks;
    let first = ring.partition_point(|each| each.sequence + each.chunk.info.entries <= from);
    let chunks: Vec<_> = ring.range(first..).cloned().collect();
    drop(live);

    let dropped = chunks.first().map_or(view.sequence, |first| first.sequence).saturating_sub(from);
    let summary_at =
        |sequence| TailSummary { cursor: ArrivalCursor { run: shared.run, sequence }, dropped };

    let streams = StreamSelector::new(request.matchers)?;
    let mut selector = ChunkSelector::new(&view, shared.expiry_ns(&view), streams);
    selector.exclude(request.excluded);
    let window = ScanWindow::of(request);
    let query = EntryQuery { window: &window, filter: request.filter, content: request.content };

    // A chunk that is older than the whole list of deletions may have entries that a forgotten one selected.
    let epoch_min = view.deletions.deletions.first().map_or(0, |oldest| oldest.number - 1);
    for TailChunk { sequence, chunk } in chunks.iter().filter(|each| each.chunk.epoch >= epoch_min)
    {
        let Some(selected) = selector.select(0, &chunk.info, chunk.epoch, &window) else {
            continue;
        };
        if (request.is_cancelled)() {
            return Err(LogStoreError::Cancelled);
        }

        let ChunkOrigin { ref stream, source, unit } = chunk.info.origin;
        let entries = (sequence + 1..).zip(chunk.placed_entries());
        for (next, placed) in entries.filter(|(next, _)| *next > from) {
            // A cursor cannot point into an entry, so all its pieces are delivered even after a break.
            let mut is_stopped = false;
            query.admit(&selected, placed, |placed| {
                is_stopped |= visit(&ScannedEntry { stream, source, unit, placed }).is_break();
            });
            if is_stopped {
                return Ok(summary_at(next));
            }
        }
    }
    Ok(summary_at(view.sequence))
}
