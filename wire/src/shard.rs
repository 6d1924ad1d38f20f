//! Which shard a host belongs to, and which broker owns a shard.
//!
//! ```text
//!   host id --CRC32 (IEEE) of its 16 little-endian bytes, mod 256--> shard
//!   shard   --its point on the ring, clockwise, first broker with room--> broker
//! ```
//!
//! The ring has [`VIRTUAL_NODES`] points per broker: the CRC32 of broker id and point number, mixed. CRC32
//! is linear, so without mixing, one broker's points are another's XORed with a constant. The largest share
//! of the circle is then 1.44 times the mean instead of 1.20. XXH3 would give 1.18 for one more dependency
//! (means over 2 to 100 brokers, `cargo bench --bench shards`).
//!
//! A broker owns at most [`capacity`] shards. [`ShardOwners::assign`] moves a shard only if its owner is
//! gone or over capacity, so as few as possible move. The result depends only on the arguments: every
//! broker computes the same owners from the same state.

use crate::ids::HostId;
use crate::limits::{SHARDS, VIRTUAL_NODES};
use std::collections::BTreeMap;

/// A logical shard, `0..SHARDS`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Shard(pub u16);

/// The id of a broker in a cluster; never 0 and never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct BrokerId(pub u64);

/// A consistent-hash ring: the points of brokers on a circle of 2^32 positions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HashRing {
    points: Vec<(u32, BrokerId)>,
}

/// The owner of each shard, if it has one yet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardOwners {
    owners: Vec<Option<BrokerId>>,
}

impl Shard {
    /// The shard of `host`.
    #[must_use]
    pub fn of(host: HostId) -> Self {
        let hash = crc32fast::hash(&host.0.to_le_bytes());
        Self(u16::try_from(hash % u32::from(SHARDS)).expect("a remainder below SHARDS fits u16"))
    }

    /// Every shard, in order.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..SHARDS).map(Self)
    }

    /// Returns the shard's position on the ring.
    #[must_use]
    pub fn point(self) -> u32 {
        mix(crc32fast::hash(&self.0.to_le_bytes()))
    }
}

impl HashRing {
    /// The ring of these brokers; their order does not matter.
    #[must_use]
    pub fn new(brokers: &[BrokerId]) -> Self {
        Self::of(brokers, point)
    }

    /// Builds a ring with another hash function, for comparing them in benchmarks.
    #[must_use]
    pub fn of(brokers: &[BrokerId], point: impl Fn(BrokerId, u32) -> u32) -> Self {
        let numbers = 0..VIRTUAL_NODES;
        let nodes_of = |&broker| numbers.clone().map(move |number| (broker, number));
        let mut points: Vec<(u32, BrokerId)> =
            brokers.iter().flat_map(nodes_of).map(|(b, number)| (point(b, number), b)).collect();

        // Colliding points are ordered by broker id, so the order of `brokers` has no effect.
        points.sort_unstable();
        points.dedup();
        Self { points }
    }

    /// Iterates once around the ring, clockwise from `at`, yielding the broker of each point.
    pub fn from(&self, at: u32) -> impl Iterator<Item = BrokerId> {
        let first = self.points.partition_point(|&(point, _)| point < at);
        let (before, behind) = self.points.split_at(first);
        behind.iter().chain(before).map(|&(_, broker)| broker)
    }
}

impl ShardOwners {
    /// Creates a table in which no shard has an owner.
    #[must_use]
    pub fn none() -> Self {
        Self { owners: vec![None; usize::from(SHARDS)] }
    }

    /// Who owns `shard`.
    #[must_use]
    pub fn owner(&self, shard: Shard) -> Option<BrokerId> {
        self.owners.get(usize::from(shard.0)).copied().flatten()
    }

    /// Makes `broker` the owner; a shard that does not exist is ignored.
    pub fn set(&mut self, shard: Shard, broker: Option<BrokerId>) {
        if let Some(owner) = self.owners.get_mut(usize::from(shard.0)) {
            *owner = broker;
        }
    }

