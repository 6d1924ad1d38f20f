//! The blocks of one source that a *foreign* store has in Redis, and which of them answer for which time.
//!
//! A store is foreign if this directory has no copy of it: a broker that is gone, or a lost directory. How
//! far it had rolled up is read from the addresses alone. Segment numbers only grow, and a rollup of a
//! window contains every input with a lower number:
//!
//! ```text
//! raw      3    5         9  12      3 and 5 are in minutes 6, and those in hours 8
//! minutes         6         10       9 is in minutes 10, which replace their hour in hours 8
//! hours              8               12 is in no rollup
//! ```

use super::keys::BlockAddress;
use super::listing::RedisListing;
use super::stores::LineageKey;
use super::visibility::ForeignRollups;
use crate::TimeRange;
use crate::compact::horizon::ResolutionFloors;
use crate::compact::level::{HOURS, MINUTES};
use std::collections::BTreeMap;

/// One foreign store's blocks of one source.
#[derive(Debug)]
pub(crate) struct ForeignStore {
    pub(crate) lineage: LineageKey,
    /// Whether it may repeat samples that this directory has.
    pub(crate) is_relative: bool,
    pub(crate) rollups: ForeignRollups,
    /// From when its raw samples and minutes are complete.
    pub(crate) floors: ResolutionFloors,
    /// By schema id.
    pub(crate) sections: BTreeMap<u64, ForeignSection>,
}

/// The blocks of one section.
#[derive(Debug, Default)]
pub(crate) struct ForeignSection {
    pub(crate) raw: Vec<BlockAddress>,
    /// The newest block of each window, by the window's start.
    pub(crate) minutes: BTreeMap<i64, BlockAddress>,
    pub(crate) hours: BTreeMap<i64, BlockAddress>,
}

impl ForeignStore {
    pub(super) fn add(&mut self, step_ms: u32, address: BlockAddress) {
        let section = self.sections.entry(address.schema).or_default();
        let (level, windows) = match step_ms {
            0 => return section.raw.push(address),
            step if step == HOURS.step_ms => (HOURS, &mut section.hours),
            _ => (MINUTES, &mut section.minutes),
        };

        let known = windows.entry(level.window_start(address.first_ms)).or_insert(address);
        if known.segment < address.segment {
            *known = address;
        }
    }

    /// Lists the blocks that have not been replaced.
    pub(crate) fn current_blocks(&self) -> RedisListing {
        let mut addresses = Vec::new();
        for section in self.sections.values() {
            addresses.extend(section.raw.iter().map(|address| (0, *address)));
            addresses.extend(section.minutes.values().map(|address| (MINUTES.step_ms, *address)));
            addresses.extend(section.hours.values().map(|address| (HOURS.step_ms, *address)));
        }
        self.without_copies(RedisListing { floors: self.floors, addresses })
    }

    /// Lists the blocks before their level's floor that the next level lacks.
    pub(crate) fn unrolled_blocks(&self, bounds: TimeRange) -> RedisListing {
        let mut addresses = Vec::new();
        for section in self.sections.values() {
            let is_unrolled = |raw: &&BlockAddress| {
                raw.first_ms < self.floors.raw_ms
                    && windows_of(raw, bounds)
                        .any(|window| !section.is_in_minutes(raw, window, self.floors))
            };
            addresses.extend(section.raw.iter().filter(is_unrolled).map(|raw| (0, *raw)));

            let is_unrolled = |minutes: &&BlockAddress| {
                minutes.first_ms < self.floors.minutes_ms && !section.is_in_hours(minutes)
            };
            let minutes = section.minutes.values().filter(is_unrolled);
            addresses.extend(minutes.map(|minutes| (MINUTES.step_ms, *minutes)));
        }
        self.without_copies(RedisListing { floors: self.floors, addresses })
    }

    /// Leaves out the rollups whose samples this directory has itself.
    fn without_copies(&self, mut blocks: RedisListing) -> RedisListing {
        let is_new = |(step_ms, at): &(u32, BlockAddress)| match self.rollups {
            ForeignRollups::AfterSegment(copied) => *step_ms == 0 || copied < at.segment,
            ForeignRollups::Needed => true,
        };
        blocks.addresses.retain(is_new);
        blocks
    }
}

impl ForeignSection {
    /// Returns whether a raw block's samples in one window of minutes have been rolled up.
    pub(crate) fn is_in_minutes(
        &self,
        raw: &BlockAddress,
        window_ms: i64,
        floors: ResolutionFloors,
    ) -> bool {
        // Where minutes have expired, only the hours still show what was rolled up.
        let hours = || self.hours_at(window_ms + 1).filter(|_| window_ms < floors.minutes_ms);
        let rollup = self.minutes.get(&window_ms).or_else(hours);
        rollup.is_some_and(|rollup| raw.segment < rollup.segment)
    }

    /// Returns whether a block of minutes has been rolled up.
    pub(crate) fn is_in_hours(&self, minutes: &BlockAddress) -> bool {
        self.hours_at(minutes.first_ms).is_some_and(|hours| minutes.segment < hours.segment)
    }

    fn hours_at(&self, time_ms: i64) -> Option<&BlockAddress> {
        self.hours.get(&HOURS.window_start(time_ms))
    }
}

/// Returns the starts of the windows of minutes that a block overlaps within `bounds`.
pub(crate) fn windows_of(block: &BlockAddress, bounds: TimeRange) -> impl Iterator<Item = i64> {
    let first = MINUTES.window_start(block.first_ms.max(bounds.start_ms));
    let last_ms = block.last_ms.min(bounds.end_ms);
    let all = std::iter::successors(Some(first), |window| window.checked_add(MINUTES.window_ms));
    all.take_while(move |window| *window < last_ms)
}
