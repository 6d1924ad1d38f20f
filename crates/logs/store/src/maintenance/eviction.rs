//! Chooses the entries that the size limit removes: the oldest of the services that take the most space.
//!
//! A service is *evictable* if it takes at least half as much as the largest. Taking only the largest would rewrite a
//! segment once for each of many equal services. Streams that a rule keeps longer than the default are *protected*.
//! They are evictable only when the others are down to a tenth of the limit, which leaves those their newest lines.
//!
//! Each segment's share of each service is estimated from its index, once. A block's stored bytes are divided among
//! its chunks by the length of their text.

use crate::config::{CompiledConfig, INDEX_LOADS_MAX};
use crate::segment::cache::IndexCache;
use crate::segment::index::SegmentIndex;
use crate::segment::reader::Segment;
use crate::state::StoreView;
use crate::stream::LogStream;
use foldhash::{HashMap, HashSet};
use std::cmp::Reverse;
use std::sync::Arc;
use strobe_store::NamedBytes;

/// Who takes the space of each segment. Call [`Self::refresh`] until it is complete, then [`Self::choose`].
#[derive(Debug)]
pub(crate) struct SpaceUsage {
    /// What the protection of streams was worked out for.
    config: Arc<CompiledConfig>,
    by_segment: HashMap<u64, HashMap<StreamGroup, GroupShare>>,
}

/// Streams that lose their entries together.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct StreamGroup {
    /// `None` for all services that are too small to be listed in a segment.
    service: Option<Arc<str>>,
    is_protected: bool,
}

#[derive(Clone, Copy, Debug)]
struct GroupShare {
    bytes: u64,
    newest_ns: i64,
}

/// What is to be removed next.
#[derive(Debug)]
pub(super) struct Eviction {
    pub(super) segment: Segment,
    /// The streams that leave the segment; `None` if all of it goes.
    pub(super) streams: Option<EvictedStreams>,
}

/// Some streams of one segment.
#[derive(Debug)]
pub(super) struct EvictedStreams {
    config: Arc<CompiledConfig>,
    is_evicted: HashMap<StreamGroup, bool>,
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
            match indexes.load(segment).ok().and_then(|index| shares_in(&index, &self.config)) {
                Some(shares) => _ = self.by_segment.insert(segment.summary.number, shares),
                None => progress.failed.push(segment.summary.number),
            }
        }
        progress
    }

    /// Returns the next eviction, or `None` if there is no segment. It takes a whole segment with the streams that
    /// should stay only if there is no other way.
    pub(super) fn choose(
        &self,
        view: &StoreView,
        can_rewrite: impl Fn(&Segment) -> bool,
    ) -> Option<Eviction> {
        let evictable = self.evictable_groups(view);
        let candidates = view.segments.iter().map(|segment| {
            // Nothing can be read of a segment whose index is damaged, so it takes its turn like an evictable one.
            let Some(shares) = self.by_segment.get(&segment.summary.number) else {
                let is_last_resort = !segment.file.is_index_damaged();
                return Some((is_last_resort, segment.summary.times.max_ns, segment));
            };
            let evicted = shares.iter().filter(|(group, _)| evictable.contains(group));
            let is_last_resort = evicted.clone().count() < shares.len() && !can_rewrite(segment);
            Some((is_last_resort, evicted.map(|(_, share)| share.newest_ns).max()?, segment))
        });
        let (is_last_resort, _, segment) =
            candidates.flatten().min_by_key(|&(is_last_resort, newest_ns, segment)| {
                (is_last_resort, newest_ns, segment.summary.sealed_ns)
            })?;

        let groups =
            self.by_segment.get(&segment.summary.number).into_iter().flat_map(HashMap::keys);
        let is_evicted: HashMap<_, _> =
            groups.map(|group| (group.clone(), evictable.contains(group))).collect();
        let is_partial = !is_last_resort && is_evicted.values().any(|is_evicted| !is_evicted);
        let streams =
            is_partial.then(|| EvictedStreams { config: Arc::clone(&self.config), is_evicted });
        Some(Eviction { segment: segment.clone(), streams })
    }

    /// Returns the bytes of each service, largest first.
    pub(crate) fn by_service(&self, view: &StoreView) -> Vec<NamedBytes> {
        let mut totals = HashMap::<&str, u64>::default();
        for segment in view.segments.iter() {
            let Some(shares) = self.by_segment.get(&segment.summary.number) else { continue };

            // The index and the filters are divided like the blocks.
            let known_bytes = u128::from(shares.values().map(|it| it.bytes).sum::<u64>().max(1));
            for (group, share) in shares {
                let bytes =
                    u128::from(share.bytes) * u128::from(segment.summary.file_bytes) / known_bytes;
                *totals.entry(group.service.as_deref().unwrap_or("")).or_default() +=
                    u64::try_from(bytes).unwrap_or(0);
            }
        }
        NamedBytes::ranked(
            totals.into_iter().map(|(name, bytes)| NamedBytes { name: name.to_owned(), bytes }),
        )
    }

    fn evictable_groups(&self, view: &StoreView) -> HashSet<&StreamGroup> {
        let mut totals = HashMap::<&StreamGroup, u64>::default();
        let known =
            view.segments.iter().filter_map(|each| self.by_segment.get(&each.summary.number));
        for (group, share) in known.flatten() {
            *totals.entry(group).or_default() += share.bytes;
        }

        let unprotected = totals.iter().filter(|(group, _)| !group.is_protected);
        if unprotected.map(|(_, bytes)| bytes).sum::<u64>() > self.config.bytes_max() / 10 {
            totals.retain(|group, _| !group.is_protected);
        }
        let largest = totals.values().copied().max().unwrap_or(0);
        totals
            .into_iter()
            .filter(|(_, bytes)| *bytes >= largest / 2)
            .map(|(group, _)| group)
            .collect()
    }
}

