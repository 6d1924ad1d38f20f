//! Where shards go while some brokers are short of disk space.
//!
//! Each broker judges its own room, and sends that with every message. It is not replicated: a new leader moves nothing
//! for the sake of balance until it has heard from all.

use std::collections::BTreeMap;
use strobe_wire::shard::{BrokerId, ShardOwners};

/// Whether a broker can store samples. A version that does not say counts as having room.
#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum StorageRoom {
    /// It can take more shards.
    Ample = 0,
    /// It stores, but more shards would soon fill it.
    Tight = 1,
    /// It has been refusing writes, and has not recovered for long enough.
    Full = 2,
}

/// Returns the wanted owner of each shard. `rooms` has the brokers that may own any.
pub(crate) fn assign(
    current: &ShardOwners,
    rooms: &BTreeMap<BrokerId, StorageRoom>,
) -> ShardOwners {
    let brokers_with = |wanted: &[StorageRoom]| {
        Vec::from_iter(rooms.iter().filter(|(_, room)| wanted.contains(room)).map(|(id, _)| *id))
    };
    let ample = brokers_with(&[StorageRoom::Ample]);
    let storing = brokers_with(&[StorageRoom::Ample, StorageRoom::Tight]);
    if ample.len() == rooms.len() || ample.is_empty() && storing.len() == rooms.len() {
        return current.assign(&storing);
    }

    let all = Vec::from_iter(rooms.keys().copied());
    let mut wanted = current.assign(if storing.is_empty() { &all } else { &storing });
    let among_ample = current.assign(&ample);
    for shard in Vec::from_iter(wanted.moved(current)) {
        if wanted.owner(shard).is_some_and(|to| ample.contains(&to)) {
            continue;
        }

        // The ring has chosen a broker without room. Only a shard that nobody serves may go there.
        let owner = current.owner(shard);
        match (owner.and_then(|id| rooms.get(&id)), among_ample.owner(shard)) {
            (None | Some(StorageRoom::Full), Some(to)) => wanted.set(shard, Some(to)),
            (None, None) => {}
            (Some(_), _) => wanted.set(shard, owner),
        }
    }
    wanted
}

#[cfg(test)]
mod tests {
    use super::StorageRoom::{Ample, Full, Tight};
    use super::*;
    use strobe_wire::shard::Shard;

    /// Returns how many shards each broker has once nothing moves any more.
    fn settle(owners: &mut ShardOwners, rooms: &[StorageRoom]) -> [usize; 3] {
        let rooms = BTreeMap::from_iter((1..).map(BrokerId).zip(rooms.iter().copied()));
        for _ in 0..3 {
            *owners = assign(owners, &rooms);
        }
        assert_eq!(assign(owners, &rooms).moved(owners).count(), 0, "it comes to rest");
        [1, 2, 3]
            .map(|id| Shard::all().filter(|it| owners.owner(*it) == Some(BrokerId(id))).count())
    }

    fn balanced() -> (ShardOwners, [usize; 3]) {
        let mut owners = ShardOwners::none();
        let loads = settle(&mut owners, &[Ample; 3]);
        (owners, loads)
    }

    #[test]
    fn a_full_broker_gives_its_shards_only_to_those_with_room() {
        let (mut owners, before) = balanced();
        assert_eq!(settle(&mut owners, &[Full, Tight, Ample]), [0, before[1], 256 - before[1]]);
        assert_eq!(settle(&mut owners, &[Tight, Tight, Ample])[0], 0);
        assert!(settle(&mut owners, &[Ample; 3]).iter().all(|load| *load > 70));
    }

    #[test]
    fn nothing_moves_if_nobody_has_room() {
        for rooms in [[Full; 3], [Full, Tight, Tight], [Tight; 3]] {
            let (mut owners, before) = balanced();
            assert_eq!(settle(&mut owners, &rooms), before);
        }
    }

    #[test]
    fn the_shards_of_a_lost_broker_always_find_an_owner() {
        for rooms in [[Full, Full], [Full, Tight], [Tight, Ample]] {
            let (mut owners, before) = balanced();
            let loads = settle(&mut owners, &rooms);
            assert_eq!(loads[0] + loads[1], 256);
            assert!(rooms == [Full; 2] || loads[0] == before[0], "{rooms:?}: {loads:?}");
        }
    }
}