    /// How many shards each of `brokers` has.
    #[must_use]
    pub fn loads(&self, brokers: &[BrokerId]) -> BTreeMap<BrokerId, usize> {
        // Brokers without shards are listed with 0, and owners that are not in `brokers` are left out.
        let mut loads: BTreeMap<_, _> = brokers.iter().map(|&broker| (broker, 0)).collect();
        for owner in self.owners.iter().flatten() {
            loads.entry(*owner).and_modify(|load| *load += 1);
        }
        loads
    }

    /// Returns the new owners when `brokers` share the shards. Without brokers, no shard has an owner.
    #[must_use]
    pub fn assign(&self, brokers: &[BrokerId]) -> Self {
        self.assign_on(&HashRing::new(brokers), brokers)
    }

    /// Like [`Self::assign`], on a given ring of `brokers`.
    #[must_use]
    pub fn assign_on(&self, ring: &HashRing, brokers: &[BrokerId]) -> Self {
        let mut loads = self.loads(brokers);
        let room = capacity(loads.len());

        // Only the shards of departed or overloaded brokers are freed, which keeps the moves to a minimum.
        let mut next = self.clone();
        for owner in &mut next.owners {
            *owner = owner.filter(|broker| loads.contains_key(broker));
        }
        for shard in next.surplus(ring, &loads, room) {
            if let Some(load) = next.owner(shard).and_then(|owner| loads.get_mut(&owner)) {
                *load -= 1;
            }
            next.set(shard, None);
        }

        // The capacities add up to at least all shards, so each freed one finds a broker, if there is any.
        for shard in Shard::all() {
            if next.owner(shard).is_some() {
                continue;
            }
            let has_room = |broker: &BrokerId| loads.get(broker).is_some_and(|&load| load < room);
            let found = ring.from(shard.point()).find(has_room);
            if let Some(load) = found.and_then(|broker| loads.get_mut(&broker)) {
                *load += 1;
            }
            next.set(shard, found);
        }
        next
    }

    /// Iterates over the shards whose owner differs from that in `before`.
    pub fn moved<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = Shard> + 'a {
        Shard::all().filter(|&shard| self.owner(shard) != before.owner(shard))
    }

    /// How many shards have to change hands at least for `brokers` to be within their capacity.
    #[must_use]
    pub fn moves_min(&self, brokers: &[BrokerId]) -> usize {
        let loads = self.loads(brokers);
        if loads.is_empty() {
            return self.owners.iter().flatten().count();
        }

        // At best, every broker keeps as many of its shards as fit. All others have to move.
        let kept = loads.values().map(|&load| load.min(capacity(loads.len()))).sum::<usize>();
        usize::from(SHARDS) - kept
    }

    /// Returns the shards that brokers with more than `room` must give up.
    fn surplus(
        &self,
        ring: &HashRing,
        loads: &BTreeMap<BrokerId, usize>,
        room: usize,
    ) -> Vec<Shard> {
        let mut surplus = Vec::new();
        for (&broker, &load) in loads.iter().filter(|&(_, &load)| room < load) {
            // A broker first gives up the shards that lie farthest from its own points on the ring.
            let distance = |shard: &Shard| ring.from(shard.point()).position(|b| b == broker);
            let mut owned: Vec<Shard> =
                Shard::all().filter(|&shard| self.owner(shard) == Some(broker)).collect();
            owned.sort_by_key(|shard| std::cmp::Reverse(distance(shard)));
            surplus.extend(owned.into_iter().take(load - room));
        }
        surplus
    }
}

/// Returns the maximum number of shards per broker: 1.05 times the mean, rounded down, but at least the
/// mean rounded up. With 100 brokers the mean is 2.56, so some must own 3 (1.17 times the mean).
#[must_use]
pub fn capacity(brokers: usize) -> usize {
    let shards = usize::from(SHARDS);
    if brokers == 0 {
        return 0;
    }
    (shards * 105 / (brokers * 100)).max(shards.div_ceil(brokers))
}

