//! Works out, for each group of streams, the time before which its entries go. It does no I/O.
//!
//! - The group that is largest at each moment gives up its oldest entries. So no service ends up smaller than one that
//!   loses nothing (max-min fairness).
//! - *Protected* streams lose entries only when the others are down to a tenth of the limit.
//! - A round removes the excess and a small margin, so that a segment is not rewritten for every new head.

use super::usage::StreamGroup;
use foldhash::HashMap;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Some entries of a group, which are taken to go together.
#[derive(Clone, Copy, Debug)]
pub(super) struct SpaceSlice {
    pub(super) newest_ns: i64,
    pub(super) bytes: u64,
}

/// What a group has in the whole store.
#[derive(Debug, Default)]
pub(super) struct GroupSpace {
    pub(super) slices: Vec<SpaceSlice>,
    /// Among how many services the bytes are divided.
    pub(super) services: u64,
}

/// What a group loses.
#[derive(Clone, Copy, Debug)]
pub(super) struct GroupCutoff {
    /// The oldest timestamp that stays.
    pub(super) time_ns: i64,
    pub(super) kept_bytes: u64,
}

/// The state of the size limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct SizeExcess {
    pub(super) excess_bytes: u64,
    pub(super) bytes_max: u64,
    /// What the streams that are not protected have outside segments.
    pub(super) unsealed_bytes: u64,
}

/// The groups that are protected, or those that are not.
#[derive(Default)]
struct GroupClass<'a> {
    groups: Vec<ShrinkingGroup<'a>>,
}

struct ShrinkingGroup<'a> {
    group: &'a StreamGroup,
    /// Its slices are sorted, and the oldest is last.
    space: GroupSpace,
    bytes: u64,
    cutoff_ns: Option<i64>,
}

/// The greatest loses next: the largest service, and of equal ones that with the oldest entries.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EvictionPriority {
    service_bytes: u64,
    oldest_ns: Reverse<i64>,
}

/// Returns the groups that lose entries.
pub(super) fn choose_cutoffs(
    spaces: HashMap<&StreamGroup, GroupSpace>,
    SizeExcess { excess_bytes, bytes_max, unsealed_bytes }: SizeExcess,
) -> HashMap<StreamGroup, GroupCutoff> {
    let mut protected = GroupClass::default();
    let mut others = GroupClass::default();
    for (group, mut space) in spaces {
        space.slices.sort_unstable_by_key(|slice| Reverse(slice.newest_ns));
        let bytes = space.slices.iter().map(|slice| slice.bytes).sum();
        let class = if group.is_protected { &mut protected } else { &mut others };
        class.groups.push(ShrinkingGroup { group, space, bytes, cutoff_ns: None });
    }

    // Sizes are estimates. A large excess goes in several rounds, so that their error stays within the margin.
    let margin_bytes = bytes_max / MARGINS_IN_LIMIT;
    let (needed_bytes, wanted_bytes) = if excess_bytes > 8 * margin_bytes {
        (excess_bytes.div_ceil(2), excess_bytes.div_ceil(2))
    } else {
        (excess_bytes, excess_bytes + margin_bytes)
    };

    // The others' tenth has a margin of its own, or each of their new heads would cause a rewrite.
    let reserve_bytes = bytes_max / 10;
    let spare_bytes = (others.bytes() + unsealed_bytes).saturating_sub(reserve_bytes);
    let mut taken_bytes = 0;
    if spare_bytes > 0 {
        taken_bytes += others.shrink(wanted_bytes.min(spare_bytes + reserve_bytes / 10));
    }
    for class in [&mut protected, &mut others] {
        if taken_bytes < needed_bytes {
            taken_bytes += class.shrink(wanted_bytes - taken_bytes);
        }
    }

    let cutoff_of = |shrunk: ShrinkingGroup<'_>| {
        let cutoff = GroupCutoff { time_ns: shrunk.cutoff_ns?, kept_bytes: shrunk.bytes };
        Some((shrunk.group.clone(), cutoff))
    };
    protected.groups.into_iter().chain(others.groups).filter_map(cutoff_of).collect()
}

impl GroupClass<'_> {
    fn bytes(&self) -> u64 {
        self.groups.iter().map(|group| group.bytes).sum()
    }

    /// Takes slices until they have `wanted_bytes`, or none is left. Returns their bytes.
    fn shrink(&mut self, wanted_bytes: u64) -> u64 {
        let turns = self.groups.iter().enumerate();
        let mut turns: BinaryHeap<_> =
            turns.filter_map(|(index, group)| Some((group.priority()?, index))).collect();

        let mut taken_bytes = 0;
        while taken_bytes < wanted_bytes
            && let Some((_, index)) = turns.pop()
        {
            let group = &mut self.groups[index];
            taken_bytes += group.take_oldest();
            turns.extend(group.priority().map(|priority| (priority, index)));
        }
        taken_bytes
    }
}

impl ShrinkingGroup<'_> {
    /// Returns `None` if it is empty.
    fn priority(&self) -> Option<EvictionPriority> {
        Some(EvictionPriority {
            service_bytes: self.bytes / self.space.services.max(1),
            oldest_ns: Reverse(self.space.slices.last()?.newest_ns),
        })
    }

    /// Takes the oldest slice with all others of its time, which no cutoff can separate. Returns their bytes.
    fn take_oldest(&mut self) -> u64 {
        let Some(&SpaceSlice { newest_ns, .. }) = self.space.slices.last() else { return 0 };
        let mut taken_bytes = 0;
        while let Some(slice) = self.space.slices.pop_if(|slice| slice.newest_ns == newest_ns) {
            taken_bytes += slice.bytes;
        }
        self.bytes -= taken_bytes;
        self.cutoff_ns = Some(newest_ns.saturating_add(1));
        taken_bytes
    }
}

const MARGINS_IN_LIMIT: u64 = 32;
