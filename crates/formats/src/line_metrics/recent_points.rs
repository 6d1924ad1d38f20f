//! Tells apart the Influx points of one series that fall into one millisecond, which is the resolution of a sample.
//!
//! Each gets a *slot*, in the order of arrival. All but the first have theirs as a label, and so are in a series of
//! their own. A point that is sent again gets the slot that it had.

use foldhash::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Mutex;
use strobe_wire::sync::lock;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The last points that were received. When it is full, the older half is forgotten.
#[derive(Debug)]
pub struct RecentPoints(Mutex<PointHalves>);

/// Where a point goes.
#[derive(Clone, Copy, Debug)]
pub(super) struct PointPlace {
    pub(super) slot: u32,
    /// Whether an earlier point may have had its time and one of its fields.
    pub(super) is_repeated: bool,
    /// Whether it is from a time of which points have been forgotten.
    pub(super) is_unknown: bool,
}

#[derive(Debug, Default)]
struct PointHalves {
    /// By a hash of the series and the millisecond.
    newer: HashMap<u64, MillisecondPoints>,
    older: HashMap<u64, MillisecondPoints>,
    newer_count: usize,
    /// When each half was begun.
    newer_since_ms: i64,
    older_since_ms: i64,
}

/// The points of one series and millisecond, by slot. Nearly always there is one.
#[derive(Debug)]
struct MillisecondPoints {
    first: KnownPoint,
    others: Vec<KnownPoint>,
}

#[derive(Clone, Copy, Debug)]
struct KnownPoint {
    time_ns: i64,
    /// A bit for the name of each field, by its hash.
    fields: u64,
}

impl RecentPoints {
    /// Returns a table that knows no point from before `now_ms`.
    #[must_use]
    pub fn new(now_ms: i64) -> Self {
        let halves = PointHalves {
            newer_since_ms: now_ms,
            older_since_ms: now_ms,
            ..PointHalves::default()
        };
        Self(Mutex::new(halves))
    }

    /// Notes a point. Returns `None` if its millisecond has no slot left.
    pub(super) fn place(
        &self,
        series: u64,
        time_ns: i64,
        fields: u64,
        now_ms: i64,
    ) -> Option<PointPlace> {
        let time_ms = time_ns.div_euclid(1_000_000);
        let key = xxh3_64_with_seed(&time_ms.to_le_bytes(), series);
        let halves = &mut *lock(&self.0);
        halves.make_room(now_ms);

        let new = KnownPoint { time_ns, fields: 0 };
        let points = match halves.newer.entry(key) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(vacant) => {
                let older = halves.older.remove(&key);
                let points = older.unwrap_or(MillisecondPoints { first: new, others: Vec::new() });
                halves.newer_count += 1 + points.others.len();
                vacant.insert(points)
            }
        };

        let mut all = std::iter::once(&points.first).chain(&points.others);
        let slot = all.position(|point| point.time_ns == time_ns).or_else(|| {
            (points.others.len() + 1 < SLOTS_MAX).then(|| {
                points.others.push(new);
                halves.newer_count += 1;
                points.others.len()
            })
        })?;
        let point = match slot.checked_sub(1) {
            Some(index) => points.others.get_mut(index)?,
            None => &mut points.first,
        };
        let is_repeated = point.fields & fields != 0;
        point.fields |= fields;
        let is_unknown = time_ms <= halves.older_since_ms;
        Some(PointPlace { slot: slot.try_into().ok()?, is_repeated, is_unknown })
    }
}

impl PointHalves {
    fn make_room(&mut self, now_ms: i64) {
        if self.newer_count >= HALF_POINTS_MAX {
            std::mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
            self.newer_count = 0;
            self.older_since_ms = std::mem::replace(&mut self.newer_since_ms, now_ms);
        }
    }
}

/// One for each microsecond.
const SLOTS_MAX: usize = 1000;
/// Both halves together then take 13 MB.
const HALF_POINTS_MAX: usize = 110_000;
