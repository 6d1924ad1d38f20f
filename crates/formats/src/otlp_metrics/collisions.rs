//! Notices points that would be stored as one series, although they come from different instruments.
//!
//! Scopes and most resource attributes are no labels, and different names can have one translation. The store would keep
//! one of two such values, or mix two counters. Deltas are added up instead, if their buckets agree.

use foldhash::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// A point, by hashes.
#[derive(Clone, Copy)]
pub(super) struct PointTrace {
    pub(super) series: u64,
    /// Its scope, and its name and attributes as they were sent.
    pub(super) instrument: u64,
    pub(super) at_ms: i64,
    pub(super) values: u64,
    /// The bounds of its buckets, if it is a delta.
    pub(super) delta_bounds: Option<u64>,
}

/// The last point of many series, from earlier requests. Its size is fixed, so a series may displace another.
#[derive(Debug)]
pub struct LastPoints(Vec<AtomicU64>);

/// What a point has to be checked for against those of earlier requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PointClaim {
    /// A hash of its `job` and `instance`, which chooses the broker that checks it.
    pub source: u64,
    /// A hash of its labels.
    pub series: u64,
    /// Hashes of its series and time, and of its value.
    pub entry: u64,
}

#[derive(Default)]
pub(super) struct CollisionTable {
    /// The first point of each series in the present resource. Another resource may be the same process after a restart.
    in_resource: HashMap<u64, PointTrace>,
    /// The first point of each series and time.
    in_request: HashMap<(u64, i64), PointTrace>,
    /// How often each delta has occurred.
    deltas: HashMap<u64, u64>,
}

impl LastPoints {
    /// Takes 8 bytes for each series.
    #[must_use]
    pub fn new(series_max: usize) -> Self {
        Self((0..series_max.max(1)).map(|_| AtomicU64::new(0)).collect())
    }

    /// Remembers a point, and returns `false` if its series had another one at the same time.
    pub fn claim(&self, claim: PointClaim) -> bool {
        let index = usize::try_from(claim.series >> 32).unwrap_or(0) % self.0.len();
        let Some(slot) = self.0.get(index) else { return true };

        let replace = |last: u64| {
            let is_same_point = last & !VALUE_MASK == claim.entry & !VALUE_MASK;
            (!is_same_point || last == claim.entry).then_some(claim.entry)
        };
        slot.fetch_update(Ordering::Relaxed, Ordering::Relaxed, replace).is_ok()
    }
}

impl PointTrace {
    pub(super) fn claim(self, source: u64) -> PointClaim {
        // Deltas may differ in all but their buckets.
        let identity = hash_numbers(self.series, [self.at_ms.cast_unsigned()]) & !VALUE_MASK;
        let entry = identity | self.delta_bounds.unwrap_or(self.values) & VALUE_MASK;
        PointClaim { source, series: self.series, entry }
    }
}

impl CollisionTable {
    pub(super) fn begin_resource(&mut self) {
        self.in_resource = HashMap::default();
    }

    /// Fails with the reason to reject the point.
    pub(super) fn check(&mut self, point: PointTrace) -> Result<(), &'static str> {
        let of_series = *self.in_resource.entry(point.series).or_insert(point);
        let adds_up = |other: PointTrace| {
            point.delta_bounds.is_some() && point.delta_bounds == other.delta_bounds
        };
        if of_series.instrument != point.instrument && !adds_up(of_series) {
            return Err(
                "another scope or instrument has the same series; tell them apart by a name or an attribute",
            );
        }

        let of_time = *self.in_request.entry((point.series, point.at_ms)).or_insert(point);
        if of_time.values != point.values && !adds_up(of_time) {
            return Err(SAME_TIME);
        }
        Ok(())
    }

    /// Returns a number that is the same for a delta in each repetition of its request, and differs from that of others.
    #[expect(clippy::cast_precision_loss, reason = "it has 52 bits")]
    pub(super) fn mark_delta(&mut self, hash: u64) -> f64 {
        let earlier = self.deltas.entry(hash).or_default();
        *earlier += 1;
        (hash.wrapping_add(*earlier) & ((1 << 52) - 1)) as f64
    }
}

/// All brokers compute the same, since a request may be repeated at any.
pub(super) fn hash_texts(seed: u64, texts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> u64 {
    texts
        .into_iter()
        .fold(seed, |seed, text| xxhash_rust::xxh3::xxh3_64_with_seed(text.as_ref(), seed))
}

pub(super) fn hash_numbers(seed: u64, numbers: impl IntoIterator<Item = u64>) -> u64 {
    numbers.into_iter().fold(seed, |seed, number| {
        xxhash_rust::xxh3::xxh3_64_with_seed(&number.to_le_bytes(), seed)
    })
}

pub(super) const SAME_TIME: &str =
    "another point has the same series and time; give each process its own service.instance.id";
/// The other 48 bits of an entry tell its series and time, so that a point is hardly ever rejected by chance.
const VALUE_MASK: u64 = 0xffff;