impl EvictedStreams {
    pub(super) fn contains(&self, stream: &LogStream) -> bool {
        let group = StreamGroup::of(stream, &self.config);
        let listed = self.is_evicted.get(&group);
        listed
            .or_else(|| self.is_evicted.get(&group.unlisted()))
            .is_some_and(|is_evicted| *is_evicted)
    }
}

impl StreamGroup {
    fn of(stream: &LogStream, config: &CompiledConfig) -> Self {
        let is_protected = config.least_retention_ns(stream) > config.default_retention_ns();
        Self { service: Some(stream.service().into()), is_protected }
    }

    fn unlisted(&self) -> Self {
        Self { service: None, is_protected: self.is_protected }
    }
}

impl GroupShare {
    const EMPTY: Self = Self { bytes: 0, newest_ns: i64::MIN };

    fn add(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.newest_ns = self.newest_ns.max(other.newest_ns);
    }
}

/// Returns `None` if the index is malformed.
fn shares_in(
    index: &SegmentIndex,
    config: &CompiledConfig,
) -> Option<HashMap<StreamGroup, GroupShare>> {
    let mut shares = HashMap::<StreamGroup, GroupShare>::default();
    for block in &index.blocks {
        let block = block.decoded()?;

        // An empty line has a timestamp too, so each entry counts for a byte more than its text.
        let weights = block
            .chunks
            .iter()
            .map(|chunk| u128::from(chunk.text_bytes) + u128::from(chunk.entries));
        let total_weight = weights.clone().sum::<u128>().max(1);
        for (chunk, weight) in block.chunks.iter().zip(weights) {
            let stored = u128::from(block.location.stored_bytes) * weight / total_weight;
            let bytes = u64::try_from(stored).unwrap_or(0) + LISTING_BYTES;
            let share = shares
                .entry(StreamGroup::of(&chunk.origin.stream, config))
                .or_insert(GroupShare::EMPTY);
            share.add(GroupShare { bytes, newest_ns: chunk.times.max_ns });
        }
    }

    let mut by_size = Vec::from_iter(shares);
    by_size.sort_unstable_by_key(|(_, share)| Reverse(share.bytes));
    let mut listed = HashMap::<StreamGroup, GroupShare>::default();
    for (rank, (group, share)) in by_size.into_iter().enumerate() {
        let group = if rank < LISTED_GROUPS_MAX { group } else { group.unlisted() };
        listed.entry(group).or_insert(GroupShare::EMPTY).add(share);
    }
    Some(listed)
}

/// Roughly what a chunk takes in the index. That is most of the space of many streams with a few lines each.
const LISTING_BYTES: u64 = 32;
/// Bounds the memory for a segment.
const LISTED_GROUPS_MAX: usize = 256;
