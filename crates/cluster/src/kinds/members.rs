//! The brokers that belong to the cluster.
//!
//! ```text
//!   (unknown) --add--> learner --promote--> voter --drain--> draining --leave--> left
//!                         |                   |                               ^
//!                         +---------- remove (of the dead) -------------------+
//! ```
//!
//! Ids are assigned here, from 1, and never twice: a broker that left keeps its record. A broker also has a
//! disk id, and one that comes back with another disk is another broker. A draining broker proposes its own
//! `leave`, once others have the data that it stored.

use super::copies;
use crate::kinds::shards;
use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, load_all, save};
use crate::refusal::CommandRefusal;
use crate::session;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// A broker that is or was a member.
#[derive(Clone, PartialEq, Message)]
pub struct Member {
    /// Its broker id, which is also its id in raft.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// Where peers and agents reach it.
    #[prost(string, tag = "2")]
    pub address: String,
    /// Its [`MemberStage`].
    #[prost(enumeration = "MemberStage", tag = "3")]
    pub stage: i32,
    /// The id of its disk; see [`crate::NodeIdentity::disk`].
    #[prost(uint64, tag = "4")]
    pub disk: u64,
    /// Whether the leader last found it silent. While it is down it owns no shards.
    #[prost(bool, tag = "5")]
    pub down: bool,
}

/// The stage of a broker's membership.
#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum MemberStage {
    /// It is catching up, and neither votes nor owns shards.
    Learner = 0,
    /// It votes and owns shards.
    Voter = 1,
    /// It votes, and is handing over its shards and its data.
    Draining = 2,
    /// Gone for good.
    Left = 3,
}

/// A change of the members.
#[derive(Clone, PartialEq, Message)]
pub struct MemberChange {
    #[prost(enumeration = "MemberVerb", tag = "1")]
    verb: i32,
    #[prost(uint64, tag = "2")]
    id: u64,
    #[prost(string, tag = "3")]
    address: String,
    #[prost(uint64, tag = "4")]
    disk: u64,
    #[prost(bool, tag = "5")]
    up: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
enum MemberVerb {
    Nothing = 0,
    Add = 1,
    Promote = 2,
    Drain = 3,
    Leave = 4,
    Remove = 5,
    Report = 6,
}

impl MemberChange {
    /// Adds a broker as a learner. The outcome is its id: the same as before if its disk is known already.
    #[must_use]
    pub fn add(address: &str, disk: u64) -> EncodedCommand {
        let address = address.to_owned();
        Self { verb: MemberVerb::Add.into(), address, disk, ..Self::default() }.command()
    }

    /// Makes a voter of a learner that has caught up.
    #[must_use]
    pub fn promote(id: u64) -> EncodedCommand {
        Self { verb: MemberVerb::Promote.into(), id, ..Self::default() }.command()
    }

    /// Tells a voter to hand over its shards and then leave.
    #[must_use]
    pub fn drain(id: u64) -> EncodedCommand {
        Self { verb: MemberVerb::Drain.into(), id, ..Self::default() }.command()
    }

    /// Ends a drain. The draining broker proposes this itself, once others have all its data.
    #[must_use]
    pub fn leave(id: u64) -> EncodedCommand {
        Self { verb: MemberVerb::Leave.into(), id, ..Self::default() }.command()
    }

    /// Removes a broker for good, without a drain.
    #[must_use]
    pub fn remove(id: u64) -> EncodedCommand {
        Self { verb: MemberVerb::Remove.into(), id, ..Self::default() }.command()
    }

    /// Records whether the leader hears from a broker.
    #[must_use]
    pub fn report(id: u64, up: bool) -> EncodedCommand {
        Self { verb: MemberVerb::Report.into(), id, up, ..Self::default() }.command()
    }

    fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }
}

/// Returns the member with this id, even if it has left.
#[must_use]
pub fn member(state: &AgreedState, id: u64) -> Option<Member> {
    load(state, &key(KIND, &id.to_be_bytes()))
}

/// Returns all present and former members, ordered by id.
#[must_use]
pub fn members(state: &AgreedState) -> Vec<Member> {
    load_all(state, KIND)
}

/// Whether the broker belongs to the cluster now.
#[must_use]
pub fn is_member(state: &AgreedState, id: u64) -> bool {
    member(state, id).is_some_and(|member| member.stage() != MemberStage::Left)
}

/// Returns the state of a new cluster, whose only member is its first broker.
#[must_use]
pub fn first_state(id: u64, address: &str, disk: u64) -> AgreedState {
    let mut state = AgreedState::default();
    let address = address.to_owned();
    let first = Member { id, address, stage: MemberStage::Voter.into(), disk, down: false };
    put(&mut state, &first);
    state
}