/// CRC32 of the broker's id and the point's number, mixed.
fn point(broker: BrokerId, number: u32) -> u32 {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&broker.0.to_le_bytes());
    bytes[8..].copy_from_slice(&number.to_le_bytes());
    mix(crc32fast::hash(&bytes))
}

/// `MurmurHash3`'s finalizer: a bijection in which each input bit flips about half of the output bits.
fn mix(mut x: u32) -> u32 {
    x = (x ^ (x >> 16)).wrapping_mul(0x85eb_ca6b);
    x = (x ^ (x >> 13)).wrapping_mul(0xc2b2_ae35);
    x ^ (x >> 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn brokers(ids: impl IntoIterator<Item = u64>) -> Vec<BrokerId> {
        ids.into_iter().map(BrokerId).collect()
    }

    /// Everybody owned, nobody beyond the capacity, and no move more than needed.
    fn check(before: &ShardOwners, brokers: &[BrokerId]) -> ShardOwners {
        let after = before.assign(brokers);
        let loads = after.loads(brokers);
        assert_eq!(loads.values().sum::<usize>(), 256, "{} brokers", brokers.len());
        let most = loads.values().copied().max().unwrap();
        assert!(most <= capacity(brokers.len()), "{most} of {}", capacity(brokers.len()));
        assert_eq!(after.moved(before).count(), before.moves_min(brokers));
        assert_eq!(after.assign(brokers), after, "who computes it again moves nothing");
        after
    }

    #[test]
    fn a_known_host_has_a_known_shard() {
        assert_eq!(Shard::of(HostId(0)), Shard(u16::try_from(0xecbb_4b55_u32 % 256).unwrap()));
    }

    /// These numbers are in stores and in other brokers' minds: they never change.
    #[test]
    fn known_points_and_owners() {
        assert_eq!(point(BrokerId(1), 0), 0x4983_948d);
        assert_eq!(Shard(17).point(), 0xf5e0_65e5);
        let owners = ShardOwners::none().assign(&brokers(1..=5));
        let last: Vec<u64> = Shard::all().skip(244).map(|s| owners.owner(s).unwrap().0).collect();
        assert_eq!(last, [5, 2, 2, 2, 2, 5, 5, 5, 5, 5, 5, 2]);
    }

    #[test]
    fn the_load_is_bounded_and_the_fewest_shards_move() {
        let mut owners = ShardOwners::none();
        for count in 1..=100 {
            owners = check(&owners, &brokers(1..=count));
        }
        for first in 2..=100 {
            owners = check(&owners, &brokers(first..=100));
        }
    }

    /// Joins, leaves and crashes in any order, several at once.
    #[test]
    fn any_history_is_within_the_bounds() {
        let mut random = crate::random::SeededRandom::new(1);
        let (mut owners, mut live, mut next) = (ShardOwners::none(), brokers([1]), 2);
        for _ in 0..600 {
            for _ in 0..=random.index(3) {
                if live.len() < 2 || random.one_in(2) {
                    live.push(BrokerId(next));
                    next += 1;
                } else {
                    live.swap_remove(random.index(live.len()));
                }
            }
            let mut another_order = live.clone();
            another_order.reverse();
            assert_eq!(owners.assign(&live), owners.assign(&another_order));
            owners = check(&owners, &live);
        }
    }

    #[test]
    fn no_brokers_own_nothing() {
        let owners = ShardOwners::none().assign(&brokers(1..=3));
        assert_eq!(owners.assign(&[]), ShardOwners::none());
    }

    /// The bound of the whole, for every number of brokers that 256 shards allow it.
    #[test]
    fn the_capacity_is_the_best_an_integer_can_do() {
        for count in 1..=256 {
            let mean = 256.0 / f64::from(u16::try_from(count).unwrap());
            let most = f64::from(u16::try_from(capacity(count)).unwrap());
            assert!(most <= mean * 1.05 || most < mean + 1.0, "{count}: {most} of {mean}");
            assert!(256 <= capacity(count) * count);
        }
    }
}
