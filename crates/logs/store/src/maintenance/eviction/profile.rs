//! Finds out how a segment's bytes are spread over time, for each group of streams.
//!
//! An index has only the bounds of each chunk. A flood of one minute can be most of a chunk that spans days, so a
//! cutoff within a segment needs the timestamps themselves. They are sampled by the length of their text.

use super::cutoffs::SpaceSlice;
use super::usage::{GroupShare, SegmentShares, StreamGroup, part_of, weight_of};
use crate::block::EntryContent;
use crate::chunk::ALL_TIME;
use crate::filter::LineFilter;
use crate::maintenance::inputs::BlockRun;
use crate::scan::rank::ScanWindow;
use crate::scan::selector::ChunkSelector;
use crate::scan::unit::{EntryQuery, ScanUnit, UnitReader};
use crate::segment::filter_pages::FilterReader;
use crate::segment::reader::Segment;
use crate::state::{SharedState, StoreView};
use crate::stream::StreamSelector;
use foldhash::HashMap;
use std::sync::Arc;

/// Each group's slices of one segment.
pub(super) type SegmentProfile = HashMap<StreamGroup, Vec<SpaceSlice>>;

/// Reads one segment. Call [`Self::step`] until it returns `false`, then [`Self::finish`].
#[derive(Debug)]
pub(super) struct ProfileReader {
    pub(super) number: u64,
    blocks: Option<BlockRun>,
    selector: ChunkSelector,
    reader: UnitReader,
    shares: SegmentShares,
    samplers: HashMap<StreamGroup, TimeSampler>,
}

/// Divides one share into slices of about equal weight.
#[derive(Debug)]
struct TimeSampler {
    share: GroupShare,
    slice_weight: u64,
    /// The weight of the entries so far, and how much of it is in a slice.
    seen_weight: u64,
    sliced_weight: u64,
    slices: Vec<SpaceSlice>,
}

impl ProfileReader {
    /// Returns `None` if the segment's index cannot be read.
    pub(super) fn start(shared: &SharedState, view: &StoreView, segment: &Segment) -> Option<Self> {
        let index = shared.indexes.load(segment).ok()?;
        let shares = SegmentShares::read(segment, &shared.indexes, &view.config)?;

        let slice_bytes_min = view.segment_bytes() / STORE_SLICES_MAX;
        let sampler = |(group, share): (&StreamGroup, &GroupShare)| {
            (group.clone(), TimeSampler::new(*share, slice_bytes_min))
        };
        Some(Self {
            number: segment.summary.number,
            blocks: Some(BlockRun {
                segment: segment.clone(),
                places: 0..index.blocks.len(),
                filters: FilterReader::new(segment, &index),
                index: Arc::clone(&index),
                evicted: None,
            }),
            selector: ChunkSelector::new(view, shared.expiry_ns(view), StreamSelector::default()),
            reader: UnitReader::default(),
            samplers: shares.by_group.iter().map(sampler).collect(),
            shares,
        })
    }

    /// Reads one block. Returns whether more may be left.
    pub(super) fn step(&mut self) -> bool {
        // What cannot be read counts as hidden. The rewrite meets the same error, and reports it.
        let next = self.blocks.take().map(|blocks| blocks.first_block(&mut self.selector));
        let Some(Ok(Some(block))) = next else { return false };
        self.sample(&block.unit);
        self.blocks = Some(block.following);
        true
    }

    pub(super) fn finish(self) -> SegmentProfile {
        self.samplers.into_iter().map(|(group, sampler)| (group, sampler.finish())).collect()
    }

    fn sample(&mut self, unit: &ScanUnit) {
        let window = &ScanWindow::new(ALL_TIME);
        let query =
            EntryQuery { window, filter: &LineFilter::default(), content: EntryContent::Full };
        let Ok(decoded) = self.reader.read(unit, query) else { return };

        for rows in decoded.rows.chunk_by(|row, next| row.slot == next.slot) {
            let group = self.shares.group_of(&unit.chunks[rows[0].slot].info.origin.stream);
            let Some(sampler) = self.samplers.get_mut(&group) else { continue };
            for row in rows {
                let entry = decoded.placed(row).entry;
                sampler.add(entry.time_ns, weight_of(entry.text.len() as u64, 1));
            }
        }
    }
}

impl TimeSampler {
    fn new(share: GroupShare, slice_bytes_min: u64) -> Self {
        let weight_min = part_of(share.weight, slice_bytes_min, share.bytes);
        let slice_weight = (share.weight / SHARE_SLICES_MAX).max(weight_min);
        Self { share, slice_weight, seen_weight: 0, sliced_weight: 0, slices: Vec::new() }
    }

    fn add(&mut self, time_ns: i64, weight: u64) {
        self.seen_weight += weight;

        // Slices vary in size, or equal streams might all be sampled at the same point of their span.
        let sixteenths = 8 + self.slices.len() as u64 * 7 % 17;
        if self.seen_weight - self.sliced_weight >= self.slice_weight * sixteenths / 16 {
            self.cut(time_ns);
        }
    }

    fn finish(mut self) -> Vec<SpaceSlice> {
        self.cut(self.share.times.max_ns);

        // The rest has expired or was deleted. Any rewrite frees it, so it goes first.
        let visible_bytes = self.bytes_of(self.seen_weight);
        let hidden_bytes = self.share.bytes.saturating_sub(visible_bytes);
        if hidden_bytes > 0 {
            let times = self.share.times;
            let newest_ns = if self.share.weight == 0 { times.max_ns } else { times.min_ns };
            self.slices.push(SpaceSlice { newest_ns, bytes: hidden_bytes });
        }
        self.slices
    }

    fn cut(&mut self, newest_ns: i64) {
        let bytes = self.bytes_of(self.seen_weight) - self.bytes_of(self.sliced_weight);
        self.slices.push(SpaceSlice { newest_ns, bytes });
        self.sliced_weight = self.seen_weight;
    }

    fn bytes_of(&self, weight: u64) -> u64 {
        part_of(self.share.bytes, weight, self.share.weight)
    }
}

const SHARE_SLICES_MAX: u64 = 1024;
/// Bounds the memory of a round, to about 16 MB.
const STORE_SLICES_MAX: u64 = 1 << 20;
