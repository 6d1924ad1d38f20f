//! What the store does for segments that are in the archive ([`strobe_journal::cold`]).

use super::format::{CHUNK_HEADER_BYTES, read_chunk, try_footer};
use super::portable::footer_offset;
use crate::Store;
use crate::compact::level::MINUTES;
use crate::encryption::pages::PagedFile;
use crate::read::segment_view::SegmentSlice;
use crate::state::StoreState;
use std::path::{Path, PathBuf};
use strobe_journal::cold::{self, SegmentOutline};

/// Says which parts of a segment a start reads: its schemas and its footer. Returns `None` if those are damaged.
#[must_use]
pub fn segment_outline(path: &Path) -> Option<SegmentOutline> {
    let file = PagedFile::open(path).ok()?;
    let footer = try_footer(&file, file.bytes())?;

    let [first, last] = file.probed_ranges().ok()?;
    let mut resident = vec![first];
    for &(_, at) in &footer.schemas {
        resident
            .push(file.stored_range(at..at + read_chunk(&file, at, file.bytes())?.stored_bytes));
    }
    resident.extend([file.stored_range(footer_offset(&file, file.bytes())?..file.bytes()), last]);

    resident.sort_by_key(|range| range.start);
    resident.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        kept.end = kept.end.max(if touches { next.end } else { 0 });
        touches
    });
    Some(SegmentOutline {
        resident,
        last_ms: footer.entries.iter().map(|entry| entry.last_ms).max()?,
    })
}

impl Store {
    /// Lists the segments that the next rollup reads, which should stay on the disk.
    #[must_use]
    pub fn unrolled_segments(&self) -> Vec<PathBuf> {
        MINUTES.unseen_inputs(&self.shared.segments()).map(|it| it.path.clone()).collect()
    }

    /// Closes a segment whose file was swapped, since an open handle keeps the old one on the disk.
    pub fn reopen_segment(&self, path: &Path) {
        self.shared.segments().iter().filter(|it| it.path == path).for_each(|it| it.unload());
    }
}

/// Fetches some sections' blocks from all evicted segments at once, which saves a round trip for each.
pub(crate) fn prefetch(
    shared: &StoreState,
    slices: &[SegmentSlice<'_>],
    source: u128,
    schemas: &(impl Iterator<Item = u64> + Clone),
) {
    let Some(archive) = cold::source_of(&shared.config().dir) else { return };
    let mut ranges = Vec::new();
    for &SegmentSlice { segment, bounds } in slices {
        let Some(loaded) = segment.loaded().ok().filter(|it| it.file.is_evicted()) else {
            continue;
        };
        for entry in schemas.clone().flat_map(|schema| loaded.blocks(source, schema, bounds)) {
            // The header of the next chunk tells whether sample times follow.
            let bytes = u64::from(entry.length.min(BLOCK_BYTES_MAX)) + CHUNK_HEADER_BYTES as u64;
            ranges.extend(loaded.file.cold_range(entry.offset..entry.offset + bytes));
        }
    }
    archive.prefetch(&ranges);
}

/// Of a larger block, the remaining column groups are fetched when they are read.
const BLOCK_BYTES_MAX: u32 = 512 << 10;
