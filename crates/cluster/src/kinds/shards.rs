//! The owner and the epoch of each shard.
//!
//! Every change of owner raises the shard's epoch by one, and names the epoch in which it was planned, so
//! two leaders that plan at once cannot both move it. Writes to a shared store carry the epoch, and the
//! store refuses one that is older than the newest it has seen.

use super::members::{self, MemberStage};
use crate::failpoint::PlantedBug;
use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, load_all, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use strobe_wire::limits::SHARDS;
use strobe_wire::shard::{BrokerId, Shard, ShardOwners};

/// A shard that has or had an owner.
#[derive(Clone, PartialEq, Message)]
pub struct ShardOwnership {
    /// The shard's number.
    #[prost(uint32, tag = "1")]
    pub shard: u32,
    /// How often it changed hands.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The owner's broker id.
    #[prost(uint64, tag = "3")]
    pub owner: u64,
}

/// The command that moves shards: all of them, or none.
#[derive(Clone, PartialEq, Message)]
pub struct ShardChange {
    #[prost(message, repeated, tag = "1")]
    moves: Vec<ShardMove>,
}

/// One shard's next owner.
#[derive(Clone, PartialEq, Message)]
pub struct ShardMove {
    /// The shard's number.
    #[prost(uint32, tag = "1")]
    pub shard: u32,
    /// The shard's epoch when the move was planned.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The new owner's broker id.
    #[prost(uint64, tag = "3")]
    pub to: u64,
}

impl ShardChange {
    /// Gives shards to new owners. The outcome is the number of moves.
    #[must_use]
    pub fn reassign(moves: impl IntoIterator<Item = ShardMove>) -> EncodedCommand {
        EncodedCommand::encode(KIND, &Self { moves: moves.into_iter().collect() })
    }
}

/// Returns the owner and the epoch of a shard. In epoch 0 it has no owner yet.
#[must_use]
pub fn owned(state: &AgreedState, shard: Shard) -> ShardOwnership {
    load(state, &shard_key(shard)).unwrap_or_else(|| ShardOwnership {
        shard: shard.0.into(),
        epoch: 0,
        owner: 0,
    })
}

/// The owner of every shard.
#[must_use]
pub fn owners(state: &AgreedState) -> ShardOwners {
    let mut owners = ShardOwners::none();
    for owned in load_all::<ShardOwnership>(state, KIND) {
        let shard = u16::try_from(owned.shard).map(Shard);
        shard.into_iter().for_each(|shard| owners.set(shard, Some(BrokerId(owned.owner))));
    }
    owners
}

/// How many shards the broker owns.
#[must_use]
pub fn owned_by(state: &AgreedState, broker: u64) -> usize {
    load_all::<ShardOwnership>(state, KIND).iter().filter(|owned| owned.owner == broker).count()
}

/// After a restore, gives all shards to `owner`, in epochs that no earlier owner can have reached.
pub(crate) fn take_all(state: &mut AgreedState, owner: u64) {
    for shard in Shard::all() {
        let before = owned(state, shard);

        // The old cluster may have moved the shard after the backup. A shared store has then seen a later
        // epoch, and would refuse writes from the next one after the backup's.
        let epoch = before.epoch.saturating_add(RESTORE_EPOCH_GAP);
        save(state, shard_key(shard), &ShardOwnership { epoch, owner, ..before });
    }
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: ShardChange = decode_command(body)?;
    if change.moves.len() > usize::from(SHARDS) {
        return Err(CommandRefusal::TooMuch);
    }

    // Every move is checked before the first is saved, so that a refusal changes nothing.
    let mut checked = Vec::with_capacity(change.moves.len());
    for ShardMove { shard, epoch, to } in change.moves {
        let shard = u16::try_from(shard).ok().filter(|&shard| shard < SHARDS).map(Shard);
        let shard = shard.ok_or(CommandRefusal::Missing)?;
        let current = owned(state, shard);
        if current.epoch != epoch && !state.planted_bugs.has(PlantedBug::ForgetEpoch) {
            return Err(CommandRefusal::Epoch);
        }

        // The new owner may have begun to drain, or left, since the move was planned.
        let member = members::member(state, to).ok_or(CommandRefusal::NoBroker)?;
        if member.stage() != MemberStage::Voter {
            return Err(CommandRefusal::BrokerState);
        }

        let raised = u64::from(!state.planted_bugs.has(PlantedBug::KeepEpoch) || epoch == 0);
        checked.push((
            shard,
            ShardOwnership { shard: shard.0.into(), epoch: epoch + raised, owner: to },
        ));
    }

    for (shard, owned) in &checked {
        save(state, shard_key(*shard), owned);
    }
    Ok(checked.len() as u64)
}

fn shard_key(shard: Shard) -> Vec<u8> {
    key(KIND, &shard.0.to_be_bytes())
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::SHARDS;
/// More changes of owner than a shard can have had between a backup and its restore.
const RESTORE_EPOCH_GAP: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_is_of_one_epoch_and_all_or_none() {
        let mut state = members::first_state(1, "a:1", 1);
        let mut run = |moves: &[(u32, u64, u64)]| {
            let moves = moves.iter().map(|&(shard, epoch, to)| ShardMove { shard, epoch, to });
            apply(&mut state, &ShardChange::reassign(moves).body)
        };
        assert_eq!(run(&[(3, 0, 1), (4, 0, 1)]), Ok(2));
        assert_eq!(run(&[(5, 0, 1), (3, 0, 1)]), Err(CommandRefusal::Epoch));
        assert_eq!(run(&[(5, 0, 2)]), Err(CommandRefusal::NoBroker));
        assert_eq!(run(&[(256, 0, 1)]), Err(CommandRefusal::Missing));
        assert_eq!(run(&[(3, 1, 1)]), Ok(1));
        assert_eq!(owned(&state, Shard(3)), ShardOwnership { shard: 3, epoch: 2, owner: 1 });
        assert_eq!(owned(&state, Shard(5)).epoch, 0, "nothing of it was done");
        assert_eq!(owned_by(&state, 1), 2);
    }
}
