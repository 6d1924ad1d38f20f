//! Plans one round of evictions, and hands out its segments one by one.

use super::cutoffs::{GroupCutoff, GroupSpace, SizeExcess, SpaceSlice, choose_cutoffs};
use super::profile::{ProfileReader, SegmentProfile};
use super::usage::{GroupShare, SegmentShares, SpaceUsage, StreamGroup};
use crate::config::CompiledConfig;
use crate::head::Head;
use crate::segment::reader::Segment;
use crate::state::{SharedState, StoreView};
use crate::stream::LogStream;
use foldhash::HashMap;
use std::cmp::Reverse;
use std::sync::Arc;

/// Call [`Self::read_profiles`] until it returns `false`, then [`Self::next`], and so on until that is done.
#[derive(Debug)]
pub(in crate::maintenance) struct EvictionRound {
    config: Arc<CompiledConfig>,
    profiles: HashMap<u64, SegmentProfile>,
    /// The segments whose profiles the plan waits for.
    unread: Vec<Segment>,
    reader: Option<ProfileReader>,
    /// `None` until the round is planned.
    cutoffs: Option<GroupCutoffs>,
    /// The numbers of the segments that still have to lose entries. The oldest is last.
    pending: Vec<u64>,
}

/// The oldest timestamp that stays, of each group that loses entries.
#[derive(Clone, Debug, Default)]
struct GroupCutoffs(Arc<HashMap<StreamGroup, i64>>);

/// The result of [`EvictionRound::next`].
#[derive(Debug)]
pub(in crate::maintenance) enum EvictionStep {
    /// The plan needs profiles first.
    ReadProfiles,
    Evict(Eviction),
    /// Every planned segment has had its turn.
    Done,
    /// The store has no segment.
    NothingLeft,
}

/// What is to be removed next.
#[derive(Debug)]
pub(in crate::maintenance) struct Eviction {
    pub(in crate::maintenance) segment: Segment,
    /// `None` if all of the segment goes.
    cutoffs: Option<GroupCutoffs>,
}

/// What leaves one segment.
#[derive(Debug)]
pub(in crate::maintenance) struct EvictedStreams {
    shares: SegmentShares,
    cutoffs: GroupCutoffs,
}

impl EvictionRound {
    pub(in crate::maintenance) fn new(view: &StoreView) -> Self {
        Self {
            config: Arc::clone(&view.config),
            profiles: HashMap::default(),
            unread: Vec::new(),
            reader: None,
            cutoffs: None,
            pending: Vec::new(),
        }
    }

    /// Returns whether it should go on. Once planned, it does so also below the limit, but not under other settings.
    pub(in crate::maintenance) fn is_current(&self, view: &StoreView, excess_bytes: u64) -> bool {
        let is_wanted = excess_bytes > 0 || self.cutoffs.is_some();
        is_wanted && Arc::ptr_eq(&self.config, &view.config) && !view.is_expiry_suspended
    }

    /// Does one bounded step. Returns whether there was any to do.
    pub(in crate::maintenance) fn read_profiles(
        &mut self,
        shared: &SharedState,
        view: &StoreView,
    ) -> bool {
        if let Some(mut reader) = self.reader.take() {
            if reader.step() {
                self.reader = Some(reader);
            } else {
                self.profiles.insert(reader.number, reader.finish());
            }
            return true;
        }

        // If the segment cannot be read, its empty profile keeps it from being asked for again.
        let Some(segment) = self.unread.pop() else { return false };
        self.profiles.insert(segment.summary.number, SegmentProfile::default());
        self.reader = ProfileReader::start(shared, view, &segment);
        true
    }

