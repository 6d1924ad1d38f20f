//! Estimates each service's share of each segment from its index, once.
//!
//! A block's stored bytes are divided among its chunks by the length of their text. The index and the filters are
//! divided like the blocks, so the shares of a segment add up to its file.

use crate::chunk::TimeBounds;
use crate::config::{CompiledConfig, INDEX_LOADS_MAX};
use crate::segment::cache::IndexCache;
use crate::segment::reader::Segment;
use crate::state::StoreView;
use crate::stream::LogStream;
use foldhash::{HashMap, HashSet};
use std::sync::Arc;
use strobe_store::NamedBytes;

/// Who takes the space of each segment. Call [`Self::refresh`] until it is complete.
#[derive(Debug)]
pub(crate) struct SpaceUsage {
    /// What the protection of streams was worked out for.
    config: Arc<CompiledConfig>,
    by_segment: HashMap<u64, HashMap<StreamGroup, GroupShare>>,
}

/// Streams that lose their entries together.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct StreamGroup {
    members: GroupMembers,
    pub(super) is_protected: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum GroupMembers {
    Service(Arc<str>),
    /// The services beyond a segment's largest [`LISTED_GROUPS_MAX`] whose shares have one logarithm. They are pooled
    /// by size, so that a small one does not share the fate of a larger one.
    Pool {
        bytes_log2: u32,
    },
}

/// What a group has in one segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct GroupShare {
    pub(super) bytes: u64,
    /// The sum of [`weight_of`] over the entries that can be read.
    pub(super) weight: u64,
    pub(super) times: TimeBounds,
    /// More than 1 only in a pool.
    pub(super) services: u64,
}

/// The shares of one segment, and which stream belongs to which.
#[derive(Debug)]
pub(super) struct SegmentShares {
    config: Arc<CompiledConfig>,
    pub(super) by_group: HashMap<StreamGroup, GroupShare>,
    /// The pool of each service that is not listed.
    pools: HashMap<StreamGroup, StreamGroup>,
}

/// The result of [`SpaceUsage::refresh`].
#[derive(Debug, Default)]
pub(crate) struct UsageProgress {
    pub(crate) is_complete: bool,
    /// The segments whose index could not be read.
    pub(crate) failed: Vec<u64>,
}

impl SpaceUsage {
    pub(crate) fn new(config: Arc<CompiledConfig>) -> Self {
        Self { config, by_segment: HashMap::default() }
    }

    /// Reads the indexes of some new segments.
    pub(crate) fn refresh(
        &mut self,
        view: &StoreView,
        indexes: &IndexCache,
        is_readable: impl Fn(&Segment) -> bool,
    ) -> UsageProgress {
        if !Arc::ptr_eq(&self.config, &view.config) {
            *self = Self::new(Arc::clone(&view.config));
        }

        // A reader's view may be older than that of the maintenance, whose segments have to stay known.
        let listed: HashSet<u64> = view.segments.iter().map(|each| each.summary.number).collect();
        let newest = listed.iter().copied().max().unwrap_or(u64::MAX);
        self.by_segment.retain(|number, _| listed.contains(number) || *number > newest);

        let is_new = |segment: &&Segment| !self.by_segment.contains_key(&segment.summary.number);
        let new: Vec<_> =
            view.segments.iter().filter(is_new).filter(|each| is_readable(each)).collect();
        let mut progress =
            UsageProgress { is_complete: new.len() <= INDEX_LOADS_MAX, failed: Vec::new() };
        for segment in new.into_iter().take(INDEX_LOADS_MAX) {
            // The caller leaves a segment that has failed alone for a while, and scans warn about it.
            match SegmentShares::read(segment, indexes, &self.config) {
                Some(shares) => _ = self.by_segment.insert(segment.summary.number, shares.by_group),
                None => progress.failed.push(segment.summary.number),
            }
        }
        progress
    }

    /// Returns the bytes of each service, largest first.
    pub(crate) fn by_service(&self, view: &StoreView) -> Vec<NamedBytes> {
        let mut totals = HashMap::<&str, u64>::default();
        for (group, share) in view.segments.iter().filter_map(|each| self.of(each)).flatten() {
            let name = match &group.members {
                GroupMembers::Service(name) => name,
                GroupMembers::Pool { .. } => "",
            };
            *totals.entry(name).or_default() += share.bytes;
        }
        NamedBytes::ranked(
            totals.into_iter().map(|(name, bytes)| NamedBytes { name: name.to_owned(), bytes }),
        )
    }

