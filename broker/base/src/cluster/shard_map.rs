//! Who owns which shard and where the brokers are, as the network loop needs it.

use std::net::SocketAddr;
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::shards::{self, ShardOwnership};
use strobe_store::redis::ShardAssignment;
pub use strobe_store::redis::ShardOwner;
use strobe_wire::ids::HostId;
use strobe_wire::shard::Shard;

/// A snapshot of the agreed members and shard owners.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ShardMap {
    /// This broker's id.
    pub me: u64,
    /// Indexed by shard; `None` for a shard without an owner.
    owners: Vec<Option<ShardOwner>>,
    /// Every member's address, this broker's included, by id.
    pub addresses: Vec<(u64, String)>,
    /// The resolved addresses of the other members. A name may have several, or none.
    pub peers: Vec<(u64, SocketAddr)>,
    /// The ids of the members that the leader does not hear from.
    pub down_members: Vec<u64>,
}

impl ShardMap {
    /// Reads the map from the agreed state. `peers` stays empty until the caller resolves the names.
    #[must_use]
    pub fn of(me: u64, state: &AgreedState) -> Self {
        // A shard that has never been assigned has epoch 0.
        let owner = |shard| {
            let owned = shards::owned(state, shard);
            (owned.epoch != 0).then_some(ShardOwner { broker: owned.owner, epoch: owned.epoch })
        };

        let mut current = members::members(state);
        current.retain(|member| member.stage() != MemberStage::Left);
        let down_members = current.iter().filter(|it| it.down).map(|it| it.id).collect();
        let addresses = current.into_iter().map(|member| (member.id, member.address)).collect();
        let owners = Shard::all().map(owner).collect();
        Self { me, owners, addresses, peers: Vec::new(), down_members }
    }

    /// Replaces the owners of these shards.
    pub(super) fn set_owners(&mut self, later: &[ShardOwnership]) {
        for ShardOwnership { shard, epoch, owner } in later {
            if let Some(entry) = self.owners.get_mut(*shard as usize) {
                *entry = Some(ShardOwner { broker: *owner, epoch: *epoch });
            }
        }
    }

    /// Drops all owners, for when they may be outdated.
    pub(super) fn forget_owners(&mut self) {
        self.owners.clear();
    }

    /// Routes every host to `broker`, which knows more than one that has left. No real owner has epoch 0.
    pub(super) fn leave_to(&mut self, broker: u64) {
        self.owners = Shard::all().map(|_| Some(ShardOwner { broker, epoch: 0 })).collect();
    }

    /// Who owns the host's shard.
    #[must_use]
    pub fn owner(&self, host: HostId) -> Option<ShardOwner> {
        self.owners.get(usize::from(Shard::of(host).0)).copied().flatten()
    }

    /// Each shard that somebody owns.
    pub fn owned(&self) -> impl Iterator<Item = (usize, ShardOwner)> {
        let of = |(shard, owner): (usize, &Option<ShardOwner>)| owner.map(|o| (shard, o));
        self.owners.iter().enumerate().filter_map(of)
    }

    /// Returns a member's address.
    pub fn address(&self, broker: u64) -> Option<&str> {
        let known = self.addresses.iter().find(|(id, _)| *id == broker);
        known.map(|(_, address)| address.as_str())
    }
}

impl ShardAssignment for ShardMap {
    fn local_broker(&self) -> u64 {
        self.me
    }

    fn owner_of(&self, shard: usize) -> Option<ShardOwner> {
        self.owners.get(shard).copied().flatten()
    }
}