    pub(in crate::maintenance) fn next(
        &mut self,
        view: &StoreView,
        usage: &SpaceUsage,
        excess_bytes: u64,
        can_rewrite: impl Fn(&Segment) -> bool,
    ) -> EvictionStep {
        if let Some(cutoffs) = self.cutoffs.clone() {
            let eviction = self.next_pending(view, usage, &cutoffs, &can_rewrite);
            return eviction.map_or(EvictionStep::Done, EvictionStep::Evict);
        }

        let excess = SizeExcess {
            excess_bytes,
            bytes_max: self.config.bytes_max(),
            unsealed_bytes: unprotected_unsealed_bytes(view),
        };
        let chosen = choose_cutoffs(self.spaces(view, usage), excess);
        self.unread = self.too_coarse(view, usage, &chosen);
        if !self.unread.is_empty() {
            return EvictionStep::ReadProfiles;
        }
        let times = chosen.into_iter().map(|(group, cutoff)| (group, cutoff.time_ns));
        let cutoffs = GroupCutoffs(Arc::new(times.collect()));
        self.cutoffs = Some(cutoffs.clone());
        self.profiles.clear();

        // Nothing can be read of a segment whose index is damaged, so it goes once it is older than what others lose.
        let earliest_ns = cutoffs.0.values().copied().min().unwrap_or(i64::MAX);
        let is_due = |segment: &&Segment| {
            segment.file.is_index_damaged() && segment.summary.times.max_ns < earliest_ns
        };
        let damaged = view.segments.iter().filter(is_due);
        if let Some(segment) = damaged.min_by_key(|segment| segment.summary.times.max_ns) {
            return EvictionStep::Evict(Eviction { segment: segment.clone(), cutoffs: None });
        }

        let loses_entries = |segment: &&Segment| {
            let mut shares = usage.of(segment).into_iter().flatten();
            shares.any(|(group, share)| share.times.min_ns < cutoffs.of(group))
        };
        let mut losing: Vec<_> = view.segments.iter().filter(loses_entries).collect();
        losing.sort_by_key(|segment| Reverse(segment.summary.times.max_ns));
        self.pending = losing.iter().map(|segment| segment.summary.number).collect();

        self.next_pending(view, usage, &cutoffs, &can_rewrite)
            .or_else(|| last_resort(view, usage, &cutoffs, &can_rewrite))
            .map_or(EvictionStep::NothingLeft, EvictionStep::Evict)
    }

    /// Skips the segments that would have to be rewritten, and cannot.
    fn next_pending(
        &mut self,
        view: &StoreView,
        usage: &SpaceUsage,
        cutoffs: &GroupCutoffs,
        can_rewrite: impl Fn(&Segment) -> bool,
    ) -> Option<Eviction> {
        while let Some(number) = self.pending.pop() {
            let segment = view.segments.iter().find(|segment| segment.summary.number == number);
            let Some((segment, shares)) = segment.and_then(|found| Some((found, usage.of(found)?)))
            else {
                continue;
            };
            let is_whole = cutoffs.takes_all(shares);
            if is_whole || can_rewrite(segment) {
                let cutoffs = (!is_whole).then(|| cutoffs.clone());
                return Some(Eviction { segment: segment.clone(), cutoffs });
            }
        }
        None
    }

    /// Returns what each group has. A share without a profile is one slice.
    fn spaces<'a>(
        &self,
        view: &StoreView,
        usage: &'a SpaceUsage,
    ) -> HashMap<&'a StreamGroup, GroupSpace> {
        let mut spaces = HashMap::<_, GroupSpace>::default();
        for segment in view.segments.iter() {
            let profile = self.profiles.get(&segment.summary.number);
            for (group, share) in usage.of(segment).into_iter().flatten() {
                let space = spaces.entry(group).or_default();
                space.services = space.services.max(share.services);
                match profile.and_then(|profile| profile.get(group)) {
                    Some(slices) => space.slices.extend(slices),
                    None => space
                        .slices
                        .push(SpaceSlice { newest_ns: share.times.max_ns, bytes: share.bytes }),
                }
            }
        }
        spaces
    }

    /// Returns the segments without a profile at the cutoff of a group for which they are more than a rounding error.
    fn too_coarse(
        &self,
        view: &StoreView,
        usage: &SpaceUsage,
        cutoffs: &HashMap<StreamGroup, GroupCutoff>,
    ) -> Vec<Segment> {
        let mut at_cutoff = HashMap::<&StreamGroup, Vec<(&Segment, u64)>>::default();
        let has_profile = |segment: &Segment| self.profiles.contains_key(&segment.summary.number);
        for segment in view.segments.iter().filter(|segment| !has_profile(segment)) {
            for (group, share) in usage.of(segment).into_iter().flatten() {
                let Some(cutoff) = cutoffs.get(group) else { continue };
                let last_ns = cutoff.time_ns - 1;
                let is_divisible = share.times.length_ns() > 0;
                if is_divisible && (share.times.min_ns..=share.times.max_ns).contains(&last_ns) {
                    at_cutoff.entry(group).or_default().push((segment, share.bytes));
                }
            }
        }

        let mut wanted = HashMap::default();
        for (group, shares) in at_cutoff {
            let unsure_bytes: u64 = shares.iter().map(|(_, bytes)| bytes).sum();
            if unsure_bytes > cutoffs[group].kept_bytes / ERRORS_IN_KEPT_BYTES {
                wanted.extend(shares.iter().map(|&(segment, _)| (segment.summary.number, segment)));
            }
        }
        wanted.into_values().cloned().collect()
    }
}