    /// Returns `None` if the segment's index cannot be read.
    pub(super) fn of(&self, segment: &Segment) -> Option<&HashMap<StreamGroup, GroupShare>> {
        if segment.file.is_index_damaged() {
            return None;
        }
        self.by_segment.get(&segment.summary.number)
    }
}

impl SegmentShares {
    /// Returns `None` if the index cannot be read, or is malformed.
    pub(super) fn read(
        segment: &Segment,
        indexes: &IndexCache,
        config: &Arc<CompiledConfig>,
    ) -> Option<Self> {
        let mut by_size = Vec::from_iter(shares_of_services(segment, indexes, config)?);

        // The order is total, so that every reading of an index pools the same services.
        by_size.sort_unstable_by(|(group, share), (other_group, other_share)| {
            other_share.bytes.cmp(&share.bytes).then_with(|| group.cmp(other_group))
        });
        let counted_bytes: u64 = by_size.iter().map(|(_, share)| share.bytes).sum();
        let mut by_group = HashMap::<StreamGroup, GroupShare>::default();
        let mut pools = HashMap::default();
        for (rank, (mut group, mut share)) in by_size.into_iter().enumerate() {
            share.bytes = part_of(segment.summary.file_bytes, share.bytes, counted_bytes).max(1);
            share.services = 1;
            if rank >= LISTED_GROUPS_MAX {
                let members = GroupMembers::Pool { bytes_log2: share.bytes.ilog2() };
                let pool = StreamGroup { members, is_protected: group.is_protected };
                pools.insert(std::mem::replace(&mut group, pool.clone()), pool);
            }
            by_group.entry(group).or_insert(GroupShare::EMPTY).add(share);
        }
        Some(Self { config: Arc::clone(config), by_group, pools })
    }

    pub(super) fn group_of(&self, stream: &LogStream) -> StreamGroup {
        let group = StreamGroup::of(stream, &self.config);
        self.pools.get(&group).cloned().unwrap_or(group)
    }
}

impl StreamGroup {
    fn of(stream: &LogStream, config: &CompiledConfig) -> Self {
        let members = GroupMembers::Service(stream.service().into());
        Self { members, is_protected: config.protects(stream) }
    }
}

impl GroupShare {
    const EMPTY: Self = Self { bytes: 0, weight: 0, times: TimeBounds::EMPTY, services: 0 };

    fn add(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.weight += other.weight;
        self.times = self.times.union(other.times);
        self.services += other.services;
    }
}

/// Returns what entries count for. An empty line has a timestamp too, so each counts for a byte more than its text.
pub(super) fn weight_of(text_bytes: u64, entries: u64) -> u64 {
    text_bytes + entries
}

/// Returns `bytes * part / whole`.
pub(super) fn part_of(bytes: u64, part: u64, whole: u64) -> u64 {
    let scaled = u128::from(bytes) * u128::from(part) / u128::from(whole.max(1));
    u64::try_from(scaled).unwrap_or(bytes)
}

fn shares_of_services(
    segment: &Segment,
    indexes: &IndexCache,
    config: &CompiledConfig,
) -> Option<HashMap<StreamGroup, GroupShare>> {
    let mut shares = HashMap::<StreamGroup, GroupShare>::default();
    for block in &indexes.load(segment).ok()?.blocks {
        let block = block.decoded()?;
        let weights = block.chunks.iter().map(|chunk| weight_of(chunk.text_bytes, chunk.entries));
        let block_weight: u64 = weights.clone().sum();

        // A damaged block stays listed without its entries.
        let is_lost = block.location.raw_bytes == 0;
        for (chunk, weight) in block.chunks.iter().zip(weights) {
            let group = StreamGroup::of(&chunk.origin.stream, config);
            shares.entry(group).or_insert(GroupShare::EMPTY).add(GroupShare {
                bytes: part_of(block.location.stored_bytes, weight, block_weight) + LISTING_BYTES,
                weight: if is_lost { 0 } else { weight },
                times: chunk.times,
                services: 0,
            });
        }
    }
    Some(shares)
}

/// Roughly what a chunk takes in the index. That is most of the space of many streams with a few lines each.
const LISTING_BYTES: u64 = 32;
/// Bounds the memory for a segment, to about 400 kB.
const LISTED_GROUPS_MAX: usize = 4096;