/// After a restore, makes this broker, with its new disk, the only member.
pub(crate) fn reset_to_one(state: &mut AgreedState, id: u64, address: &str, disk: u64) {
    copies::on_restored(state);
    for mut other in members(state) {
        // A new store counts its lives from the start again, and an old session would refuse them as stale.
        session::forget(state, other.id);
        other.stage = MemberStage::Left.into();
        put(state, &other);
    }

    let address = address.to_owned();
    put(state, &Member { id, address, stage: MemberStage::Voter.into(), disk, down: false });
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: MemberChange = decode_command(body)?;
    if change.verb() == MemberVerb::Add {
        return add(state, change);
    }

    let mut member = member(state, change.id).ok_or(CommandRefusal::NoBroker)?;
    let next_stage = match (change.verb(), member.stage()) {
        (_, MemberStage::Left) => return Err(CommandRefusal::BrokerState),
        (MemberVerb::Promote, MemberStage::Learner) => MemberStage::Voter,
        (MemberVerb::Drain, MemberStage::Voter) => MemberStage::Draining,
        (MemberVerb::Leave, MemberStage::Draining) if shards::owned_by(state, member.id) == 0 => {
            MemberStage::Left
        }
        (MemberVerb::Leave, MemberStage::Draining) => return Err(CommandRefusal::OwnsShards),

        // Unlike `Leave`, this does not wait for the shards to move: the controller reassigns them
        // afterwards.
        (MemberVerb::Remove, _) => MemberStage::Left,
        (MemberVerb::Report, stage) => {
            member.down = !change.up;
            stage
        }
        (MemberVerb::Nothing, _) => return Err(CommandRefusal::Malformed),
        _ => return Err(CommandRefusal::BrokerState),
    };

    // Only voters are given shards, so one has to remain.
    let was_voter = member.stage() == MemberStage::Voter;
    if was_voter && next_stage != MemberStage::Voter && voter_count(state) == 1 {
        return Err(CommandRefusal::LastVoter);
    }

    member.set_stage(next_stage);
    put(state, &member);
    if next_stage == MemberStage::Left {
        session::forget(state, member.id);
        match change.verb() {
            MemberVerb::Leave => copies::on_drained(state, member.id),
            _ => copies::on_removed(state, member.id),
        }
    }
    Ok(member.id)
}

fn add(state: &mut AgreedState, change: MemberChange) -> Result<u64, CommandRefusal> {
    let known = members(state);

    // A broker that missed the answer asks again, and must not be added twice.
    if let Some(same) = known.iter().find(|member| member.disk == change.disk) {
        let left = same.stage() == MemberStage::Left;
        return if left { Err(CommandRefusal::BrokerState) } else { Ok(same.id) };
    }

    let member_count = known.iter().filter(|member| member.stage() != MemberStage::Left).count();
    if MEMBERS_MAX <= member_count || ADDRESS_BYTES_MAX < change.address.len() {
        return Err(CommandRefusal::TooMuch);
    }

    // Brokers that left keep their records, so this id has never been used.
    let id = known.iter().map(|member| member.id).max().unwrap_or(0) + 1;
    let MemberChange { address, disk, .. } = change;
    put(state, &Member { id, address, stage: MemberStage::Learner.into(), disk, down: false });
    Ok(id)
}

fn voter_count(state: &AgreedState) -> usize {
    members(state).iter().filter(|member| member.stage() == MemberStage::Voter).count()
}

fn put(state: &mut AgreedState, member: &Member) {
    save(state, key(KIND, &member.id.to_be_bytes()), member);
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::MEMBERS;
const MEMBERS_MAX: usize = 128;
const ADDRESS_BYTES_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;

    fn run(state: &mut AgreedState, command: &EncodedCommand) -> Result<u64, CommandRefusal> {
        apply(state, &command.body)
    }

    #[test]
    fn no_id_is_given_out_twice() {
        let mut state = first_state(1, "a:1", 1);
        assert_eq!(run(&mut state, &MemberChange::add("b:1", 2)), Ok(2));
        assert_eq!(run(&mut state, &MemberChange::add("b:1", 2)), Ok(2), "it asked again");
        assert_eq!(run(&mut state, &MemberChange::remove(2)), Ok(2));
        assert_eq!(run(&mut state, &MemberChange::add("b:1", 2)), Err(CommandRefusal::BrokerState));
        assert_eq!(run(&mut state, &MemberChange::add("b:1", 3)), Ok(3));
    }

    #[test]
    fn a_broker_goes_through_its_stages_in_order() {
        let mut state = first_state(1, "a:1", 1);
        assert_eq!(run(&mut state, &MemberChange::drain(1)), Err(CommandRefusal::LastVoter));
        assert_eq!(run(&mut state, &MemberChange::remove(1)), Err(CommandRefusal::LastVoter));
        run(&mut state, &MemberChange::add("b:1", 2)).unwrap();
        assert_eq!(run(&mut state, &MemberChange::drain(2)), Err(CommandRefusal::BrokerState));
        run(&mut state, &MemberChange::promote(2)).unwrap();
        assert_eq!(run(&mut state, &MemberChange::promote(2)), Err(CommandRefusal::BrokerState));
        run(
            &mut state,
            &shards::ShardChange::reassign([shards::ShardMove { shard: 3, epoch: 0, to: 1 }]),
        )
        .unwrap_err();
        run(&mut state, &MemberChange::drain(1)).unwrap();
        assert_eq!(run(&mut state, &MemberChange::leave(1)), Ok(1));
        assert!(!is_member(&state, 1));
    }
}