impl GroupCutoffs {
    fn of(&self, group: &StreamGroup) -> i64 {
        self.0.get(group).copied().unwrap_or(i64::MIN)
    }

    fn takes_all(&self, shares: &HashMap<StreamGroup, GroupShare>) -> bool {
        shares.iter().all(|(group, share)| share.times.max_ns < self.of(group))
    }
}

impl Eviction {
    pub(in crate::maintenance) fn is_whole(&self) -> bool {
        self.cutoffs.is_none()
    }

    /// Returns what a rewrite has to leave out. Returns `None` if all goes, or if the index cannot be read.
    pub(in crate::maintenance) fn streams(
        &self,
        shared: &SharedState,
        view: &StoreView,
    ) -> Option<EvictedStreams> {
        let cutoffs = self.cutoffs.clone()?;
        let shares = SegmentShares::read(&self.segment, &shared.indexes, &view.config)?;
        Some(EvictedStreams { shares, cutoffs })
    }
}

impl EvictedStreams {
    /// Returns the oldest timestamp of a stream that stays.
    pub(in crate::maintenance) fn cutoff_ns(&self, stream: &LogStream) -> i64 {
        self.cutoffs.of(&self.shares.group_of(stream))
    }
}

fn unprotected_unsealed_bytes(view: &StoreView) -> u64 {
    let chunks = view.heads().flat_map(Head::chunks);
    let unprotected = chunks.filter(|chunk| !view.config.protects(&chunk.info.origin.stream));
    let bytes: u64 = unprotected.map(|chunk| chunk.entries.as_bytes().len() as u64).sum();
    bytes.min(view.config.unsealed_bytes_max())
}

/// Chooses when no planned segment can be rewritten. The groups that have to shrink then lose all that they have in
/// one segment. It takes streams that should stay only if there is no other way.
fn last_resort(
    view: &StoreView,
    usage: &SpaceUsage,
    planned: &GroupCutoffs,
    can_rewrite: impl Fn(&Segment) -> bool,
) -> Option<Eviction> {
    let everything = planned.0.keys().map(|group| (group.clone(), i64::MAX));
    let cutoffs = GroupCutoffs(Arc::new(everything.collect()));

    let candidates = view.segments.iter().filter_map(|segment| {
        let Some(shares) = usage.of(segment) else {
            let harms_others = !segment.file.is_index_damaged();
            return Some((harms_others, segment.summary.times.max_ns, segment));
        };
        let shrinking = shares.iter().filter(|(group, _)| cutoffs.0.contains_key(group));
        let newest_ns = shrinking.map(|(_, share)| share.times.max_ns).max()?;
        Some((!cutoffs.takes_all(shares) && !can_rewrite(segment), newest_ns, segment))
    });
    let (harms_others, _, segment) =
        candidates.min_by_key(|&(harms_others, newest_ns, segment)| {
            (harms_others, newest_ns, segment.summary.sealed_ns)
        })?;

    let is_partial =
        !harms_others && usage.of(segment).is_some_and(|shares| !cutoffs.takes_all(shares));
    Some(Eviction { segment: segment.clone(), cutoffs: is_partial.then_some(cutoffs) })
}

/// A group may lose this fraction of what it keeps by rounding to whole segments.
const ERRORS_IN_KEPT_BYTES: u64 = 64;
