//! Makes a portable segment one of this store's.
//!
//! The writer adds its positions to the coverage, so that a sender's repeat is refused, and queues it like a frozen
//! head. So one manifest records both the segment and that coverage, or neither.

use super::block::{is_whole, read_everything};
use super::portable::{PortableBlock, PortableSegment};
use crate::block::BlockDecoder;
use crate::chunk::{ALL_TIME, TimeBounds};
use crate::deletion::{DeletionList, DeletionReach};
use crate::error::LogStoreError;
use crate::scan::decoded::DecodedUnit;
use crate::scan::rank::ScanWindow;
use crate::scan::request::SourceCoverage;
use crate::scan::selector::ChunkSelector;
use crate::scan::snapshot::LogSnapshot;
use crate::scan::unit::decode_block;
use crate::segment::index::SegmentSummary;
use crate::segment::reader::Segment;
use crate::segment::writer::SegmentWriter;
use crate::state::{SharedState, StoreView};
use crate::stream::StreamSelector;
use crate::write::Coverage;
use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_wire::logs::PositionSet;

impl PortableSegment {
    /// Marks its positions as received. Returns what had been received of its sources before.
    pub(crate) fn add_to(&self, coverage: &mut Coverage, now_ns: i64) -> Vec<SourceCoverage> {
        let mut sources = BTreeMap::new();
        for block in self.blocks.iter().filter(|block| !block.bytes.is_empty()) {
            for chunk in &block.listing.chunks {
                let (positions, newest_ns) = sources
                    .entry(chunk.origin.source)
                    .or_insert_with(|| (PositionSet::default(), i64::MIN));
                positions.insert(chunk.positions.clone());
                *newest_ns = chunk.times.max_ns.max(*newest_ns);
            }
        }

        // With their own times, the sources of history do not count as active against the limit.
        let mut received = Vec::new();
        for (source, (positions, newest_ns)) in sources {
            received.extend(
                coverage
                    .positions(source)
                    .map(|it| SourceCoverage { source, positions: it.clone() }),
            );
            coverage.add_history(source, &positions, newest_ns.min(now_ns));
        }
        received
    }

    /// Writes the entries that the store lacks as the segment `number`. Returns `None` if there are none.
    pub(crate) fn write(
        &self,
        shared: &Arc<SharedState>,
        view: &StoreView,
        received: &[SourceCoverage],
        number: u64,
    ) -> Result<Option<Segment>, LogStoreError> {
        let mut selector = self.selector(shared, view);
        selector.exclude(received);
        let summary = SegmentSummary {
            encoding: self.encoding,
            epoch: view.deletions.last_number,
            ..SegmentSummary::new(number, shared.now_ns())
        };
        let mut writer = SegmentWriter::create(&shared.dir, summary, Vec::new(), &shared.sizes)?;

        let mut decoder = BlockDecoder::default();
        for PortableBlock { bytes, listing } in &self.blocks {
            let chunks = selector.select_in_block(listing, 0, &ScanWindow::new(ALL_TIME));
            if is_whole(listing, &chunks) {
                writer.copy_block(
                    bytes.clone(),
                    listing.chunks.clone(),
                    listing.location.raw_bytes,
                )?;
            } else if !chunks.is_empty() {
                let mut decoded = DecodedUnit::new(&chunks);
                let blocks = match read_everything(|query| {
                    decode_block(&mut decoder, bytes, &chunks, query, &mut decoded)
                }) {
                    Ok(()) => PortableBlock::encode(
                        &decoded,
                        &chunks,
                        self.encoding,
                        shared.sizes.compact_block_bytes,
                    ),
                    // An error would recur, and hold up the sealing of every later head.
                    Err(_) => vec![PortableBlock::lost(&chunks)],
                };
                for PortableBlock { bytes, listing } in blocks {
                    writer.copy_block(bytes, listing.chunks, listing.location.raw_bytes)?;
                }
            }
        }
        writer.finish()
    }

    /// Returns a selector that hides what the store has, and what was deleted since the sender took its snapshot.
    fn selector(&self, shared: &Arc<SharedState>, view: &StoreView) -> ChunkSelector {
        let missed = view.deletions.shared().filter(|it| !self.heeded.contains(&it.request.id));
        let deletions =
            missed.map(|deletion| deletion.with_reach(DeletionReach::Cluster)).collect();
        let deletions = Arc::new(DeletionList { deletions, ..DeletionList::default() });
        let now_ns = shared.expiry_ns(view);
        let mut selector = ChunkSelector::new(
            &StoreView { deletions, ..view.clone() },
            now_ns,
            StreamSelector::default(),
        );

        match self.stored_positions(shared, view) {
            Ok(stored) => selector.exclude(&stored),
            // Later heads wait behind this segment, so one unreadable file must not hold it up.
            Err(why) => log::warn!("old log lines that two brokers had may be stored twice: {why}"),
        }
        selector
    }

    /// The coverage forgets old sources, so the indexes are asked too.
    fn stored_positions(
        &self,
        shared: &Arc<SharedState>,
        view: &StoreView,
    ) -> Result<Vec<SourceCoverage>, LogStoreError> {
        let times =
            self.chunks().map(|chunk| chunk.times).fold(TimeBounds::EMPTY, TimeBounds::union);
        let snapshot =
            LogSnapshot { shared: Arc::clone(shared), view: Arc::new(view.clone()), now_ns: 0 };
        snapshot.coverage(&[], times.min_ns..times.max_ns.saturating_add(1))
    }
}
