//! Questions that the indexes answer without reading a block.

use super::rank::ScanWindow;
use super::request::{ScanRequest, ScanSummary, SourceCoverage, StreamVolume};
use super::selector::SelectedChunk;
use super::snapshot::LogSnapshot;
use crate::block::EntryContent;
use crate::chunk::TimeBounds;
use crate::error::{LogStoreError, damaged};
use crate::filter::LineFilter;
use crate::head::HeadChunk;
use foldhash::HashMap;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use strobe_store::LabelMatcher;
use strobe_wire::logs::{LogSourceId, PositionSet};

impl LogSnapshot {
    /// Returns the streams that have a chunk in the time range, sorted by their labels.
    ///
    /// A segment whose index is damaged is left out. A deletion that hides a part of a sealed chunk shows here once
    /// it is processed. A stream is listed whole if it depends on a demoted label which of its entries match.
    ///
    /// # Errors
    /// A matcher is invalid, or an index cannot be read.
    pub fn streams(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<StreamVolume>, LogStoreError> {
        self.streams_until(matchers, time_ns, &|| false)
    }

    /// Like [`Self::streams`], but asks `is_cancelled` before each block.
    ///
    /// # Errors
    /// As [`Self::streams`], or it was cancelled.
    pub fn streams_until(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<StreamVolume>, LogStoreError> {
        let mut volumes = HashMap::<u64, StreamVolume>::default();
        let window = ScanWindow::new(time_ns);
        self.visit_chunks(matchers, &window, is_cancelled, &mut |chunk, in_head| {
            let Some(part) = measure(chunk, in_head, &window.time_ns) else { return };
            let volume = volumes.entry(part.stream.id);
            volume
                .and_modify(|volume| {
                    volume.chunks += 1;
                    volume.entries += part.entries;
                    volume.bytes += part.bytes;
                })
                .or_insert(part);
        })?;

        let mut volumes: Vec<_> = volumes.into_values().collect();
        volumes.sort_unstable_by(|a, b| a.stream.labels.cmp(&b.stream.labels));
        Ok(volumes)
    }

    /// Returns the positions of the chunks that overlap the time range, sorted by source.
    ///
    /// # Errors
    /// As [`Self::streams`].
    pub fn coverage(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<SourceCoverage>, LogStoreError> {
        let mut sources = BTreeMap::<LogSourceId, PositionSet>::new();
        let mut thinned = TimeBounds::EMPTY;
        self.visit_chunks(matchers, &ScanWindow::new(time_ns), &|| false, &mut |chunk, _| {
            if chunk.mask.level_cutoffs.is_some() {
                thinned = thinned.union(chunk.info.times);
                return;
            }
            let positions = sources.entry(chunk.info.origin.source).or_default();
            positions.insert(chunk.info.positions.clone());
        })?;

        // An archive has to answer for the levels that have expired here, which only the entries tell.
        if thinned != TimeBounds::EMPTY {
            let filter = LineFilter::default();
            let request = ScanRequest {
                matchers,
                time_ns: thinned.min_ns..thinned.max_ns.saturating_add(1),
                content: EntryContent::NoText,
                ..ScanRequest::all(&filter)
            };
            self.scan(&request, &mut |found| {
                let end = found.placed.start.saturating_add(found.placed.entry.span);
                sources.entry(found.source).or_default().insert(found.placed.start..end);
                ControlFlow::Continue(())
            })?;
        }
        let sources = sources.into_iter();
        Ok(sources.map(|(source, positions)| SourceCoverage { source, positions }).collect())
    }

    /// Returns a warning for each damage because of which [`Self::streams`] may be incomplete. Call it after that.
    ///
    /// # Errors
    /// As [`Self::streams`].
    pub fn listing_warnings(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
    ) -> Result<Vec<String>, LogStoreError> {
        let mut summary = ScanSummary::default();
        for loss in self.view.losses.iter().filter(|loss| loss.times.overlaps(&time_ns)) {
            summary.warn(loss.warning.clone());
        }

        // The listing has marked the files concerned, so no index of an intact one is read again.
        let selector = self.selector(matchers)?;
        let window = ScanWindow::new(time_ns);
        for segment in self.view.segments.iter().filter(|segment| segment.file.is_damaged()) {
            if selector.may_select(segment.summary.times, &window) {
                summary.warn(format!(
                    "log lines may be missing from this result: {} is damaged",
                    segment.file.path.display()
                ));
            }
        }
        Ok(summary.warnings)
    }

    fn visit_chunks(
        &self,
        matchers: &[LabelMatcher],
        window: &ScanWindow,
        is_cancelled: &dyn Fn() -> bool,
        visit: &mut dyn FnMut(&SelectedChunk, Option<&HeadChunk>),
    ) -> Result<(), LogStoreError> {
        let mut selector = self.selector(matchers)?;
        for segment in self.view.segments.iter() {
            if !selector.may_select(segment.summary.times, window) {
                continue;
            }
            let index = match self.shared.indexes.load(segment) {
                Err(LogStoreError::Damaged { .. }) => continue,
                loaded => loaded?,
            };
            for block in &index.blocks {
                if is_cancelled() {
                    return Err(LogStoreError::Cancelled);
                }
                if block.location().stored_bytes == 0 {
                    segment
                        .file
                        .note_error(&damaged(&segment.file.path, "it lists a block that was lost"));
                    continue;
                }
                // A failure marks the file, for `listing_warnings`.
                let Ok(chunks) = selector.select_in_segment(segment, block, window) else {
                    continue;
                };
                chunks.iter().for_each(|chunk| visit(chunk, None));
            }
        }

        let pages = self.view.heads().flat_map(|head| &head.pages);
        for page in pages.filter(|page| page.times.overlaps(&window.time_ns)) {
            for chunk in selector.select_in_page(page, window) {
                visit(&chunk, Some(&page.chunks[chunk.index as usize]));
            }
        }
        Ok(())
    }
}

/// Returns what a chunk has in the time range: counted if it is in a head, and otherwise estimated.
fn measure(
    chunk: &SelectedChunk,
    in_head: Option<&HeadChunk>,
    time_ns: &Range<i64>,
) -> Option<StreamVolume> {
    let info = &chunk.info;
    let stream = Arc::clone(&info.origin.stream);
    let mut volume = StreamVolume { stream, chunks: 1, entries: 0, bytes: 0 };

    if let Some(head) = in_head.filter(|_| !chunk.is_intact() || !info.times.is_within(time_ns)) {
        for entry in head.entries.iter() {
            if time_ns.contains(&entry.time_ns) && !chunk.mask.hides(&entry) {
                volume.entries += 1;
                volume.bytes += entry.text.len() as u64;
            }
        }
        return (volume.entries > 0).then_some(volume);
    }

    // As a difference, the shares of adjacent ranges add up to the whole.
    let start_ns = time_ns.start.max(chunk.mask.cutoff_ns);
    let share = |total| {
        share_before(total, info.times, time_ns.end) - share_before(total, info.times, start_ns)
    };
    Some(StreamVolume { entries: share(info.entries), bytes: share(info.text_bytes), ..volume })
}

fn share_before(total: u64, times: TimeBounds, time_ns: i64) -> u64 {
    let whole = u128::from(times.max_ns.abs_diff(times.min_ns)) + 1;
    let part = u128::from(time_ns.max(times.min_ns).abs_diff(times.min_ns)).min(whole);
    u64::try_from(u128::from(total) * part / whole).unwrap_or(total)
}
