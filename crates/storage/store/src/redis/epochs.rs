//! Who owns each shard, and since which epoch. [`super::fence`] sends that epoch with every write.

use super::keys::SHARDS;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};

/// The owner and epoch of each shard, as the cluster has agreed. Outside a cluster all epochs are 0.
#[derive(Debug)]
pub struct ShardEpochs {
    shards: Vec<AtomicU64>,
    /// Each shard's owner; 0 if it is unknown.
    owners: Vec<AtomicU64>,
    /// This broker's id; 0 outside a cluster.
    broker: AtomicU64,
}

/// A shard's owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShardOwner {
    /// The owning broker's id.
    pub broker: u64,
    /// Rises with each change of owner.
    pub epoch: u64,
}

/// Says who owns which shard. The store does not decide that; a broker's shard map does.
pub trait ShardAssignment {
    /// Returns the id of the broker whose store this is.
    fn local_broker(&self) -> u64;

    /// Returns the shard's owner, if it has one.
    fn owner_of(&self, shard: usize) -> Option<ShardOwner>;
}

impl ShardEpochs {
    /// No shard has an owner yet.
    #[must_use]
    pub fn none() -> Self {
        let none = || (0..SHARDS).map(|_| AtomicU64::new(0)).collect();
        Self { shards: none(), owners: none(), broker: AtomicU64::new(0) }
    }

    /// Adopts the agreed owners and epochs.
    pub fn follow(&self, map: &impl ShardAssignment) {
        self.set_broker(map.local_broker());
        for shard in 0..self.shards.len() {
            let Some(ShardOwner { broker, epoch }) = map.owner_of(shard) else { continue };

            // A broker that has left its cluster owns nothing, but must still write what it accepted
            // before.
            self.set(shard, if epoch == 0 { LEFT } else { epoch });
            self.set_owner(shard, broker);
        }
    }

    /// Records which broker owns `shard`.
    pub fn set_owner(&self, shard: usize, broker: u64) {
        // Relaxed: recovery proves its ownership to Redis by the epoch, not by this value.
        if let Some(owner) = self.owners.get(shard) {
            owner.store(broker, Ordering::Relaxed);
        }
    }

    /// The shards that a broker owns.
    pub(super) fn of_broker(&self, broker: u64) -> impl Iterator<Item = usize> {
        let owners = self.owners.iter().enumerate();
        owners.filter(move |(_, o)| o.load(Ordering::Relaxed) == broker).map(|(shard, _)| shard)
    }

    /// Writes to `shard` carry `epoch` from now on.
    pub fn set(&self, shard: usize, epoch: u64) {
        // Relaxed: it guards no other data, and Redis judges each write by the epoch that it carries.
        if let Some(of) = self.shards.get(shard) {
            of.store(epoch, Ordering::Relaxed);
        }
    }

    /// Sets this broker's id.
    pub fn set_broker(&self, broker: u64) {
        // Relaxed: it guards no other data.
        self.broker.store(broker, Ordering::Relaxed);
    }

    /// Returns this broker's id; 0 outside a cluster.
    #[must_use]
    pub fn broker(&self) -> u64 {
        self.broker.load(Ordering::Relaxed)
    }

    /// Returns the epoch that writes to `shard` carry.
    #[must_use]
    pub fn of(&self, shard: usize) -> u64 {
        self.shards.get(shard).map_or(0, |epoch| epoch.load(Ordering::Relaxed))
    }

    /// Returns the agreed epoch of `shard`; 0 if there is none or this broker has left.
    pub(super) fn agreed(&self, shard: usize) -> u64 {
        Some(self.of(shard)).filter(|epoch| *epoch != LEFT).unwrap_or(0)
    }
}

impl<P: Deref<Target: ShardAssignment>> ShardAssignment for P {
    fn local_broker(&self) -> u64 {
        (**self).local_broker()
    }

    fn owner_of(&self, shard: usize) -> Option<ShardOwner> {
        (**self).owner_of(shard)
    }
}

/// The epoch of a broker that has left. The script lets it write, and leaves the stored epoch unchanged.
const LEFT: u64 = u64::MAX;
